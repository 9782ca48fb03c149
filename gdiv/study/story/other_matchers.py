"""The comparison of further matchers of pairs, which a study makes beside its two recipes."""

from importlib import import_module
from typing import Any

from gdiv.base.errors import StudyError
from gdiv.study.study import Study

#: Claim from which a notebook that runs by hand learns whether its study has other matchers.
COMPARED = "matchers.compared"
#: Module and function of each part, in the order of the notebooks.
PARTS = {
    "labels": ("matcher_pairs", "label_robustly"),
    "pairs": ("matcher_pairs", "match_all"),
    "scores": ("matcher_pairs", "score_all"),
    "mosaics": ("matcher_mosaics", "check_mosaics"),
    "product": ("matcher_product", "publish_matcher"),
    "choices": ("matcher_choices", "vary_choices"),
    "stack": ("matcher_product", "map_with_stack"),
}


def compare_matchers(study: Study, part: str, **parameters: Any) -> None:
    """Make the results, figures and claims of the other matchers; nothing if the study has none.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of the earlier parts.
    part : {"labels", "pairs", "scores", "mosaics", "product", "choices", "stack"}
        Work of one notebook; "pairs" and "scores" belong to notebook 05.
    **parameters
        Parameters of that notebook.
    """
    if part not in PARTS:
        raise StudyError(f"the comparison has no part {part!r}; choose from: {', '.join(PARTS)}")
    if part == "labels":
        study.record(COMPARED, len(study.profile.matchers))
    if study.profile.matchers:
        module, function = PARTS[part]
        getattr(import_module(f"{__package__}.{module}"), function)(study, **parameters)
