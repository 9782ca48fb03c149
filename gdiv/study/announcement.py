"""State at the top of an executed notebook which scenes it has used, and its finding."""

from pathlib import Path

from gdiv.escaping import escape_markdown
from gdiv.files import write_json
from gdiv.study.claims import Claims
from gdiv.study.scrubbing import read_notebook
from gdiv.study.study import Study

__all__ = ["announce", "is_described"]

#: Glacier whose published results notebook 00 shows, on its synthetic twin.
DESCRIBED = "mer-de-glace"
#: Notebook that summarises the demo.
OVERVIEW = "00"
#: Notebook that does not depend on the run, and its notice.
PUBLISHED = "10"
NOTICE = (
    "This notebook shows results from synthetic pairs and real scenes. They do not depend on the "
    "scenes of this run."
)
#: Tag of the cell that states the finding of a notebook.
FINDING = "finding"


def is_described(glacier: str, synthetic: bool) -> bool:
    """Check whether a run is for the twin whose results are published.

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

    The notice says whether the scenes are synthetic, and repeats the finding of the notebook.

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
    parts = []
    if output.name.startswith(PUBLISHED):
        parts.append(f"**{NOTICE}**")
    elif study.synthetic:
        parts.append("**The scenes of this run are synthetic images, rendered by gdiv.**")
    if output.name.startswith(OVERVIEW) and not is_described(study.key, study.synthetic):
        parts.append(f"The results for {label} are in [notebook 06](06_a_year_of_motion.ipynb).")
    if claims:
        subject = escape_markdown(study.subject)
        parts += [
            f"**Result for {subject}:** {''.join(each['data']['text/markdown'])}"
            for cell in notebook["cells"]
            if FINDING in cell.get("metadata", {}).get("tags", [])
            for each in cell["outputs"]
            if each.get("data", {}).get("text/markdown")
        ]
    if parts:
        notice = "\n>\n".join(f"> {part}" for part in parts)
        cell = {"cell_type": "markdown", "id": "notice", "metadata": {}, "source": notice}
        notebook["cells"].insert(1, cell)
        write_json(output, notebook)
