"""The figures and the interactive maps of a study, and their backgrounds."""

import sys
from pathlib import Path
from typing import Any

import numpy as np

from gdiv.base.escaping import escape_figure
from gdiv.base.parallel import return_freed_memory
from gdiv.base.safe_writing import replacing
from gdiv.pixels.arrays import Image
from gdiv.scenes.stac_items import NOTICE
from gdiv.study.bases.claims import StudyClaims
from gdiv.study.published import JOINT
from gdiv.study.stored.workspace import EMBEDDED_PAGE

#: Pixels per side from which the colour limit of speeds is estimated.
SAMPLED_SIDE = 300
#: Fraction of the ice that the colour scale covers at least; the joint labels have few outliers.
FAST_QUANTILE = 0.995


class StudyFigures(StudyClaims):
    """Saving and showing of figures."""

    def figure(self, name: str, figure: Any, show: bool = True) -> None:
        """Save a Matplotlib figure as PNG and SVG, with a notice if the scenes are synthetic.

        Parameters
        ----------
        name : str
            Name of the files.
        figure : matplotlib.figure.Figure
            Figure to save.
        show : bool, optional
            Whether a notebook shows the PNG.
        """
        import matplotlib.pyplot as plt

        from gdiv.figures.panels import fixed_layout

        folder = self.folder / "figures"
        folder.mkdir(exist_ok=True)
        metadata: dict[str, Any] = {"Title": f"{self.subject}: {name}"}
        if self.synthetic:
            metadata["Description"] = NOTICE
            if not figure.get_suptitle():  # figures of other subjects have their own title
                name_of_twin = f"Synthetic {escape_figure(self.glacier.label)}"
                title = f"{name_of_twin} (rendered by gdiv, not satellite imagery)"
                figure.suptitle(title, x=0.01, ha="left", fontsize=9)
        options: dict[str, dict[str, Any]] = {
            "png": {"dpi": 150, "metadata": metadata},
            "svg": {"metadata": metadata | {"Date": None}},
        }
        # With the salt, the same figure gives the same file.
        with (
            plt.rc_context({"svg.hashsalt": "gdiv"}),
            fixed_layout(figure) as box,
            self._replacing([f"figures/{name}.{suffix}" for suffix in options]),
        ):
            for suffix, settings in options.items():
                path = folder / f"{name}.{suffix}"
                with replacing(path) as partial:
                    figure.savefig(partial, bbox_inches=box, **settings)
                self._note_written(f"figures/{path.name}")
        return_freed_memory()
        if not show:
            plt.close(figure)
        elif "inline" in plt.get_backend():  # a notebook, which would draw the figure once more
            from IPython.display import Image, display

            plt.close(figure)
            width = round(figure.get_figwidth() * figure.dpi)
            picture = Image(folder / f"{name}.png", width=width)
            picture.alt = metadata["Title"]  # no argument in the IPython of Colab
            display(picture)

    def background(self) -> Image:
        """Reflectance of the clearest scene, as a background for maps."""
        reflectance = self.open("cube").reflectance
        clearest = reflectance.notnull().sum(("y", "x")).argmax("scene")
        return reflectance.isel(scene=int(clearest)).values

    def speed_limit(self) -> float:
        """Upper colour limit of speeds, m/yr: that of the catalog, unless much ice is faster."""
        joint = self.open(JOINT[0]).v.thin(max(self.grid.shape) // SAMPLED_SIDE + 1)
        return float(np.fmax(self.glacier.speed[1], joint.to_series().quantile(FAST_QUANTILE)))

    def publish_map(self, view: Any, name: str | Path) -> None:
        """Save an interactive map as one offline HTML file in ``products``.

        Parameters
        ----------
        view : bokeh.model.Model
            Map, from `gdiv.figures.interactive.arrange_map`.
        name : str or pathlib.Path
            Path of the file within that folder.
        """
        from gdiv.figures.interactive_page import embed_page, render_page

        page = render_page(view, f"gdiv: {self.subject}")
        name = Path(name).as_posix()
        path = self.folder / "products" / name
        with self._replacing([f"products/{name}"]), replacing(path) as partial:
            partial.write_text(page, encoding="utf-8")
        self._note_written(f"products/{name}")
        print(f"published products/{name}, {path.stat().st_size / 1e6:.1f} MB")
        if "ipykernel.zmqshell" in sys.modules:  # the kernel of a notebook
            from IPython.display import display

            title = f"Interactive map: {self.subject}"
            output = {"text/html": embed_page(page, title), "text/plain": title}
            display(output, raw=True, metadata={EMBEDDED_PAGE: True})
