"""Open a study from within one of its notebooks."""

import os
from dataclasses import replace
from typing import Any

from gdiv.base.errors import StudyError
from gdiv.base.installation import shipped_path
from gdiv.study.opening import open_study, resolve_matchers
from gdiv.study.runner.freshness import RHONE, VERSIONS, shared_hash, signatures
from gdiv.study.runner.parameters import convert_parameter, read_defaults
from gdiv.study.runner.request import Request, prepare_request
from gdiv.study.stored.lineage import CATALOG, METHOD, Lineage
from gdiv.study.stored.workspace import JOURNAL, log_access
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
    if matchers := variables.get("matchers"):
        profile = profile.model_copy(update={"matchers": resolve_matchers(matchers)})
    return replace(study, profile=profile, _lineage=Lineage(number, sign, sign()))
