"""The sentences of the manual that quote the benchmark's moved pairs."""

from collections.abc import Mapping
from typing import Any

from gdiv.validation.benchmark.scores import DISPLACEMENT_CLASSES, WIDTH_CLASSES

__all__ = ["limit_blocks"]

SOLVER, HYBRID, CLASSICAL = "Learned solver", "RAFT hybrid", "horn-schunck, default settings"


def limit_blocks(benchmark: Mapping[str, Any]) -> dict[str, str]:
    """Write the coverage of the errors, and the limits on narrow and on slow ice."""
    rows = (row for row in benchmark["test"]["rows"] if row["group"] == "moved")
    classes = {row["matcher"]: row["classes"] for row in rows}

    def coverage(matcher: str) -> str:
        return "{:.2f} ({:.2f} to {:.2f})".format(*classes[matcher]["ice"]["coverage"])

    def error(matcher: str) -> str:
        values = classes[matcher][DISPLACEMENT_CLASSES[0]]["error"]
        return "{:.2f} px ({:.2f} to {:.2f})".format(*values)

    def missed(width: str) -> str:
        value, high, low = (-100 * end for end in classes[SOLVER][width]["bias"])
        return f"{value:.0f} % ({low:z.0f} to {high:.0f})"

    narrowest, narrow, wide, widest = map(missed, WIDTH_CLASSES)
    return {
        "coverage": "On the benchmark's *moved* pairs, the mean coverage of one stated sigma is "
        f"{coverage(SOLVER)} for the learned solver, and {coverage(HYBRID)} for RAFT hybrid.\n"
        "Brackets are 95 % intervals.",
        "narrow": f"On the *moved* pairs of [the benchmark](benchmark.md), the learned solver "
        f"misses {narrowest} of it where the ice is less than 16 px wide.\n"
        f"It misses {narrow} up to 32 px, {wide} up to 64 px, and {widest} beyond.",
        "slow": f"On those pairs, they are {error(SOLVER)} for the learned solver and "
        f"{error(CLASSICAL)} for Horn-Schunck,\nbut {error('zero')} for zero motion.",
    }
