"""Copy the study of the Rhone Glacier into ``results/published``, and its numbers into the README.

`make results` runs this script after `make real` and ``bench/choices.py``. It solves and trains
nothing. The pictures of web pages need Chromium.
"""

import argparse
import base64
import io
import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd
from PIL import Image

import gdiv
from gdiv import figures
from gdiv.base.errors import FixableError, StudyError
from gdiv.base.files import read_record
from gdiv.figures.markup import EMBEDDED_PAGE
from gdiv.study.kernel import execute_notebook
from gdiv.study.naming import to_folder
from gdiv.study.opening import ARGUMENTS
from gdiv.study.records import CLAIMS, PAGE
from gdiv.study.run import OPTIONAL, list_notebooks
from gdiv.study.study import Study

ROOT = Path(__file__).resolve().parent.parent
PUBLISHED = ROOT / "results" / "published"
#: Notebooks that only show results. They run here, on the newly published ones.
SUMMARY = ROOT / "notebooks" / "00_the_study_on_one_page.ipynb"
TUTORIAL = ROOT / "notebooks" / "tutorials" / "glaciology.ipynb"
STACK = "products/stack"
CREDIT = (
    "This copy was run on real Sentinel-2 scenes of the Rhone Glacier, by `make real`. They are "
    "masked to the ice, so there is no stable ground. Contains modified Copernicus Sentinel data "
    "2015 to 2018. GPS: GLAMOS (2025), doi:10.18750/flowvelocity.2025.r2025."
)
#: Lines in which a notebook reports its progress or a rerun, and the temporary file of a cell.
REPORTS = r"published |.*\d%\||earlier results are kept |\S+ is out of date"
NOISE = re.compile(rf"^(({REPORTS}).*\n?|\S*ipykernel_\d+\S*: )", re.MULTILINE)
#: Largest width and height of a picture, pixels. Every published version stays in the history.
LARGEST = (900, 1200)
#: A picture that is larger with a palette is taken for a map, bytes.
MAX_GRAPH_BYTES = 50_000
#: Rows of the README, in words that need no other page.
ROWS = {
    "zero": "no motion, as a baseline",
    "paper-horn-schunck": "Horn-Schunck on single pairs, as in the paper",
    "paper-raft": "RAFT on single pairs, as in the paper but smaller",
    "autorift": "autoRIFT on the mean image of each summer",
    "untrained": "joint RAFT without training, tuned by hand",
    "joint-raft": "joint RAFT",
    "stack": "**the stack**",
}
ANSWER = (
    "**The stack gives the recommended map.** On the Rhone Glacier, {share:.0f} % of the ice has "
    "a velocity that is not flagged as unreliable. This ice moved at a mean speed of "
    "**{speed:.1f} ± {error:.1f} m/yr** (one standard error) from 2015 to 2018. "
    "Single pixels are less certain than this mean. At {rough:.0f} % of the unflagged pixels, the "
    "uncertainty exceeds half the speed."
)
NO_BADGES = (
    "The notebooks also run in "
    "[Binder, Colab and Codespaces](docs/install.md#without-an-installation)."
)


def publish(run: Path) -> None:
    """Publish the notebooks, the pictures and the numbers of a finished run."""
    study = open_run(run)
    if not (of_choices := run.with_name("choices.csv")).exists():
        raise StudyError(f"{of_choices} is missing; run: python bench/choices.py")
    copies = {}
    for number, stored in list_notebooks(ROOT / "notebooks").items():
        name = f"notebooks/{stored.name}"
        if number == OPTIONAL and not (run / name).exists():
            print(
                f"notebook {number} has not run; add it with: make real OPTIONS='--only {number}'"
            )
        elif stored != SUMMARY:
            if fault := study.results.find_fault(name):
                raise StudyError(fault)
            copies[stored.name] = make_reading_copy(stored, run / name, run)

    shutil.copyfile(run / "data" / "scores.csv", PUBLISHED / "rhone-scores.csv")
    shutil.copyfile(of_choices, PUBLISHED / "rhone-choices.csv")
    publish_pictures(study)
    with tempfile.TemporaryDirectory() as temporary:
        here = Path(temporary, "notebooks")
        shutil.copytree(run / STACK, here / "velocity")  # the default input of the tutorial
        for stored, parameters in ((SUMMARY, {"glacier": "rhone"}), (TUTORIAL, {})):
            execute_notebook(stored, here / stored.name, here.parent, parameters)
            copies[stored.name] = make_reading_copy(stored, here / stored.name, run)
    for name, text in copies.items():
        (PUBLISHED / "notebooks" / name).write_text(text, encoding="utf-8")

    scores = study.open("scores").set_index("method")
    choices = pd.read_csv(of_choices, index_col=["choice", "method"])
    answer = state_answer(read_record(run / CLAIMS))
    fill_blocks(ROOT / "README.md", {"answer": answer, "findings": tabulate_errors(choices)})
    every_score = gdiv.format_scores(scores).reset_index(names="method")
    tables = {"findings": format_table(every_score), "choices": tabulate_choices(choices)}
    fill_blocks(ROOT / "docs" / "results.md", tables)
    print(f"published {len(copies)} notebooks, {sum(map(len, copies.values())) / 1e6:.1f} MB")


