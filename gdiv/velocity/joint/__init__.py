"""The joint recipe: Horn-Schunck labels and a RAFT, each for all pairs at once."""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
