"""Start the trainings on real ice, which are in the folder ``training`` of a checkout."""

import runpy
import sys

from gdiv.base.installation import checkout


def run_training(name: str) -> None:
    """Run one of its modules with the arguments of this process."""
    if (root := checkout()) is None:
        sys.exit(f"clone the repository of gdiv, and run there: python -m training.{name}")
    sys.path.insert(0, str(root))
    runpy.run_module(f"training.{name}", run_name="__main__", alter_sys=True)
