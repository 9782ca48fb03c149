"""Train the stack RAFT on simulated glaciers, and on the files of ``label_dense_stacks.py``.

``python bench/train_stack_raft.py CASES WEIGHTS`` is meant for a GPU, and runs for a given time. It
needs only PyTorch, safetensors, SciPy and OpenCV. For each source of tiles, it prints the first and
the last end-point error in pixels per year, and the cross-entropy of the first velocity.
"""

import argparse
from dataclasses import asdict
from pathlib import Path

from stack_raft.training import Recipe, train


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", type=Path, help="folder of labelled real scenes")
    parser.add_argument("weights", type=Path, help="safetensors file to write")
    for name, default in asdict(Recipe()).items():
        parser.add_argument(f"--{name.replace('_', '-')}", type=type(default), default=default)
    given = vars(parser.parse_args())
    folder, weights = given.pop("cases"), given.pop("weights")
    if not (cases := sorted(folder.glob("*.npz"))):
        parser.error(f"{folder} has no cases; write them with bench/label_dense_stacks.py")
    train(Recipe(**given), cases, weights)


if __name__ == "__main__":
    main()
