"""The texts of a report: verdict, profile, change, stakes, scenes and methods."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

import pandas as pd

from gdiv.base.errors import counted
from gdiv.base.formats import is_early_stack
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
from gdiv.figures.report_stakes import lead_with_stakes
from gdiv.geo.sensors import SENTINEL_2, name_colour
from gdiv.maps.areas import states_change
from gdiv.maps.field import Field
from gdiv.maps.flags import HALF, describe_doubts, share_flagged
from gdiv.maps.periods import PART_OF_YEAR, PERIODS, format_period
from gdiv.maps.summaries import MOSTLY_DOUBTED, STILL_KEY, find_headline
from gdiv.maps.uncertainty import format_value, median_resolution
from gdiv.maps.years import REPEATS_LABEL, is_stack, list_years
from gdiv.pixels.contrast import read_weights

SYNTHETIC = "The images are synthetic, so these numbers do not describe a real glacier."
STEADY = (
    "this stack was solved as a steady flow, so its annual speeds underestimate any change; solve "
    "it again to measure a trend"
)
EVIDENCE = (
    "The speeds and trends from this method have been compared with GPS on two Alpine glaciers. "
    "Its seasonal cycles and surges have not been validated in the field."
)
PAIRS = (
    "this map was computed from pairs of images, which underestimate the speed where shading or "
    "crevasse fields form a stationary pattern"
)
ONE_PAIR = (
    "this map was computed from one pair of images, which can underestimate the speed where "
    "shading or crevasse fields form a stationary pattern; scenes from several summers are more "
    "reliable"
)
COPERNICUS = "Contains modified Copernicus Sentinel data"
type Attributes = Mapping[Any, Any]
#: References, by the text that cites them.
REFERENCES = {
    "Glen, 1955": "Glen, J. W. (1955). The creep of polycrystalline ice. Proceedings of the Royal "
    "Society A, 228, 519–538. doi:10.1098/rspa.1955.0066",
    "Teed and Deng, 2020": "Teed, Z. and Deng, J. (2020). RAFT: Recurrent all-pairs field "
    "transforms for optical flow. European Conference on Computer Vision. "
    "doi:10.1007/978-3-030-58536-5_24",
    "Tlhomole et al.": "Tlhomole, J. B., Piggott, M. D. and Hughes, G. O. (2023). Deep Glacier "
    "Image Velocimetry: Mapping glacier velocities from Sentinel-2 imagery with deep learning. "
    "Tackling Climate Change with Machine Learning, workshop at NeurIPS.",
}
#: Sentences by the attribute ``registration``.
REGISTRATIONS = {
    "stable ground": "The scenes were co-registered on the stable ground around the ice.",
    "ice": (
        "Too little stable ground was visible, so the scenes were co-registered using the ice and "
        "their geolocation. All vectors may therefore share a common error."
    ),
    "geolocation": "No stable ground was used to co-register the scenes, so all vectors may share "
    "the error of their geolocation.",
}
#: Reason for each flag, after "because".
REASONS = {
    "filled": "the scenes did not confirm the motion",
    "stationary": "the texture was stationary",
    "uncertain": "the uncertainty was large",
    "against_slope": "the motion pointed uphill",
    "unregistered": "the co-registration failed",
    "other_orbit": "the scenes came from different orbits",
    "pairs_disagree": "the pairs disagreed",
}
BAND_WORDS = {
    "nir": "near-infrared",
    "swir1": "first shortwave-infrared",
    "swir2": "second shortwave-infrared",
    "pan": "panchromatic",
}
#: Names that gdiv gives to bands without a description.
UNNAMED = re.compile(r"first|(band )?\d+")
#: Least weight of a band that is named.
MIN_WEIGHT = 0.02
NETWORK = (
    "A recurrent network based on RAFT (Teed and Deng, 2020) was trained on a solution of this "
    "kind, and then predicted the velocity from the summed correlations of the pairs. Where the "
    "ice moved beyond the network's search range, we kept the least-squares solution, which also "
    "provides the flags and the differences between years. The uncertainties include the "
    "difference between the two maps."
)


def state_verdict(contents: Contents) -> Html:
    """State the result in words, and every warning; a failed stack gets no numbers."""
    velocity, attributes = contents.velocity, contents.velocity.attrs
    verdict = attributes.get("verdict", "")
    notes = [*attributes.get("notes", "").splitlines(), *contents.context.notes]
    if "travel_years" not in attributes:
        notes.append(PAIRS)
    elif attributes.get("pairs") == 1:
        notes.append(ONE_PAIR)
    elif is_stack(velocity) and "v_trend" not in velocity and PERIODS not in attributes:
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
    lead: list[str] = ["All vectors are flagged, so no mean speed is given."]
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
        facts.append(
            f"Flagged ice (a vector can have several flags): {'; '.join(doubts.values())}."
        )
    if resolution := median_resolution(velocity):
        facts.append(
            f"Variations over less than about {float(f'{resolution:.2g}'):g} m are smoothed out."
        )
    if part := velocity.attrs.get(PART_OF_YEAR):
        facts.append(
            f"All speeds refer to a single {part}, even where they are labelled with a year."
        )
    elif is_stack(velocity):
        facts.append("Each year is labelled by the summer in which it ends.")
    facts.append("Uncertainties (±) are one standard error.")
    evidence = tag("p", EVIDENCE) if is_stack(velocity) else ""
    stakes = lead_with_stakes(contents)
    return join(tag("p", *lead, class_="lead"), stakes, tag("p", " ".join(facts)), evidence)


def show_profile(contents: Contents) -> Html:
    """Show the centreline, and the speed along it."""
    if contents.profile is None:
        reason = tag("p", f"There is no centreline: {contents.no_line}.")
        return join(reason, show_picture(contents.pictures[MAP], "Mean speed of the ice."))
    course = (
        "Mean speed and the centreline. The line follows the outline and the flow through the main "
        "branch, and ends where the flow stops. Its labels give the distance from the head in "
        "kilometres."
    )
    return join(
        show_picture(contents.pictures[MAP], course),
        show_picture(contents.pictures["profile.png"], "Mean speed along the centreline."),
    )


def compare_maps(contents: Contents) -> Html:
    """State the difference from a published map."""
    if not (other := contents.context.other_map):
        return Html()
    caution = (
        " Neither map is ground truth: coarse pixels underestimate the speed of narrow glaciers, "
        "and speeds change over time."
    )
    return tag("p", as_sentence(other.state_difference(contents.field)), caution)


def show_change(contents: Contents) -> Html:
    """Show the years and the trend of a stack."""
    velocity, pictures = contents.velocity, contents.pictures
    if len(list_years(velocity)) < 2 or velocity.attrs.get("verdict"):
        return Html()
    years = contents.years[["year", "start", "end", "v", "error", "doubted"]]
    rows = [
        (
            year,
            format_period(start, end),
            *map(format_value, (speed, error)),
            f"{100 * doubted:.0f} %",
        )
        for year, start, end, speed, error, doubted in years.itertuples(index=False)
    ]
    series = (
        "Each row is the mean over the same area of trusted ice. The last column gives the "
        "percentage of that area which is hidden or flagged in that year. Use the uncertainty of "
        "the change to compare years with each other. It excludes the error that all years share, "
        "which is included in the uncertainty of the mean speed at the top of this page."
    )
    if is_early_stack(velocity.attrs) and states_change(velocity):
        series += " The release that solved this stack included uphill vectors in these means."
    captions = {
        "speed_in_time.png": "Mean speed of the trusted ice in each year.",
        "profile_in_time.png": "Speed along the centreline in each year.",
        "trend.png": (
            "Trend of the speed. In hatched areas, the vectors are flagged or the trend is not "
            "significant. The test allows for the number of places on the map."
        ),
    }
    return join(
        tabulate(
            ["year", "period", "speed, m/yr", "uncertainty of its change", "not confirmed"], rows
        ),
        tag("p", series),
        *(show_picture(pictures.get(name), caption) for name, caption in captions.items()),
    )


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
        parts.append(tag("p", f"The map was computed from {counted(len(dates), 'scene')}."))
        parts.append(tabulate(["year", "scenes", "dates"], rows))
    elif "scenes" in attributes:
        parts.append(
            tag("p", f"The map was computed from {', '.join(attributes['scenes'].split())}.")
        )
    if left_out:
        parts += [tag("h3", f"Left out: {len(left_out)}"), tabulate(["scene", "reason"], left_out)]
    return join(*parts)


def describe_methods(contents: Contents) -> Html:
    """Describe the method for a paper, name the facts that are unknown, and credit the data."""
    attributes = contents.velocity.attrs
    software = str(attributes.get("source", ""))
    if software.startswith("gdiv") or "scene_dates" in attributes:
        text = write_paragraph(contents.field, contents.context.step)
        references = [each for cited, each in REFERENCES.items() if cited in text]
        references.append(f"The gdiv developers. {software or 'gdiv'} (software).")
        missing = _list_missing(contents.field)
    else:
        text, references, missing = "This map does not record how it was made.", [], []
    advice = f"The result does not record {_join_words(missing, 'or')}; add this yourself."
    sources = bullets(
        [*references, *list_credits(contents.field, contents.context.credits)], class_="references"
    )
    return join(
        tag("p", text, id="methods"),
        tag("p", advice, class_="muted") if missing else "",
        join(tag("h3", "References and data"), sources) if sources else "",
    )


def list_credits(field: Field, stated: Sequence[str]) -> list[str]:
    """List the `stated` credits, the licence, and the notice that Sentinel-2's terms require."""
    attributes = field.dataset.attrs
    licence = attributes.get("licence")
    credits = list(dict.fromkeys(filter(None, [*stated, licence and f"Licence: {licence}"])))
    is_sentinel = _name_sensor(field) == SENTINEL_2.name and attributes.get("synthetic") != "true"
    if is_sentinel and not any(COPERNICUS in credit for credit in credits):
        years = sorted({date[:4] for date in attributes.get("scene_dates", "").split()})
        span = " to ".join(dict.fromkeys(years[:1] + years[-1:]))
        credits.append(f"{COPERNICUS} {span}".strip() + ".")
    return credits


