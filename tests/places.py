"""The path of the checkout, sources of files, and twins at the places of real glaciers."""

from pathlib import Path

import yaml

from gdiv.catalog import TwinDescription, load_catalog

ROOT = Path(__file__).parent.parent


def glacier_with_twin(key):
    """Take a glacier of the catalog, with its twin of `twins.yaml`."""
    twins = yaml.safe_load((ROOT / "tests" / "twins.yaml").read_text(encoding="utf-8"))
    twin = TwinDescription.model_validate(twins[key])
    return load_catalog().glaciers[key].model_copy(update={"twin": twin})


def file_source(path):
    """Make a source of an ItemCollection file."""
    return load_catalog().sources["twin"].model_copy(update={"kind": "file", "path": str(path)})
