"""The catalog: glaciers, sources of scenes, and profiles of the study."""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