def open_run(run: Path) -> Study:
    """Open a run; the published texts hold only for real scenes of the Rhone Glacier."""
    arguments = read_record(run / ARGUMENTS)
    if arguments.get("glacier") == "rhone" and (run / PAGE).exists():
        source = to_folder(arguments["source"], run)
        study = gdiv.open_study("rhone", arguments["profile"], source, run)
        if not study.synthetic:
            return study
    raise StudyError(f"{run} is not a finished study of the real Rhone Glacier; run: make real")


# Notebooks


def make_reading_copy(stored: Path, executed: Path, run: Path) -> str:
    """Join the present text of a notebook with the outputs of a run, without scripts and times."""
    notebook = read_record(stored)
    code = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
    done = [cell for cell in read_record(executed)["cells"] if cell["cell_type"] == "code"]
    if _list_code(code) != _list_code(done):
        raise StudyError(f"{executed} was run with other code than {stored}; run: make real")
    for cell, result in zip(code, done, strict=True):
        outputs = (_tidy_output(output, run) for output in result["outputs"])
        cell["outputs"] = [output for output in outputs if output.get("text", True)]
        cell |= {key: result[key] for key in ("source", "execution_count")}

    for cell in notebook["cells"]:
        if cell["cell_type"] == "markdown":
            cell["source"] = re.sub(r"\]\((\.\./)+", "](../../../", "".join(cell["source"]))
    notebook["cells"][0]["source"] += f"\n\n*{CREDIT}*"
    return json.dumps(notebook, indent=1, ensure_ascii=False) + "\n"


def _list_code(cells: list[dict[str, Any]]) -> list[str]:
    others = (cell for cell in cells if "parameters" not in cell["metadata"].get("tags", []))
    return ["".join(cell["source"]) for cell in others]


def _tidy_output(output: dict[str, Any], run: Path) -> dict[str, Any]:
    """Remove progress and paths from text, photograph the interactive map, and shrink a picture."""
    if output["output_type"] == "stream":
        text = "".join(output["text"]).replace(str(run), ".").replace(str(run.parent), "..")
        return output | {"text": NOISE.sub("", text).strip()}
    data = output["data"]
    if output["metadata"].pop(EMBEDDED_PAGE, False):  # GitHub runs no scripts
        picture = photograph(run / STACK / "map.html")
        del data["text/html"]
    elif "image/png" in data:
        picture = Image.open(io.BytesIO(base64.b64decode("".join(data["image/png"]))))
    else:
        return output
    if getattr(picture, "is_animated", False):
        return output

    kind, content = "image/png", encode(picture, "PNG")
    if len(content) > MAX_GRAPH_BYTES:  # a palette would also turn its smooth colours into bands
        kind, content = "image/jpeg", encode(picture, "JPEG")
    data.pop("image/png", None)
    data[kind] = base64.b64encode(content).decode()
    return output | {"metadata": {kind: output["metadata"].get("image/png", {})}}


# Pictures


def publish_pictures(study: Study) -> None:
    """Draw the maps with the GPS sites, and copy the pictures of the manual."""
    maps = {name: study.open(name) for name in ("paper-raft", "joint-raft", "stack")}
    ice = study.open("masks").glacier.load()
    figure = figures.plot_maps(maps, ice, study.glacier.speed[1], study.sites())
    study.sign(figure)
    # It keeps all colours, since readers compare those of the circles with the map.
    figure.savefig(PUBLISHED / "rhone-maps.png", dpi=120, bbox_inches="tight")
    pictures = {
        "guide-map.png": Image.open(study.folder / STACK / "map.png"),
        "guide-errors.png": Image.open(study.folder / STACK / "errors.png"),
        "report.png": photograph(study.folder / STACK / "report.html"),
    }
    for name, picture in pictures.items():
        (PUBLISHED / name).write_bytes(encode(picture, "PNG"))


def encode(picture: Image.Image, form: str) -> bytes:
    """Make a small file of a picture; a PNG gets a palette, by a method that keeps rare colours."""
    picture, file = picture.convert("RGB"), io.BytesIO()
    picture.thumbnail(LARGEST, Image.Resampling.LANCZOS)
    if form == "PNG":
        picture.quantize(method=Image.Quantize.MAXCOVERAGE).save(file, form, optimize=True)
    else:
        picture.save(file, form, quality=80, subsampling=0, optimize=True)
    return file.getvalue()


