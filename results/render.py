"""Write the generated tables and pages from the published results.

Run `python results/render.py`. It writes the marked blocks of the README and of the pages of the
site, and the pages of results in this folder. With `--check`, nothing is written, and the exit
status indicates whether all files are current. With `--links`, the badges of the README are written
for this fork.
"""

import re
import sys
from collections.abc import Mapping
from pathlib import Path

from benchmark_tables import calibration_table, leaderboard_table
from change_table import change_blocks
from comparison_tables import comparison_blocks
from joint_tables import joint_blocks
from launch_links import format_launch_links, read_origin
from learning_table import learning_table
from limit_figures import limit_blocks
from paper_page import paper_page
from stack_tables import list_rules, stack_blocks
from tables import demo_cost, demo_table, gps_table, state_gains
from transfer_tables import state_transfer, transfer_blocks

from gdiv import load_published
from gdiv.base.files import read_record
from gdiv.study.published import read_comparison

__all__ = ["main"]

RESULTS_FOLDER = Path(__file__).parent
README = RESULTS_FOLDER.parent / "README.md"
DOCS = RESULTS_FOLDER.parent / "docs"


def _date_experiment(name: str) -> str:
    record = read_record(RESULTS_FOLDER / "sources.json")[name]
    return f"This experiment is of {record['date']}, at commit {record['commit']}."


def _generated_blocks() -> dict[Path, dict[str, str]]:
    """Generated blocks by file and by the name in their markers."""
    claims = load_published("claims")
    stack, transfer = load_published("bench-stack"), load_published("bench-transfer")
    return {
        README: {
            "findings": gps_table(),
            "gains": f"{state_gains(load_published('rhone-scores'))}\n- {state_transfer(transfer)}",
            "costs": demo_cost(load_published("costs")),
        },
        DOCS / "stack.md": stack_blocks(stack)
        | {"rules": list_rules(load_published("bench-rules"))},
        DOCS / "joint.md": joint_blocks(load_published("bench-joint"))
        | {"experiment": _date_experiment("joint")},
        DOCS / "pretrained.md": transfer_blocks(transfer)
        | {"experiment": _date_experiment("transfer")},
        DOCS / "change.md": stack_blocks(stack) | change_blocks(load_published("bench-change")),
        RESULTS_FOLDER / "leaderboard.md": {
            "ranks": leaderboard_table(load_published("benchmark"))
        },
        RESULTS_FOLDER / "errors.md": {
            "calibration": calibration_table(load_published("bench-errors"))
        },
        RESULTS_FOLDER / "comparison.md": comparison_blocks(read_comparison()),
        RESULTS_FOLDER / "networks.md": {
            "controls": learning_table(load_published("bench-learning")),
            "experiment": _date_experiment("learning"),
        },
        DOCS / "trust.md": limit_blocks(load_published("benchmark")),
        DOCS / "twin.md": {"results": demo_table(claims)},
    }


def _generated_files() -> dict[Path, str]:
    """Current text of every file that is generated completely or in part."""
    texts = {file: _replace_blocks(file, blocks) for file, blocks in _generated_blocks().items()}
    texts[RESULTS_FOLDER / "paper.md"] = paper_page(
        load_published("claims"), load_published("rhone-scores")
    )
    return texts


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
