"""Adapt the links of a notebook to the folder of its copy."""

import re
from pathlib import Path
from typing import Any

from gdiv.base.installation import checkout
from gdiv.study.stored.workspace import relative

#: Link from a stored notebook to a page or a published notebook of the repository.
PAGE_LINK = re.compile(
    r"\[(?P<text>[^\]]+)\]\((\.\./)+(?P<page>[^)]+\.md(#[\w-]+)?|results/[^)]+\.ipynb)\)"
)
#: Row of a stored notebook that links to its published copy, whose outputs are of another run.
PUBLISHED_ROW = re.compile(r"^\| with outputs \|.*\n", re.MULTILINE)


def adapt_links(notebook: dict[str, Any], folder: Path) -> None:
    """Change the links in place. Outside the checkout, they only name their page."""
    root, folder = checkout(), folder.resolve()
    if root is None or not folder.is_relative_to(root.resolve()):
        link = r"\g<text> (`\g<page>` in the repository of gdiv)"
    else:
        link = rf"[\g<text>]({Path(relative(root.resolve(), folder)).as_posix()}/\g<page>)"
    for cell in notebook["cells"]:
        if cell["cell_type"] == "markdown":
            text = PUBLISHED_ROW.sub("", "".join(cell["source"]))
            cell["source"] = PAGE_LINK.sub(link, text)
