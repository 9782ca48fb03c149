"""Solve folders of scenes with the stack, and write the files that ``train_stack_raft.py`` reads.

``python bench/label_dense_stacks.py CASES FOLDER...`` skips the glaciers that CASES already has.
The Fiescher, Rhone and Corbassière glaciers score the networks, so do not train on them.
"""

import argparse
import warnings
from pathlib import Path

from stack_raft.cases import write_cases

import gdiv


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", type=Path, help="folder to write")
    parser.add_argument("folders", type=Path, nargs="+", help="scenes with their outline")
    given = parser.parse_args()
    given.cases.mkdir(parents=True, exist_ok=True)
    warnings.simplefilter("ignore")  # of scenes without stable ground
    for folder in given.folders:
        if not any(given.cases.glob(f"{folder.name}.*.npz")):
            print(f"labelling {folder}", flush=True)
            write_cases(gdiv.label_frames(gdiv.open_stack(folder)), given.cases / folder.name)


if __name__ == "__main__":
    main()
