"""The paragraph of methods that a paper can quote, from what a velocity records of its run.

A fact that is not recorded is left out, and is named below the paragraph.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, TypeAlias

import pandas as pd

from gdiv.base.formats import is_early_stack
from gdiv.figures.markup import Html, bullets, join, tag
from gdiv.figures.report_contents import Contents
from gdiv.maps.field import Field
from gdiv.maps.flags import share_flagged
from gdiv.maps.headline import STILL_KEY
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.standard_errors import median_resolution
from gdiv.maps.years import REPEATS_LABEL, list_years
from gdiv.pixels.contrast import read_weights
from gdiv.scenes.sensors import SENTINEL_2, name_colour

Attributes: TypeAlias = Mapping[Any, Any]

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
    "ice": "Too little stable ground was visible, so the scenes were co-registered on the ice and "
    "by their geolocation, and all vectors may share an error.",
    "geolocation": "No stable ground was used to co-register the scenes, so all vectors may share "
    "the error of their geolocation.",
}
#: Reason for each flag, after "because".
REASONS = {
    "filled": "the scenes did not confirm the motion",
    "stationary": "the texture stayed in place",
    "uncertain": "the error was large",
    "against_slope": "the motion pointed uphill",
    "unregistered": "the co-registration failed",
    "other_orbit": "the scenes are from different orbits",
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
    "A recurrent network after RAFT (Teed and Deng, 2020), trained on such a solution, then mapped "
    "the velocity from the summed correlations of the pairs. Ice beyond its reach keeps the first "
    "solution, which also gives the flags and the differences between the years. The errors "
    "include the distance between both maps."
)


def describe_methods(contents: Contents) -> Html:
    """Describe the method so that a paper can quote it, and credit the data."""
    attributes = contents.velocity.attrs
    software = str(attributes.get("source", ""))
    if software.startswith("gdiv") or "scene_dates" in attributes:
        text = write_paragraph(contents.field)
        references = [each for cited, each in REFERENCES.items() if cited in text]
        references.append(f"The gdiv developers. {software or 'gdiv'} (software).")
        missing = _list_missing(contents.field)
    else:
        text, references, missing = "This map does not record how it was made.", [], []
    advice = f"The result does not record {_join_words(missing, 'or')}; add this yourself."
    licence = attributes.get("licence")
    credits = filter(None, [*contents.context.credits, licence and f"Licence: {licence}"])
    sources = bullets([*references, *dict.fromkeys(credits)], class_="references")
    return join(
        tag("p", text, id="methods"),
        tag("p", advice, class_="muted") if missing else "",
        join(tag("h3", "References and data"), sources) if sources else "",
    )


def write_paragraph(field: Field) -> str:
    """State the software, the scenes, the model, the resolution and the use of the flags."""
    attributes = field.dataset.attrs
    sentences = [
        f"We measured the surface velocity with {attributes.get('source', 'gdiv')}, which extends "
        "the work of Tlhomole et al. (2023).",
        *_describe_scenes(field),
        *(_describe_stack(field) if _is_one_fit(attributes) else [_describe_other(attributes)]),
        _describe_grid(field),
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
            "The fit separates the texture that moves with the ice from patterns that stay in "
            "place, such as shading."
        )
    if "physics" in terms:
        sentences.append(
            "A prior favours smooth flow, little divergence, and margins that are sheared as by "
            "Glen's flow law (Glen, 1955)."
        )
    elif "smooth" in terms:
        sentences.append("A prior favours smooth flow.")
    if registration := _name_registration(attributes):
        sentences.append(REGISTRATIONS[registration])
    if "unsteady" in terms and attributes.get("periods", len(list_years(velocity))) != 1:
        sentences.append(
            "The velocity of each year is the mean field times a factor that varies smoothly over "
            "the glacier, unless the scenes of that year show other motion, such as a surge."
        )
    elif terms and "unsteady" not in terms and not is_pair:
        sentences.append("The flow was taken to be steady.")
    if part := attributes.get(PART_OF_YEAR):
        sentences.append(f"The speeds are those within the {part}, and are no annual means.")

    if is_pair:
        sentences.append("Two scenes leave none to hold out, so no other scene checked the motion.")
    elif is_early_stack(attributes):
        sentences.append("Pairs that were held out of the fit checked the motion.")
    else:
        sentences.append("Cross-validation over whole scenes checked the motion.")
    sentences.append("The errors are one sigma, and were calibrated on simulated glaciers.")
    is_network = REPEATS_LABEL in velocity or attributes.get("matcher") == "joint-raft"
    return sentences + [NETWORK] * is_network


def _name_registration(attributes: Attributes) -> str:
    """Read the key of `REGISTRATIONS`; earlier releases noted only a lack of ground."""
    lacks_ground = "too little stable ground" in attributes.get("notes", "")
    return str(attributes.get("registration", "ice" if lacks_ground else ""))


def _describe_other(attributes: Attributes) -> str:
    """Describe the mosaic of a region, or a map of a method that only earlier releases had."""
    if attributes.get("matcher") == "stack":
        return "The map joins several glaciers, each from one fit to all of its scenes."
    matcher = f" with the matcher {attributes['matcher']}" if "matcher" in attributes else ""
    if "reach" in attributes:
        return f"All pairs of the co-registered scenes were matched at once{matcher}."
    if "composites" in attributes:
        return f"The mean local contrasts of successive summers were matched{matcher}."
    return (
        f"The images were matched in pairs{matcher}. The errors were calibrated on pairs of known "
        "displacement, and can be far larger on real ice."
    )


def _describe_grid(field: Field) -> str:
    text = f"The map has pixels of {field.spacing:g} m ({field.crs.name})"
    solved = field.dataset.attrs.get("solved_pixel", field.spacing)
    if abs(solved / field.spacing - 1) > 0.01:
        text += f", and was solved on pixels of up to {solved:g} m"
    if resolution := median_resolution(field.dataset):
        text += (
            f". Its median effective resolution is {float(f'{resolution:.2g}'):g} m, the size of "
            "a feature of the flow that the smoothing reduces to half"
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
        sentences.append("The limit of the speed is that of the ice whose texture stayed in place.")
    elif field.trusted.any():
        ice = "has no such flag" if reasons else "has a vector; none was flagged"
        sentences.append(f"Mean speeds are of the {trusted:.0f} % of the ice that {ice}.")
    else:
        sentences.append("No vector is without a flag.")
    return sentences


def _list_missing(field: Field) -> list[str]:
    attributes = field.dataset.attrs
    is_synthetic = attributes.get("synthetic") == "true"
    facts = {
        "the dates of its scenes": "scene_dates" in attributes,
        "its sensor": is_synthetic or _name_sensor(field),
        "its bands": _name_bands(field),
        "the use of stable ground": _name_registration(attributes),
        "the options of its fit": "model" in attributes or not _is_one_fit(attributes),
    }
    return [fact for fact, is_known in facts.items() if not is_known]


def _in_words(date: str) -> str:
    day = pd.Timestamp(date)
    return f"{day.day} {day.month_name()} {day.year}"


def _join_words(words: Sequence[str], conjunction: str = "and") -> str:
    return f" {conjunction} ".join(filter(None, [", ".join(words[:-1]), *words[-1:]]))
