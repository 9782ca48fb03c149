"""Decide whether the scenes of a glacier outside the catalog have to be downloaded."""

import re
from dataclasses import replace
from datetime import datetime
from difflib import get_close_matches
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import geopandas as gpd
import pandas as pd
import shapely

from gdiv.base.errors import StudyError
from gdiv.base.files import read_record
from gdiv.base.safe_writing import locked, remove
from gdiv.catalog import CatalogError, load_catalog
from gdiv.scenes.companions import find_companion
from gdiv.scenes.grid import box_polygon
from gdiv.scenes.outlines import read_inventory
from gdiv.scenes.rgi import InventoryError, UnreadInventoryError
from gdiv.study.opening import hash_outline, is_same_glacier
from gdiv.study.stored.contents import hash_once
from gdiv.study.stored.download import (
    ASIDE,
    SCENES,
    WRITTEN,
    adopt_download,
    is_sealed,
    seal_download,
)
from gdiv.study.stored.failed_reads import UNREAD
from gdiv.study.stored.run_record import DESCRIPTION
from gdiv.study.stored.workspace import default_workspace, prepare, split_source
from gdiv.study.study import Study

if TYPE_CHECKING:
    from gdiv.scenes.inventory import FoundGlacier
    from gdiv.study.glacier_plan import GlacierPlan

#: Notebook that chooses the scenes; the others follow it.
CHOOSING = "01"
#: Key of the description with the area, as WKT in degrees, within which ice has its scenes.
COVERED = "covered"
#: Width of that area around the outline, degrees. It is at most 110 m, so ground remains beyond it.
LEEWAY = 0.001


class Request(NamedTuple):
    """Parameters of a study, as text."""

    glacier: str
    profile: str
    source: str
    workspace: str
    years: str = ""
    season: str = ""

    @property
    def folder(self) -> Path:
        """Folder of the run."""
        return Path(self.workspace or default_workspace(self.glacier, self.profile, self.source))


def prepare_request(request: Request, notebook: str = CHOOSING, place: str = "") -> None:
    """Bring the scenes of a named glacier into its workspace, unless they are there.

    Replaced files are kept in `place`, below the folder of the run.
    """
    catalog = load_catalog()
    if request.glacier in catalog.glaciers:
        if request.years or request.season:
            raise StudyError(
                f"{request.glacier} has its years and its season in the catalog; change them "
                "there, or give the glacier by its name, its RGI identifier or its outline"
            )
        return
    folder = request.folder
    if is_sealed(folder):
        with locked(folder):
            adopt_download(folder, place)
    stored = read_record(folder / DESCRIPTION)
    changed = _list_changes(request, stored)
    if notebook != CHOOSING and stored:
        if changed := [name for name in changed if getattr(request, name, True)]:
            raise StudyError(
                f"the scenes in {folder} were chosen before {', '.join(changed)} changed; run "
                f"notebook {CHOOSING} again with these parameters, or choose another workspace"
            )
    elif notebook <= CHOOSING and (changed or stored.get(UNREAD)):
        _download(request, stored, place)


def _list_changes(request: Request, stored: dict[str, Any]) -> list[str]:
    """Name what differs from the request of a download, apart from its spelling."""
    before = stored.get("request", {})
    if not is_same_glacier(request.glacier, before):
        return ["glacier"]
    covered = shapely.from_wkt(stored.get(COVERED)) or box_polygon(stored["glacier"]["bbox"])
    is_same = {
        "source": _resolve(request.source) == _resolve(before["source"]),
        "years": _span(request.years, r"\d+") == _span(before["years"], r"\d+"),
        "season": _span(request.season, r"\d+-\d+") == _span(before["season"], r"\d+-\d+"),
        # A copy of the notebook in another folder does not find a relative file.
        "outline": hash_outline(request.glacier) in ("", before["outline"]),
        "the extent of the outline": _find_ice_beyond(request.folder, covered).empty,
    }
    return [name for name, same in is_same.items() if not same]


def _resolve(source: str) -> tuple[str, Path]:
    key, location = split_source(source)
    return key, Path(location).resolve()


def _span(text: str, pattern: str) -> object:
    parts = re.findall(pattern, text)
    return (parts[0], parts[-1]) if len(parts) > 1 else text


def _surround(outline: gpd.GeoDataFrame) -> shapely.Geometry:
    return outline.make_valid().union_all().buffer(LEEWAY).simplify(LEEWAY / 2)


def _find_ice_beyond(folder: Path, covered: shapely.Geometry) -> gpd.GeoDataFrame:
    """Select the polygons of the user's outline that leave an area, as after an advance."""
    written = read_record(folder / DESCRIPTION).get(WRITTEN, {})
    for place in (folder, folder / SCENES):
        file = find_companion(place, "outline.geojson")
        if file and hash_once(file) != written.get(file.name):
            ice = read_inventory(file, datetime.now()).to_crs(4326)
            return ice.loc[ice.intersects(covered) & ~ice.within(covered), ["geometry"]]
    return gpd.GeoDataFrame(geometry=[], crs=4326)


def plan_request(request: Request, found: "FoundGlacier | None" = None) -> "GlacierPlan":
    """Find a glacier and its scenes, and print the choices and the costs of its study."""
    from gdiv.study.named_study import plan_study  # loads the solvers

    profile = load_catalog().pick("profiles", request.profile)
    try:
        choices = request.years, request.season, request.source
        return plan_study(found or request.glacier, *choices, profile)
    except UnreadInventoryError:
        raise
    except InventoryError as error:
        raise _unknown_glacier(request.glacier, error) from None


def _download(request: Request, stored: dict[str, Any], place: str) -> None:
    from gdiv.study.named_study import download_study

    plan, folder = plan_request(request), request.folder
    outline = ice = plan.glacier.outline
    while len(beyond := _find_ice_beyond(folder, _surround(ice))):
        ice = pd.concat([ice, beyond], ignore_index=True)
    if ice is not outline:
        print("your outline reaches further, so the scenes will cover it too:")
        plan = plan_request(request, replace(plan.glacier, outline=ice))

    asked = {name: getattr(request, name) for name in ("glacier", "source", "years", "season")}
    asked["outline"] = hash_outline(request.glacier)
    is_same = is_same_glacier(request.glacier, stored.get("request", {}))
    profile = load_catalog().pick("profiles", request.profile)
    prepare(folder)
    with locked(folder):
        remove(folder / ASIDE)  # of a run that was killed; the cache has its scenes
        (folder / ASIDE).mkdir()
        try:
            description = download_study(plan, folder / ASIDE, outline, profile)
        except BaseException:
            remove(folder / ASIDE)
            raise
        description[COVERED] = shapely.to_wkt(_surround(ice), rounding_precision=-1)
        seal_download(folder, {"request": asked} | description, is_same)
        adopt_download(folder, place)


def _unknown_glacier(glacier: str, error: InventoryError) -> CatalogError:
    keys = load_catalog().glaciers
    hint = "".join(f" Did you mean {key!r}?" for key in get_close_matches(glacier, keys, 1))
    return CatalogError(
        f"no glacier {glacier!r} in the catalog; choose from: {', '.join(keys)}.{hint} "
        f"As a place: {error}"
    )


def describe_twin(study: Study) -> str:
    """Say that the scenes are rendered, and how to get real ones; empty for real scenes."""
    if study.source.kind != "twin":
        return ""
    return "note: these are synthetic scenes with known motion; for real ones: gdiv run NAME"
