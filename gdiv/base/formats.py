"""Version of the format in which gdiv stores runs, datasets, products, weights and catalogs.

Formats 0 and 1 did not record their version. `gdiv.study.results` opens their results.
"""

import re
from collections.abc import Mapping
from typing import Any

import numpy as np
import xarray as xr

from gdiv.base.errors import FixableError

#: Raise it, and add a migration, when a stored name changes its meaning or a new one is required.
FORMAT = 4
#: Name of the attribute, tag or key that records the format.
FORMAT_KEY = "gdiv_format"
#: Attribute with the settings of the paper's method that made a displacement, as JSON.
STATED_CHAIN = "chain"


class FormatError(FixableError, ValueError):
    """Stored work has a format that this gdiv does not know."""


def check_format(recorded: object, name: object) -> None:
    """Refuse a value of `FORMAT_KEY` that is too new or no number; formats 0 and 1 have None."""
    if recorded is not None and str(recorded) not in map(str, range(FORMAT + 1)):
        raise FormatError(
            f"{name} has format {recorded}, but this gdiv reads formats up to {FORMAT}; "
            "upgrade gdiv"
        )


def is_early_stack(attributes: Mapping[Any, Any]) -> bool:
    """Recognise a stack of a release up to 0.3.0; 0.4.0 wrote format 2 with today's meanings.

    The ``count`` of a year has only the pairs of that year, its ``held_out_score`` is of held-out
    pairs instead of scenes, and its ``glacier_speed`` includes uphill vectors.
    """
    is_early = re.match(r"gdiv 0\.[123]\.", str(attributes.get("source", "")))
    return bool(is_early) and "scene_dates" in attributes


def with_scene_ids(cube: xr.Dataset) -> xr.Dataset:
    """Label the scenes of a cube with their ids, which format 0 kept in an attribute."""
    if "scene_ids" not in cube.attrs or cube.scene.dtype.kind not in "iu":
        return cube
    # The numbers are positions in the whole cube, so a selection of scenes keeps its ids.
    ids = np.array(cube.attrs["scene_ids"], np.dtypes.StringDType())
    return cube.assign_coords(scene=ids[cube.scene.values])
