"""Multi-level Horn-Schunck optical flow.

The solver estimates the displacement ``w = (u, v)`` with ``secondary(x + u, y + v) = reference(x,
y)``. It minimises the energy of Horn and Schunck (1981)::

    sum over pixels of D((Ix u + Iy v + It)^2) + weight / 4 * S(grad u, grad v)

The first term is the data term. It assumes that brightness moves with the surface: ``Ix`` and
``Iy`` are the gradients of brightness along columns and along rows, and ``It`` is the difference of
the secondary and the reference. The second term is the smoothness term. ``D`` and ``S`` are the
penalties of `gdiv.flow.horn_schunck.settings.Settings.penalty`:

- *quadratic*: ``D(a) = a`` and ``S = |grad u|^2 + |grad v|^2``, as in 1981. Every discontinuity of
  the displacement is smoothed, again at each level of the pyramid, so narrow ice loses its motion
  to the rock beside it.
- *robust*: ``D(a) = 2 k^2 (sqrt(1 + a / k^2) - 1)``, which grows linearly for outliers
  (Charbonnier et al. 1997), with the products of gradients blurred over half a pixel (Bruhn et al.
  2005). It is divided by the variance of ``It`` in the neighbourhood plus a floor, as in weighted
  least squares (Aitken 1936), because the difference between dates varies across the image.
  ``S`` hardly grows beyond a slope ``s``, so that a sharp margin costs little more than a soft one
  (Black and Anandan 1996), and it has a direction: along a margin, the displacement stays smooth
  (`gdiv.flow.horn_schunck.robust`). The slope ``s`` is larger where the images differ more.
  This energy has many minima; the solver finds the one nearest to the start of
  `gdiv.flow.horn_schunck.start`.

Illumination, snow and haze change between two dates, so brightness is not constant. By default
the solver therefore compares the local contrast, computed at each level from the mean and the
spread over a few pixels of that level. It has a spread of about one, so one weight serves all
scenes.

The energy is minimised on a pyramid, from coarse to fine (Meinhardt-Llopis et al. 2013). Each level
takes several warps. A warp has three steps:

1. Sample the secondary at the current displacement, by bicubic interpolation (Keys 1981,
   a = -0.5).
2. Linearise the data term there. ``It`` becomes the difference of the warped secondary and the
   reference minus ``Ix u + Iy v``, so that the equations hold for the whole displacement, not for
   its increment. The slopes of robust penalties are taken from the previous warp.
3. Solve the linear equations by Jacobi steps with Chebyshev acceleration, one colour of a
   chessboard or every second row at a time (Golub and Varga 1961).

With quadratic penalties, let ``a``, ``b`` and ``c`` be ``Ix``, ``Iy`` and ``It``, each divided by
``sqrt(weight + Ix^2 + Iy^2)``, and ``mean_u`` and ``mean_v`` the means over the four neighbours of
a pixel. A Jacobi step is::

    u = mean_u - a (a mean_u + b mean_v + c)        v = mean_v - b (a mean_u + b mean_v + c)

With robust penalties, each of eight neighbours has its own weight, and each pixel a 2 x 2 system.

Where either image has no data, or where the displacement leaves the frame, the data term is zero
and only the smoothness term acts.

References
----------
- Aitken (1936), doi:10.1017/S0370164600014346
- Black and Anandan (1996), doi:10.1006/cviu.1996.0006
- Bruhn, Weickert and Schnörr (2005), doi:10.1023/B:VISI.0000045324.43199.43
- Charbonnier, Blanc-Féraud, Aubert and Barlaud (1997), doi:10.1109/83.551699
- Golub and Varga (1961), doi:10.1007/BF01386013
- Horn and Schunck (1981), doi:10.1016/0004-3702(81)90024-2
- Keys (1981), doi:10.1109/TASSP.1981.1163711
- Meinhardt-Llopis, Sanchez Perez and Kondermann (2013), doi:10.5201/ipol.2013.20
"""

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import numpy as np
from numpy.ma import MaskedArray

