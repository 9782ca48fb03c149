"""Adapters of the catalog, claims and stored results of version 0.1.0."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import rioxarray
import xarray as xr

from gdiv.catalog import CATALOG_FILE, Catalog, loading
from gdiv.old_names import keys
from gdiv.study.claims import change_claims, read_claims, row_claims
from gdiv.study.published import load_published
from gdiv.study.stored import writing
from gdiv.study.stored.results import KINDS, SUFFIXES, kind_of_value
from gdiv.study.study import Study

#: Key, unit and meaning of the claims about each mosaic.
CLAIMS = tuple(
    (key, claim.unit, claim.meaning.removeprefix("{row}: "))
    for key in ("stakes", "rmse", "median", "along", "coverage", "nmad", "glaft", "covered")
    for claim in [row_claims("mosaic")[keys.CLAIM_WORDS.get(key, key)]]
)


def read_catalog(text: str) -> Catalog:
    """Read a whole catalog from the text of its file."""
    return loading._validate(loading._parse(text, CATALOG_FILE.name), CATALOG_FILE.name)


def json_schema() -> str:
    """Write the JSON schema of the catalog as text."""
    return json.dumps(Catalog.model_json_schema(), indent=1) + "\n"


def load_retired(name: str = "claims") -> Any:
    """Load a published result that is no longer computed."""
    return json.loads((keys.RETIRED / f"{name}.json").read_text(encoding="utf-8"))


def retired_picture(name: str) -> Path:
    """Return the path of a published figure that is no longer drawn."""
    return keys.RETIRED / f"{name}.png"


def published(name: str = "claims") -> Any:
    """Load a published result, with claims also under their old keys."""
    content = load_published(name)
    if name == "glaciers":
        return {key: keys.with_renamed_claims(claims) for key, claims in content.items()}
    if name == "claims":
        return keys.retired_claims() | keys.with_renamed_claims(content)
    return keys.with_renamed_claims(content) if isinstance(content, keys.OldKeys) else content


def read(folder: Path) -> dict[str, Any]:
    """Read the claims of a run, also under their old keys."""
    return keys.with_renamed_claims(read_claims(folder))


def record(folder: Path, key: str, value: float, unit: str, meaning: str) -> None:
    """Record any claim, or remove it if the value is not finite."""
    claims: dict[str, Any] = {key: None}
    if np.isfinite(value):
        claims[key] = {"value": float(f"{value:.4g}"), "unit": unit, "meaning": meaning}
    change_claims(folder, claims)


def table(claims: dict[str, Any]) -> str:
    """Format claims as one line each."""
    width = max(map(len, claims), default=0)
    line = "  {:<{}}  {value:>9g} {unit:<8} {meaning}"
    return "\n".join(line.format(key, width, **claim) for key, claim in claims.items())


def record_in_study(self: Study, key: str, value: float, unit: str, meaning: str) -> None:
    """Record any claim of a study."""
    record(self.folder, key, value, unit, meaning)


def claims_frame(self: Study, start: str) -> pd.DataFrame:
    """Tabulate the claims whose keys begin with `start`."""
    chosen = {key: claim for key, claim in read(self.folder).items() if key.startswith(start)}
    return pd.DataFrame.from_dict(chosen, orient="index", columns=["value", "unit", "meaning"])


def open_series(self: Study, name: str) -> Any:
    """Open the series of Horn-Schunck, which was the only one."""
    return self.open(f"{name}-horn-schunck")


def read_published(self: Study) -> tuple[xr.Dataset, xr.DataArray]:
    """Open the product, and the GeoTIFF of its speed."""
    folder = self.folder / "products"
    product = xr.open_zarr(folder / "velocity.zarr", consolidated=False, decode_coords="all")
    speed: Any = rioxarray.open_rasterio(folder / "v.tif")
    return product, speed.squeeze("band", drop=True)


def find_result(stem: Path) -> Path:
    """Find the result with a stem; the path of a dataset if there is none."""
    preferred = (".zarr", ".csv", ".safetensors", ".json", ".geojson")
    paths = [stem.with_name(stem.name + suffix) for suffix in preferred]
    return next((path for path in paths if path.exists()), paths[0])


def read_result(path: Path) -> Any:
    """Read a result of the kind that its suffix states."""
    return keys.with_ids(writing.read_result(path, KINDS.get(path.suffix, "json")))


def write_dataset(dataset: xr.Dataset, final: Path, epsg: int) -> list[str]:
    """Write a dataset with its CRS, and list the scenes that could not be read."""
    from gdiv.old_names.imagery import to_coordinates

    return writing.write_dataset(to_coordinates(dataset), final, epsg)


def write_result(value: Any, stem: Path, epsg: int, card: dict[str, str]) -> Path:
    """Write a value with the suffix of its kind."""
    kind = kind_of_value(value)
    path = stem.with_name(stem.name + SUFFIXES[kind])
    writing.write_result(value, path, kind, epsg, card)
    return path
