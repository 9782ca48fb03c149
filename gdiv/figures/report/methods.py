"""A paragraph of methods with its references, from the attributes of a velocity."""

from typing import Any

from gdiv.base.errors import counted
from gdiv.base.formats import is_early_stack
from gdiv.figures.report.contents import Contents
from gdiv.figures.report.markup import Html, bullets, join, tag
from gdiv.maps.years import REPEATS_LABEL

PAPER = (
    "Tlhomole, J. B., Piggott, M. D. and Hughes, G. O. (2023). Deep Glacier Image Velocimetry: "
    "Mapping glacier velocities from Sentinel-2 imagery with deep learning. Tackling Climate "
    "Change with Machine Learning, workshop at NeurIPS."
)
GLEN = (
    "Glen, J. W. (1955). The creep of polycrystalline ice. Proceedings of the Royal Society A, "
    "228, 519–538. doi:10.1098/rspa.1955.0066"
)
STACK = (
    "By default, the model separates the texture that moves with the ice from shading and crevasse "
    "fields that stay in place, and solves for the misregistration of each scene. Its prior "
    "expects smooth flow, little divergence, and the profile of Glen's flow law between the "
    "margins (Glen, 1955). The prior therefore shapes the shear margins, small icefalls and all "
    "vectors that are flagged as filled."
)
CHECKS = {
    False: "Cross-validation over whole scenes checks the motion.",
    True: "Pairs that were held out of the fit check the motion.",  # of an early stack
}
OWN_CHECK = "Two scenes leave none to hold out, so the same pair gives the motion and checks it."
IN_TIME = (
    "The velocity of each period is the mean field times a smooth factor, whose freedom is "
    "estimated from the images; a separate search finds motion that no such factor explains, "
    "such as a surge."
)
OF_NETWORK = (
    "A RAFT network then read the registered scenes. The map is the network's, except where the "
    "layer repeats_label marks ice that it cannot read. The flags, and the departure of each year "
    "from the mean, are those of the first solution; the errors include the distance between both."
)
#: Attributes with choices of the method, and their sentences.
CHOICES = {
    "bands": "Bands and their weights: {}.",
    "intervals": "Intervals and their weights: {}.",
    "resampled": "Resampled: {}.",
}


def describe_methods(contents: Contents) -> Html:
    """Describe the method so that a paper can quote it, and credit the data."""
    attributes, field = contents.velocity.attrs, contents.field
    software = attributes.get("source", "gdiv")
    is_solved_at_once = "scene_dates" in attributes and not {"composites", "reach"} & set(
        attributes
    )
    sentences = [
        f"The surface velocity was measured with {software}, which extends the work of Tlhomole "
        "et al. (2023).",
        _describe_stack(attributes) if is_solved_at_once else _describe_pairs(attributes),
        *([OF_NETWORK] if REPEATS_LABEL in contents.velocity else []),
        *(text.format(attributes[name]) for name, text in CHOICES.items() if attributes.get(name)),
        f"The grid has pixels of {field.spacing:g} m in {field.crs.name}.",
    ]
    references = [f"The gdiv developers. {software} (software).", PAPER]
    if is_solved_at_once:
        references.insert(0, GLEN)
    licence = attributes.get("licence")
    credits = filter(None, [*contents.context.credits, licence and f"Licence: {licence}"])
    return join(
        tag("p", " ".join(sentences)),
        tag("h3", "References and data"),
        bullets([*references, *dict.fromkeys(credits)], class_="references"),
    )


def _describe_stack(attributes: dict[Any, Any]) -> str:
    dates = attributes["scene_dates"].split()
    pairs = f", in {counted(attributes['pairs'], 'pair')}" if "pairs" in attributes else ""
    scenes = f"{len(dates)} scenes from {min(dates)} to {max(dates)}"
    sentences = [f"All {scenes} were solved at once{pairs}.", STACK]
    sentences += [OWN_CHECK if len(dates) == 2 else CHECKS[is_early_stack(attributes)]]
    sentences += [IN_TIME] if "change" in attributes else []
    return " ".join([*sentences, "The errors are calibrated on simulated glaciers."])


def _describe_pairs(attributes: dict[Any, Any]) -> str:
    """Describe a map that an earlier release stored: a joint one, of composites or of pairs."""
    matcher = f" with the matcher {attributes['matcher']}" if "matcher" in attributes else ""
    if "reach" in attributes:
        return (
            f"All pairs of registered scenes were matched at once{matcher}, by the joint recipe of "
            "Horn-Schunck labels and a RAFT. Motion that matches little better than its reverse is "
            "flagged."
        )
    if "composites" in attributes:
        return (
            "The registered local contrast of each summer was averaged, and successive summers "
            f"were matched{matcher}. Motion that correlates little better than its reverse is "
            "flagged."
        )
    return (
        f"The images were matched in pairs{matcher}. The errors are calibrated on pairs of known "
        "displacement, and can be far larger on real ice."
    )