from gdiv.base.conventions import MAX_BRIGHTNESS
from gdiv.flow.blocks import block_spans, join_blocks
from gdiv.flow.horn_schunck.pyramid import Level, compare_level, double, prepare_levels
from gdiv.flow.horn_schunck.quadratic import Workspace
from gdiv.flow.horn_schunck.robust import RobustWorkspace
from gdiv.flow.horn_schunck.settings import DEFAULT, MIN_SIDE, QUADRATIC as QUADRATIC, Settings
from gdiv.flow.horn_schunck.start import search_start
from gdiv.images.arrays import Component, Image, Mask
from gdiv.images.compilation import FloatArray
from gdiv.images.median import median_filter


def solve_horn_schunck(
    reference: Image,
    secondary: Image,
    settings: Settings = DEFAULT,
    mask: Mask | None = None,
    grain: Sequence[float] | None = None,
) -> tuple[FloatArray, FloatArray]:
    """Estimate the displacement from one image to another with multi-level Horn-Schunck.

    Parameters
    ----------
    reference, secondary : ndarray
        ``(H, W)``, at least 2 x 2, of any real type: the earlier and the later image on any
        brightness scale. Masked elements, NaN, infinity and values beyond 1e15 count as no data.
    settings : Settings
        Settings of the solver. The default suits images of different dates.
    mask : ndarray, optional
        Boolean ``(H, W)``, True where a pixel enters the data term; all pixels by default. Masking
        stable ground prevents it from reducing the speed of adjacent ice.
    grain : sequence of two numbers, optional
        Grain of the reference and of the secondary: the mean absolute difference of neighbouring
        pixels, the unit of ``settings.floor``. For windows of a larger image, pass the grain of the
        whole image. By default it is computed from the images.

    Returns
    -------
    u, v : ndarray
        float32 ``(H, W)``, displacement in pixels along columns (to the right)
        and along rows (down). Finite everywhere: the smoothness term fills pixels without data.
    """
    *_, (_, u, v) = coarse_to_fine(reference, secondary, settings, mask, grain)
    height, width = reference.shape
    u = u[:height, :width]
    v = v[:height, :width]
    if settings.median_each_warp:
        return u, v
    return _filter_flow(u, v, settings.median)


def coarse_to_fine(
    reference: Image,
    secondary: Image,
    settings: Settings = DEFAULT,
    mask: Mask | None = None,
    grain: Sequence[float] | None = None,
) -> Iterator[tuple[FloatArray, FloatArray, FloatArray]]:
    """Yield the displacement at each pyramid level, from the coarsest to the finest.

    Parameters
    ----------
    reference, secondary, settings, mask, grain : various
        As in `solve_horn_schunck`.

    Yields
    ------
    image : ndarray
        float32 ``(h, w)``, the compared feature of the reference at this level. The bottom and the
        right may be padded.
    u, v : ndarray
        float32 ``(h, w)``, displacement in pixels of the level, before the final median filter.
    """
    reference, secondary = (
        np.ma.filled(each.astype(np.float32), np.nan) if isinstance(each, MaskedArray) else each
        for each in (reference, secondary)
    )
    shape = reference.shape
    if len(shape) != 2 or shape != secondary.shape:
        raise ValueError(
            f"both images must have the same (H, W) shape, got {shape} and {secondary.shape}"
        )
    if min(shape) < 2:
        raise ValueError(f"images must have at least 2 x 2 pixels, got {shape}")
    if mask is not None and mask.shape != shape:
        raise ValueError(f"the mask's shape {mask.shape} differs from the images' {shape}")
    pyramid, floors = prepare_levels(reference, secondary, settings, mask, grain)
    if settings.penalty == "quadratic":
        yield from _quadratic_levels(pyramid, floors, settings)
        return
    omegas = settings.relaxation_factors()
    *coarse, ((first, second), u, v) = search_start(pyramid, floors or [], settings)
    for (image, _), level_u, level_v in coarse:
        yield image.image, level_u, level_v
    workspace = RobustWorkspace(first, second, pyramid[0][2], settings.stencil)
    for _ in range(settings.warps):
        workspace.update_flow(u, v, settings.weight, omegas, settings.slope)
    yield first.image, u, v


