"""Results of a study: names, contents, and the notebook that makes each."""

import difflib
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Literal

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.files import Location
from gdiv.study.storage import dataset_folder
from gdiv.study.workspace import StudyError

__all__ = [
    "RESULTS",
    "Kind",
    "Result",
    "check_content",
    "find_result",
    "kind_of",
    "kind_of_value",
    "locate",
    "result_path",
    "stored_results",
]

Kind = Literal["dataset", "items", "table", "weights", "shapes", "json"]
#: Suffix of the file or store of each kind of result.
SUFFIXES: dict[Kind, str] = {
    "dataset": ".zarr",
    "json": ".json",
    "items": ".json",
    "shapes": ".geojson",
    "table": ".csv",
    "weights": ".safetensors",
}
#: Kind of a stored result by its suffix. Items are JSON too, and are known by their name.
KINDS: dict[str, Kind] = {suffix: kind for kind, suffix in SUFFIXES.items() if kind != "items"}


@dataclass(frozen=True)
class Result:
    """One result of a study, or one per matcher if the name ends in ``*``.

    Attributes
    ----------
    name : str
        Name used by notebooks to save and open it.
    kind : Kind
        ``"dataset"`` (xarray), ``"table"`` (pandas), ``"items"`` (STAC) or ``"weights"``.
    maker : str
        Number of the notebook that makes it.
    content : tuple of str
        Required variables of a dataset, or columns of a table.
    """

    name: str
    kind: Kind
    maker: str
    content: tuple[str, ...] = ()


_DISPLACEMENT = ("u", "v", "quality", "bias_x", "bias_y", "nmad_x", "nmad_y")
_MOSAIC = ("vx", "vy", "vx_error", "vy_error", "v_error", "count")
_HISTORY = ("network", "step", "loss", "validation")
_CHECKS = ("matcher", "rmse", "median", "p95", "along", "valid")

RESULTS = (
    Result("items", "items", "01"),
    Result("scenes", "table", "01", ("id", "date", "season_year", "verdict", "reason", "offset")),
    Result("cube", "dataset", "02", ("reflectance", "snow", "water")),
    Result("masks", "dataset", "02", ("glacier", "stable")),
    Result(
        "pairs", "table", "02", ("reference", "secondary", "years", "set", "shift_x", "shift_y")
    ),
    Result("paper-labels", "dataset", "03", _DISPLACEMENT),
    Result("labels", "dataset", "03", (*_DISPLACEMENT, "residual")),
    Result("tiles", "table", "04", ("pair", "row", "column", "turns", "set")),
    Result("history", "table", "04", _HISTORY),
    Result("training", "table", "04", ("network", "labels", "truth")),
    Result("weights", "weights", "04"),
    Result("displacement-*", "dataset", "05", _DISPLACEMENT),
    Result("further-*", "dataset", "05", _DISPLACEMENT),
    Result("scores", "table", "05", ("matcher", "error", "along", "bias", "nmad", "closure")),
    Result("mosaic-*", "dataset", "06", _MOSAIC),
    Result("stakes", "table", "06", ("name", "measured", "estimated", "difference", "matcher")),
    Result("annual-*", "dataset", "06", _MOSAIC),
    Result("surveys", "table", "06", ("name", "measured", "estimated", "difference", "matcher")),
    Result("validation", "table", "06", (*_CHECKS, "stakes", "nmad")),
    Result("reliability", "table", "06", ("matcher", "speed", "stated", "found")),
    Result("blocks", "table", "06", ("side", "blocks", "ratio")),
    Result("series-*", "dataset", "06", ("vx", "vy", "error", "closure")),
    Result("fewer-pairs", "table", "08", ("pairs", "mosaic", "rmse")),
    Result("choices", "table", "08", ("variant", "rmse", "median", "p95", "along", "valid")),
    Result("stack", "dataset", "11", (*_MOSAIC, "flags", "annual_vx", "annual_vy")),
)


def find_result(name: str) -> Result:
    """Look up the declaration of a result.

    Parameters
    ----------
    name : str
        Name of a result.

    Returns
    -------
    Result
        Its declaration.

    Raises
    ------
    StudyError
        If no result has this name.

    Examples
    --------
    >>> find_result("displacement-dis").maker
    '05'
    """
    for result in RESULTS:
        if fnmatchcase(name, result.name):
            return result
    names = [result.name for result in RESULTS]
    close = difflib.get_close_matches(name, names, n=1)
    hint = f"did you mean {close[0]!r}?" if close else f"choose from: {', '.join(names)}"
    raise StudyError(f"a study has no result {name!r}; {hint}")


