"""The path of the checkout, and sources of files."""

from pathlib import Path

from gdiv.catalog import load_catalog

ROOT = Path(__file__).parent.parent


def file_source(path):
    """Make a source of an ItemCollection file."""
    return load_catalog().sources["twin"].model_copy(update={"kind": "file", "path": str(path)})