def write_paragraph(field: Field, step: int = 1) -> str:
    """State the software, the scenes, the model, the resolution and the use of the flags.

    The field has every `step`-th row and column of the map.
    """
    attributes = field.dataset.attrs
    sentences = [
        f"We measured the surface velocity with {attributes.get('source', 'gdiv')}, which extends "
        "the work of Tlhomole et al. (2023).",
        *_describe_scenes(field),
        *(_describe_stack(field) if _is_one_fit(attributes) else [_describe_other(attributes)]),
        _describe_grid(field, step),
        *_describe_flags(field),
    ]
    if verdict := attributes.get("verdict"):
        sentences.append(f"The scenes gave no result: {verdict.partition(';')[0]}.")
    return " ".join(sentences)


def _is_one_fit(attributes: Attributes) -> bool:
    return "scene_dates" in attributes and not {"composites", "reach"} & set(attributes)


def _describe_scenes(field: Field) -> list[str]:
    attributes = field.dataset.attrs
    if not (dates := attributes.get("scene_dates", "").split()):
        return []
    sensor = "synthetic" if attributes.get("synthetic") == "true" else _name_sensor(field)
    scenes = " ".join(filter(None, [str(len(dates)), sensor, "scenes"]))
    period = f"from {_in_words(min(dates))} to {_in_words(max(dates))}"
    if len(dates) == 2:
        period = f"of {_in_words(min(dates))} and {_in_words(max(dates))}"
    bands = _name_bands(field)
    in_bands = f", in the {_join_words(bands)} band{'s' * (len(bands) > 1)}" if bands else ""
    sentences = [f"We used {scenes} {period}{in_bands}."]
    if resampled := attributes.get("resampled"):
        sentences.append(f"We resampled {resampled} to the common grid.")
    return sentences


