"""Random textures, for the twin and for examples."""

from collections.abc import Sequence

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Image

# Gaussian-like cut-off in cycles per pixel; the amplitude falls as exp(-(k / CUTOFF)^4). Little
# is left above 0.4 cycles per pixel (wavelengths under 2.5 pixels), so sampling does not alias.
CUTOFF = 0.32
CUTOFF_EXPONENT = 4
MIN_CYCLES = 2  # cycles per side; longer waves have the same amplitude
NODE_SMOOTHING = 0.8  # nodes, sigma: neighbouring nodes of a smooth field correlate
NODE_MARGIN = 2  # nodes before the first pixel, for the cubic spline
EXTRA_NODES = 6  # total of the margins on both sides
MIN_SPREAD = 1e-6  # to avoid division by zero


def fractal_texture(
    size: int,
    slope: float,
    seed: int | Sequence[int] | np.random.Generator,
    anisotropy: float = 1.0,
    angle: float = 0.0,
) -> Image:
    """Draw a square of periodic noise with zero mean, unit spread and amplitudes ``|k|^-slope``.

    `anisotropy` stretches it as flowing ice does, along an `angle` in radians from columns to rows.
    """
    rng = np.random.default_rng(seed)
    ky, kx = np.meshgrid(np.fft.fftfreq(size), np.fft.rfftfreq(size), indexing="ij")
    along = (np.cos(angle) * kx + np.sin(angle) * ky) * anisotropy
    across = (-np.sin(angle) * kx + np.cos(angle) * ky) / anisotropy
    frequency = np.hypot(along, across)
    frequency[0, 0] = np.inf  # the mean, set to zero below
    power_law = np.maximum(frequency, MIN_CYCLES / size) ** -slope
    low_pass = np.exp(-((np.hypot(kx, ky) / CUTOFF) ** CUTOFF_EXPONENT))
    amplitude = power_law * low_pass
    amplitude[0, 0] = 0
    real = rng.normal(size=amplitude.shape)
    imaginary = rng.normal(size=amplitude.shape)
    phase = real + 1j * imaginary
    texture = np.fft.irfft2(amplitude * phase, s=(size, size))
    return (texture / texture.std()).astype(np.float32)


def smooth_field(shape: tuple[int, int], length: float, rng: np.random.Generator) -> Image:
    """Draw smooth noise of zero mean and unit spread, with a correlation length in pixels."""
    height, width = shape
    nodes = [int(np.ceil(side / length)) + EXTRA_NODES for side in shape]
    noise = ndimage.gaussian_filter(rng.normal(size=nodes), NODE_SMOOTHING)
    rows = np.arange(height) / length + NODE_MARGIN
    columns = np.arange(width) / length + NODE_MARGIN
    # A cubic spline, as one matrix for each axis.
    down, across = (
        np.array([ndimage.map_coordinates(unit, [places], order=3) for unit in np.eye(count)])
        for places, count in zip((rows, columns), nodes, strict=True)
    )
    field = down.T @ noise @ across
    return ((field - field.mean()) / (field.std() + MIN_SPREAD)).astype(np.float32)
