"""The steps of a glacier whose velocity is a mosaic of pairs, as in notebooks 01 to 06."""

from collections.abc import Callable, Mapping
from functools import partial

import xarray as xr

from gdiv.imagery.cube import load_cube
from gdiv.imagery.judging.verdicts import judge_scenes, mark_unreadable, require_enough
from gdiv.imagery.masks import leave_out_water, make_masks
from gdiv.imagery.pairs import choose_pairs
from gdiv.imagery.registration import register_pairs
from gdiv.imagery.stac.archive import find_items
from gdiv.study.study import Study
from gdiv.velocity.displacement import match_pairs
from gdiv.velocity.mosaic import combine_displacements
from gdiv.velocity.standard_errors import add_errors


def list_steps(study: Study, matcher: str) -> Mapping[str, Callable[[], None]]:
    """Name the steps after their results, in order."""
    steps = {"items": _find, "scenes": _judge, "cube": _load, "masks": _mask, "pairs": _pair}
    return {name: partial(step, study) for name, step in steps.items()} | {
        f"displacement-{matcher}": partial(_match, study, matcher),
        f"mosaic-{matcher}": partial(_combine, study, matcher),
    }


def _find(study: Study) -> None:
    years = study.glacier.years.validation
    study.save("items", find_items(study.scene_source(), study.glacier, years))


def _judge(study: Study) -> None:
    masks = _outlined(study)
    table = judge_scenes(
        study.open("items"),
        study.scene_source(),
        study.glacier,
        study.grid,
        masks.glacier.values,
        masks.stable.values,
    )
    require_enough(table, study.glacier, study.glacier.years.validation)
    study.save("scenes", table)


def _load(study: Study) -> None:
    scenes = study.open("scenes")
    study.save("cube", load_cube(study.open("items"), scenes, study.source, study.grid))


def _mask(study: Study) -> None:
    study.save("masks", leave_out_water(_outlined(study), study.open("cube")))


def _outlined(study: Study) -> xr.Dataset:
    """Masks from the outlines alone."""
    grid = study.grid
    ground, moving = study.stable_ground_on(grid), study.moving_ground_on(grid)
    return make_masks(study.outline(), grid, ground=ground, moving=moving)


def _pair(study: Study) -> None:
    cube = study.open("cube")
    judged = mark_unreadable(study.open("scenes"), cube.scene.values)
    years = study.glacier.years.validation
    table = choose_pairs(judged, study.glacier, years, study.profile.max_pairs)
    masks = study.open("masks").load()
    table = register_pairs(cube, table.assign(set="validation"), masks, study.source.aligned)
    kept = table[table.verdict == "use"].drop(columns=["verdict", "reason"])
    study.save("pairs", kept.reset_index(drop=True))


def _match(study: Study, matcher: str) -> None:
    """Match the pairs, with the shipped network if the matcher uses one."""
    stable = study.open("masks").stable.values
    matched = match_pairs(study.open("cube"), study.open("pairs"), stable, matcher)
    study.save(f"displacement-{matcher}", matched)


def _combine(study: Study, matcher: str) -> None:
    masks = study.open("masks").load()
    mosaic = combine_displacements(study.open(f"displacement-{matcher}"))
    mosaic = add_errors(mosaic, masks.glacier.values, masks.stable.values)
    study.save(f"mosaic-{matcher}", mosaic)
