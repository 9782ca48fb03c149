"""Draw a hard case of the benchmark with the truth and every matcher, and error against time."""

from collections.abc import Mapping
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
from benchmark_tables import RANKED
from matplotlib.figure import Figure
from pictures import save_picture

import gdiv
from gdiv.figures.errors import BENCHMARK_TITLE, OWN, RATIO_TICKS, plot_case
from gdiv.figures.panels import FIGURE_WIDTH, INK, VERMILION, styled
from gdiv.flow.matching import match_images
from gdiv.flow.registry import matcher_label
from gdiv.validation.benchmark.cases import Case
from gdiv.validation.benchmark.results import best_rows, label_row

__all__ = ["main"]

PUBLISHED = Path(__file__).parent / "published"
MATCHERS = ("learned-solver", "raft", "horn-schunck", "correlation", "dis")
TIME_TICKS = (0.1, 0.3, 1, 3, 10, 30)


def _draw_case(case: Case, title: str, target: Path) -> None:
    """Match the pair of a case with every matcher and save the figure."""
    pair = gdiv.load_case(case)
    flows = {
        matcher_label(name): np.stack(match_images(pair.reference, pair.secondary, name)[:2])
        for name in MATCHERS
    }
    images = pair.reference, pair.secondary
    figure = plot_case(images, pair.flow, flows, pair.ice, pair.counted, title)
    save_picture(figure, target)


@styled()
def plot_error_and_time(rows: Mapping[str, tuple[float, float, float, float]], unit: str) -> Figure:
    """Plot error against time, relative to `unit`, from ``(time, error, low, high)`` by label."""
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 4.6))
    for number, (name, (time, value, low, high)) in enumerate(rows.items(), 1):
        colour, marker = (VERMILION, "s") if name.startswith(OWN) else (INK, "o")
        axis.plot([time, time], [low, high], color=colour, linewidth=0.8, alpha=0.5)
        axis.plot(time, value, marker, color=colour, label=f"{number}  {name}")
        axis.annotate(str(number), (time, value), (5, 2), textcoords="offset points", size=8)
    axis.set(xscale="log", xlabel=f"time relative to {unit}, one thread")
    axis.set(yscale="log", ylabel=f"error on ice relative to {unit}, with 95 % interval")
    axis.set_xticks(TIME_TICKS, [f"{tick:g}" for tick in TIME_TICKS])
    axis.set_yticks(RATIO_TICKS, [f"{tick:g}" for tick in RATIO_TICKS])
    axis.minorticks_off()
    axis.legend(loc="upper left", bbox_to_anchor=(1, 1), frameon=False, fontsize=8)
    figure.suptitle(BENCHMARK_TITLE)
    return figure


def main() -> None:
    """Run the command line."""
    fastest = max(gdiv.list_cases("test", "drawn"), key=lambda case: case.reach)
    title = "Random texture warped by a random motion field of fast ice (synthetic pair)"
    _draw_case(fastest, title, PUBLISHED / "hard-case-fast.png")
    rows = best_rows(gdiv.load_published("benchmark"), RANKED)
    by_label = {label_row(row["matcher"]): row for row in rows if row["matcher"] != "zero"}
    unit = by_label["DIS"]["seconds_per_megapixel"]
    points = {
        label: (row["seconds_per_megapixel"] / unit, *row["relative"]["ice"])
        for label, row in by_label.items()
    }
    figure = plot_error_and_time(points, "DIS")
    save_picture(figure, PUBLISHED / "leaderboard.png")


if __name__ == "__main__":
    main()
