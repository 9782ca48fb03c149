"""Make the pictures of the guides from `gdiv stack`, and the animation of notebook 00."""

import subprocess
import sys

import numpy as np
import xarray as xr
from benches import ROOT
from pictures import PUBLISHED, reduce_colours, screenshot
from PIL import Image, ImageDraw

import gdiv
from gdiv.checks.data_sets import fetch_stack
from gdiv.figures.animation import clearest_summers, follow_ice
from gdiv.maps.field import Field

__all__ = ["main"]

FOLDER = ROOT / "runs" / "results" / "pictures" / "rhone"
#: Pixels of the picture per pixel of a scene, the radius of a ring, and the time of a frame in ms.
ZOOM, RING, PAUSE = 3, 11, 600
#: Largest width and height of a picture in a guide, pixels.
GUIDE_SIZE = (900, 760)
#: Few grey levels keep the file small; the last colour is that of the rings.
GREYS = 8
PALETTE = [*np.linspace(0, 255, GREYS).astype(int).repeat(3).tolist(), 255, 140, 0]


def draw_summer(summer: xr.DataArray, places: np.ndarray) -> Image.Image:
    """Draw the mean image of a summer, with rings at some map coordinates."""
    levels = (GREYS * (0.5 + summer / summer.std() / 5)).fillna(GREYS).clip(0, GREYS - 1)
    pixels = levels.values.astype(np.uint8).repeat(ZOOM, 0).repeat(ZOOM, 1)
    frame = Image.fromarray(np.pad(pixels, [(0, 42), (0, 0)], constant_values=GREYS - 1))
    frame.putpalette(PALETTE)
    pen, size = ImageDraw.Draw(frame), float(summer.x[1] - summer.x[0])
    for x, y in ZOOM * ((places - [summer.x[0], summer.y[0]]) / [size, -size] + 0.5):
        if y < len(pixels) - RING:
            pen.circle((x, y), RING, outline=GREYS, width=2)
    caption = (
        f"{int(summer.season)}: Rhone Glacier, {summer.x.size * size / 1000:.1f} km. Rings move "
        f"as measured.\n"
        "Contains modified Copernicus Sentinel data."
    )
    pen.text((2, len(pixels) + 4), caption, 0, font_size=14)
    return frame


def main() -> None:
    """Run the command line."""
    stack = ["-m", "gdiv", "stack", str(fetch_stack("rhone")), "-o", str(FOLDER), "--overwrite"]
    subprocess.run([sys.executable, *stack], check=True)
    reduce_colours(screenshot(FOLDER / "report.html", 900, 1150)).save(
        PUBLISHED / "report.png", optimize=True
    )
    for name in ("map", "errors"):
        picture = Image.open(FOLDER / f"{name}.png")
        picture.thumbnail(GUIDE_SIZE)
        reduce_colours(picture).save(PUBLISHED / f"guide-{name}.png", optimize=True)
    velocity = xr.open_zarr(FOLDER / "velocity.zarr", decode_coords="all").load()
    summers = clearest_summers(gdiv.open_stack(fetch_stack("rhone")), velocity)
    assert summers is not None
    summers = summers[1:]  # the first has one scene
    first, *others = map(draw_summer, summers, follow_ice(Field(velocity), summers))
    # An animated PNG, which GitHub plays in a notebook too.
    pauses = [PAUSE] * len(others) + [2 * PAUSE]
    first.save(PUBLISHED / "moving-ice.png", save_all=True, append_images=others, duration=pauses)


if __name__ == "__main__":
    main()
