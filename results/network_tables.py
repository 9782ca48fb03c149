"""Sections of `networks.md`: the times of networks, and the ablation."""

from collections.abc import Mapping
from typing import Any

from published_values import format_table

__all__ = ["ablation_lines", "network_lines"]


def network_lines(networks: Mapping[str, Any]) -> list[str]:
    """Times compared with those of torchvision's networks."""
    return [
        "",
        f"## Times of networks, on {networks['machine']}",
        "",
        "The table gives the time per tile of 256 x 256 pixels with batch size 1; the networks "
        "were timed alternately. The preset `paper` and torchvision's networks use 12 "
        "refinements; gdiv's network uses 4. The training rate includes forward pass, loss and "
        "backward pass, in bfloat16 unless it is on a GPU without native support.",
        "",
        *_time_lines(networks),
    ]


def _time_lines(networks: Mapping[str, Any]) -> list[str]:
    """Table of the times of each network."""
    counts = sorted({row["threads"] for row in networks["inference"]})
    precisions = sorted({row["bits"] for row in networks["inference"]}, reverse=True)
    columns = [(threads, bits) for threads in counts for bits in precisions]
    arithmetic = {32: "float32", 16: "bfloat16"}
    heads = [
        f"{arithmetic[bits]}, {threads} thread{'s' * (threads > 1)} (ms)"
        for threads, bits in columns
    ]
    times = {
        (row["network"], row["threads"], row["bits"]): row["milliseconds"]
        for row in networks["inference"]
    }
    rows = []
    for row in networks["training"]:
        name = row["network"]
        cells = [f"{times[name, threads, bits]:.0f}" for threads, bits in columns]
        rows.append((name, *cells, f"{row['samples_per_second']:.2f}"))
    return format_table(("network", *heads, "training, samples/s"), rows)


def ablation_lines(ablation: Mapping[str, Any]) -> list[str]:
    """Effect of each choice in the network, and of each stage of its training."""
    heads = ("variant", "parameters", "degraded, px", "clean, px", "ms per tile")
    rows = [
        (
            row["variant"],
            f"{row['parameters']:,}",
            f"{row['hard']:.2f}",
            f"{row['clean']:.2f}",
            f"{row['milliseconds']:.0f}",
        )
        for row in ablation["variants"]
    ]
    lines = [
        "",
        f"## Ablation: each choice in the network, {ablation['steps']} steps of four pairs",
        "",
        "The table gives the mean end-point error in pixels on synthetic pairs with other "
        "textures, degraded and clean, and the time per tile on one thread. The training has "
        "about a hundredth of the samples of the shipped weights and one seed, so only large "
        "differences are meaningful.",
        "",
        *format_table(heads, rows),
    ]
    return lines + _stage_lines(ablation) if ablation["stages"] else lines


def _stage_lines(ablation: Mapping[str, Any]) -> list[str]:
    """Section on the errors after each stage of training."""
    heads = ("after", "synthetic, degraded", "synthetic, clean", "twin", "along")
    rows = [
        (
            row["stage"],
            f"{row['hard']:.3f}",
            f"{row['clean']:.3f}",
            f"{row['twin']:.3f}",
            f"{100 * row['along']:+.1f} %",
        )
        for row in ablation["stages"]
    ]
    return [
        "",
        "## Ablation: each stage of training",
        "",
        "The table gives the mean end-point error in pixels on synthetic pairs with other "
        "textures and on the synthetic twin of Mer de Glace, which is not in the training data. "
        "The shipped weights are those of the stage `twin` with 3,000 more steps. The last two "
        "stages are not shipped; they show the effect of Horn-Schunck labels.",
        "",
        *format_table(heads, rows),
    ]
