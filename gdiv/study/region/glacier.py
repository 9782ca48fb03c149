"""Compute one glacier of a region, write its products, and summarise it.

Each step stores its result in the folder of its study, and is skipped if that exists.
"""

from functools import partial
from pathlib import Path
from typing import Any

import xarray as xr

from gdiv.base.errors import FixableError
from gdiv.base.files import locked, read_record, remove_parts, write_json
from gdiv.flow.plugins import source_hash
from gdiv.imagery.stac.archive import find_items
from gdiv.study.annual import stack_product
from gdiv.study.job import Solved, write_stack
from gdiv.study.opening import open_study
from gdiv.study.region import from_pairs
from gdiv.study.region.ledger import STACK_RESULTS, Ledger
from gdiv.study.region.plan import KM2, OUTLINE, PRODUCTS, SUMMARY
from gdiv.study.region.together import Complex, FetchedGroup, hash_as_earlier, hash_inputs
from gdiv.study.runner.freshness import VERSIONS, recipe_hash
from gdiv.study.stored.outputs import (
    Context,
    save_product,
)
from gdiv.study.stored.replaced import Replaced, repair_record
from gdiv.study.stored.run_record import choose_storage, read_run, write_run
from gdiv.study.study import Study
from gdiv.velocity.derived.field import Field
from gdiv.velocity.derived.headline import find_headline
from gdiv.velocity.export import write_shapes
from gdiv.velocity.flags import GCOS_GOAL, GCOS_THRESHOLD, is_trusted, share_within
from gdiv.velocity.stack import STACK

#: Notebooks whose methods the steps use.
NOTEBOOKS = ("01", "02", "05", "06", "07")


def compute_glacier(
    glacier: str, profile: str, source: str, matcher: str, folder: Path, store: str = ""
) -> dict[str, Any]:
    """Compute the velocity and the products of one glacier, and return its summary.

    A call with the same inputs and methods resumes after the last finished step, also after a
    failure. Results of other inputs are kept in the subfolder ``replaced``.
    """
    study = open_study(glacier, profile, source, str(folder))
    ice = Complex(FetchedGroup([study]), [glacier]) if matcher == STACK else None
    summary = run_steps(study, source, matcher, store, ice)
    if ice:
        ice.remove_checkpoints()
    return summary


def run_steps(
    study: Study, source: str, matcher: str, store: str, ice: Complex | None
) -> dict[str, Any]:
    """Run the steps that are missing or outdated; a stack has its connected `ice`."""
    group = ice.group.recipe if ice else ""
    versions = [VERSIONS[number] for number in NOTEBOOKS]
    methods = versions, (VERSIONS["11"], STACK_RESULTS) if ice else source_hash([matcher])
    recipe = recipe_hash(hash_inputs(study), methods, matcher, group)
    with locked(study.folder):
        remove_parts(study.folder)
        remove_parts(study.folder / "data")
        repair_record(Replaced(study.folder))
        choose_storage(study.folder, store)
        state = read_run(study.folder)
        if state.get("recipe", recipe) != recipe:  # an earlier release may have signed these inputs
            catalog, files = hash_as_earlier(study)
            inputs = ice.group.earlier_recipe if ice else files
            if state["recipe"] == recipe_hash(catalog, methods, matcher, source, inputs):
                write_run(study.folder, state | {"recipe": recipe})
        steps = Ledger(study, recipe, _has_new_scenes(study, ice))
        if ice:
            steps.run(STACK, lambda: _solve(study, ice))
        else:
            for name, step in from_pairs.list_steps(study, matcher).items():
                steps.run(name, step)
        steps.run(PRODUCTS, lambda: _publish(study, matcher, steps.replaced))
        return read_record(study.folder / SUMMARY)


def _has_new_scenes(study: Study, ice: Complex | None) -> bool:
    """Ask an archive for scenes that a result lacks; without an answer, the result stays."""
    if study.source.kind != "stac" or not study.path("items").exists():
        return False
    years = study.glacier.years.validation
    try:
        known = {item.get("id") for item in study.open("items")}
        found = ice.group.items if ice else find_items(study.scene_source(), study.glacier, years)
    except FixableError:
        return False
    return any(item.get("id") not in known for item in found)


def _solve(study: Study, ice: Complex) -> None:
    for name, result in ice.solve(study.key).items():
        study.save(name, result)


def _describe_stack(study: Study, product: xr.Dataset) -> Context:
    scenes = study.open("scenes")
    unused = scenes[~scenes.id.isin(product.attrs["scenes"].split())]
    background = study.open("masks").background
    return Context(
        name=study.subject,
        image=background.values,
        image_date=background.attrs["date"],
        left_out=list(zip(unused.id, unused.reason, strict=True)),
        credits=[f"Imagery: {study.source.label} ({study.source.licence})"],
    )


def _publish(study: Study, matcher: str, replaced: Replaced) -> None:
    product = stack_product(study) if matcher == STACK else study.product(matcher)
    outline = study.outline().to_crs(4326).dissolve()[["geometry"]]
    further = {OUTLINE: partial(write_shapes, outline, driver="GeoJSON", layer="outline")}
    identifier, products = f"{study.key}-{matcher}", replaced.within(PRODUCTS)
    if matcher == STACK:
        solved = Solved.of(product, study.open("masks").stable.load())
        write_stack(solved, _describe_stack(study, product), products, identifier, further)
    else:
        save_product(product, identifier, products, further)
    ice = study.open("masks").glacier.load()
    on_ice = product.where(ice)
    area = study.grid.resolution.x**2 / KM2
    usable = int((study.open("scenes").verdict == "use").sum())
    summary = {
        "scenes": len(product.attrs["scenes"].split()) if matcher == STACK else usable,
        "pairs": product.attrs.get("pairs") or len(study.open("pairs")),
        "area": round(float(ice.sum()) * area, 3),
        "covered": round(float(on_ice.v.notnull().sum() / ice.sum()), 3),
        "speed": round(float(on_ice.v.median()), 2),
        "error": round(float(on_ice.v_error.median()), 2),
        "gcos_goal": round(share_within(on_ice.v_error, GCOS_GOAL), 3),
        "gcos_threshold": round(share_within(on_ice.v_error, GCOS_THRESHOLD), 3),
        "synthetic": study.synthetic,
    }
    if matcher == STACK:
        summary |= _judge_stack(product, ice)
    if headline := find_headline(Field(product)):
        means = {"mean_speed": headline.speed, "mean_error": headline.error}
        summary |= {name: round(value, 3) for name, value in means.items()}
        summary["trusted"] = round(headline.share, 3)
    write_json(study.folder / SUMMARY, summary)


def _judge_stack(product: xr.Dataset, ice: xr.DataArray) -> dict[str, Any]:
    """The `STACK_COLUMNS` of a glacier."""
    flagged = ~is_trusted(product["flags"])
    verdict = product.attrs["verdict"]
    return {
        "flagged": round(float(flagged[ice.values].mean()), 3),
        "verdict": verdict,
        "change": "" if verdict else product.attrs["change"],
        "notes": " | ".join(product.attrs["notes"].splitlines()),
        "solved_with": product.attrs.get("solved_with", ""),
    }
