"""Figures of the study: static ones with matplotlib, and one interactive map with bokeh.

Colour maps are perceptually uniform and safe for colour-blind readers. All speeds of a glacier
share the colour limits of its catalog entry, so that figures can be compared. Colours and labels
of methods come from `gdiv.figures.method_names`.
"""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
