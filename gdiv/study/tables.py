"""Tables of notebooks: methods by their labels, columns by names with units."""

import re
from typing import TYPE_CHECKING, Any

import pandas as pd

from gdiv.figures.method_names import method_label

if TYPE_CHECKING:  # it loads matplotlib
    from pandas.io.formats.style import Styler

#: Headings of columns of saved tables. Fractions are shown in per cent if the unit is %.
HEADINGS = {
    # scenes
    "clear": "glacier clear (%)",
    "no_data": "no data (%)",
    "shadow": "glacier in shadow (%)",
    "snow": "snow beside the glacier (%)",
    "bare": "free of snow and shade (%)",
    "fresh_snow": "fresh snow on the glacier (%)",
    "cloud": "cloud over the glacier (%)",
    "offset": "correction applied",
    "offset_reason": "reason for the offset",
    # pairs of scenes
    "reference_date": "reference",
    "secondary_date": "secondary",
    "days": "separation (days)",
    "season_difference": "deviation from whole years (days)",
    "sun_difference": "difference in solar azimuth (°)",
    "common": "clear on both dates (%)",
    "shift_x": "shift in x (px)",
    "shift_y": "shift in y (px)",
    "before": "spread before (px)",
    "shift_spread": "spread after (px)",
    # networks
    "labels": "distance from labels (px)",
    "truth": "distance from truth (px)",
    "truth_low": "from truth, best tile (px)",
    "truth_high": "from truth, worst tile (px)",
    "share": "pairs as they are (%)",
    "identical": "identical images (%)",
    "reversed": "images exchanged (%)",
    "shifted": "further shift (%)",
    # velocity
    "speed": "speed (m/yr)",
    "rmse": "RMSE (m/yr)",
    "rmse_low": "RMSE, at least (m/yr)",
    "rmse_high": "RMSE, at most (m/yr)",
    "at_stakes": "error at the stakes (m/yr)",
    "tongue": "at the lower sites (m/yr)",
    "firn": "at the upper sites (m/yr)",
    "test": "at the test sites (m/yr)",
    "unflagged": "ice without a flag (%)",
    "repeated": "ice that repeats the labels (%)",
    "own_rmse": "RMSE without it (m/yr)",
    "own_at_stakes": "error at the stakes without it (m/yr)",
    "compared": "surveys compared",
    "misfit": "mean difference of speeds (m/yr)",
    "vector_misfit": "mean difference of vectors (m/yr)",
}
#: Format of numbers by the unit at the end of a heading.
FORMATS = {
    "%": "{:z.0f}",
    "days": "{:.0f}",
    "°": "{:.1f}",
    "px": "{:z.2f}",
    "m/yr": "{:z.1f}",
}
#: Texts of up to this number of characters are not wrapped.
SHORT_TEXT = 20
#: Style of headings: those above several columns are centred, those of rows are not wrapped.
HEADING_STYLE = [
    {"selector": "th[colspan]", "props": "text-align: center"},
    {"selector": "th.row_heading", "props": "white-space: nowrap"},
]


def tabulate(table: pd.DataFrame, quantity: str = "") -> "Styler":
    """Format a table for a notebook.

    Parameters
    ----------
    table : pandas.DataFrame
        Table with the column names of saved results. Methods may be rows or columns.
    quantity : str, optional
        Title with the unit in brackets, for tables whose columns all contain the same quantity.

    Returns
    -------
    pandas.io.formats.style.Styler
        The table with readable names and rounded numbers, without empty rows and columns.
    """
    if "at_stakes_low" in table:  # the scores of a study, which would be too wide for a page
        table = join_intervals(table)
    filled = table.replace("", None).dropna(how="all").dropna(axis=1, how="all")
    shown = filled.rename(index=_label, columns=lambda name: HEADINGS.get(name, _label(name)))
    if shown.index.nlevels == 1:  # pandas would show the name of the rows in a line of its own
        above = [None] * (shown.columns.nlevels - 1)
        shown = shown.rename_axis(index=None, columns=[*above, shown.index.name])
    shown = shown.rename_axis(index=HEADINGS, columns=HEADINGS)
    formats = {}
    styles = {}
    for heading, values in shown.items():
        last = heading[-1] if isinstance(heading, tuple) else heading
        unit = _unit(str(last)) or _unit(quantity)
        if pd.api.types.is_datetime64_any_dtype(values):
            formats[heading] = "{:%Y-%m-%d}"
            styles[heading] = [{"selector": "", "props": "white-space: nowrap"}]
        elif pd.api.types.is_float_dtype(values):
            formats[heading] = FORMATS.get(unit, "{:.4g}")
            if unit == "%":
                shown[heading] = 100 * values
        elif not pd.api.types.is_numeric_dtype(values):
            # On a phone, text would otherwise be squeezed into a column of single words.
            short = values.astype(str).str.len().max() <= SHORT_TEXT
            width = "white-space: nowrap" if short else f"min-width: {SHORT_TEXT}ch"
            styles[heading] = [
                {"selector": "", "props": "text-align: left"},
                {"selector": "td", "props": width},
            ]
    style = shown.style.format(formats, na_rep="–", escape="html")
    for axis in (0, 1):  # labels, such as names of stakes, may come from the user's files
        style = style.format_index(axis=axis, escape="html")
    style = style.set_table_styles(HEADING_STYLE).set_table_styles(styles, overwrite=False)
    if quantity:
        style = style.set_caption(quantity)
    numbered = pd.api.types.is_integer_dtype(table.index) and table.index.name is None
    return style.hide() if numbered else style


def join_intervals(scores: pd.DataFrame) -> pd.DataFrame:
    """Write the interval of each error in brackets after it, instead of in two columns."""
    for name in ("rmse", "at_stakes"):
        ends = [f"{name}_low", f"{name}_high"]
        rows = scores[[name, *ends]].itertuples(index=False)
        scores = scores.drop(columns=ends).assign(**{name: [_with_interval(*row) for row in rows]})
    return scores


def _with_interval(value: float, low: float, high: float) -> str | None:
    if pd.isna(value):
        return None
    return f"{value:.1f}" if pd.isna(low) else f"{value:.1f} ({low:.1f} to {high:.1f})"


def _label(name: Any) -> Any:
    return method_label(name) if isinstance(name, str) else name


def _unit(heading: str) -> str:
    """Unit in brackets at the end of a heading."""
    found = re.search(r"\(([^()]+)\)$", heading)
    return found[1] if found else ""
