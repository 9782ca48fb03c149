"""What a report says about field surveys. Both sides of each comparison use the same surveys."""

from typing import Any

import numpy as np
import pandas as pd

from gdiv.base.errors import counted
from gdiv.checks.stake_comparison import COMPARED, FLAGGED, resurveyed, score_stakes, state_bias
from gdiv.figures.markup import Html, as_sentence, join, show_picture, tabulate, tag
from gdiv.figures.report_contents import AGREEMENT, Contents
from gdiv.maps.periods import format_period
from gdiv.maps.uncertainty import format_value

NOT_VALIDATED = (
    "No stake or GPS data were compared, so this map has not been validated in the field."
)
CAPTION = (
    "The map against the field surveys. Each survey is compared with the map of its own period, "
    "along the path of its stake. The bars are one standard error."
)


def lead_with_stakes(contents: Contents) -> Html:
    """State and plot how well the map agrees with the surveys; empty if it covers none."""
    table = contents.context.stakes
    if table is None or AGREEMENT not in contents.pictures:
        return Html()
    sentences = *_state_agreement(table), _state_trends(table)
    text = " ".join(filter(None, sentences))
    return join(tag("p", text, id="agreement"), show_picture(contents.pictures[AGREEMENT], CAPTION))


def _state_agreement(table: pd.DataFrame) -> list[str]:
    """State the agreement on trusted ice, and again with the flagged surveys if there are any."""
    trusted, both = score_stakes(table), score_stakes(table, with_flagged=True)
    sentences = []
    if trusted["compared"]:
        surveys = counted(int(trusted["compared"]), "field survey")
        sentences.append(f"At {surveys} on trusted ice, {_state_misfit(trusted)}")
    if (flagged := int((table.status == FLAGGED).sum())) and both["compared"]:
        sentences.append(f"The map is flagged at {counted(flagged, 'survey')}.")
        sentences.append(f"If flagged vectors count, {_state_misfit(both)}")
    return sentences


def _state_misfit(scores: dict[str, float]) -> str:
    misfit, bias = format_value(scores["misfit"]), state_bias(scores["speed_bias"])
    return f"the speeds differ by {misfit} m/yr on average; {bias}."


def _state_trends(table: pd.DataFrame) -> str:
    """Fit one slope to all stakes, each with its own mean, so that long records count most."""
    rows = resurveyed(table)
    if rows.empty:
        return ""
    columns = rows[["year", "measured", "estimated"]].astype(float)
    centred = columns - columns.groupby(rows.name).transform("mean")
    slopes = centred.year @ centred / (centred.year @ centred.year)
    return (
        f"At {counted(rows.name.nunique(), 'stake')} with trusted vectors in several years from "
        f"{rows.year.min():.0f} to {rows.year.max():.0f}, the trend is {slopes.measured:+z.2f} "
        f"m/yr per year in the field, and {slopes.estimated:+z.2f} in the map."
    )


def show_stakes(contents: Contents) -> Html:
    """List each survey beside the map; the scores count only the status "compared"."""
    table = contents.context.stakes
    if table is None or table.empty:
        return tag("p", NOT_VALIDATED)
    statuses = table.status.value_counts()
    text = f"{statuses.get(COMPARED, 0)} of {counted(len(table), 'survey')} could be compared."
    if others := [f"{count} {name}" for name, count in statuses.items() if name != COMPARED]:
        text += f" Left out: {', '.join(others)}."
    scores = score_stakes(table)
    sentences = {
        "misfit": f" The speeds differ by {format_value(scores['misfit'])} m/yr on average.",
        "vector_misfit": f" The vectors differ by {format_value(scores['vector_misfit'])} m/yr.",
        "speed_bias": f" {as_sentence(state_bias(scores['speed_bias']))}",
    }
    text += "".join(each for name, each in sentences.items() if np.isfinite(scores[name]))
    rows = [
        (
            row.name,
            _name_period(row),
            format_value(row.measured),
            format_value(row.estimated, row.error),
            row.status,
        )
        for row in table.itertuples()
    ]
    headings = "stake", "period", "measured, m/yr", "map, m/yr", "status"
    return join(tag("p", text), tabulate(headings, rows))


def _name_period(survey: Any) -> object:
    start, end = (pd.to_datetime(getattr(survey, name, None)) for name in ("start", "end"))
    return (
        getattr(survey, "year", "–")
        if pd.isna(start) or pd.isna(end)
        else format_period(start, end)
    )