def photograph(page: Path) -> Image.Image:
    """Photograph the top of a local page."""
    from playwright.sync_api import sync_playwright

    chromium = shutil.which("chromium") or shutil.which("chromium-browser")
    if not chromium:
        raise StudyError(f"the picture of {page.name} needs Chromium (apt-get install chromium)")
    with sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=chromium)
        tab = browser.new_page(viewport=dict(zip(("width", "height"), LARGEST, strict=True)))
        tab.goto(page.as_uri())
        if page.name == "map.html":  # only this page draws after it has loaded
            tab.wait_for_selector("#frame[aria-busy=false]")
        tab.wait_for_timeout(1000)  # Bokeh signals no end of its drawing
        return Image.open(io.BytesIO(tab.screenshot()))


# Blocks of the README


def state_answer(claims: Mapping[str, Any]) -> str:
    """Name the recommended map with its mean speed, as the study has done."""
    names = ("share", "speed", "error", "rough")
    share, speed, error, rough = (claims[f"answer.{name}"]["value"] for name in names)
    return ANSWER.format(share=100 * share, speed=speed, error=error, rough=100 * rough)


def tabulate_errors(choices: pd.DataFrame) -> str:
    """Make the README's table of the errors at GPS."""
    headline = choices.loc["all"].loc[list(ROWS)]
    errors = choices.at_stakes.unstack("choice").loc[list(ROWS)]
    columns = {
        "method": list(ROWS.values()),
        "all 12 sites (95 % interval)": _format_score(headline, "at_stakes"),
        "6 test sites": _format_score(headline, "test"),
        "12 sites, mean of six image selections": errors.mean(axis=1, skipna=False).map(
            "{:.1f}".format
        ),
    }
    return format_table(pd.DataFrame(columns))


def tabulate_choices(choices: pd.DataFrame) -> str:
    """Make the table of the errors at GPS in each choice of scenes."""
    errors = choices.at_stakes.unstack("choice").loc[list(ROWS), choices.index.unique("choice")]
    return format_table(errors.map("{:.1f}".format).rename(ROWS).reset_index(names="method"))


def _format_score(scores: pd.DataFrame, name: str) -> list[str]:
    return gdiv.format_scores(scores.filter(regex=f"^{name}")).iloc[:, 0].tolist()


def format_table(table: pd.DataFrame) -> str:
    """Write a table of text as Markdown."""
    head, *rows = (f"| {' | '.join(cells)} |" for cells in (table.columns, *table.to_numpy()))
    return "\n".join([head, "|---" * len(table.columns) + "|", *rows])


def format_launch_links(origin: str) -> str:
    """Make the badges of the repository at a GitHub URL; for any other URL, `NO_BADGES`."""
    address = re.search(r"github\.com[:/]+([\w.-]+)/([\w.-]+?)(?:\.git)?/?$", origin)
    if not address:
        return NO_BADGES
    repository = "/".join(address.groups())
    binder = f"https://mybinder.org/v2/gh/{repository}/HEAD?urlpath=lab"
    colab = f"https://colab.research.google.com/github/{repository}/blob/HEAD/notebooks"
    codespaces = f"https://codespaces.new/{repository}"
    installation = f'`%pip install "gdiv[notebooks] @ git+https://github.com/{repository}"`'
    return (
        f"[![Binder](https://mybinder.org/badge_logo.svg)]({binder})\n"
        "[![Colab](https://colab.research.google.com/assets/colab-badge.svg)]"
        f"({colab}/{SUMMARY.name})\n"
        f"[![Codespaces](https://github.com/codespaces/badge.svg)]({codespaces})\n\n"
        f"In Colab, run {installation} first."
    )


def fill_blocks(page: Path, blocks: Mapping[str, str]) -> None:
    """Replace the lines between the markers ``<!-- NAME -->`` and ``<!-- /NAME -->``."""
    text = page.read_text(encoding="utf-8")
    for name, block in blocks.items():
        before, start, rest = text.partition(f"<!-- {name} -->")
        _, end, after = rest.partition(f"<!-- /{name} -->")
        if not end:
            raise StudyError(f"{page} lacks the lines <!-- {name} --> and <!-- /{name} -->")
        text = f"{before}{start}\n{block}\n{end}{after}"
    page.write_text(text, encoding="utf-8")


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("run", nargs="?", type=Path, default="runs/real", help="folder of the run")
    parser.add_argument("--links", action="store_true", help="only write the badges of this fork")
    arguments = parser.parse_args()
    try:
        if arguments.links:
            command = ["git", "remote", "get-url", "origin"]
            origin = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout
            fill_blocks(ROOT / "README.md", {"launch": format_launch_links(origin.strip())})
        else:
            publish(arguments.run.resolve())
    except FixableError as error:
        sys.exit(f"gdiv: {error}")


if __name__ == "__main__":
    main()
