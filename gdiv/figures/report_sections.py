"""The results in a report: verdict, profile, change, stakes and scenes."""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import counted
from gdiv.base.formats import is_early_stack
from gdiv.checks.stake_comparison import COMPARED
from gdiv.checks.stake_scores import score_stakes
from gdiv.figures.markup import (
    Html,
    as_sentence,
    bullets,
    join,
    show_picture,
    tabulate,
    tag,
)
from gdiv.figures.report_contents import MAP, Contents
from gdiv.maps.areas import states_change
from gdiv.maps.flags import HALF, describe_doubts, is_trusted, share_flagged
from gdiv.maps.headline import MOSTLY_DOUBTED, find_headline
from gdiv.maps.periods import PART_OF_YEAR, PERIODS, format_period
from gdiv.maps.rounding import format_value
from gdiv.maps.standard_errors import median_resolution
from gdiv.maps.trends import judge_change
from gdiv.maps.years import each_year, is_stack, list_years
from gdiv.pixels.arrays import Image

#: Share of steady ice whose change exceeds two errors.
BY_CHANCE = 0.05
SYNTHETIC = "The images are synthetic. These numbers describe no real glacier."
STEADY = (
    "this stack was solved as a steady flow, so its years show only a part of any change; solve it "
    "again to measure a trend"
)
EVIDENCE = (
    "GPS has confirmed the speeds of this method on one glacier. No field survey has confirmed its "
    "trends, seasons, surges or errors of change."
)
PAIRS = (
    "this map is from pairs of images, which read too slow where shading or crevasse fields stay "
    "in place"
)
ONE_PAIR = (
    "this map is from one pair of images, which can read too slow where shading or crevasse fields "
    "stay in place; scenes of several summers are more reliable"
)


def state_verdict(contents: Contents) -> Html:
    """State the result in words, and every warning; a failed stack gets no numbers."""
    attributes = contents.velocity.attrs
    verdict = attributes.get("verdict", "")
    notes = [*attributes.get("notes", "").splitlines(), *contents.context.notes]
    if "travel_years" not in attributes:
        notes.append(PAIRS)
    elif attributes.get("pairs") == 1:
        notes.append(ONE_PAIR)
    elif (
        is_stack(contents.velocity)
        and "v_trend" not in contents.velocity
        and PERIODS not in attributes
    ):
        notes.append(STEADY)
    if not contents.field.measured.any():
        verdict = verdict or "no pixel of the ice has a velocity"
    return join(
        tag("p", SYNTHETIC, class_="alarm") if attributes.get("synthetic") == "true" else "",
        tag("p", f"No result: {verdict}.", class_="alarm") if verdict else _state_result(contents),
        bullets((as_sentence(n) for n in dict.fromkeys(notes) if n != verdict), class_="notes"),
    )


def _state_result(contents: Contents) -> Html:
    field, velocity = contents.field, contents.velocity
    lead: list[str] = ["No vector is free of doubt, so no mean speed is stated."]
    facts = []
    if headline := find_headline(field):
        lead = [as_sentence(headline.state_speed("area" if field.ice.all() else "ice"))]
        if headline.share < HALF:
            lead.append(tag("b", f" {MOSTLY_DOUBTED}"))
        if change := velocity.attrs.get("change") if is_stack(velocity) else None:
            lead.append(f" Over time: {change.rstrip('.')}.")
        facts.append(as_sentence(headline.state_errors()))
    if months := velocity.attrs.get("months"):
        facts.insert(0, f"By month: {months}.")
    if is_stack(velocity) and velocity.attrs.get("seasons"):
        facts.insert(0, as_sentence(velocity.attrs["seasons"]))
    if doubts := describe_doubts(share_flagged(velocity)):
        facts.append(f"Ice in doubt, which may have several flags: {'; '.join(doubts.values())}.")
    if resolution := median_resolution(velocity):
        facts.append(
            f"Variations shorter than about {float(f'{resolution:.2g}'):g} m are smoothed."
        )
    if part := velocity.attrs.get(PART_OF_YEAR):
        facts.append(f"All speeds are those within a {part}, also where a year is named.")
    elif is_stack(velocity):
        facts.append("A year is named after the summer in which it ends.")
    facts.append("Every ± is one standard error.")
    evidence = tag("p", EVIDENCE) if is_stack(velocity) else ""
    return join(tag("p", *lead, class_="lead"), tag("p", " ".join(facts)), evidence)


def show_profile(contents: Contents) -> Html:
    """Show the centreline, and the speed along it."""
    if contents.profile is None:
        reason = tag("p", f"There is no centreline: {contents.no_line}.")
        return join(reason, show_picture(contents.pictures[MAP], "Mean speed of the ice."))
    course = (
        "Mean speed and the centreline. The line follows the outline and the flow through the "
        "main branch, and ends where the flow does. Its numbers are kilometres from the head."
    )
    return join(
        show_picture(contents.pictures[MAP], course),
        show_picture(contents.pictures["profile.png"], "Mean speed along the centreline."),
    )


def compare_maps(contents: Contents) -> Html:
    """State the difference from a published map."""
    if not (other := contents.context.other_map):
        return Html()
    caution = " Neither map is the truth: large pixels flatten narrow ice, and speeds change."
    return tag("p", as_sentence(other.state_difference(contents.field)), caution)