def _quadratic_levels(
    pyramid: list[tuple[Level, Level, FloatArray]], floors: list[float] | None, settings: Settings
) -> Iterator[tuple[FloatArray, FloatArray, FloatArray]]:
    omegas = settings.relaxation_factors()
    u, v = np.zeros((2, *pyramid[-1][0].shape), np.float32)
    for first, second, level_mask in reversed(pyramid):
        if u.shape != first.shape:
            u = double(u)
            v = double(v)
        first, second = compare_level((first, second), floors, settings)
        workspace = Workspace(first, second, level_mask, settings.stencil)
        for _ in range(settings.warps):
            workspace.update_flow(u, v, settings.weight, omegas, settings.symmetric)
            if settings.median_each_warp:
                u, v = _filter_flow(u, v, settings.median)
        yield first.image, u, v


def _filter_flow(u: FloatArray, v: FloatArray, size: int) -> tuple[FloatArray, FloatArray]:
    if size == 1:
        return u, v
    return median_filter(u, size), median_filter(v, size)


def solve_in_blocks(
    reference: Image,
    secondary: Image,
    settings: Settings = DEFAULT,
    mask: Mask | None = None,
    block: int = 1024,
    halo: int = 128,
    workers: int = 1,
) -> tuple[Component, Component]:
    """Solve a large pair as `solve_horn_schunck` does, block by block in `workers` threads.

    `block` and `halo` are multiples of the pixel of the coarsest level (16 pixels for five levels),
    so that all blocks share one pyramid. A worker takes about 0.5 GB; their number does not change
    the result.

    With quadratic penalties the result agrees with that of the whole image to 0.001 pixel, or to
    the resolution of the median filter where the displacements span more than 16 pixels. At the rim
    of a void or of the mask it agrees to a few hundredths of a pixel. With robust penalties, the
    search may choose another displacement in a block: 99 in 100 pixels agree to 0.01 pixel, nearly
    all to 0.1 pixel.
    """
    shape = reference.shape
    if secondary.shape != shape:  # the windows of a larger image would fit
        raise ValueError(f"both images must have the same shape, got {shape} and {secondary.shape}")
    if mask is not None and mask.shape != shape:
        raise ValueError(f"the mask's shape {mask.shape} must equal that of the images, {shape}")
    settings = _settings_for_blocks(settings, shape, block, halo)
    row_spans = block_spans(shape[0], block)
    grain = [_measure_grain(image, row_spans) for image in (reference, secondary)]

    def solve(window: tuple[slice, ...]) -> tuple[Component, Component]:
        own = None if mask is None else mask[window]
        return solve_horn_schunck(reference[window], secondary[window], settings, own, grain)

    with ThreadPoolExecutor(workers) as pool:
        u, v = join_blocks(solve, shape, block, halo, pool.map)
    return u, v


def _settings_for_blocks(
    settings: Settings, shape: tuple[int, ...], block: int, halo: int
) -> Settings:
    """Check the blocks, and fix the levels to those of the whole image; a block may have fewer."""
    if settings.feature != "contrast":
        raise ValueError(
            f"blocks need feature 'contrast'; {settings.feature} is scaled by the whole image"
        )
    height, width = shape
    levels = settings.count_levels((height, width))
    coarsest_pixel = 2 ** (levels - 1)
    if block % coarsest_pixel or halo % coarsest_pixel:
        raise ValueError(
            f"block and halo must be multiples of {coarsest_pixel} pixels, got {block} and {halo}"
        )
    # The smallest window is the last block, of at least half a block, with a halo on one side.
    min_side = MIN_SIDE * coarsest_pixel
    if block // 2 + halo < min_side and max(shape) > block:
        raise ValueError(
            f"half a block plus its halo must have {min_side} pixels, got {block // 2 + halo}"
        )
    return replace(settings, levels=levels)


def _measure_grain(image: Image, row_spans: list[tuple[int, int]]) -> float:
    """Grain of a whole image as in `pyramid.measure_grain`, read a few rows at a time."""
    total = 0.0
    count = 0.0
    for top, bottom in row_spans:
        rows = np.ma.filled(np.asanyarray(image[top:bottom], np.float32), np.nan)
        brightness = np.where(np.abs(rows) < MAX_BRIGHTNESS, rows, np.nan)
        differences = np.abs(np.diff(brightness, axis=1))
        finite = np.isfinite(differences)
        total += float(differences.sum(where=finite, dtype=np.float64))
        count += float(finite.sum())
    return total / count if count else 0.0
