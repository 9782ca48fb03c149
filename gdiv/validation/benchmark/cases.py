"""Cases of the benchmark, and the pairs in which a drawn field moves a texture.

The reference is the texture sampled once at ``x + flow(x)``, so the truth is exact and needs no
inversion.
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
from scipy import ndimage

from gdiv.base.errors import FixableError
from gdiv.base.files import hash_parts
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.sampling import pixel_grid, stays_inside
from gdiv.validation.benchmark.fields import FAMILIES, draw_field
from gdiv.validation.benchmark.textures import (
    CONDITIONS,
    Texture,
    change_light,
    draw_texture,
    read_window,
    renew_texture,
    require_folder,
)

#: Description of each kind of case.
KINDS = {
    "smooth": "drawn texture, smooth flow, one difference between the dates",
    "drawn": "drawn texture moved by a drawn glacier field",
    "moved": "real texture moved by a drawn glacier field",
    "published": "real texture moved by a published velocity field of narrow ice",
    "twin": "synthetic twin of a glacier of the catalog",
    "real": "real pair without exact truth",
}
Split: TypeAlias = Literal["dev", "test"]
#: Side of the images, and width of the margin that is not scored, pixels.
SIDE = 224
RIM = 4
#: The truth is rounded to this many steps per pixel.
STEPS = 2000
#: Order of the spline that samples a texture.
SPLINE_ORDER = 5
#: Extra texture on each side beyond the longest displacement, pixels.
SPLINE_MARGIN = 8
#: Longest displacement relative to the half-width. In nature, narrow ice is not faster.
MAX_REACH = 1.5
#: Lower and upper bounds of the half-width and of the longest displacement, pixels; a case takes
#: one range of each.
HALF_WIDTHS = ((4.0, 8.0), (8.0, 16.0), (16.0, 32.0), (32.0, 60.0))
REACHES = ((0.1, 0.6), (0.6, 2.5), (2.5, 10.0), (10.0, 40.0))
#: Textures of each split. The splits share no texture, glacier or seed.
TEXTURES: dict[Split, tuple[Texture, ...]] = {
    "dev": (
        Texture("aletsch-2020-07", "nir08", "2020-07-20"),
        Texture("aletsch-2020-07", "nir08", "2020-07-13"),
    ),
    "test": (
        Texture("yahtse-2016-west", "pan", "2016-08-03"),
        Texture("perito-moreno-2020", "nir", "2020-01-31"),
        Texture("mer-de-glace-2020-07-18", "nir08", "2020-07-18", max_reach=14),
    ),
}
#: First random seed of each split.
SEEDS: dict[Split, int] = {"dev": 7101, "test": 9203}
#: Rounds through all families and half-widths, by split.
ROUNDS: dict[Split, int] = {"dev": 1, "test": 2}


class UnknownCaseError(FixableError, ValueError):
    """No case or kind of cases has this name; the message lists those that exist."""


class BenchmarkError(FixableError, ValueError):
    """The benchmark cannot run with these arguments."""


class Pair(NamedTuple):
    """Two images ``(H, W)``, in which NaN is no data, and the displacement between them."""

    reference: Image
    secondary: Image
    flow: Flow  # truth (2, H, W), pixels; NaN where unknown
    ice: Mask  # moving area
    counted: Mask  # scored pixels: those whose counterpart is inside the secondary


@dataclass(frozen=True)
class Case:
    """One case of the benchmark."""

    name: str  # such as "test-moved-bend-03"
    kind: str  # one of KINDS
    split: Split
    family: str  # of the field, or the glacier
    texture: Texture | None = None  # None if it is drawn
    half_width: float = 0.0  # requested, pixels; 0 if the case defines its own
    reach: float = 0.0  # longest displacement, likewise
    condition: str = "none"  # one of CONDITIONS
    seed: int = 0


def moved_cases(split: Split) -> Iterator[Case]:
    """List the cases in which glacier-like fields move a "drawn" or a real ("moved") texture."""
    conditions = list(CONDITIONS)
    number = 0
    for turn in range(ROUNDS[split]):
        for family_index, family in enumerate(FAMILIES):
            for wide, widths in enumerate(HALF_WIDTHS):
                # Every half-width meets every reach and every condition in some family.
                reaches = REACHES[(wide + family_index + 2 * turn) % len(REACHES)]
                rng = np.random.default_rng([SEEDS[split], number])
                half_width = float(np.exp(rng.uniform(*np.log(widths))))
                reach = float(np.exp(rng.uniform(*np.log(reaches))))
                reach = round(min(reach, MAX_REACH * half_width), 2)
                is_drawn = number % 3 == 2
                moved_before = number - number // 3  # number of earlier cases with a real texture
                fitting = [each for each in TEXTURES[split] if each.max_reach >= reach]
                texture = None if is_drawn else fitting[moved_before % len(fitting)]
                kind = "drawn" if is_drawn else "moved"
                yield Case(
                    name=f"{split}-{kind}-{family}-{number:02d}",
                    kind=kind,
                    split=split,
                    family=family,
                    texture=texture,
                    half_width=round(half_width, 1),
                    reach=reach,
                    condition=conditions[number % len(conditions)],
                    seed=SEEDS[split] + number,
                )
                number += 1


def make_moved(case: Case, scenes: Path | None) -> Pair:
    """Make the pair of a case of kind "drawn", or of kind "moved" from a folder of real scenes."""
    rng = np.random.default_rng([case.seed, 1])
    field = draw_field(case.family, SIDE, case.half_width, case.reach, rng)
    flow = np.round(field.flow * STEPS) / STEPS
    margin = int(np.ceil(np.abs(flow).max())) + SPLINE_MARGIN
    side = SIDE + 2 * margin
    if case.texture is None:
        image, other = (draw_texture(side, rng) for _ in range(2))
    else:
        folder = require_folder(scenes)
        image, other = (read_window(folder, case.texture, side, rng) for _ in range(2))
    inner = slice(margin, margin + SIDE)
    points = pixel_grid((SIDE, SIDE), np.float64) + flow + margin
    reference = ndimage.map_coordinates(
        image.astype(np.float64), points[::-1], order=SPLINE_ORDER, mode="mirror"
    )
    # A rotation by 180 degrees yields a different texture even where a small scene yields nearly
    # the same window.
    elsewhere = np.rot90(other[inner, inner], 2)
    secondary = renew_texture(image[inner, inner], field.ice, elsewhere)
    reference, secondary = CONDITIONS[case.condition](reference, secondary, rng)
    reference, secondary = change_light(reference, secondary, rng)
    flow = flow.astype(np.float32)
    return Pair(reference, secondary, flow, field.ice, scored_pixels(flow))


def scored_pixels(flow: Flow) -> Mask:
    """Mark pixels inside the scored frame whose counterpart in the secondary is inside it too."""
    return stays_inside(np.zeros_like(flow), RIM) & stays_inside(flow, RIM)


def split_hash(cases: Sequence[Case]) -> str:
    """Hash the recipes of cases, so that a changed case changes the hash."""
    text = json.dumps([asdict(case) for case in cases], sort_keys=True)
    return hash_parts(text)
