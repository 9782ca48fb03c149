"""Save a published figure or a web page as a small PNG."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from io import BytesIO
from pathlib import Path

from matplotlib.figure import Figure
from PIL import Image

__all__ = ["reduce_colours", "save_picture", "screenshot"]

PUBLISHED = Path(__file__).parent / "published"
DOTS_PER_INCH = 110


def save_picture(figure: Figure, path: Path) -> None:
    """Save a figure with a palette, which makes it a fifth as large.

    Parameters
    ----------
    figure : matplotlib.figure.Figure
        The figure.
    path : Path
        PNG file to write.
    """
    figure.savefig(path, dpi=DOTS_PER_INCH, bbox_inches="tight")
    reduce_colours(Image.open(path)).save(path, optimize=True)


def reduce_colours(picture: Image.Image) -> Image.Image:
    """Give a picture a palette of 256 colours, by a method that keeps rare ones."""
    return picture.convert("RGB").quantize(method=Image.Quantize.MAXCOVERAGE)


def screenshot(page: Path, width: int, height: int) -> Image.Image:
    """Photograph the top of a local page in Chromium."""
    with ThreadPoolExecutor() as pool:  # Playwright needs a thread without an event loop
        return pool.submit(_screenshot, page, width, height).result()


def _screenshot(page: Path, width: int, height: int) -> Image.Image:
    from playwright.sync_api import sync_playwright

    with sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=shutil.which("chromium"))
        tab = browser.new_page(viewport={"width": width, "height": height})
        tab.goto(page.resolve().as_uri())
        tab.wait_for_selector("canvas")
        tab.wait_for_timeout(3000)  # Bokeh signals no end of its drawing
        return Image.open(BytesIO(tab.screenshot()))
