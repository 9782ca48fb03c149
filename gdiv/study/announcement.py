"""State at the top of an executed notebook which scenes and which glacier its results are for."""

import re
from pathlib import Path

from gdiv.escaping import escape_markdown
from gdiv.files import write_json
from gdiv.study.claims import Claims, format_claims
from gdiv.study.scrubbing import read_notebook
from gdiv.study.study import Study

__all__ = ["announce", "is_described"]

#: Glacier that the text of the notebooks describes, on its synthetic twin.
DESCRIBED = "mer-de-glace"
#: Notebook that summarises the demo in every run.
OVERVIEW = "00"
#: Notebook that shows published results alone, and its notice.
PUBLISHED = "10"
NOTICE = (
    "This notebook shows published results from synthetic pairs and real scenes. They do not "
    "depend on the scenes of this run."
)
#: End of the question that begins each notebook, followed by its answer for the demo.
END_OF_QUESTION = re.compile(r"\? (?=[A-Z])")


def is_described(glacier: str, synthetic: bool) -> bool:
    """Check whether a run is for the twin that the text of the notebooks describes.

    Parameters
    ----------
    glacier : str
        Key of the catalog.
    synthetic : bool
        True if the scenes are synthetic.

    Returns
    -------
    bool
        True for the synthetic Mer de Glace.
    """
    return synthetic and glacier == DESCRIBED


def announce(output: Path, study: Study, claims: Claims) -> None:
    """Insert a notice below the introduction of an executed notebook.

    The text of the notebooks describes the demo. In a run for another glacier the introduction is
    therefore marked as an answer for the demo, and the notice lists the results of this run.

    Parameters
    ----------
    output : Path
        Executed notebook, whose first cell is the introduction; overwritten.
    study : Study
        The study.
    claims : dict
        Claims that the notebook recorded.
    """
    notebook = read_notebook(output)
    label = escape_markdown(study.glacier.label)
    synthetic = "The scenes of this run are synthetic images, rendered by gdiv."
    if output.name.startswith(PUBLISHED):
        notice = f"> **{NOTICE}**"
    elif is_described(study.key, study.synthetic):
        notice = f"> **{synthetic}**"
    elif output.name.startswith(OVERVIEW):
        notice = (
            "> **This notebook shows the demo, a synthetic Mer de Glace. The results for "
            f"{label} are in [notebook 06](06_a_year_of_motion.ipynb).**"
        )
    else:
        introduction = notebook["cells"][0]
        introduction["source"] = END_OF_QUESTION.sub(
            "?**\n\nAnswer for the demo, a rendered Mer de Glace: **",
            "".join(introduction["source"]),
            count=1,
        )
        described = (
            "The text of the notebooks describes the demo, a rendered Mer de Glace; "
            f"tables and figures are for {label}."
        )
        notice = f"> **{synthetic} {described}**" if study.synthetic else f"> **{described}**"
        if claims:
            results = f"```text\n{format_claims(claims)}\n```"
            notice += f"\n\nResults of this notebook for {label}:\n\n{results}"
    cell = {"cell_type": "markdown", "id": "notice", "metadata": {}, "source": notice}
    notebook["cells"].insert(1, cell)
    write_json(output, notebook)
