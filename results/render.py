"""Write the generated blocks of the README and the manual from the published results.

Run `python results/render.py`. With `--check`, nothing is written, and the exit status indicates
whether all files are current. With `--links`, the badges of the README are written for this fork.
"""

import re
import sys
from collections.abc import Mapping
from pathlib import Path

from change_table import change_blocks
from comparison_tables import comparison_blocks
from launch_links import format_launch_links, read_origin
from paper_tables import state_paper, steps_table
from stack_tables import stack_blocks, state_time
from tables import (
    demo_cost,
    gps_table,
    short_table,
    state_answer,
    state_gains,
    state_learning,
    state_unflagged,
)

from gdiv.study.published import read_published

__all__ = ["main"]

RESULTS_FOLDER = Path(__file__).parent
README = RESULTS_FOLDER.parent / "README.md"
DOCS = RESULTS_FOLDER.parent / "docs"


def _generated_blocks() -> dict[Path, dict[str, str]]:
    """Generated blocks by file and by the name in their markers."""
    rhone = read_published("rhone-scores")
    stack = read_published("bench-stack")
    return {
        README: {
            "answer": state_answer(rhone),
            "findings": short_table(),
            "unflagged": state_unflagged(rhone),
            "gains": state_gains(rhone),
            "costs": demo_cost(read_published("costs")),
        },
        DOCS / "results.md": {
            "findings": gps_table(),
            "unflagged": state_unflagged(rhone),
            "paper": state_paper(rhone),
            "learning": state_learning(rhone),
            **comparison_blocks(read_published("bench-comparison")),
            **stack_blocks(stack),
            **change_blocks(read_published("bench-change")),
        },
        DOCS / "networks.md": {"steps": steps_table()},
        DOCS / "scale.md": {"time": state_time(stack)},
    }


def _generated_files() -> dict[Path, str]:
    """Current text of every file that has generated blocks."""
    return {file: _replace_blocks(file, blocks) for file, blocks in _generated_blocks().items()}


def _replace_blocks(file: Path, blocks: Mapping[str, str]) -> str:
    """Text of a file with its generated blocks replaced."""
    text = file.read_text(encoding="utf-8")
    for name, block in blocks.items():
        text = _replace_block(text, name, block)
    return text


def _replace_block(text: str, name: str, block: str) -> str:
    """Text with the lines between the markers of a name replaced by a block."""
    marked = f"<!-- {name} -->\n{block}\n<!-- /{name} -->"
    # Use a function as replacement, so that backslashes in the block are kept.
    return re.sub(f"<!-- {name} -->.*?<!-- /{name} -->", lambda _: marked, text, flags=re.S)


def _is_current(file: Path, text: str) -> bool:
    """Check whether a file exists and has this text."""
    return file.exists() and file.read_text(encoding="utf-8") == text


def main() -> None:
    """Run the command line."""
    if "--links" in sys.argv:
        links = format_launch_links(read_origin(RESULTS_FOLDER))
        README.write_text(_replace_blocks(README, {"launch": links}), encoding="utf-8")
        return
    stale = {file: text for file, text in _generated_files().items() if not _is_current(file, text)}
    if "--check" in sys.argv:
        names = ", ".join(file.name for file in stale)
        sys.exit(f"not current: {names}; run python results/render.py" if stale else 0)
    for file, text in stale.items():
        file.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
