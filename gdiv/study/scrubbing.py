"""Remove machine-specific paths from executed notebooks."""

import json
import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from gdiv.files import redacted, write_json
from gdiv.installation import PACKAGE, checkout

__all__ = ["EMBEDDED_PAGE", "read_notebook", "scrub_notebook"]

#: Key in the metadata of an output that holds a published page. Replacing text that resembles a
#: path or a URL would damage its scripts and encoded data.
EMBEDDED_PAGE = "gdiv_embedded_page"


def read_notebook(path: Path) -> dict[str, Any]:
    """Read an executed notebook.

    Parameters
    ----------
    path : Path
        Notebook file.

    Returns
    -------
    dict
        Content of the file; without cells if the file is missing or damaged, as on a full disk.
    """
    try:
        return json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {"cells": []}


def scrub_notebook(path: Path) -> None:
    """Replace local paths and secrets in URLs in the text of an executed notebook.

    Warnings, tracebacks and papermill's metadata contain paths. Images and embedded pages are not
    changed.

    Parameters
    ----------
    path : Path
        Notebook in the folder ``notebooks`` of a workspace; overwritten.

    Raises
    ------
    OSError
        If it cannot be written, as on a full disk. The notebook is then deleted.
    """
    notebook = read_notebook(path)
    if not notebook["cells"]:
        return
    labels = _folder_labels(workspace=path.parent.parent)
    for cell in notebook["cells"]:
        for output in cell.get("outputs", []):
            if EMBEDDED_PAGE not in output.get("metadata", {}):
                output.update(_scrub(output, labels))
    notebook["metadata"] = _scrub(notebook["metadata"], labels)
    try:
        write_json(path, notebook)
    except OSError:
        path.unlink()  # it would keep paths and secrets
        raise


def _folder_labels(workspace: Path) -> dict[str, str]:
    """Labels that replace folders of this machine, longest folder first.

    Root folders are excluded, since every path contains them.
    """
    labels = {workspace: ".", Path(sys.prefix): "env", checkout() or PACKAGE: "gdiv"}
    with suppress(RuntimeError):  # no home directory at all
        labels.setdefault(Path.home(), "~")
    by_name = {str(path): label for path, label in labels.items() if path != Path(path.anchor)}
    return dict(sorted(by_name.items(), key=lambda item: -len(item[0])))


def _scrub(value: Any, labels: dict[str, str]) -> Any:
    """Replace folders in all strings of a JSON value except images; keys are left unchanged."""
    if isinstance(value, dict):
        return {
            key: each if key.startswith("image/") else _scrub(each, labels)
            for key, each in value.items()
        }
    if isinstance(value, list):
        return [_scrub(each, labels) for each in value]
    if isinstance(value, str):
        for folder, label in labels.items():
            value = _replace_folder(value, folder, label)
        value = redacted(value) if "://" in value else value
    return value


def _replace_folder(text: str, folder: str, label: str) -> str:
    """Replace a folder in a text, but not inside a longer name.

    A short home such as ``/t`` may be part of other words.
    """
    # Terminal colour codes end with a letter, directly before a path.
    pattern = rf"(?:(?<![\w.~-])|(?<=\[3\dm)|(?<=\[0m)){re.escape(folder)}(?![\w-]|\.\w)"
    # Use a function, since backslashes in a replacement string would be interpreted.
    return re.sub(pattern, lambda _: label, text)
