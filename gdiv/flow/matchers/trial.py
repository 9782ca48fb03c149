"""Try a user's matcher on a small pair with a known shift, to reveal common mistakes."""

import warnings

import numpy as np

from gdiv.images.arrays import Flow, Image
from gdiv.images.textures import fractal_texture

__all__ = ["SHIFT", "SIDE", "make_trial_pair", "warn_of_mistakes"]

#: Side of the pair and its displacement (u, v), in pixels.
SIDE = 128
SHIFT = (2, 1)
#: Largest angle in degrees between a displacement and the true one that counts as parallel.
MAX_ANGLE = 10
#: Factor by which the length of a parallel displacement may differ from the true length.
MAX_FACTOR = 1.8


def make_trial_pair(shift: tuple[int, int] = SHIFT) -> tuple[Image, Image]:
    """Make a random texture and a shifted copy of it.

    Parameters
    ----------
    shift : tuple of int, optional
        Displacement along columns and along rows, in pixels.

    Returns
    -------
    reference, secondary : ndarray, shape (SIDE, SIDE)
        The images.
    """
    reference = fractal_texture(SIDE, 1.3, seed=0).astype(np.float32)
    return reference, np.roll(reference, shift, axis=(1, 0))


def warn_of_mistakes(name: str, flow: Flow) -> None:
    """Warn if a matcher finds no vector, or `SHIFT` with the wrong sign, order or scale.

    Parameters
    ----------
    name : str
        Name of the matcher.
    flow : ndarray, shape (2, SIDE, SIDE)
        Its displacement for the trial pair, in pixels.
    """
    if mistake := _describe_mistake(flow):
        # From this line, so that Python shows it once even if the matcher is tried twice.
        warnings.warn(f"{name} {mistake}", stacklevel=1)


def _describe_mistake(flow: Flow) -> str:
    """Describe the mistake that explains a displacement; empty if there is none."""
    vectors = flow[:, np.isfinite(flow).all(axis=0)]
    if not vectors.size:
        return "returns only NaN for a test pair with clear texture; check the matcher"
    u, v = SHIFT
    found_u, found_v = np.median(vectors, axis=1).tolist()
    rounded = (round(found_u), round(found_v))
    if rounded in ((-u, -v), (v, u), (-v, -u)):
        return (
            f"returns (u, v) = {rounded} for a displacement of {SHIFT}; check the sign and the "
            f"order: secondary(x + u, y + v) = reference(x, y)"
        )
    ratio = complex(found_u, found_v) / complex(u, v)
    is_parallel = ratio.real > 0 and abs(np.angle(ratio, deg=True)) <= MAX_ANGLE
    if is_parallel and not 1 / MAX_FACTOR <= abs(ratio) <= MAX_FACTOR:
        return (
            f"returns {abs(ratio):.2g} times the displacement of a test pair; check that u and v "
            f"are in pixels of the input images"
        )
    return ""
