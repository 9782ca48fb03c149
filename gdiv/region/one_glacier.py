"""Compute one glacier of a region, write its products, and summarise it.

Its folder is that of a study, so the rule of `gdiv.study.records` decides what is repeated.
"""

from functools import partial
from pathlib import Path
from typing import Any

import xarray as xr

from gdiv.base.errors import FixableError
from gdiv.base.files import read_record
from gdiv.base.safe_writing import encode_shapes, write_json
from gdiv.jobs.output_folder import CHECKSUMS
from gdiv.jobs.outputs import Context
from gdiv.jobs.solving import Solved, write_stack
from gdiv.maps.areas import SQUARE_METRES_PER_KM2
from gdiv.maps.field import Field
from gdiv.maps.flags import GCOS_GOAL, GCOS_THRESHOLD, is_trusted, share_within
from gdiv.maps.headline import find_headline
from gdiv.region.folders import MAKER, OUTLINE, PRODUCTS, SUMMARY
from gdiv.region.together import INPUTS, Complex, FetchedGroup
from gdiv.scenes.grid import GRID_MAPPING, with_crs
from gdiv.stack import STACK
from gdiv.study.naming import Request
from gdiv.study.opening import claim, open_study, render_scenes
from gdiv.study.storage import choose_storage
from gdiv.study.study import Study


def compute_glacier(
    key: str, ice: Complex, profile: str, source: str = "", store: str = ""
) -> dict[str, Any]:
    """Compute the stack and the products of one glacier of some connected `ice`, unless fresh."""
    folder = ice.group.sites[key].folder
    reopen = partial(open_study, key, profile, source, folder, MAKER)
    study = reopen()
    claim(Request(key, source), profile, study.results)
    choose_storage(folder, store)
    if study.site.is_twin:
        render_scenes(study)
    if not _is_solved(reopen(), ice.group):  # what it reads is no input of the next results
        study.results.set_aside([SUMMARY])  # which marks a finished glacier
        _solve(study, ice)
    if study.results.find_fault(SUMMARY):
        study.results.set_aside([SUMMARY])
        _publish(study)
    return read_record(folder / SUMMARY)


def _is_solved(study: Study, group: FetchedGroup) -> bool:
    """Check that the stack is fresh, is of this group, and has all scenes of its archive."""
    if study.results.find_fault(f"data/{STACK}.zarr"):
        return False
    if study.open("masks").attrs.get("group") != group.hash:
        return False
    try:
        found = {item.get("id") for item in group.items}
    except FixableError:  # without an answer, the result stays
        return True
    return found <= {item.get("id") for item in study.open("items")}


def _solve(study: Study, ice: Complex) -> None:
    study.use(*INPUTS)
    for name, result in ice.solve(study.site.key).items():
        study.save(name, result)


def _publish(study: Study) -> None:
    study.use("label")
    stack, masks = study.open(STACK).load(), study.open("masks").load()
    product = with_crs(stack.drop_vars(GRID_MAPPING), study.glacier.crs).assign_attrs(
        study.provenance() | {"source": stack.attrs["source"]},
        title=f"Surface velocity from the stack: {study.subject}",
    )
    outline = study.outline().to_crs(4326).dissolve()[["geometry"]]
    written = write_stack(
        Solved.of(product, masks.stable),
        _describe_stack(study, product, masks.background),
        study.results.replaced.within(PRODUCTS),
        f"{study.site.key}-{STACK}",
        {OUTLINE: encode_shapes(outline, "GeoJSON", "outline")},
    )

    # The summary is made of all products, so that damage to any of them makes it stale.
    results, record = study.results, study.make_record(SUMMARY)
    files = [f"{PRODUCTS}/{name}" for name in (*written, CHECKSUMS)]
    results.set_aside(n for n in results.records() if n.startswith(PRODUCTS) and n not in files)
    for file in files:
        results.note(file, record)
    record["results"] |= {file: results.record(file)["hash"] for file in files}
    with results.writing(SUMMARY, record) as path:
        write_json(Path(str(path)), _summarise(study, product, masks.glacier))


def _describe_stack(study: Study, product: xr.Dataset, background: xr.DataArray) -> Context:
    scenes = study.open("scenes")
    unused = scenes[~scenes.id.isin(product.attrs["scenes"].split())]
    return Context(
        name=study.subject,
        image=background.values,
        image_date=background.attrs["date"],
        left_out=list(zip(unused.id, unused.reason, strict=True)),
        credits=[f"Imagery: {study.site.source.label} ({study.site.source.licence})"],
    )


def _summarise(study: Study, product: xr.Dataset, ice: xr.DataArray) -> dict[str, Any]:
    on_ice = product.where(ice)
    area = study.grid.resolution.x**2 / SQUARE_METRES_PER_KM2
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
    return summary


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
