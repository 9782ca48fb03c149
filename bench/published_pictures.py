"""Let a bench save its figures as the scripts of `results` do."""

import sys

from method_versions import ROOT

sys.path.append(str(ROOT / "results"))

from pictures import PUBLISHED, save_picture

__all__ = ["PUBLISHED", "save_picture"]