def _name_sensor(field: Field) -> str:
    attributes = field.dataset.attrs
    if "sensor" in attributes:
        return str(attributes["sensor"])
    # No other sensor has bands of these names with pixels of 10 m.
    bands = set(read_weights(attributes.get("bands", "")))
    is_sentinel = bands and bands <= {"B02", "B03", "B04", "B08"}
    return SENTINEL_2.name if is_sentinel and attributes.get("solved_pixel") == 10 else ""


def _name_bands(field: Field) -> list[str]:
    sensor, words = _name_sensor(field), []
    for band, weight in read_weights(field.dataset.attrs.get("bands", "")).items():
        if weight >= MIN_WEIGHT and not UNNAMED.fullmatch(band):
            colour = name_colour(band, sensor) or band
            words.append(BAND_WORDS.get(colour, colour))
    return words


def _describe_stack(field: Field) -> list[str]:
    velocity = field.dataset
    attributes = velocity.attrs
    terms = attributes.get("model", "").split()
    is_pair = len(attributes["scene_dates"].split()) == 2
    pairs = f"{attributes['pairs']} pairs of these" if "pairs" in attributes else "all"
    fitted = "this pair" if is_pair else f"{pairs} scenes at once"
    sentences = [f"One velocity field was fitted to {fitted} by least squares."]
    if "stationary" in terms:
        sentences.append(
            "The fit separates the texture that moves with the ice from stationary patterns, such "
            "as shading."
        )
    if "physics" in terms:
        sentences.append(
            "A prior favours smooth flow, low divergence, and shear margins that follow Glen's "
            "flow law (Glen, 1955)."
        )
    elif "smooth" in terms:
        sentences.append("A prior favours smooth flow.")
    if registration := attributes.get("registration"):
        sentences.append(REGISTRATIONS[registration])
    if "unsteady" in terms and attributes.get("periods", len(list_years(velocity))) != 1:
        sentences.append(
            "The velocity of each year is the mean field multiplied by a factor that varies "
            "smoothly over the glacier, unless that year's scenes show a different motion, such "
            "as a surge."
        )
    elif terms and "unsteady" not in terms and not is_pair:
        sentences.append("The flow was assumed to be steady.")
    if part := attributes.get(PART_OF_YEAR):
        sentences.append(f"The speeds refer to the {part} and are not annual means.")

    if is_pair:
        sentences.append("With only two scenes, none could be held out to validate the motion.")
    elif is_early_stack(attributes):
        sentences.append("The motion was validated on pairs that were held out of the fit.")
    else:
        sentences.append("The motion was checked by cross-validation over whole scenes.")
    sentences.append("Uncertainties are one sigma and were calibrated on simulated glaciers.")
    is_network = REPEATS_LABEL in velocity or attributes.get("matcher") == "joint-raft"
    return sentences + [NETWORK] * is_network


