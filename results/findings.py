"""The three findings with which the README and the site open."""

from published_values import format_claim, format_estimate, format_interval

from gdiv import load_published
from gdiv.study.published import stack_finding
from gdiv.validation.benchmark.results import best_rows, label_row

__all__ = ["format_findings"]


def format_findings(docs: str) -> str:
    """Numbered list in Markdown; `docs` is the path from the page to the folder of the manual."""
    findings = (_real_ice(docs), _paper(), _benchmark(docs))
    return "\n".join(f"{number}. {text}" for number, text in enumerate(findings, 1))


def _real_ice(docs: str) -> str:
    rhone = load_published("rhone")["claims"]
    error = format_estimate(rhone, "stakes.autorift-tuned-unfiltered.vector_misfit", "{:.1f}")
    return (
        f"**On real ice, pairs of images fail, and [the stack]({docs}stack.md) of all scenes does "
        f"not.** {stack_finding()} Pairs [lock onto patterns that stay in place]({docs}real_ice.md)"
        f": tuned autoRIFT, the matcher behind ITS_LIVE, differs by {error} m/yr."
    )


def _paper() -> str:
    claims = load_published("claims")
    network = format_claim(claims, "mosaic.paper-raft.rmse", "{:.1f}")
    labels = format_claim(claims, "mosaic.paper-horn-schunck.rmse", "{:.1f}")
    return (
        "**A small RAFT trained on Horn-Schunck optical flow is about as accurate as these "
        f"labels.** On the twin, its RMSE is {network} m/yr and theirs {labels} m/yr. On real ice, "
        "it [inherits their bias](results/networks.md)."
    )


def _benchmark(docs: str) -> str:
    benchmark = load_published("benchmark")
    relative = {label_row(row["matcher"]): row["relative"]["ice"] for row in best_rows(benchmark)}
    return (
        f"**The [learned solver]({docs}learned_solver.md), the default for pairs, leads "
        f"[the benchmark](results/leaderboard.md).** On {benchmark['test']['cases']['ice']} "
        f"synthetic pairs, it has {format_interval(relative['Learned solver'])} times the error of "
        f"OpenCV's DIS, and autoRIFT {format_interval(relative['autoRIFT'])}. The comparison "
        f"[favours gdiv]({docs}benchmark.md#is-it-fair): hundreds of settings were tried for its "
        f"matchers and {benchmark['rows']['autoRIFT, tuned']['tried']} for autoRIFT, its networks "
        "were trained on the renderer of the twins, and the test pairs were scored repeatedly."
    )
