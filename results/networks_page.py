"""Page `networks.md`: training on labels, and designs of RAFT hybrid."""

from collections.abc import Mapping, Sequence
from typing import Any

from learning_section import full_size_lines, question_lines
from network_tables import ablation_lines, network_lines
from published_values import MISSING, format_interval, format_table

__all__ = ["networks_page"]

#: Groups of cases of the dev split, by column.
GROUPS = {"ice": "all", "drawn": "drawn", "moved": "moved *", "twin": "twin *", "smooth": "smooth"}
#: Names of designs that are published relative to the row before them, and their full names.
DESIGN_LABELS = {
    "mean of that and a solution from it": "mean of the refined choice and Horn-Schunck from it",
    "the same, after the motion of fast ice is extended: RAFT hybrid": (
        "RAFT hybrid: the mean, with the motion of fast ice extended"
    ),
}


def networks_page(
    designs: Mapping[str, Any],
    question: Mapping[str, Any],
    full_size: Mapping[str, Any],
    networks: Mapping[str, Any],
    ablation: Mapping[str, Any],
) -> str:
    """Format the page on networks.

    Parameters
    ----------
    designs, question, full_size, networks, ablation : dict
        Published results of the scripts of these names in `bench/`.

    Returns
    -------
    str
        The page in Markdown.
    """
    lines = [
        "# Networks",
        "",
        "This page measures what a RAFT learns from Horn-Schunck labels, as in the paper, and what "
        "each part of RAFT hybrid contributes. `make bench` generates it. The model card describes "
        "the shipped weights.",
        "",
        *question_lines(question),
        *full_size_lines(full_size, question),
        "## Parts of RAFT hybrid, on the dev split",
        "",
        "The table gives the error on ice relative to that of DIS (finest scale 0, on local "
        "contrast) with its 95 % interval, and the bias where ice moves by more than 2 px. The "
        "designs were chosen on these cases, so these scores are not a test; [the "
        "leaderboard](leaderboard.md) gives scores on the test split. The networks were trained "
        "on the textures and twins of the columns marked with an asterisk. *Coverage* is the "
        "fraction of errors within one stated sigma. *AUSE* is the area between the "
        "sparsification curves by stated and by true error; it is 0 if both rank the pixels "
        "identically. Times are for one thread. The table is older than the present default of "
        "Horn-Schunck and the present calibration of errors.",
        "",
        *_design_lines(designs["designs"]),
    ]
    if designs["variants"]:
        lines += [
            "",
            "## Variants of the refining network",
            "",
            f"Each variant was trained for {designs['steps']} steps of 8 pairs, starting from the "
            "weights of the network alone. The shipped weights have far more steps.",
            "",
            *_design_lines(designs["variants"]),
        ]
    lines += [*network_lines(networks), *ablation_lines(ablation)]
    return "\n".join(lines).rstrip() + "\n"


def _design_lines(rows: Sequence[Mapping[str, Any]]) -> list[str]:
    """Table of designs, one row each."""
    by_name: dict[str, dict[str, Mapping[str, Any]]] = {}
    for row in rows:
        by_name.setdefault(row["matcher"], {})[row["group"]] = row
    by_name.pop("dis", None)
    cells = []
    for name, groups in by_name.items():
        ratios = [format_interval(groups[group]["relative"]["ice"]) for group in GROUPS]
        bias = groups["ice"]["classes"]["ice"]["bias"][0]
        time = groups["ice"]["seconds_per_megapixel"]
        coverage = groups["ice"]["classes"]["ice"].get("coverage", [None])[0]
        ause = groups["ice"]["ause"]
        stated = [f"{value:.2f}" if value is not None else MISSING for value in (coverage, ause)]
        label = DESIGN_LABELS.get(name, name)
        cells.append((label, *ratios, f"{100 * bias:+.0f} %", *stated, f"{time:.1f}"))
    heads = ("design", *GROUPS.values(), "bias", "coverage", "AUSE", "s/Mpx")
    return format_table(heads, cells)
