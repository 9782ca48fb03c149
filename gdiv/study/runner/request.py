"""Decide whether the scenes of a glacier outside the catalog have to be downloaded."""

import difflib
from pathlib import Path
from typing import NamedTuple

from gdiv.base.errors import StudyError
from gdiv.base.files import locked, read_record
from gdiv.catalog import CatalogError, load_catalog
from gdiv.imagery.inventory.tables import InventoryError
from gdiv.study.opening import DESCRIPTION
from gdiv.study.runner.freshness import hash_with_companions
from gdiv.study.stored.failed_reads import UNREAD
from gdiv.study.stored.workspace import default_workspace, prepare

#: Notebook that chooses the scenes; the others follow it.
CHOOSING = "01"
#: Likeness to a key of the catalog from which a word in lower case is taken for a typing error.
MISTYPED = 0.8


class Request(NamedTuple):
    """Parameters of a study, as text."""

    glacier: str
    profile: str
    source: str
    workspace: str
    years: str = ""
    season: str = ""


def prepare_request(request: Request, notebook: str = CHOOSING) -> None:
    """Bring the scenes of a named glacier into its workspace, unless they are there."""
    catalog = load_catalog()
    if request.glacier in catalog.glaciers:
        if request.years or request.season:
            raise StudyError(
                f"{request.glacier} has its years and its season in the catalog; change them "
                "there, or give the glacier by its name, its RGI identifier or its outline"
            )
        return
    profile = catalog.pick("profiles", request.profile)
    is_key = request.glacier.islower() and not Path(request.glacier).suffix
    if is_key and difflib.get_close_matches(request.glacier, catalog.glaciers, 1, MISTYPED):
        catalog.pick("glaciers", request.glacier)
    folder = Path(request.workspace or default_workspace(*request[:3]))
    stored = read_record(folder / DESCRIPTION)
    before = stored.get("request", {})
    asked = {name: getattr(request, name) for name in ("glacier", "source", "years", "season")}
    # A copy of the notebook in another folder does not find a relative file.
    asked["outline"] = hash_with_companions(Path(request.glacier)) or before.get("outline", "")
    changed = [name for name, value in asked.items() if value != before.get(name)]
    if notebook != CHOOSING and stored:
        if changed := [name for name in changed if asked[name]]:
            raise StudyError(
                f"the scenes in {folder} were chosen before {', '.join(changed)} changed; run "
                f"notebook {CHOOSING} again with these parameters, or choose another workspace"
            )
    elif notebook <= CHOOSING and (changed or stored.get(UNREAD)):
        from gdiv.study.named_study import download_study, plan_study  # loads the solvers

        try:
            plan = plan_study(
                request.glacier, request.years, request.season, request.source, profile
            )
        except InventoryError as error:
            keys = ", ".join(catalog.glaciers)
            raise CatalogError(
                f"no glacier {request.glacier!r} in the catalog; choose from: {keys}. "
                f"As a place: {error}"
            ) from None
        prepare(folder)
        with locked(folder):
            download_study(plan, folder, asked)
