"""Drawn tongues with the textures of real scenes, snouts, flow stripes and uneven profiles."""

from dataclasses import asdict, dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from scipy import ndimage

import gdiv
from gdiv.images.arrays import Image, Series
from gdiv.validation.benchmark.tongues import ALONG, SHAPE, TEXTURE, Tongue, draw_tongue

__all__ = ["VariedTongue", "draw_varied_tongue"]

#: Side of a piece of a real scene, pixels, and the pieces that cover a texture about twice.
PIECE, PIECES = 28, 600
#: Sigma of the brightness that is no texture, pixels.
BROAD = 4.0
#: Factor by which a texture is enlarged, so that linear interpolation keeps its detail.
FINER = 4


@cache
def _cut_pieces(folder: Path) -> Image:
    """Cut squares of ice out of the scenes of a glacier, each with a spread of one."""
    rng, pieces = np.random.default_rng(0), []
    for scene in gdiv.open_stack(folder).reflectance.values[:, 0]:
        corners = np.argwhere(ndimage.minimum_filter(scene > 0, PIECE, mode="constant"))
        for y, x in rng.permutation(corners)[:200] - PIECE // 2:
            level = np.sqrt(scene[y : y + PIECE, x : x + PIECE])
            detail = level - ndimage.gaussian_filter(level, BROAD)
            pieces.append(detail / (detail.std() + 1e-9))
    return np.array(pieces)


@dataclass(frozen=True)
class VariedTongue(Tongue):
    """A tongue with more of what the stack's model leaves out."""

    source: Path | None = None  # real scenes that give the textures
    snout: float = np.inf  # position along the valley at which the ice ends, pixels
    slowing: float = 0.0  # part of the speed that is lost towards the snout
    uneven: float = 0.0  # relative amplitude of a wave in the profile
    stripes: float = 0.0  # strength of the texture that is constant along the flow
    steps: float = 0.0  # relative amplitude of changes of speed over a few widths
    patchy: float = 0.0  # spread of the logarithm of the strength of the moving texture
    firn: float = 0.0  # further part of it that is lost under the snow

    @cached_property
    def _valley(self) -> dict[str, Series]:
        valley = super()._valley
        near = np.exp(-(((self.snout - ALONG).clip(0) / (20 + self.half_width)) ** 2))
        noise = np.random.default_rng([self.seed, 8]).normal(size=len(ALONG))
        bed = ndimage.gaussian_filter(noise, 6 + self.half_width / 2)
        speed = (1 - self.slowing * near) * np.exp(self.steps * bed / bed.std())
        return valley | {"time": np.cumsum(np.gradient(valley["time"]) / speed)}

    def _to_valley(self, points: Any) -> tuple[Any, Any]:
        along, across = super()._to_valley(points)
        return along, np.where(along < self.snout, across, 2.0)

    def _clock(self, year: float, across: Any) -> Any:
        return super()._clock(year, across) * (1 + self.uneven * np.sin(3 * across + self.seed))

    def _moving(self, points: Any, year: float, life: float) -> Image:
        along, across = self._to_valley(points)
        stripes = self.stripes * self._texture(self.half_width * across, 6)
        snow = np.clip((SHAPE[1] * (self.snow - 0.5) - along) / 20, 0, 1)
        strength = np.exp(self.patchy * self._texture(points / 25, 7).clip(-2, 1))
        return strength * (1 - self.firn * snow) * (super()._moving(points, year, life) + stripes)

    def _texture(self, points: Any, *name: int) -> Image:
        rng = np.random.default_rng([self.seed, 3, *(each % 2**16 for each in name)])
        at = FINER * (points * 1j ** rng.integers(4) + rng.uniform(0, TEXTURE, 2) @ [1, 1j])
        fine = self._fine[rng.integers(len(self._fine))]
        x, y = np.atleast_2d(at.real.astype(np.float32), at.imag.astype(np.float32))
        return cv2.remap(fine, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP).reshape(at.shape)

    @cached_property
    def _fine(self) -> list[Any]:
        if self.source is None:  # this blur turns the coefficients of a spline into its values
            textures = [ndimage.gaussian_filter(each, 0.6, mode="wrap") for each in self._textures]
        else:
            textures = self._quilt(self.source)
        size = (FINER * TEXTURE, FINER * TEXTURE)
        return [
            cv2.resize(n.astype(np.float32), size, interpolation=cv2.INTER_CUBIC) for n in textures
        ]

    def _quilt(self, source: Path) -> list[Image]:
        rng, window = np.random.default_rng([self.seed, 6]), np.hanning(PIECE)
        textures = np.zeros((8, TEXTURE, TEXTURE))
        for texture in textures:
            for piece in rng.choice(_cut_pieces(source), PIECES):
                place = (rng.integers(TEXTURE, size=(2, 1)) + np.arange(PIECE)) % TEXTURE
                texture[np.ix_(*place)] += np.rot90(piece, rng.integers(4)) * np.outer(
                    window, window
                )
        return [each / each.std() for each in textures]


def draw_varied_tongue(seed: int, sources: list[Path]) -> VariedTongue:
    """Draw a tongue; each departure from a plain valley glacier is present in some."""
    rng, plain = np.random.default_rng([seed, 7]), draw_tongue(seed)

    def sometimes(chance: float, low: float, high: float, otherwise: float = 0.0) -> float:
        return rng.uniform(low, high) if rng.random() < chance else otherwise

    settings = asdict(plain) | {
        "source": sources[rng.integers(len(sources))] if rng.random() < 0.8 else None,
        "snout": sometimes(0.5, 45, 80, np.inf),
        "slowing": sometimes(0.7, 0.3, 0.9),
        "uneven": sometimes(0.4, 0, 0.35),
        "steps": sometimes(0.5, 0, 0.3),
        "patchy": sometimes(0.5, 0, 0.7),
        "firn": sometimes(0.4, 0, 0.7),
        "stripes": sometimes(0.4, 0, 1.5),
        "icefall": plain.icefall * sometimes(0.6, 0.3, 1),
        "scenes": plain.scenes + int(rng.integers(3)),
        "half_width": max(plain.half_width, sometimes(0.4, 25, 52)),
    }
    if rng.random() < 0.5:  # a current outline, and ice that mostly deforms
        settings |= {"dead": 0.0, "power": rng.uniform(3, 5), "slip": rng.uniform(0, 0.2)}
    if plain.speed < 2 and rng.random() < 0.5:  # slow ice without the long pairs that it needs
        settings |= {"summers": int(rng.integers(3, 5)), "life": rng.uniform(1.5, 5)}
    return VariedTongue(**settings)
