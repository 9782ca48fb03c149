"""The sizes of a RAFT, and their presets.

``paper`` has the sizes of Teed and Deng (2020), since the paper that this study follows states
none. ``narrow`` is that design at a size that learns in minutes on a CPU.
"""

from dataclasses import dataclass, replace

#: Images are padded to sides divisible by this, which `gdiv.images.tensors.blur` needs.
MIN_PADDED_SIDE = 8


@dataclass(frozen=True)
class RaftConfig:
    """Sizes of the network. The defaults are the ``gdiv`` preset of `PRESETS`."""

    channels: int = 1  # bands of an image
    contrast: tuple[float, ...] = (3.0, 12.0)  # neighbourhoods of the local contrast, in pixels
    stride: int = 4  # pixels per side of a cell: 2, 4 or 8
    narrow: int = 24  # channels of the first layer of both encoders
    features: int = 32  # channels of the matching features; 0 for `PixelCosts`
    hidden: int = 32  # channels of the recurrent state, and of the context
    fine: int = 8  # channels of the features of every pixel; 0 for no Gauss-Newton step
    #: Sides of the windows of the Gauss-Newton steps, in cells; each averages the previous one.
    windows: tuple[int, ...] = (3, 5, 9)
    blocks: int = 1  # residual blocks per resolution of the encoders
    norm: bool = False  # instance normalisation in both encoders, as in RAFT-PIV
    cost_layers: tuple[int, int] = (32, 32)  # channels of the layers that process the costs
    flow_layers: tuple[int, ...] = (16,)  # channels of the one or two that process the flow
    separable: bool = False  # a recurrence of one row and then one column instead of one square
    reach: int = 4  # extent of the costs around zero displacement, in cells; 0 for all pairs
    levels: int = 1  # pyramid levels of the cost volume
    radius: int = 3  # cells looked up around the current flow
    first_flow: bool = True  # start from the expected flow instead of zero
    iterations: int = 4  # refinements; many more than in training degrade the flow
    errors: bool = False  # also predict the scale of the error of each component
    #: Compute matching features and costs in steps of half a cell, which a network learns from
    #: much sooner. `reach` and `radius` then count these steps. Needs a stride of 4.
    half_steps: bool = False
    #: Centre the features of all pairs, and give them one length. Without this or `norm`, their
    #: common part saturates the GRU.
    cosines: bool = False

    def check(self) -> None:
        """Raise a ValueError if no network has these sizes."""
        if self.stride not in (2, 4, 8):
            raise ValueError(f"stride must be 2, 4 or 8, got {self.stride}")
        if self.reach and self.levels > 1:
            raise ValueError(
                "costs near zero displacement need one level; set levels=1 or reach=0, "
                f"got reach {self.reach} and {self.levels} levels"
            )
        if self.half_steps and (self.stride != 4 or not self.reach):
            raise ValueError(
                "half_steps needs stride=4 and a reach above 0, "
                f"got stride {self.stride} and reach {self.reach}"
            )

    @property
    def inputs(self) -> int:
        """Channels of an image's local contrast."""
        return self.channels * len(self.contrast)

    @property
    def costs(self) -> int:
        """Costs looked up per cell: a square window of each plane."""
        planes = 2 if self.reach else self.levels
        planes = planes if self.features else self.inputs + 1
        return planes * (2 * self.radius + 1) ** 2

    @property
    def steps(self) -> int:
        """Gauss-Newton steps per cell, one for each window."""
        return len(self.windows) if self.fine else 0

    @property
    def padded_side(self) -> int:
        """Padding unit: the sides of an image are padded to a multiple of this many pixels."""
        return max(MIN_PADDED_SIDE, self.stride * 2 ** (self.levels - 1))


_PIXELS = RaftConfig(contrast=(12.0,), narrow=8, features=0, fine=0, reach=12, iterations=3)
_PAPER = RaftConfig(
    contrast=(5.0,),
    stride=8,
    narrow=64,
    features=256,
    hidden=128,
    fine=0,
    blocks=2,
    norm=True,
    cost_layers=(256, 192),
    flow_layers=(128, 64),
    separable=True,
    reach=0,
    levels=4,
    radius=4,
    first_flow=False,
    iterations=16,
)
PRESETS = {
    "paper": _PAPER,
    "narrow": replace(
        _PAPER,
        stride=4,
        narrow=24,
        features=48,
        hidden=24,
        blocks=1,
        norm=False,
        cosines=True,
        cost_layers=(32, 24),
        flow_layers=(8,),
        separable=False,
        levels=2,
        radius=2,
        iterations=4,
    ),
    # The shipped networks.
    "gdiv": RaftConfig(),
    "refinement": RaftConfig(contrast=(2.0, 8.0), stride=2, errors=True),
    "composites": replace(_PIXELS, channels=2, errors=True),
    # Networks that start from a match, and so learn from few labels.
    "pixels": _PIXELS,
    "small": RaftConfig(
        contrast=(5.0,),
        narrow=16,
        features=16,
        fine=0,
        reach=6,
        radius=2,
        iterations=2,
        half_steps=True,
    ),
}
