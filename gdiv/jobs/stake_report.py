"""Find the user's stakes, and summarise their comparison for the terminal and the summary."""

import warnings
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import counted
from gdiv.checks.stake_comparison import COMPARED
from gdiv.checks.stake_files import STAKES, read_stake_table
from gdiv.checks.stake_scores import score_stakes
from gdiv.checks.surveys import StakeError
from gdiv.maps.rounding import format_value
from gdiv.scenes.companions import find_companion

#: File of the comparison. Under the name of the stakes, it could replace them or be read as them.
TABLE = "stakes_compared.csv"
#: Scores of `score_stakes` in the summary, and their units.
UNITS = {"misfit": "m/yr", "vector_misfit": "m/yr", "speed_bias": "fraction", "within": "number"}


def find_stakes(
    named: str, folder: Path | None, cube: xr.Dataset
) -> tuple[Path, gpd.GeoDataFrame] | None:
    """Read the file of stakes that the user has `named`, or else that in a folder of scenes.

    A fault in a named file is an error. One in the folder gives a note, since the stakes there may
    be those of another glacier.
    """
    path = Path(named) if named else folder and find_companion(folder, STAKES)
    if path is None:
        return None
    if not path.exists():
        raise StakeError(f"the stakes {path} do not exist; name a table or a file of points")
    crs = cube.attrs["crs"]
    box = cube.glacier.rio.write_crs(crs).rio.transform_bounds(4326)
    try:
        return path, read_stake_table(path, box, crs)
    except StakeError as error:
        if named:
            raise
        warnings.warn(f"the stakes are not compared: {error}", stacklevel=2)
        return None


def summarise_stakes(table: pd.DataFrame, path: Path) -> dict[str, Any]:
    """Summarise a table of `compare_with_surveys`; the scores are of the status "compared"."""
    compared = table[table.status == COMPARED]
    return {
        "file": path.name,
        "surveys": len(table),
        "status": {str(name): int(count) for name, count in table.status.value_counts().items()},
        **_score(compared),
        "years": {str(year): _score(rows) for year, rows in compared.groupby("year")},
        "units": UNITS,
    }


def _score(compared: pd.DataFrame) -> dict[str, Any]:
    scores = score_stakes(compared)
    finite = {name: scores[name] if np.isfinite(scores[name]) else None for name in UNITS}
    return {"compared": len(compared)} | finite


def format_stakes(summary: dict[str, Any]) -> str:
    """Format a summary from `summarise_stakes` as text."""
    others = [f"{count} {name}" for name, count in summary["status"].items() if name != COMPARED]
    counts = [f"{summary['compared']} of {counted(summary['surveys'], 'survey')} compared", *others]
    lines = [f"stakes of {summary['file']}: {', '.join(counts)}"]
    by_year = summary["years"]
    rows = by_year | {"all years": summary} if len(by_year) > 1 else by_year
    for label, scores in rows.items():
        parts = [
            counted(scores["compared"], "survey"),
            f"mean absolute difference {format_value(scores['misfit'])} m/yr",
        ]
        if scores["vector_misfit"] is not None:
            parts.append(f"of the vectors {format_value(scores['vector_misfit'])} m/yr")
        if scores["speed_bias"] is not None:
            parts.append(f"bias {100 * scores['speed_bias']:+z.0f} %")
        lines.append(f"  {label}: {', '.join(parts)}")
    return "\n".join(lines)
