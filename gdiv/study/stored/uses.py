"""The inputs that each result and each notebook uses; nothing else can outdate them.

A notebook makes several results, and reads more than any one of them needs. Settings of the paper's
method are listed only where they are chosen: later results inherit them with the result.
"""

from fnmatch import fnmatchcase
from typing import NamedTuple

from gdiv.study.stored.results import RESULTS, find_result

#: The items and the pixels of a source on this machine.
PIXELS = "scenes"
#: Signature of the version of a notebook's method, in the record of a result.
METHOD = "the method of notebook {}"
#: Signature of the parameters that are no settings of the catalog.
PARAMETERS = "the parameters"

GRID = "glacier.bbox glacier.epsg glacier.wkt"
DATES = "glacier.season glacier.years"
SEARCH = f"{PIXELS} source {GRID} {DATES} glacier.tile"
GROUND = "outline.geojson stable.geojson rock.geojson unstable.geojson glacier.rgi glacier.years"
VERDICTS = "glacier.max_cloud glacier.min_clear glacier.pairing profile.pairing"
PAIRING = f"source {DATES} glacier.pairing profile.max_pairs chain.registration"
LABELLING = "chain.min_texture chain.filter chain.mask"
TILING = "profile.seed profile.tile chain.split chain.rotations"
TRAINING = (
    f"{TILING} profile.train_steps profile.batch chain.shifts chain.network chain.refinements"
)
JOINT_TRAINING = "profile.seed profile.joint_steps"


class Uses(NamedTuple):
    """Names with spaces between them."""

    results: str
    #: Files beside the scenes, and settings.
    inputs: str = ""


#: The first pattern that fits counts. Tables of scores use all that their notebook has read.
OF_RESULT = {
    "items": Uses("", f"{SEARCH} twin"),
    "scenes": Uses("items", f"{SEARCH} {GROUND} {VERDICTS}"),
    "all-scenes": Uses("items scenes", f"{PIXELS} source {GRID} {GROUND}"),
    "cube": Uses("items scenes all-scenes", f"{PIXELS} source {GRID}"),
    "masks": Uses("cube", GROUND),
    "pairs": Uses("scenes cube masks", PAIRING),
    "paper-labels": Uses("cube masks pairs", LABELLING),
    "joint-labels": Uses("items scenes all-scenes cube masks", f"{SEARCH} dem.tif"),
    "tiles": Uses("cube masks paper-labels", TILING),
    **dict.fromkeys(("history", "training", "weights"), Uses("cube masks paper-labels", TRAINING)),
    "joint-history": Uses("joint-labels", JOINT_TRAINING),
    "joint-weights": Uses("joint-labels", JOINT_TRAINING),
    "mosaic-joint-raft": Uses("joint-labels joint-weights"),
    "displacement-paper-raft": Uses("cube masks pairs paper-labels weights"),
    "displacement-paper-horn-schunck": Uses("cube masks pairs paper-labels"),
    "year-*-paper-raft": Uses("cube masks pairs paper-labels weights"),
    "year-*-paper-horn-schunck": Uses("cube masks pairs paper-labels"),
    "mosaic-paper-raft": Uses("displacement-paper-raft"),
    "mosaic-paper-horn-schunck": Uses("displacement-paper-horn-schunck"),
    "stack": Uses("items scenes all-scenes cube masks", f"{SEARCH} dem.tif"),
}
#: Settings of the scores and the products of each notebook.
OF_SCORES = {
    "05": DATES,
    "06": f"{DATES} glacier.twin",
    "07": f"{DATES} glacier.twin provenance",
    "08": f"{DATES} glacier.pairing",
    "11": f"{DATES} provenance",
}
#: Inputs of a glacier in a region, which trains nothing.
OF_REGION = (
    f"{SEARCH} {GROUND} {VERDICTS} twin dem.tif stakes.geojson provenance "
    "glacier.label glacier.speed"
)
#: Notebooks whose figures have the catalog's range of speeds.
DRAWING_SPEEDS = ("03", "04", "05", "06", "07", "08", "11")


def _find_uses(name: str) -> Uses | None:
    return next((each for pattern, each in OF_RESULT.items() if fnmatchcase(name, pattern)), None)


def select_results(name: str, stamps: dict[str, str]) -> dict[str, str]:
    """Select the results that a result uses, among those that its notebook has read."""
    if uses := _find_uses(name):
        used = uses.results.split()
    else:
        earlier = RESULTS[: RESULTS.index(find_result(name))]
        used = [each for each in stamps if find_result(each) in earlier]
    return {each: stamp for each, stamp in stamps.items() if each in used}


def select_inputs(name: str, files: dict[str, str], settings: dict[str, str]) -> dict[str, str]:
    """Select the signatures of the files, the settings and the method that a result uses."""
    maker, uses = find_result(name).maker, _find_uses(name)
    used = uses.inputs.split() if uses else [*files, *OF_SCORES.get(maker, "").split()]
    used.append(METHOD.format(maker))
    return {key: each for key, each in (files | settings).items() if key in used}


def select_settings(notebook: str, settings: dict[str, str]) -> dict[str, str]:
    """Select the signatures of the settings of a notebook's results, scores and figures."""
    used = [PARAMETERS, "glacier.label", "source.kind", *OF_SCORES.get(notebook, "").split()]
    if notebook in DRAWING_SPEEDS:
        used.append("glacier.speed")
    for pattern, uses in OF_RESULT.items():
        if find_result(pattern).maker == notebook:
            used += uses.inputs.split()
    return {key: each for key, each in settings.items() if key in used}
