"""A failed read of an archive is no verdict on a scene."""

import warnings
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd

from gdiv.base.errors import SceneError, listed
from gdiv.scenes.archive_stack import MAX_UNREADABLE, UNREADABLE
from gdiv.scenes.stac_items import read_id

#: Key of such scenes in the record of a result's inputs.
UNREAD = "unread"


def mark_unreadable(table: pd.DataFrame, stored: npt.ArrayLike) -> pd.DataFrame:
    """Mark scenes that could not be read when the cube was written as dropped.

    Parameters
    ----------
    table : pandas.DataFrame
        Scene table from `gdiv.judge_scenes`.
    stored : array_like of str
        Identifiers in the stored cube, ``cube.scene.values``.

    Returns
    -------
    pandas.DataFrame
        Copy of the table; scenes with the verdict "use" that are not in the cube are dropped.
    """
    lost = (table.verdict == "use") & ~table.id.isin([str(name) for name in np.asarray(stored)])
    return table.assign(
        verdict=table.verdict.mask(lost, "drop"),
        reason=table.reason.mask(lost, f"{UNREADABLE} in full"),
    )


def select_unread(scenes: pd.DataFrame) -> pd.DataFrame:
    """Select the rows of the scenes that could not be read."""
    return scenes[scenes.reason.fillna("").str.startswith(UNREADABLE)]


def find_unread(items: list[dict[str, Any]], scenes: pd.DataFrame, asset: str) -> list[str]:
    """List the remote scenes that could not be read; raise a SceneError if they are many."""
    links = {read_id(item): item["assets"].get(asset, {}).get("href", "") for item in items}
    failed = select_unread(scenes)
    failed = failed[["://" in links.get(name, "") for name in failed.id]] if len(failed) else failed
    if len(failed) > max(MAX_UNREADABLE * len(scenes), 1):
        raise SceneError(
            f"{len(failed)} of {len(scenes)} scenes {failed.reason.iloc[0]}; check the network and "
            "run this again, or use another source"
        )
    if len(failed):
        warnings.warn(
            f"left out as unreadable, until the next run: {listed(failed.id)}", stacklevel=4
        )
    return list(failed.id)
