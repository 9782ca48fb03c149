"""What the notebooks call beside the methods: their opening, scores, products and bookkeeping."""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
