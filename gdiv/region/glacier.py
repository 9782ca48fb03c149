"""Compute one glacier of a region, write its products, and summarise it.

Each step stores its result in the folder of its study, and is skipped if that exists.
"""

from typing import Any

import xarray as xr

from gdiv.base.errors import FixableError
from gdiv.base.files import read_record
from gdiv.base.safe_writing import encode_shapes, locked, remove_parts, write_json
from gdiv.jobs.outputs import Context
from gdiv.jobs.replaced import Replaced, repair_record
from gdiv.jobs.solving import Solved, write_stack
from gdiv.maps.field import Field
from gdiv.maps.flags import GCOS_GOAL, GCOS_THRESHOLD, is_trusted, share_within
from gdiv.maps.headline import find_headline
from gdiv.region.ledger import Ledger
from gdiv.region.plan import KM2, OUTLINE, PRODUCTS, SUMMARY
from gdiv.region.together import Complex, hash_inputs
from gdiv.stack import STACK
from gdiv.study.annual import stack_product
from gdiv.study.runner.freshness import VERSIONS, recipe_hash
from gdiv.study.stored.run_record import choose_storage
from gdiv.study.study import Study

#: Notebooks whose methods the steps use.
NOTEBOOKS = ("01", "02", "07", "11")


def compute_glacier(study: Study, ice: Complex, store: str = "") -> dict[str, Any]:
    """Compute the stack and the products of one glacier of some connected `ice`; summarise it.

    A call with the same inputs and methods resumes after the last finished step, also after a
    failure. Results of other inputs are kept in the subfolder ``replaced``.
    """
    versions = [VERSIONS[number] for number in NOTEBOOKS]
    recipe = recipe_hash(hash_inputs(study), versions, ice.group.recipe)
    with locked(study.folder):
        remove_parts(study.folder)
        remove_parts(study.folder / "data")
        repair_record(Replaced(study.folder))
        choose_storage(study.folder, store)
        steps = Ledger(study, recipe, _has_new_scenes(study, ice))
        steps.run(STACK, lambda: _solve(study, ice))
        steps.run(PRODUCTS, lambda: _publish(study, steps.replaced))
        return read_record(study.folder / SUMMARY)


def _has_new_scenes(study: Study, ice: Complex) -> bool:
    """Ask an archive for scenes that a result lacks; without an answer, the result stays."""
    if study.source.kind != "stac" or not study.path("items").exists():
        return False
    try:
        known = {item.get("id") for item in study.open("items")}
        found = ice.group.items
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


def _publish(study: Study, replaced: Replaced) -> None:
    product = stack_product(study)
    outline = study.outline().to_crs(4326).dissolve()[["geometry"]]
    further = {OUTLINE: encode_shapes(outline, "GeoJSON", "outline")}
    solved = Solved.of(product, study.open("masks").stable.load())
    context = _describe_stack(study, product)
    write_stack(solved, context, replaced.within(PRODUCTS), f"{study.key}-{STACK}", further)
    ice = study.open("masks").glacier.load()
    on_ice = product.where(ice)
    area = study.grid.resolution.x**2 / KM2
    summary = {
        "scenes": len(product.attrs["scenes"].split()),
        "pairs": product.attrs["pairs"],
        "area": round(float(ice.sum()) * area, 3),
        "covered": round(float(on_ice.v.notnull().sum() / ice.sum()), 3),
        "speed": round(float(on_ice.v.median()), 2),
        "error": round(float(on_ice.v_error.median()), 2),
        "gcos_goal": round(share_within(on_ice.v_error, GCOS_GOAL), 3),
        "gcos_threshold": round(share_within(on_ice.v_error, GCOS_THRESHOLD), 3),
        "synthetic": study.synthetic,
        **_judge_stack(product, ice),
    }
    if headline := find_headline(Field(product)):
        means = {"mean_speed": headline.speed, "mean_error": headline.error}
        summary |= {name: round(value, 3) for name, value in means.items()}
        summary["trusted"] = round(headline.share, 3)
    write_json(study.folder / SUMMARY, summary)


def _judge_stack(product: xr.Dataset, ice: xr.DataArray) -> dict[str, Any]:
    """Columns of the summary that state how far a glacier can be trusted."""
    flagged = ~is_trusted(product["flags"])
    verdict = product.attrs["verdict"]
    return {
        "flagged": round(float(flagged[ice.values].mean()), 3),
        "verdict": verdict,
        "change": "" if verdict else product.attrs["change"],
        "notes": " | ".join(product.attrs["notes"].splitlines()),
        "solved_with": product.attrs.get("solved_with", ""),
    }