def show_change(contents: Contents) -> Html:
    """Show the years and the trend of a stack."""
    velocity, pictures = contents.velocity, contents.pictures
    if len(list_years(velocity)) < 2 or velocity.attrs.get("verdict"):
        return Html()
    years = contents.years
    rows = [
        (y.year, format_period(y.start, y.end), format_value(y.v, y.error), _percent(y.doubted))
        for y in years.itertuples()
    ]
    series = (
        "Each row is the mean of the same trusted ice. The last column is the share of that ice "
        "which is hidden or in doubt in this year. These errors serve to compare the years. They "
        "leave out the part that all years share, which the error of the mean at the top includes."
    )
    if is_early_stack(velocity.attrs) and states_change(velocity):
        series += " The release that solved this stack included uphill vectors in these means."
    captions = {}
    if _shows_change(velocity, years):
        captions["speed_in_time.png"] = "Mean speed of the trusted ice in each year."
        captions["profile_in_time.png"] = "The centreline, year by year."
    if _shows_trend(velocity):
        captions["trend.png"] = "Trend of the speed. Hatched ice may be steady."
    return join(
        tabulate(["year", "period", "speed, m/yr", "not confirmed"], rows),
        tag("p", series),
        "" if captions else tag("p", "The years agree within their errors, so no change is drawn."),
        *(show_picture(pictures.get(name), caption) for name, caption in captions.items()),
    )


def _percent(share: float) -> str:
    return f"{100 * share:.0f} %"


def _shows_change(velocity: xr.Dataset, years: pd.DataFrame) -> bool:
    """Check whether the years of a stack differ, as a whole or in some place."""
    if judge_change(years.assign(value=years.v, change_error=years.error)).significant:
        return True
    for own in each_year(velocity):
        errors = own.get("v_change_error", own.v_error).variable
        scores = ((own.v.variable - velocity.v.variable) / errors).values
        if _exceeds_chance(scores[is_trusted(own["flags"])] if "flags" in own else scores):
            return True
    return _shows_trend(velocity)


def _shows_trend(velocity: xr.Dataset) -> bool:
    """Check whether more ice has a trend than chance gives."""
    has_trend = "v_trend" in velocity
    return has_trend and _exceeds_chance((velocity.v_trend / velocity.v_trend_error).values)


def _exceeds_chance(scores: Image) -> bool:
    return bool((abs(scores) > 2).sum() > BY_CHANCE * np.isfinite(scores).sum())


def show_stakes(contents: Contents) -> Html:
    """Compare with the stakes; the scores count only the status "compared"."""
    table = contents.context.stakes
    if table is None or table.empty:
        return tag(
            "p", "No stakes or GPS were compared, so no field measurement confirms this map."
        )
    table = _with_status(table)
    compared = table[table.status == COMPARED]
    text = f"{len(compared)} of {counted(len(table), 'survey')} could be compared."
    scores = score_stakes(compared)
    sentences = {
        "misfit": f" The speeds differ by {format_value(scores['misfit'])} m/yr on average.",
        "vector_misfit": f" The vectors differ by {format_value(scores['vector_misfit'])} m/yr.",
        "speed_bias": f" The bias of the map is {100 * scores['speed_bias']:+z.0f} %.",
    }
    text += "".join(each for name, each in sentences.items() if np.isfinite(scores[name]))
    return join(tag("p", text), list_surveys(contents))


def _with_status(table: pd.DataFrame) -> pd.DataFrame:
    status = table.get("status", np.where(table.difference.notna(), COMPARED, "no vector"))
    return table.assign(status=status, error=table.get("error", np.nan), year=table.get("year"))


def list_surveys(contents: Contents) -> Html:
    """Tabulate each survey beside the map of its year."""
    table = contents.context.stakes
    if table is None or table.empty:
        return Html()
    rows = [
        (
            row.name,
            "–" if pd.isna(row.year) else int(row.year),
            format_value(row.measured),
            format_value(row.estimated, row.error),
            row.status,
        )
        for row in _with_status(table).itertuples()
    ]
    return tabulate(["stake", "year", "measured, m/yr", "map, m/yr", "status"], rows)


def list_scenes(contents: Contents) -> Html:
    """List the dates that were used, by year, and each scene that was left out with its reason."""
    attributes, left_out = contents.velocity.attrs, contents.context.left_out
    dates = pd.DatetimeIndex(attributes.get("scene_dates", "").split())
    parts = []
    if len(dates):
        rows = [
            (year, len(days), ", ".join(f"{day.day}\xa0{day:%b}" for day in days))
            for year, days in dates.groupby(dates.year).items()
        ]
        parts.append(tag("p", f"The map is from {counted(len(dates), 'scene')}."))
        parts.append(tabulate(["year", "scenes", "dates"], rows))
    elif "scenes" in attributes:
        parts.append(tag("p", f"The map is from {', '.join(attributes['scenes'].split())}."))
    if left_out:
        parts += [tag("h3", f"Left out: {len(left_out)}"), tabulate(["scene", "reason"], left_out)]
    return join(*parts)
