"""The figures and the interactive maps of a study, and their backgrounds."""

import html
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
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
#: Frame of a page in a notebook. JupyterLab shows its text instead if the notebook is not trusted.
FRAME = (
    '<iframe title="{title}" style="width: 100%; height: 840px; border: 0" srcdoc="{page}">To see '
    "the map, run this cell or trust the notebook, or open the map.html named above.</iframe>"
)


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

        folder = self.folder / "figures"
        folder.mkdir(exist_ok=True)
        metadata: dict[str, Any] = {"Title": f"{self.subject}: {name}"}
        if self.synthetic:
            metadata["Description"] = NOTICE
            if not figure.get_suptitle():  # figures of other subjects have their own title
                name_of_twin = f"Synthetic {escape_figure(self.glacier.label)}"
                title = f"{name_of_twin} (rendered by gdiv, not satellite imagery)"
                # Fixed margins have no room for it, but the saved box grows.
                above = {} if figure.get_layout_engine() else {"y": 1, "va": "bottom"}
                figure.suptitle(title, x=0.01, ha="left", fontsize=9, **above)
        options: dict[str, dict[str, Any]] = {
            "png": {"dpi": 150, "metadata": metadata},
            "svg": {"metadata": metadata | {"Date": None}},
        }
        # With the salt, the same figure gives the same file.
        with (
            plt.rc_context({"svg.hashsalt": "gdiv"}),
            _fixed_layout(figure) as box,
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
        """Show a map of hvPlot, and save it as one offline HTML file in ``products``.

        Parameters
        ----------
        view : holoviews.Layout
            The map.
        name : str or pathlib.Path
            Path of the file within that folder.
        """
        import holoviews as hv
        from bokeh.embed import file_html
        from bokeh.layouts import column
        from bokeh.models.widgets import Div
        from bokeh.resources import INLINE

        title = f"Interactive map: {self.subject}"
        notice = html.escape(NOTICE) if self.synthetic else ""
        heading = Div(text=f"<b>{html.escape(title)}</b><br>{notice}", disable_math=True)
        maps = hv.render(view, backend="bokeh")
        page = file_html(column(heading, maps), INLINE, f"gdiv: {self.subject}")
        # Panel, which hvPlot imports, adds a script of its server that the map does not need.
        page = re.sub(r'<script src="static/.*?</script>', "", page, flags=re.DOTALL)
        name = Path(name).as_posix()
        path = self.folder / "products" / name
        with self._replacing([f"products/{name}"]), replacing(path) as partial:
            partial.write_text(page, encoding="utf-8")
        self._note_written(f"products/{name}")
        print(f"published products/{name}, {path.stat().st_size / 1e6:.1f} MB")
        if "ipykernel.zmqshell" in sys.modules:  # the kernel of a notebook
            from IPython.display import display

            # Unlike Bokeh's own output, a frame also shows when a saved notebook is opened.
            content = page.replace("&", "&amp;").replace('"', "&quot;")
            frame = FRAME.format(title=html.escape(title), page=content)
            output = {"text/html": frame, "text/plain": title}
            display(output, raw=True, metadata={EMBEDDED_PAGE: True})


@contextmanager
def _fixed_layout(figure: Any) -> Iterator[Any]:
    """Arrange a figure once and give its tight box; Matplotlib would do both for every file."""
    import matplotlib.pyplot as plt

    engine = figure.get_layout_engine()
    if engine is not None:
        engine.execute(figure)
    # With "none", a placeholder would remain, for which savefig draws the figure twice.
    with plt.rc_context({"figure.autolayout": False, "figure.constrained_layout.use": False}):
        figure.set_layout_engine(None)
    try:
        yield figure.get_tightbbox().padded(plt.rcParams["savefig.pad_inches"])
    finally:
        figure.set_layout_engine(engine or "none")
