"""Table of the time and memory that matching a pair of whole Sentinel-2 tiles takes."""

from collections.abc import Mapping

from published_values import format_table

from gdiv.flow.registry import matcher_label
from gdiv.velocity.displacement import HALO

__all__ = ["whole_tile_table"]

#: Megapixels of a whole tile.
TILE = 10.980**2

Rows = Mapping[str, Mapping[str, float]]


def whole_tile_table(results: Rows, notebooks: Rows) -> str:
    """Format the published results of `bench/whole_tile.py` and `bench/large_study.py`."""
    introduction = (
        "Images of more than four million pixels are matched in blocks of 1024 x 1024 pixels with "
        f"a halo of {HALO} pixels, so memory depends on the size of a block and not on that of the "
        "scene. An interrupted run resumes with the missing blocks. "
        "The table is for a synthetic pair of whole Sentinel-2 tiles, 10,980 x 10,980 pixels, on "
        "two shared cores, whose speed varies; DIS and the learned solver were measured in one "
        "run, and the others on another machine. "
        "*Relative throughput* is the number of pixels per second relative to "
        "pairs of 1024 x 1024 pixels, which need no halo (`python bench/whole_tile.py`)."
    )
    heads = ("matcher", "minutes", "peak memory", "relative throughput")
    rows = [
        (
            _label(name),
            f"{TILE / values['throughput'] / 60:.1f}",
            f"{values['memory']:.1f} GB",
            f"{values['throughput'] / values['small']:.2f}",
        )
        for name, values in results.items()
    ]
    study = (
        "The notebooks also hold whole maps, so their memory grows with the scene. For four "
        "synthetic scenes of 6000 x 4000 pixels, two pairs and four matchers "
        "(`python bench/large_study.py`):"
    )
    memory = ("peak memory, GB", *(f"{row['memory']:.1f}" for row in notebooks.values()))
    by_notebook = format_table(("notebook", *notebooks), [memory])
    return "\n".join([introduction, "", *format_table(heads, rows), "", study, "", *by_notebook])


def _label(title: str) -> str:
    """Label of a matcher, followed by a remark on its settings or the size of the images."""
    name, comma, remark = title.partition(",")
    if "pixels" in remark:
        remark = f" scaled from{remark}"
    return matcher_label(name) + comma + remark
