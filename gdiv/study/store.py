"""Write and read results, each kind in one format."""

import json
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.escaping import read_csv, write_csv
from gdiv.extras import requires
from gdiv.files import Location, redacted, replacing, write_json
from gdiv.imagery.placement import dictionary
from gdiv.study.results import Kind
from gdiv.study.resumable import write_dataset
from gdiv.study.storage import zarr_target
from gdiv.study.workspace import relative

__all__ = ["move_links", "read_result", "write_result"]

#: Attribute, or column, that marks synthetic results in every dataset and table.
MARK = "synthetic"
#: Columns read as text, even if all their values look like numbers.
TEXT_COLUMNS = ("id", "reference", "secondary", "name", "baseline")
#: Maximum number of values of a variable whose pairs are read whole. For so few, the tasks of
#: smaller chunks take longer than the computation.
MAX_SMALL = 2**23


def read_result(path: Location, kind: Kind) -> Any:
    """Read a result.

    Parameters
    ----------
    path : Path or upath.UPath
        File, or store of a dataset.
    kind : Kind
        Kind of the result.

    Returns
    -------
    Any
        A lazy dataset, a table, STAC items, a network, shapes, or the value of a JSON file.
    """
    if kind == "dataset":
        return _read_dataset(path)
    file = Path(str(path))
    if kind == "table":
        return _read_table(file)
    if kind == "shapes":
        return gpd.read_file(file)
    if kind in ("items", "json"):
        content = json.loads(file.read_text(encoding="utf-8"))
        return content["features"] if kind == "items" else content
    with requires("train", f"reading {file.name}"):
        from gdiv.flow.raft.checkpoints import load_weights
    return load_weights(file)[0]


def _read_dataset(path: Location) -> xr.Dataset:
    """Open a dataset. Small pairs are read whole, and large ones in whole rows, as mosaics need."""
    dataset = xr.open_zarr(**zarr_target(path), consolidated=False)
    pairs = [array for array in dataset.variables.values() if {"pair", "x"} <= set(array.dims)]
    if pairs and all(array.size <= MAX_SMALL for array in pairs):
        return xr.open_zarr(**zarr_target(path), consolidated=False, chunks={"y": -1, "x": -1})
    if any(len(array.chunksizes["x"]) > 1 for array in pairs):
        return xr.open_zarr(**zarr_target(path), consolidated=False, chunks={"x": -1})
    return dataset


def _read_table(path: Path) -> pd.DataFrame:
    """Read a table with its dates, and without the synthetic-data marker."""
    table = read_csv(path, TEXT_COLUMNS)
    dates = [column for column in table if column == "date" or column.endswith("_date")]
    table = table.astype(dict.fromkeys(dates, "datetime64[ns]"))
    return table.drop(columns=MARK, errors="ignore")


def write_result(
    value: Any,
    path: Location,
    kind: Kind,
    crs: int | str,
    card: dict[str, str],
    journal: Path | None = None,
) -> None:
    """Write a result, completely or not at all.

    Parameters
    ----------
    value : Any
        Value of the kind.
    path : Path or upath.UPath
        Final file, or store of a dataset.
    kind : Kind
        Kind of the result.
    crs : int or str
        CRS of datasets.
    card : dict
        Provenance. Weights store all of it, tables and datasets only the mark of synthetic data.
    journal : Path, optional
        As for `gdiv.study.resumable.write_dataset`.
    """
    marks = {MARK: card[MARK]} if MARK in card else {}
    if kind == "dataset":
        for scene in write_dataset(value.assign_attrs(marks), path, crs, journal):
            print(f"omitted: {scene}")
        return
    file = Path(str(path))
    if kind == "table":
        with replacing(file) as partial:
            write_csv(value.assign(**marks), partial)
    elif kind == "shapes":
        with replacing(file) as partial:
            value.to_file(partial, driver="GeoJSON")
    elif kind == "json":
        write_json(file, value)
    elif kind == "items":
        write_json(file, {"type": "FeatureCollection", "features": value})
    else:
        from gdiv.flow.raft.checkpoints import save_weights

        save_weights(value, file, **card)


def move_links(items: list[dict[str, Any]], folder: Path) -> list[dict[str, Any]]:
    """Make the links of items to local files relative to a folder.

    Signatures are removed; they are recreated when a link is used. User names, passwords and
    queries are removed from all URLs of an item.

    Parameters
    ----------
    items : list of dict
        STAC items.
    folder : Path
        Folder to which links are relative.

    Returns
    -------
    list of dict
        Copies of the items.
    """
    moved = []
    for item in map(_without_secrets, items):
        assets = {}
        for name, asset in dictionary(item.get("assets")).items():
            link = dictionary(asset).get("href")
            if link and isinstance(link, str):
                moved_link = link if "://" in link else relative(link, folder)
                assets[name] = asset | {"href": moved_link}
        moved.append(item | {"assets": assets, "links": []})
    return moved


def _without_secrets(value: Any) -> Any:
    """Copy of a JSON value with `redacted` strings."""
    if isinstance(value, dict):
        return {key: _without_secrets(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_without_secrets(each) for each in value]
    return redacted(value) if isinstance(value, str) and "://" in value else value
