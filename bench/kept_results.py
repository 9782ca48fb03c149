"""Keep each map and each row of scores until its method, its data or its own code changes."""

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import xarray as xr
from code_identity import digest, hash_values
from method_versions import ROOT, identify_methods

from gdiv.base.files import read_record
from gdiv.base.safe_writing import replacing, write_json

__all__ = ["Rows", "identify", "kept_map"]

#: Maps of this machine. Old ones stay until the folder is removed.
KEPT = ROOT / "runs" / "kept"
#: Signatures of the published rows, so that a new clone need not repeat them.
SIGNATURES = ROOT / "results" / "rows"


def identify(methods: str, *inputs: Any) -> str:
    """Hash some methods of `method_versions.py` with data, settings and functions of a bench."""
    return hash_values(identify_methods(methods), inputs)


def kept_map(methods: str, solve: Callable[..., xr.Dataset], *arguments: Any) -> xr.Dataset:
    """Solve a case once, whichever bench asks; its ``seconds`` gain the time of this process."""
    path = KEPT / methods.split()[0] / identify(methods, solve, arguments) / "map.zarr"
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        begun = time.process_time()
        result = solve(*arguments).load()
        result.attrs["seconds"] = result.attrs.get("seconds", 0) + time.process_time() - begun
        with replacing(path) as partial:
            result.drop_encoding().to_zarr(partial, zarr_format=2)
    return xr.open_zarr(path, decode_coords="all").load()


class Rows:
    """A published table, whose rows are each made again only if their key has changed."""

    def __init__(self, target: Path) -> None:
        self.target = target
        self.signatures = SIGNATURES / target.name

    def keep(self, place: tuple[str, ...], key: str, compute: Callable[[], Any]) -> Any:
        """Return the row at a place in the JSON; a new one is published at once."""
        name = " / ".join(place)
        table = read_record(self.target)
        parent = table
        for step in place[:-1]:
            parent = parent.setdefault(step, {})
        row = parent.get(place[-1])
        if read_record(self.signatures).get(name) != digest(key, json.dumps(row)):
            print(f"computing {name}", flush=True)
            row = parent[place[-1]] = compute()
            write_json(self.target, table)
            signature = {name: digest(key, json.dumps(row))}
            write_json(self.signatures, read_record(self.signatures) | signature)
        return row
