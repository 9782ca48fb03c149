"""The command ``gdiv series``: each year of a stored velocity at some places, with its trend."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

import pandas as pd

from gdiv.base.errors import StudyError, listed
from gdiv.base.escaping import encode_csv
from gdiv.base.safe_writing import Content, has_mark, write_results
from gdiv.figures.series_plot import MAX_PANELS, plot_series
from gdiv.jobs.exporting import find_store, open_store
from gdiv.maps.periods import state_part_of_year
from gdiv.maps.rounding import choose_unit, format_value

#: Beginning of the table, and the creator of both forms of the figure.
IS_OWN = has_mark(rb"^name,kind,year,start,end,|(Software\x00|<dc:title>)gdiv series")
#: Resolution of the figure that journals ask for, dots per inch.
DPI = 300
#: Decimals of the table.
DIGITS = 4


def write_series(
    product: Path,
    at: Sequence[str],
    thickness: str,
    thickness_error: str,
    depth_factor: float | None,
    output: str,
) -> None:
    """Write the table and the figure of a series, and print what has changed."""
    store = find_store(product)
    velocity = open_store(store)
    if verdict := velocity.attrs.get("verdict"):
        raise StudyError(f"{store} has no result: {verdict}")
    series = velocity.gdiv.series(
        list(at) or None,
        thickness=_as_metres(thickness) if thickness else None,
        thickness_error=_as_metres(thickness_error) or 0.0,
        depth_factor=depth_factor,
    )

    names = series.name.unique()
    figure = plot_series(series[series.name.isin(names[:MAX_PANELS])])
    path = Path(output or store.parent / "series.csv")
    folder, stem = (
        (path, "series") if path.is_dir() or not path.suffix else (path.parent, path.stem)
    )
    contents: dict[str, Content] = {
        f"{stem}.csv": encode_csv(series.round(DIGITS)),
        f"{stem}.png": partial(figure.savefig, dpi=DPI, metadata={"Software": "gdiv series"}),
        f"{stem}.svg": partial(figure.savefig, metadata={"Creator": "gdiv series"}),
    }
    paths = write_results(folder, contents, IS_OWN)

    if season := state_part_of_year(velocity.attrs):
        print(f"the speeds are those of {season}")
    if "synthetic" in series:
        print("the scenes are synthetic")
    for name in names[:MAX_PANELS]:
        print(_format_place(series[series.name == name]))
    if len(names) > MAX_PANELS:
        print(f"only the table has the other {len(names) - MAX_PANELS} places")
    print(f"wrote {listed(paths)}")


def _as_metres(word: str) -> float | str:
    try:
        return float(word)
    except ValueError:  # it names a raster
        return word


def _format_place(rows: pd.DataFrame) -> str:
    first = rows.iloc[0]
    known = rows[rows.value.notna()]
    if known.empty:
        return f"{first['name']}: no value, because {first.reason}"
    size, unit = choose_unit(known.value, first.unit)
    years = [
        f"{row.year} {format_value(row.value / size, row.change_error / size)}"
        for row in known.itertuples()
    ]
    return (
        f"{first['name']}: {first.change}\n"
        f"  {first.quantity} with errors of change: {', '.join(years)} {unit}"
    )
