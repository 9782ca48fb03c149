"""Publish the executed notebooks of a run, in a form that GitHub displays.

`make results` runs this. The copies have smaller pictures, and neither scripts nor times.
"""

import base64
import io
import json
import re
from pathlib import Path
from typing import Any

from pictures import reduce_colours, screenshot
from PIL import Image
from reading_copy import arrange_cells, state_parameters
from real_runs import STUDY, TUTORIAL, WORK

from gdiv.study.claims import read_claims
from gdiv.study.runner.freshness import outline_code
from gdiv.study.stored.workspace import EMBEDDED_PAGE

__all__ = ["copy_notebook", "main"]

ROOT = Path(__file__).resolve().parent.parent
TARGET = ROOT / "results" / "published" / "notebooks"
#: Limit of all notebooks together, bytes. Every published version stays in the history.
MAX_BYTES = 8_000_000
#: Pictures are stored with this many pixels per pixel of their displayed width.
PIXEL_RATIO = 1.2
#: A picture that is larger with a palette is taken for a map, bytes.
MAX_GRAPH_BYTES = 50_000
#: Lines in which a running notebook reports its progress.
PROGRESS = re.compile(r"^(saved |published |.*\d%\|).*\n?", re.MULTILINE)
#: Temporary file of a cell, which begins a warning.
CELL_FILE = re.compile(r"^\S*ipykernel_\d+\S*: ", re.MULTILINE)
#: The interactive maps, of which GitHub can show only a picture, and its size.
MAPS = {"07": "products/map.html", "11": "products/stack/map.html"}
MAP_SIZE = (860, 820)
CREDIT = (
    "This copy was run on real Sentinel-2 scenes of the Rhone Glacier, by `make real`. "
    "They are masked to the ice, so there is no stable ground. "
    "Contains modified Copernicus Sentinel data 2015 to 2018."
)
GPS = " GPS: GLAMOS (2025), doi:10.18750/flowvelocity.2025.r2025."


def copy_notebook(stored: Path, path: Path, credit: str = "") -> bytes:
    """Join the text of a stored notebook with the outputs of its executed copy."""
    notebook = json.loads(path.read_text("utf-8")) if path.exists() else {"cells": []}
    code = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
    if not code or not all(map(_has_succeeded, code)):
        raise SystemExit(f"{path} has not run to its end; run: make results")
    parameters = notebook["metadata"].pop("papermill", {}).get("parameters", {})
    page = path.parents[1] / MAPS.get(path.name[:2], "")
    executed = [
        _tidy_cell(cell, page)
        for cell in code
        if "injected-parameters" not in cell["metadata"].get("tags", [])
    ]
    current = json.loads(stored.read_text("utf-8"))["cells"]
    if _outline_cells(current) != _outline_cells(executed):
        raise SystemExit(f"{path} was run with older code; run: make results")
    cells = arrange_cells(state_parameters(current, parameters), executed, credit)
    notebook["cells"] = [cell | {"id": str(number)} for number, cell in enumerate(cells)]
    return (json.dumps(notebook, indent=1, ensure_ascii=False) + "\n").encode()


def _outline_cells(cells: list[dict[str, Any]]) -> list[Any]:
    """Syntax of the code cells, without that of the parameters."""
    return [
        outline_code("".join(cell["source"]))
        for cell in cells
        if cell["cell_type"] == "code" and "parameters" not in cell["metadata"].get("tags", [])
    ]


def _has_succeeded(cell: dict[str, Any]) -> bool:
    """Check that a code cell has run without an error."""
    kinds = [output["output_type"] for output in cell["outputs"]]
    return bool(cell["execution_count"]) and "error" not in kinds


def _tidy_cell(cell: dict[str, Any], page: Path) -> dict[str, Any]:
    """Remove the times of a cell, and tidy its outputs."""
    for key in ("papermill", "execution"):
        cell["metadata"].pop(key, None)
    if "outputs" in cell:
        outputs = (_tidy_output(output, page) for output in cell["outputs"])
        cell["outputs"] = [output for output in outputs if output.get("text", True)]
    return cell


def _tidy_output(output: dict[str, Any], page: Path) -> dict[str, Any]:
    """Remove progress from text, replace the interactive map, and shrink a picture."""
    if output["output_type"] == "stream":
        text = CELL_FILE.sub("", PROGRESS.sub("", "".join(output["text"])))
        return output | {"text": text.strip()}
    if EMBEDDED_PAGE in output["metadata"]:
        file = io.BytesIO()
        screenshot(page, *MAP_SIZE).save(file, "PNG")
        output["data"] = {"image/png": base64.b64encode(file.getvalue()).decode()}
        output["metadata"] = {"image/png": {"width": 740, "alt": "picture of the interactive map"}}
    if encoded := output["data"].pop("image/png", None):
        shown = output["metadata"].pop("image/png", {})
        kind, content = _shrink(base64.b64decode("".join(encoded)), shown.get("width"))
        output["data"][kind] = base64.b64encode(content).decode()
        output["metadata"][kind] = shown
    return output


def _shrink(png: bytes, width: int | None) -> tuple[str, bytes]:
    """Media type and content of a smaller picture: a PNG for a graph, a JPEG for a map."""
    file = Image.open(io.BytesIO(png))
    if getattr(file, "is_animated", False):
        return "image/png", png
    picture = file.convert("RGB")
    size = PIXEL_RATIO * (width or picture.width), picture.height
    picture.thumbnail(size, Image.Resampling.LANCZOS)
    graph, photo = io.BytesIO(), io.BytesIO()
    reduce_colours(picture).save(graph, "PNG", optimize=True)
    if graph.tell() <= MAX_GRAPH_BYTES:
        return "image/png", graph.getvalue()
    # A palette would turn the smooth colours of a map into bands.
    picture.save(photo, "JPEG", quality=80, subsampling=0, optimize=True)
    return "image/jpeg", photo.getvalue()


def main() -> None:
    """Run the command line."""
    run = STUDY
    if "scenes.synthetic" in read_claims(run):
        raise SystemExit(f"{run} has synthetic scenes; see docs/study.md")
    tutorial = ROOT / "notebooks" / "tutorials" / TUTORIAL
    texts = {TUTORIAL: copy_notebook(tutorial, WORK / TUTORIAL, CREDIT)}
    for stored in (ROOT / "notebooks").glob("*.ipynb"):
        texts[stored.name] = copy_notebook(stored, run / "notebooks" / stored.name, CREDIT + GPS)
    if (size := sum(map(len, texts.values()))) > MAX_BYTES:
        raise SystemExit(f"the notebooks take {size / 1e6:.1f} MB; lower PIXEL_RATIO in {__file__}")
    for name, text in texts.items():
        (TARGET / name).write_bytes(text)
    print(f"published the executed notebooks, {size / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