def result_path(folder: Path, name: str, kind: Kind | None = None) -> Location:
    """Return the path of a result, which need not exist yet.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    name : str
        Name of a declared result, or of one of the user's.
    kind : Kind, optional
        Kind of the result. By default that of the stored one, or else the declared one.

    Returns
    -------
    Path or upath.UPath
        File or store.
    """
    declared = [result.kind for result in RESULTS if fnmatchcase(name, result.name)]
    # Beside a result with a fixed name, a file of another kind is an input, such as stakes.geojson.
    others = [] if name in (result.name for result in RESULTS) else list(SUFFIXES)
    kinds = [kind] if kind else [*declared, *others]
    paths = [locate(folder, f"data/{name}{SUFFIXES[each]}") for each in kinds]
    return next((path for path in paths if path.exists()), paths[0])


def kind_of(name: str, value: Any) -> Kind:
    """Choose how a value is stored, and check it if the name is declared.

    Parameters
    ----------
    name : str
        Name of a declared result, or of one of the user's.
    value : Any
        Value to be written under this name.

    Returns
    -------
    Kind
        The declared kind, or else the one that suits the value.

    Raises
    ------
    StudyError
        If the name is a path, or as in `check_content`.
    """
    if not name or Path(name).name != name:
        raise StudyError(f"the name of a result, {name!r}, must be that of a file without a folder")
    kind = kind_of_value(value)
    for result in RESULTS:
        if name == result.name or (fnmatchcase(name, result.name) and kind == result.kind):
            check_content(name, value)
            return result.kind
    return kind


def kind_of_value(value: Any) -> Kind:
    """Choose how a value is stored if no declaration says so.

    Parameters
    ----------
    value : Any
        Value to be written.

    Returns
    -------
    Kind
        The kind that suits its type.
    """
    classes: dict[Kind, type] = {
        "dataset": xr.Dataset,
        "shapes": gpd.GeoDataFrame,
        "table": pd.DataFrame,
    }
    other: Kind = "weights" if hasattr(value, "state_dict") else "json"
    return next((kind for kind, each in classes.items() if isinstance(value, each)), other)


def stored_results(folder: Path, maker: str) -> list[str]:
    """List the stored results whose names are declared for one notebook.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    maker : str
        Number of the notebook.

    Returns
    -------
    list of str
        Names as for `locate`.
    """
    patterns = [result.name + SUFFIXES[result.kind] for result in RESULTS if result.maker == maker]
    names = {
        path.name for root in {folder / "data", dataset_folder(folder)} for path in root.glob("*")
    }
    return sorted(
        f"data/{name}" for name in names if any(fnmatchcase(name, each) for each in patterns)
    )


def locate(folder: Path, name: str) -> Location:
    """Return the path of an output of a run, whose datasets may be stored elsewhere.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    name : str
        Name of the output, such as ``data/cube.zarr``, as in the record of the run.

    Returns
    -------
    Path or upath.UPath
        File or store.
    """
    if name.startswith("data/") and name.endswith(SUFFIXES["dataset"]):
        return dataset_folder(folder) / name.removeprefix("data/")
    return folder / name


def check_content(name: str, value: Any) -> None:
    """Check that a value matches the declaration of its name before it is written.

    Parameters
    ----------
    name : str
        Name of a result.
    value : Any
        Value to be written under this name.

    Raises
    ------
    StudyError
        If the value is of another kind, or lacks variables or columns; the message names them.
    """
    result = find_result(name)
    classes: dict[Kind, type] = {"dataset": xr.Dataset, "table": pd.DataFrame, "items": list}
    expected: type[Any] = classes.get(result.kind, object)
    if not isinstance(value, expected):
        raise StudyError(
            f"the result {name!r} must be a {expected.__name__}, not a {type(value).__name__}"
        )
    missing = [each for each in result.content if each not in value]
    if missing:
        raise StudyError(f"the result {name!r} lacks {', '.join(missing)}")
