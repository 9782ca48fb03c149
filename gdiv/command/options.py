"""The options that several commands share, and the spellings that Click does not read itself."""

import os
import re
from collections.abc import Callable
from functools import partial
from typing import Any

import click

from gdiv.base.files import expand_home
from gdiv.base.installation import OWN_CATALOG

type Decorator = Callable[[Callable[..., None]], Callable[..., None]]
NUMBER = r"[-+]?\d+(\.\d*)?"
#: One year or several, as in 2019-2023.
YEARS = r"\d{4}([-–:, ]+\d{4})*,?"


class Command(click.Command):
    """A command that also reads negative positions, lists of years or places, and a tilde."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Give Click one value for each option, and none that looks like an option."""
        words: list[str] = []
        for word in args:
            option, last = ["", "", *words][-2:]
            is_negative = re.match(r"-\d", word)
            is_place = option == "--at" and (is_negative or not word.startswith("-"))
            is_latitude = is_place and re.fullmatch(f"{NUMBER},? {NUMBER}", f"{last} {word}")
            if is_latitude or (option == "--years" and re.fullmatch(YEARS, word)):
                words[-1] += f" {word}"
            elif is_place:
                words += ["--at", word]
            else:
                words.append(f" {word}" if is_negative and last != "--at" else word)
        refuse_repeated_options(self, ctx, words)
        rest = super().parse_args(ctx, words)
        ctx.params = expand_home(ctx.params)  # a shell leaves it in --output=~/velocity
        return rest


def refuse_repeated_options(command: click.Command, ctx: click.Context, words: list[str]) -> None:
    """Refuse a second value for an option that takes one, since Click would keep only the last."""
    _, _, parameters = command.make_parser(ctx).parse_args(list(words))
    # The contexts share this, so that --catalog also counts before the name of a command.
    given = ctx.meta.setdefault("gdiv.given_options", set())
    for option in parameters:
        if not isinstance(option, click.Option) or option.multiple or option.is_flag:
            continue
        if option.name in given:
            raise click.UsageError(
                f"{option.opts[-1]} was given more than once, but takes one value; join your "
                "values in one file or list, or choose one.",
                ctx,
            )
        given.add(option.name)


def _read_years(_: click.Context, __: click.Parameter, given: str | None) -> list[int] | None:
    if given is not None and not re.fullmatch(YEARS, given):
        raise click.BadParameter("give the first and the last season, such as 2019 2023.")
    return [int(year) for year in re.findall(r"\d+", given)] if given else None


def _use_catalog(_: click.Context, __: click.Parameter, file: str | None) -> None:
    if file:
        os.environ[OWN_CATALOG] = expand_home(file)  # the notebooks' kernels inherit it


def text(option: str, metavar: str, meaning: str, default: str = "") -> Decorator:
    """Declare an option with a text."""
    shown = {"metavar": metavar, "help": meaning, "show_default": bool(default)}
    return click.option(*option.split(), default=default, **shown)  # type: ignore[arg-type]


def number(option: str, metavar: str, meaning: str, default: float | None = None) -> Decorator:
    """Declare an option with a number, of the type of its default."""
    kind = float if default is None else type(default)
    return click.option(
        option, type=kind, default=default, show_default=True, metavar=metavar, help=meaning
    )


def flag(option: str, meaning: str) -> Decorator:
    """Declare an option without a value."""
    return click.option(option, is_flag=True, help=meaning)


def years(meaning: str) -> Decorator:
    """Declare the option of the first and the last season."""
    return click.option("--years", callback=_read_years, metavar="FIRST LAST", help=meaning)


def together(*options: Any) -> Callable[[Any], Any]:
    """Join some options in one decorator."""

    def add(command: Any) -> Any:
        for option in reversed(options):
            command = option(command)
        return command

    return add


#: A name needs no quotes.
glacier_name = partial(
    click.argument,
    "glacier",
    nargs=-1,
    callback=lambda _, __, words: " ".join(map(str.strip, words)),
)
output = partial(text, "-o --output")
CATALOG = click.option(
    "--catalog",
    metavar="FILE",
    callback=_use_catalog,
    expose_value=False,
    help=f"your own catalog, which is merged with the built-in one; you can also set {OWN_CATALOG}",
)
SEASON = click.option(
    "--season",
    nargs=2,
    metavar="MM-DD MM-DD",
    help="first and last day of the snow-free season; default: chosen from the glacier's location",
)
SOURCE = text(
    "--source",
    "NAME|FILE|URL",
    "source of the scenes: a name from `gdiv sources`, an ItemCollection or a STAC API; prefix it "
    "with NAME@ if its assets are named as in the source NAME",
)
profile = partial(text, "--profile", "NAME", "size of the study: smoke, demo, full or paper")
CLUSTER = text(
    "--cluster",
    "ADDRESS|local:N",
    "address of a Dask scheduler, or N worker processes on this machine; default: "
    "DASK_SCHEDULER_ADDRESS if it is set, otherwise threads",
)
STORE = text(
    "--store", "URL", "storage for the datasets that all workers can reach, such as s3://bucket/run"
)
OVERWRITE = flag("--overwrite", "overwrite earlier results instead of moving them to replaced/")
#: The options that identify a study.
STUDY = together(
    profile("demo"),
    SOURCE,
    text("-o --output", "DIR", "output folder of the run; default: runs/GLACIER-PROFILE"),
    CATALOG,
)
#: Those that describe the scenes of a folder for a study.
SCENES = together(
    text(
        "--bands",
        "N|NAME,...",
        "bands to match, as for `gdiv stack`; the paper's method uses only the first; default: "
        "near infrared, blue and red",
    ),
    flag(
        "--aligned",
        "treat the scenes as already co-registered, and keep pairs without stable ground",
    ),
)
#: Those of every velocity.
VELOCITY = together(
    number(
        "--max-speed",
        "M/YR",
        "highest speed to search for; default: the search range widens automatically",
    ),
    text("--stable", "FILE", "vector file with polygons of stable ground"),
    text(
        "--unstable",
        "FILE",
        "vector file with other moving terrain, to exclude from the stable ground",
    ),
    number(
        "--margin",
        "M",
        "minimum distance in metres between the outline and stable ground; default: 100, or ten "
        "pixels if that leaves too little ground",
    ),
    OVERWRITE,
)
#: Those of a stack.
STACK = together(
    text("--stakes", "FILE", "stake or GPS measurements to validate each year against"),
    text("--dem", "FILE", "elevation model, used to flag vectors that point uphill"),
    text("--compare", "FILE", "another speed map, in m/yr unless the file states its unit"),
    text("--compare-period", "TEXT", "period that the other map covers, such as '2017 to 2018'"),
    flag("--no-fill", "leave gaps instead of filling them from the smoothness prior"),
    CLUSTER,
    VELOCITY,
)
