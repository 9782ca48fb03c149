"""Publish figures and products of a study in the formats of other tools."""

import sys
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.escaping import escape_figure
from gdiv.imagery.items import NOTICE
from gdiv.memory import return_freed_memory
from gdiv.study.saved_results import SavedResults
from gdiv.study.scrubbing import EMBEDDED_PAGE
from gdiv.velocity.export import write_points, write_zarr
from gdiv.velocity.stac_item import write_product

__all__ = ["Publishing"]

#: Resolution of PNG figures, dots per inch.
DPI = 150
#: Size of the title that names a twin, points.
TITLE_SIZE = 9


class Publishing(SavedResults):
    """Figures and products of a study."""

    def figure(self, name: str, figure: Any) -> None:
        """Save a Matplotlib figure as PNG and SVG, with a notice if the scenes are synthetic.

        A notebook shows the PNG.

        Parameters
        ----------
        name : str
            Name of the files.
        figure : matplotlib.figure.Figure
            Figure to save.
        """
        import matplotlib.pyplot as plt

        folder = self.folder / "figures"
        folder.mkdir(exist_ok=True)
        metadata: dict[str, Any] = {"Title": f"{self.subject}: {name}"}
        if self.synthetic:
            metadata["Description"] = NOTICE
            if not figure.get_suptitle():  # figures of other subjects have their own title
                name_of_twin = f"Synthetic {escape_figure(self.glacier.label)}"
                title = f"{name_of_twin} (rendered by gdiv, not satellite imagery)"
                figure.suptitle(title, x=0.01, ha="left", fontsize=TITLE_SIZE)
        options: dict[str, dict[str, Any]] = {
            "png": {"dpi": DPI, "metadata": metadata},
            "svg": {"metadata": metadata | {"Date": None}},
        }
        with plt.rc_context({"svg.hashsalt": "gdiv"}):  # the same figure gives the same file
            for suffix, settings in options.items():
                path = folder / f"{name}.{suffix}"
                figure.savefig(path, bbox_inches="tight", **settings)
                self._note_written(f"figures/{path.name}")
        return_freed_memory()
        if "inline" in plt.get_backend():  # a notebook, which would draw the figure once more
            from IPython.display import Image, display

            plt.close(figure)
            width = round(figure.get_figwidth() * figure.dpi)
            display(Image(folder / f"{name}.png", width=width, alt=metadata["Title"]))

    def publish(
        self,
        product: xr.Dataset,
        pairs: xr.Dataset,
        stakes: pd.DataFrame,
        profile: gpd.GeoDataFrame | None,
        packed: bool = False,
    ) -> None:
        """Write a velocity product: Zarr, one GeoTIFF per variable, a STAC item, and a GeoPackage.

        Parameters
        ----------
        product : xarray.Dataset
            Velocity product, from `gdiv.study.study.Study.product`.
        pairs : xarray.Dataset
            Velocity of each pair, from `gdiv.velocity.products.pair_cube`.
        stakes : pandas.DataFrame
            Measured and estimated speed at the stakes.
        profile : geopandas.GeoDataFrame or None
            Speed along the centreline.
        packed : bool, optional
            Store velocities as 16-bit integers with a scale, which takes half the space.
        """
        folder = self.folder / "products"
        identifier = f"{self.key}-{product.attrs['matcher']}"
        surveyed = self.stakes(self.glacier.years.validation[-1])
        points = folder / "stakes-and-profile.gpkg"
        written: list[Path | None] = [
            *write_product(product, folder, identifier, packed),
            write_zarr(pairs, folder / "pairs.zarr", packed),
            write_points(stakes, surveyed, profile, points, self.marks),
        ]
        names = [f"products/{path.name}" for path in written if path is not None]
        for name in names:
            self._note_written(name)
        print("published " + ", ".join(names))

    def publish_stack(self, product: xr.Dataset) -> None:
        """Write the velocity of the stack to ``products/stack``, in the forms of `publish`."""
        folder = self.folder / "products" / "stack"
        for path in write_product(product, folder, f"{self.key}-stack"):
            self._note_written(f"products/stack/{path.name}")
        print("published products/stack/: velocity.zarr, GeoTIFFs and item.json")

    def publish_map(self, view: Any) -> None:
        """Save an interactive map as one offline HTML file, ``products/map.html``.

        A notebook shows the page.

        Parameters
        ----------
        view : bokeh.model.Model
            Map, from `gdiv.figures.interactive_map`.
        """
        from gdiv.figures.interactive_page import embed_page, render_page

        page = render_page(view, f"gdiv: {self.subject}")
        path = self.folder / "products" / "map.html"
        path.write_text(page, encoding="utf-8")
        self._note_written("products/map.html")
        print(f"published products/map.html, {path.stat().st_size / 1e6:.1f} MB")
        if _in_notebook():
            from IPython.display import display

            title = f"Interactive map: {self.subject}"
            output = {"text/html": embed_page(page, title), "text/plain": title}
            display(output, raw=True, metadata={EMBEDDED_PAGE: True})


def _in_notebook() -> bool:
    """Check whether this process is the kernel of a notebook."""
    return "ipykernel.zmqshell" in sys.modules
