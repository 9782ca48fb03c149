"""Open a study from within one of its notebooks."""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from gdiv.base.errors import StudyError
from gdiv.base.installation import shipped_path
from gdiv.study.bases.storage import INTACT
from gdiv.study.claims import OWN_CLAIMS, read_claims
from gdiv.study.opening import NO_MATCHERS, open_study, resolve_matchers
from gdiv.study.runner.freshness import RHONE, VERSIONS, shared_hash, signatures
from gdiv.study.runner.parameters import convert_parameter, read_defaults
from gdiv.study.runner.request import Request, prepare_request
from gdiv.study.stored.cluster import ADDRESS, environment
from gdiv.study.stored.lineage import CATALOG, METHOD, Lineage
from gdiv.study.stored.workspace import JOURNAL, log_access
from gdiv.study.stored.writing import ATTEMPT
from gdiv.study.story.other_matchers import COMPARED
from gdiv.study.study import Study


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
    path = min(shipped_path("notebooks").glob(f"{number}_*.ipynb"))
    for name, default in read_defaults(path).items():
        variables[name] = convert_parameter(name, variables.get(name, default), default)
    texts = (convert_parameter(name, variables.get(name, ""), "") for name in Request._fields)
    request = Request._make(texts)
    if JOURNAL not in os.environ:  # else `gdiv run` has done this
        prepare_request(request, number)
    study = open_study(*request[:4])
    if "real_scenes" in variables:
        log_access("read", RHONE)

    def sign() -> dict[str, str]:
        methods = {METHOD.format(key): version for key, version in VERSIONS.items()}
        return signatures(study) | methods | {CATALOG: shared_hash(study)}

    profile = study.profile
    if matchers := variables.get("matchers") or _matchers_of_run(study):
        profile = profile.model_copy(update={"matchers": resolve_matchers(matchers)})
    return replace(study, profile=profile, _lineage=Lineage(number, sign, sign()))


def _matchers_of_run(study: Study) -> str:
    """Keep a study without other matchers so, outside `gdiv run`."""
    claim = None if JOURNAL in os.environ else read_claims(study.folder).get(COMPARED)
    return NO_MATCHERS if claim and not claim["value"] else ""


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
