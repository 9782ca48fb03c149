"""Figures with Matplotlib, the report, and a tool to draw an outline.

``style`` holds what all figures share. The report begins in ``report``; its style and its script
are in ``web/``.
"""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
