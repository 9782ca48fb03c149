"""Prepare an executed notebook for reading in Jupyter: working links, and trusted outputs."""

import re
from contextlib import closing, suppress
from pathlib import Path

from gdiv.files import write_json
from gdiv.installation import checkout
from gdiv.study.scrubbing import read_notebook
from gdiv.study.workspace import relative

__all__ = ["prepare_for_jupyter"]

#: Link from a stored notebook to a page of the repository.
PAGE_LINK = re.compile(r"\[(?P<text>[^\]]+)\]\(\.\./(?P<page>[^)]+\.md)\)")
#: Row of a stored notebook that links to its published copy, whose outputs are of another run.
PUBLISHED_ROW = re.compile(r"^\| with outputs \|.*\n", re.MULTILINE)


def prepare_for_jupyter(path: Path) -> None:
    """Adapt the links of an executed notebook to its folder, and mark it as trusted.

    Jupyter shows interactive outputs only if the user has computed them. papermill does not record
    this, so the notebook is signed here, as by ``jupyter trust``.

    Parameters
    ----------
    path : Path
        Notebook that this process has just executed; overwritten.
    """
    notebook = read_notebook(path)
    link = _link_template(path.parent.resolve())
    for cell in notebook["cells"]:
        if cell["cell_type"] == "markdown":
            text = PUBLISHED_ROW.sub("", "".join(cell["source"]))
            cell["source"] = PAGE_LINK.sub(link, text)
    write_json(path, notebook)
    # The home directory may be full, or Python may lack SQLite. The results are still complete.
    with suppress(Exception):
        _sign(path)


def _sign(path: Path) -> None:
    """Add the signature of a notebook to Jupyter's database of trusted notebooks."""
    import nbformat
    from jupyter_core.paths import jupyter_data_dir
    from nbformat.sign import NotebookNotary

    Path(jupyter_data_dir()).mkdir(mode=0o700, parents=True, exist_ok=True)
    notary = NotebookNotary(data_dir=jupyter_data_dir())
    with closing(notary.store):
        notary.sign(nbformat.read(path, as_version=4))


def _link_template(folder: Path) -> str:
    """Replacement for `PAGE_LINK` in a folder; outside the checkout it only names the page."""
    root = checkout()
    if root is None or not folder.is_relative_to(root.resolve()):
        return r"\g<text> (`\g<page>` in the repository of gdiv)"
    return rf"[\g<text>]({Path(relative(root.resolve(), folder)).as_posix()}/\g<page>)"