def _describe_other(attributes: Attributes) -> str:
    """Describe the mosaic of a region, or a map of a method that only earlier releases had."""
    if attributes.get("matcher") == "stack":
        return (
            "The map is a mosaic of several glaciers, each computed from one fit to all of its "
            "scenes."
        )
    matcher = attributes.get("matcher", "a method of an earlier release")
    return (
        f"The images were matched by {matcher}, whose true errors can be far larger than its "
        "stated uncertainties."
    )


def _describe_grid(field: Field, step: int) -> str:
    spacing = field.spacing / step
    text = f"The map has pixels of {spacing:g} m ({field.crs.name})"
    solved = field.dataset.attrs.get("solved_pixel", spacing)
    if abs(solved / spacing - 1) > 0.01:
        text += f", and was solved on pixels of up to {solved:g} m"
    if resolution := median_resolution(field.dataset):
        text += (
            f". Its median effective resolution is {float(f'{resolution:.2g}'):g} m, which is the "
            "wavelength at which the smoothing halves the amplitude of a feature in the flow"
        )
    return text + "."


def _describe_flags(field: Field) -> list[str]:
    if "flags" not in field.dataset or not field.measured.any():
        return []
    reasons = [REASONS[name] for name, share in share_flagged(field.dataset).items() if share]
    trusted = 100 * field.trusted.sum() / field.ice.sum()
    sentences = []
    if reasons:
        sentences.append(f"We flagged vectors where {_join_words(reasons, 'or')}.")
    if STILL_KEY in field.dataset.attrs:
        sentences.append(
            "The upper bound on the speed refers to the ice whose texture was stationary."
        )
    elif field.trusted.any():
        ice = "is not flagged" if reasons else "has a vector; none was flagged"
        sentences.append(f"Mean speeds refer to the {trusted:.0f} % of the ice that {ice}.")
    else:
        sentences.append("All vectors were flagged.")
    return sentences


def _list_missing(field: Field) -> list[str]:
    attributes = field.dataset.attrs
    is_synthetic = attributes.get("synthetic") == "true"
    facts = {
        "the dates of its scenes": "scene_dates" in attributes,
        "its sensor": is_synthetic or _name_sensor(field),
        "its bands": _name_bands(field),
        "the use of stable ground": attributes.get("registration"),
        "the options of its fit": "model" in attributes or not _is_one_fit(attributes),
    }
    return [fact for fact, is_known in facts.items() if not is_known]


def _in_words(date: str) -> str:
    day = pd.Timestamp(date)
    return f"{day.day} {day.month_name()} {day.year}"


def _join_words(words: Sequence[str], conjunction: str = "and") -> str:
    return f" {conjunction} ".join(filter(None, [", ".join(words[:-1]), *words[-1:]]))
