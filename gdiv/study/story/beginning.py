"""Open a study from within one of its notebooks."""

import os
import tempfile
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

import dask.config
import psutil

from gdiv.base.errors import StudyError
from gdiv.base.files import read_record
from gdiv.base.installation import environment
from gdiv.base.parallel import count_cores, memory_limit
from gdiv.catalog import load_catalog
from gdiv.study.bases.storage import INTACT
from gdiv.study.claims import OWN_CLAIMS
from gdiv.study.footprint import count_study_threads
from gdiv.study.opening import is_same_glacier, open_study
from gdiv.study.runner.execution import read_executed_parameters
from gdiv.study.runner.freshness import VERSIONS, Inputs
from gdiv.study.runner.parameters import (
    OWN_RUN,
    convert_parameter,
    find_notebook,
    read_defaults,
    select_chosen,
)
from gdiv.study.runner.request import CHOOSING, Request, describe_twin, prepare_request
from gdiv.study.stored.cluster import ADDRESS
from gdiv.study.stored.lineage import Lineage
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.run_record import DESCRIPTION, REPLACED
from gdiv.study.stored.workspace import JOURNAL
from gdiv.study.stored.writing import ATTEMPT
from gdiv.study.study import Study

#: Bytes that a notebook of the demo takes beyond its imports; Binder has 2 GB for all kernels.
NEEDED_MEMORY = 0.8e9
#: The notebook that maps another glacier than that of the study.
SECOND_GLACIER = "09"


def begin_notebook(number: str, variables: dict[str, Any]) -> Study:
    """Check the parameters of a notebook, and open its study.

    This study refuses a result whose inputs have changed, and names the notebook to repeat.

    Parameters
    ----------
    number : str
        Number of the notebook, such as ``"03"``.
    variables : dict
        Its ``globals()``. Parameters are converted in place, such as ``"false"`` to False.

    Returns
    -------
    gdiv.study.study.Study
        As from `gdiv.open_study`. The scenes of a glacier outside the catalog are downloaded first.
    """
    if number not in VERSIONS:
        raise StudyError(f"no notebook {number!r}; choose from: {', '.join(VERSIONS)}")
    path = find_notebook(number)
    defaults = read_defaults(path)
    for name, default in defaults.items():
        variables[name] = convert_parameter(name, variables.get(name, default), default)
    texts = (convert_parameter(name, variables.get(name, ""), "") for name in Request._fields)
    request = Request._make(texts)
    is_by_hand = JOURNAL not in os.environ
    if is_by_hand:  # else `gdiv run` has done all this
        _check_memory()
        request = _avoid_other_glacier(request)
    place = f"{Replaced(request.folder).name}-{number}"
    if is_by_hand:
        prepare_request(request, number, place)
    study = open_study(*request[:4])
    if is_by_hand and number == CHOOSING:
        print(*filter(None, [describe_twin(study), *study._describe_files()]), sep="\n")
    _limit_threads(study, number)

    chosen = select_chosen(path, {name: variables[name] for name in defaults})
    return replace(study, _lineage=Lineage(number, Inputs(study), chosen, place))


def _check_memory() -> None:
    # The libraries that processes share count only once.
    sizes = (each.info["memory_info"] for each in psutil.process_iter(["memory_info"]))
    used = sum(size.rss - getattr(size, "shared", 0) for size in sizes if size)
    if (free := memory_limit() - used) < NEEDED_MEMORY:
        warnings.warn(
            f"only {max(free, 0) / 1e9:.1f} GB of memory are free, so this kernel may be killed; "
            "shut down the kernels of other notebooks first (menu Kernel)",
            stacklevel=3,
        )


def _limit_threads(study: Study, number: str) -> None:
    """Give Dask no more threads than the chunks of a large glacier leave memory for."""
    if number <= CHOOSING or number == SECOND_GLACIER or "DASK_NUM_WORKERS" in os.environ:
        return
    if study.path("items").exists():
        threads = count_study_threads(study.grid.width * study.grid.height)
        if threads < count_cores():
            dask.config.set(num_workers=threads)


def _avoid_other_glacier(request: Request) -> Request:
    """Give another glacier its own run, if a reader names it in an executed notebook."""
    folder = request.folder.resolve()
    owner = read_executed_parameters(folder).get("glacier", request.glacier)
    downloaded = read_record(folder / DESCRIPTION).get("request", {})
    is_key = request.glacier in load_catalog().glaciers
    if owner == request.glacier or (not is_key and is_same_glacier(request.glacier, downloaded)):
        return request
    if request.workspace != OWN_RUN:
        print(f"note: {folder} has the run of {owner}, whose results will move to its {REPLACED}/")
        return request
    own = folder.with_name(request._replace(workspace="").folder.name)
    print(f"note: this notebook belongs to the run of {owner}, so {request.glacier} runs in {own}")
    return request._replace(workspace=str(own))


@contextmanager
def another_run() -> Iterator[tuple[str, dict[str, Any]]]:
    """Let a notebook start others, without adding their results to the record of its own run.

    Yields
    ------
    folder : str
        A temporary folder for their parameter ``workspace``.
    options : dict
        Arguments of papermill for a kernel whose sockets no other user can reach.
    """
    from gdiv.study.runner.kernel_sockets import PrivateManager

    own = dict.fromkeys((JOURNAL, OWN_CLAIMS, ATTEMPT, INTACT, ADDRESS))
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder, environment(**own):
        yield folder, {"kernel_manager_class": PrivateManager, "progress_bar": False}
