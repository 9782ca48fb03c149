"""List the benchmark cases by split and kind, and load their pairs.

A case of kind "published" is real texture moved by a published velocity field, and is never used
for tuning or training. It is a file ``*.npz`` outside the package, with the arrays ``reference``
and ``secondary`` (uint16, 0 is no data), ``u`` and ``v`` (int16, 1/q pixels), ``q``, and ``ice``
(packed bits of ``shape``).
"""

import itertools
import os
from collections.abc import Iterable
from pathlib import Path

import numpy as np
import rasterio
from odc.geo.geobox import GeoBox

from gdiv.base.files import locked
from gdiv.base.home import expanding_home
from gdiv.catalog import Glacier, load_catalog
from gdiv.imagery.grid import study_grid
from gdiv.twin.acquisitions import plan_acquisitions
from gdiv.twin.scenes import render_twin
from gdiv.twin.truth import read_truth, true_displacement
from gdiv.validation.benchmark.cases import (
    KINDS,
    Case,
    Pair,
    Split,
    UnknownCaseError,
    make_moved,
    moved_cases,
    scored_pixels,
)
from gdiv.validation.benchmark.smooth import SIDE, smooth_cases, synthetic
from gdiv.validation.benchmark.textures import MissingSceneError, require_folder

#: Folder of the files, and the cases in it: texture, field, and longest displacement.
FOLDER = "narrow-warped"
PUBLISHED = (
    "mdg-aletsch-4px",
    "perito-aletsch-14px",
    "perito-kaskawulsh-8px",
    "rhone-mdg-8px",
    "yahtse-kaskawulsh-4px",
    "zmutt-aletsch-2px",
)
#: Glaciers of each split. The network shipped with gdiv was trained on Argentière and Tasman;
#: scenes of Aletsch provide textures of the dev split.
GLACIERS: dict[Split, tuple[str, ...]] = {
    "dev": ("argentiere", "tasman", "aletsch"),
    "test": ("mer-de-glace", "kaskawulsh", "perito-moreno", "baltoro", "jakobshavn"),
}
#: Side of the central part in pixels, and seed of the world, which no study or training uses.
TWIN_SIDE = 320
SEEDS: dict[Split, int] = {"dev": 301, "test": 302}
#: Number of pairs per glacier, and of clear scenes per season to choose from.
PAIRS = 2
USABLE = [3]
#: Days between the scenes of an annual pair.
ANNUAL = (320, 410)
#: Largest cloud cover of a scene.
MAX_COVER = 0.1


def list_cases(split: Split = "dev", names: str | Iterable[str] = ()) -> list[Case]:
    """List the cases of a split that have an exact truth.

    Parameters
    ----------
    split : {"dev", "test"}, optional
        Choose methods and settings on "dev", and score once on "test".
    names : str or iterable of str, optional
        Kinds of `KINDS`, names of cases, or their prefixes, such as ``"drawn-tongue"``; all cases
        by default.

    Returns
    -------
    list of Case
        The cases, including those whose real scenes are absent.

    Raises
    ------
    UnknownCaseError
        If a name is neither a kind nor a prefix of a case name.

    Examples
    --------
    >>> [case.name for case in list_cases("dev", ["dev-moved-bend"])]
    ['dev-moved-bend-09', 'dev-moved-bend-10']
    """
    if split not in ("dev", "test"):
        raise UnknownCaseError(f"unknown split {split!r}; choose from: dev, test")
    cases = [*smooth_cases(split), *moved_cases(split), *twin_cases(split)]
    if split == "test":
        cases += published_cases()
    wanted = [names] if isinstance(names, str) else list(names)

    def matches(case: Case, name: str) -> bool:
        return case.kind == name or case.name.startswith((name, f"{split}-{name}"))

    for name in wanted:
        if name not in KINDS and not any(matches(case, name) for case in cases):
            raise UnknownCaseError(
                f"no case {name!r} in the {split} split; kinds are: {', '.join(KINDS)}; cases "
                f"have names such as {cases[0].name}"
            )
    return [case for case in cases if not wanted or any(matches(case, name) for name in wanted)]


@expanding_home
def load_case(
    case: Case | str, scenes: str | Path | None = None, cache: str | Path | None = None
) -> Pair:
    """Make the image pair of a case.

    Parameters
    ----------
    case : Case or str
        A case, or its name.
    scenes : str or Path, optional
        Folder with one subfolder per site of real scenes, which are not part of gdiv.
    cache : str or Path, optional
        Folder for rendered twins; by default a folder in the user's cache.

    Returns
    -------
    Pair
        ``reference`` and ``secondary`` ``(H, W)``, the true ``flow`` ``(2, H, W)`` in pixels, and
        the masks ``ice`` and ``counted``.

    Raises
    ------
    MissingSceneError
        If the case needs a scene that is absent.
    UnknownCaseError
        If no case has this name.

    Examples
    --------
    >>> import gdiv
    >>> import numpy as np
    >>> pair = load_case("dev-drawn-tongue-02")
    >>> match = gdiv.match_images(pair.reference, pair.secondary, "dis")
    >>> error = np.hypot(match.u - pair.flow[0], match.v - pair.flow[1])
    >>> bool(error[pair.ice & pair.counted].mean() < 1.5)
    True
    """
    if isinstance(case, str):
        named = {each.name: each for split in ("dev", "test") for each in list_cases(split)}
        if case not in named:
            raise UnknownCaseError(f"unknown case {case!r}; gdiv.list_cases() lists all cases")
        case = named[case]
    folder = Path(scenes) if scenes is not None else None
    if case.kind == "smooth":
        return synthetic(case.family, SIDE, case.seed)
    if case.kind == "published":
        return make_published(case, folder)
    if case.kind == "twin":
        return make_twin(case, Path(cache) if cache is not None else cache_folder())
    return make_moved(case, folder)


