"""The steps by which a network learns from labels and then maps a year alone."""

from typing import Literal

from pydantic import Field

from gdiv.catalog.entries import Entry

__all__ = ["Chain"]


class Chain(Entry):
    """Steps of the paper's method, each of which can be exchanged."""

    filter: Literal["sobel", "sobel-magnitude", "none"] = Field(
        "sobel",
        description="sobel: sum of the Sobel derivatives along x and y; sobel-magnitude: length of "
        "their vector; none: brightness. The paper does not state how it combines the two",
    )
    mask: Literal["before", "zeros", "after"] = Field(
        "before",
        description="pixels outside the glacier; before: no data before matching; zeros: zero "
        "before matching; after: matched too",
    )
    registration: bool = Field(
        False, description="subtract the shift of each pair that was measured on stable ground"
    )
    labels: Literal["paper", "quadratic", "robust"] = Field(
        "paper",
        description="paper: multi-level Horn-Schunck with a 9 x 9 median; quadratic: a similar "
        "solver on local contrast; robust: gdiv's default Horn-Schunck",
    )
    reliable_only: bool = Field(
        False, description="train on, and average, only vectors that pass gdiv's quality filters"
    )
    split: Literal["random", "space", "date"] = Field(
        "random",
        description="division of the tiles into training, validation and test; random gives the "
        "paper's counts, space shares no pixel and date no scene between the sets",
    )
    rotations: bool = Field(True, description="rotate tiles by quarter turns, and mirror them")
    network: Literal["small", "gdiv", "paper"] = Field(
        "small",
        description="preset of the RAFT that is trained from random weights; small learns on a "
        "CPU, paper has the original size and needs a GPU",
    )
    mosaic: Literal["mean", "median", "robust"] = Field(
        "mean", description="combination of the pairs of a year"
    )
