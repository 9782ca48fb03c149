"""Let the scripts of this folder import those of `bench`."""

import sys
from pathlib import Path

__all__ = ["ROOT"]

ROOT = Path(__file__).resolve().parent.parent
sys.path.append(str(ROOT / "bench"))