def cache_folder() -> Path:
    """Return the default folder for scores and rendered twins, in the user's cache."""
    caches = os.environ.get("XDG_CACHE_HOME")
    try:
        return Path(caches or Path.home() / ".cache") / "gdiv" / "benchmark"
    except RuntimeError as error:
        message = "no home directory for the scores: name a folder, or set XDG_CACHE_HOME"
        raise FileNotFoundError(message) from error


def published_cases() -> list[Case]:
    """List the cases of published fields; all belong to the test split."""
    return [
        Case(name=f"test-published-{name}", kind="published", split="test", family=name)
        for name in PUBLISHED
    ]


def make_published(case: Case, scenes: Path | None) -> Pair:
    """Read the pair of a case of kind "published" from the folder of real scenes."""
    file = require_folder(scenes) / FOLDER / f"{case.family}.npz"
    if not file.is_file():
        raise MissingSceneError(f"{FOLDER}/{file.name} is missing from the folder of real scenes")
    with np.load(file) as stored:
        reference, secondary = (
            np.where(stored[key] > 0, stored[key], np.nan).astype(np.float32)
            for key in ("reference", "secondary")
        )
        steps = float(stored["q"])
        flow = np.stack([stored["u"], stored["v"]]).astype(np.float32) / np.float32(steps)
        height, width = stored["shape"]
        ice = np.unpackbits(stored["ice"])[: height * width].reshape(height, width).astype(bool)
    has_data = np.isfinite(reference) & np.isfinite(secondary)
    return Pair(reference, secondary, flow, ice, scored_pixels(flow) & has_data)


def twin_cases(split: Split) -> list[Case]:
    """List the cases of twins: `PAIRS` pairs of each glacier of a split."""
    return [
        Case(f"{split}-twin-{glacier}-{number}", "twin", split, glacier, seed=number)
        for glacier in GLACIERS[split]
        for number in range(PAIRS)
    ]


def make_twin(case: Case, cache: Path) -> Pair:
    """Render the middle of a twin in `cache`, near infrared; the flow includes scene shifts."""
    glacier = load_catalog().glaciers[case.family]
    folder = cache / case.split / case.family
    seed = SEEDS[case.split]
    folder.mkdir(parents=True, exist_ok=True)
    with locked(folder, wait=True):  # another benchmark may be rendering the same twin
        render_twin(glacier, middle_grid(glacier), USABLE, folder, seed)
    truth = read_truth(folder)
    assert truth is not None, "the twin was rendered above together with its truth"
    reference, secondary = _choose_pairs(glacier, seed)[case.seed]  # the number of the pair
    flow = np.stack(true_displacement(truth, reference, secondary)).astype(np.float32)
    ice = np.hypot(truth.vx, truth.vy).values > 0
    images = []
    for name in (reference, secondary):
        with rasterio.open(folder / name / "nir.tif") as band:
            images.append(band.read(1).astype(np.float32))
    return Pair(images[0], images[1], flow, ice, scored_pixels(flow))


def middle_grid(glacier: Glacier, side: int = TWIN_SIDE) -> GeoBox:
    """Return a grid of `side` pixels around the middle of the glacier's box."""
    grid = study_grid(glacier.bbox, glacier.crs)
    top = max((grid.height - side) // 2, 0)
    left = max((grid.width - side) // 2, 0)
    return grid[top : top + side, left : left + side]


def _choose_pairs(glacier: Glacier, seed: int) -> list[tuple[str, str]]:
    """Pair clear scenes by the pairing rule of the glacier; return their identifiers."""
    days = {
        acquisition.identifier: acquisition.day.toordinal()
        for acquisition in plan_acquisitions(glacier, USABLE, seed)
        if acquisition.kind == "usable" and acquisition.cover < MAX_COVER
    }
    pairing = glacier.pairing
    wanted = pairing.days if pairing.rule == "interval" and pairing.days else ANNUAL
    pairs = [
        (reference, secondary)
        for reference, secondary in itertools.combinations(sorted(days, key=days.__getitem__), 2)
        if wanted[0] <= days[secondary] - days[reference] <= wanted[1]
    ]
    return [pairs[0], pairs[-1]]
