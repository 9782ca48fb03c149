"""Compute the velocity of one glacier without notebooks, step by step.

Each step stores its result in the folder of the study and is skipped if the result exists.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import xarray as xr

from gdiv.files import read_record, write_json
from gdiv.flow.matchers.source_code import source_hash
from gdiv.imagery.archive import find_items
from gdiv.imagery.coregistration import register_pairs
from gdiv.imagery.cube import load_cube
from gdiv.imagery.masks import leave_out_water, make_masks
from gdiv.imagery.pairs import choose_pairs
from gdiv.imagery.scene_table import mark_unreadable, require_enough
from gdiv.imagery.scenes import judge_scenes
from gdiv.stack import STACK
from gdiv.study.dependencies import recipe_hash, shared_hash, signatures
from gdiv.study.integrity import find_damage, measure_size, recorded_sizes
from gdiv.study.opening import open_study
from gdiv.study.replaced import Replaced, repair_record
from gdiv.study.results import locate
from gdiv.study.run_record import SHARED, read_run, write_run
from gdiv.study.stack import solve_stack, stack_product
from gdiv.study.steps import VERSIONS
from gdiv.study.storage import choose_storage
from gdiv.study.study import Study
from gdiv.study.workspace import locked
from gdiv.velocity.annual import combine_displacements
from gdiv.velocity.displacement import match_pairs
from gdiv.velocity.flags import GCOS_GOAL, GCOS_THRESHOLD, share_within
from gdiv.velocity.stac_item import write_product
from gdiv.velocity.uncertainty import add_errors

__all__ = ["OUTLINE", "PRODUCTS", "SUMMARY", "compute_glacier"]

#: File with the summary of a finished glacier.
SUMMARY = "summary.json"
#: File of the outline among the products.
OUTLINE = "outline.geojson"
#: Folder of the products.
PRODUCTS = "products"
#: Notebooks whose methods the steps use.
NOTEBOOKS = ("01", "02", "05", "06", "07")
#: Square metres of a square kilometre.
KM2 = 1e6


def compute_glacier(
    glacier: str, profile: str, source: str, matcher: str, folder: Path, store: str = ""
) -> dict[str, Any]:
    """Compute the velocity of one glacier, its products and a summary.

    Parameters
    ----------
    glacier, profile, source : str
        As for `gdiv.open_study`.
    matcher : str
        Name of a matcher.
    folder : Path
        Folder of the glacier. A call with the same inputs and methods resumes after the last
        finished step. Results of other inputs are kept in its subfolder ``replaced``.
    store : str, optional
        Location of the datasets, as for `gdiv.run_study`; by default in the folder.

    Returns
    -------
    dict
        Summary: number of scenes and pairs, ice area with vectors, median speed and error, and
        fractions within the limits of GCOS.

    Raises
    ------
    StudyError, SceneError, ValueError, OSError
        If a step fails; results of finished steps are kept.
    """
    study = open_study(glacier, profile, source, str(folder))
    # A twin writes its own outline and scenes, with its own recipe.
    inputs = {} if study.source.kind == "twin" else signatures(study)
    is_stack = matcher == STACK
    versions = [VERSIONS[number] for number in NOTEBOOKS]
    methods = versions, VERSIONS["11"] if is_stack else source_hash([matcher])
    recipe = recipe_hash(shared_hash(study), methods, matcher, source, inputs)
    with locked(study.folder):
        repair_record(Replaced(study.folder))
        choose_storage(study.folder, store)
        steps = _Steps(study, recipe)
        steps.run("items", lambda: _find(study, is_stack))
        steps.run("scenes", lambda: _judge(study))
        steps.run("cube", lambda: _load(study))
        steps.run("masks", lambda: _mask(study))
        if is_stack:
            steps.run(STACK, lambda: study.save(STACK, solve_stack(study)))
        else:
            steps.run("pairs", lambda: _pair(study))
            steps.run(f"displacement-{matcher}", lambda: _match(study, matcher))
            steps.run(f"mosaic-{matcher}", lambda: _combine(study, matcher))
        steps.run(PRODUCTS, lambda: _publish(study, matcher))
        return read_record(study.folder / SUMMARY)


class _Steps:
    """Finished steps of a study, recorded like notebooks, for `gdiv check`."""

    def __init__(self, study: Study, recipe: str) -> None:
        self.study = study
        self.replaced = Replaced(study.folder)
        self.past = read_run(study.folder)
        self.state: dict[str, Any] = {"recipe": recipe, SHARED: self.past.get(SHARED, {})}
        self.changed = self.past.get("recipe") != recipe
        if self.changed and self.replaced.set_aside([*recorded_sizes(study.folder), SUMMARY]):
            print(f"the inputs or methods have changed; results are kept in {self.replaced.name}")
        # Before a step is repeated, which makes the record forget those after it.
        self.damage = (
            {} if self.changed else find_damage(study.folder, recorded_sizes(study.folder))
        )
        self.replaced.set_aside(self.damage)

    def run(self, name: str, step: Callable[[], None]) -> None:
        """Run a step unless its results exist undamaged and no earlier step was repeated."""
        folder = self.study.folder
        recorded = self.past.get(name, {}).get("measures", {})
        if recorded and self.damage.keys().isdisjoint(recorded) and not self.changed:
            self.state[name] = self.past[name]
            return
        self.changed = True
        # Forget this step and those after it, so that an interrupted call repeats them.
        write_run(folder, self.state)
        (folder / SUMMARY).unlink(missing_ok=True)
        step()
        saved = recorded_sizes(folder)  # `Study.save` has hashed them already
        results = {
            path: saved.get(path) or measure_size(locate(folder, path))
            for path in self._results(name)
        }
        self.state[name] = {"measures": results}
        write_run(folder, self.state)

    def _results(self, name: str) -> list[str]:
        """Results of a step, as paths within the folder of the study."""
        if name != PRODUCTS:
            has_twin = name == "items" and (self.study.folder / "twin").exists()
            return [f"data/{self.study.path(name).name}", *(["twin"] if has_twin else [])]
        written = sorted((self.study.folder / PRODUCTS).iterdir())
        # GDAL adds such files when a product is opened.
        return [SUMMARY, *(f"{PRODUCTS}/{path.name}" for path in written if path.suffix != ".xml")]


def _find(study: Study, is_stack: bool) -> None:
    """Find the scenes of the seasons that are compared; a stack uses all seasons in between."""
    years = study.glacier.years.spanned if is_stack else study.glacier.years.validation
    study.save("items", find_items(study.scene_source(), study.glacier, years))


def _judge(study: Study) -> None:
    """Judge the scenes."""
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
    """Load the usable scenes."""
    scenes = study.open("scenes")
    study.save("cube", load_cube(study.open("items"), scenes, study.source, study.grid))


def _mask(study: Study) -> None:
    """Mark ice and stable ground."""
    study.save("masks", leave_out_water(_outlined(study), study.open("cube")))


def _outlined(study: Study) -> xr.Dataset:
    """Masks from the outlines alone."""
    grid = study.grid
    ground, moving = study.stable_ground_on(grid), study.moving_ground_on(grid)
    return make_masks(study.outline(), grid, ground=ground, moving=moving)


def _pair(study: Study) -> None:
    """Choose and register the pairs."""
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
    """Combine the pairs into a mosaic with errors."""
    masks = study.open("masks").load()
    mosaic = combine_displacements(study.open(f"displacement-{matcher}"))
    mosaic = add_errors(mosaic, masks.glacier.values, masks.stable.values)
    study.save(f"mosaic-{matcher}", mosaic)


def _publish(study: Study, matcher: str) -> None:
    """Write the products and a summary."""
    product = stack_product(study) if matcher == STACK else study.product(matcher)
    folder = study.folder / PRODUCTS
    write_product(product, folder, f"{study.key}-{matcher}")
    study.outline().to_crs(4326).dissolve()[["geometry"]].to_file(folder / OUTLINE)
    ice = study.open("masks").glacier.load()
    on_ice = product.where(ice)
    area = study.grid.resolution.x**2 / KM2
    summary = {
        "scenes": int((study.open("scenes").verdict == "use").sum()),
        "pairs": product.attrs.get("pairs") or len(study.open("pairs")),
        "area": round(float(ice.sum()) * area, 3),
        "covered": round(float(on_ice.v.notnull().sum() / ice.sum()), 3),
        "speed": round(float(on_ice.v.median()), 2),
        "error": round(float(on_ice.v_error.median()), 2),
        "gcos_goal": round(share_within(on_ice.v_error, GCOS_GOAL), 3),
        "gcos_threshold": round(share_within(on_ice.v_error, GCOS_THRESHOLD), 3),
        "synthetic": study.synthetic,
    }
    write_json(study.folder / SUMMARY, summary)
