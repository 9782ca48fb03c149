"""Styles of QGIS; it applies a ``.qml`` file to the layer of the same name."""

from xml.etree.ElementTree import Element, SubElement, indent, tostring

import numpy as np
from matplotlib import colormaps
from matplotlib.colors import to_hex

#: Colours of a ramp; an odd number gives the zero of a signed map its own.
STOPS = 9
#: Version of QGIS whose form of styles is written; later ones read it too.
VERSION = "3.22.0"


def style_raster(colours: str, low: float, high: float, unit: str) -> str:
    """Colour the first band from `low` to `high` with a colour map of Matplotlib."""
    root = Element("qgis", version=VERSION)
    limits = {"classificationMin": f"{low:g}", "classificationMax": f"{high:g}"}
    kind = {"type": "singlebandpseudocolor", "band": "1", "opacity": "1"}
    renderer = SubElement(SubElement(root, "pipe"), "rasterrenderer", kind | limits)
    ends = {"minimumValue": f"{low:g}", "maximumValue": f"{high:g}"}
    shader = SubElement(renderer, "rastershader")
    ramp = SubElement(shader, "colorrampshader", ends, colorRampType="INTERPOLATED")
    for fraction in np.linspace(0, 1, STOPS):
        value = f"{low + fraction * (high - low):.4g}"
        colour = to_hex(colormaps[colours](fraction))
        SubElement(ramp, "item", value=value, color=colour, alpha="255", label=f"{value} {unit}")
    SubElement(ramp, "rampLegendSettings", suffix=f" {unit}", orientation="2")
    return _as_text(root)


def style_lines(colour: str, width: float) -> str:
    """Draw lines of a `width` in millimetres."""
    return _style_shapes("line", "SimpleLine", line_color=colour, line_width=f"{width:g}")


def style_hatching(colour: str) -> str:
    """Hatch polygons, so that the map below stays visible."""
    return _style_shapes("fill", "SimpleFill", color=colour, style="diagonal_x", outline_style="no")


def _style_shapes(kind: str, painter: str, **options: str) -> str:
    root = Element("qgis", version=VERSION, styleCategories="Symbology")
    symbols = SubElement(SubElement(root, "renderer-v2", type="singleSymbol"), "symbols")
    symbol = SubElement(symbols, "symbol", type=kind, name="0", alpha="1")
    settings = SubElement(SubElement(symbol, "layer", {"class": painter}), "Option", type="Map")
    for name, value in options.items():
        SubElement(settings, "Option", type="QString", name=name, value=value)
    return _as_text(root)


def _as_text(root: Element) -> str:
    indent(root)
    return tostring(root, encoding="unicode") + "\n"
