"""Image operations on torch tensors, in batches and on any device.

These are the counterparts of `gdiv.pixels.contrast` and `gdiv.pixels.sampling`. Positions are
pixel coordinates as (column, row), and pixel centres have integer coordinates.

Shapes: B batch, C channels, H x W pixels.
"""

import math

import torch
import torch.nn.functional as F

from gdiv.pixels.contrast import LIMIT

#: Constant added to every local spread, as a fraction of the mean spread. As in
#: `gdiv.pixels.contrast`, it prevents sensor noise in flat snow from reaching full contrast.
CONTRAST_FLOOR = 0.2
#: A Gaussian is cut off at this many standard deviations.
BLUR_REACH = 3
#: Minimum standard deviation of a blur in coarse pixels, so that they resolve the Gaussian.
MIN_COARSE_WIDTH = 1.5
#: Largest side of a coarse pixel, in pixels.
MAX_COARSENING = 8


def local_contrast(image: torch.Tensor, widths: tuple[float, ...]) -> torch.Tensor:
    """Local contrast ``(B, len(widths) C, H, W)`` for each sigma in pixels; 0 for no data (NaN).

    Sides must be divisible by 8. Unlike in `gdiv.pixels.contrast.local_contrast`, the floor is a
    fraction of the mean spread, since the median has no smooth gradient, and the image is
    surrounded by no data, not mirrored. The two agree to 0.05 in the interior.
    """
    valid = image.isfinite()
    count = valid.sum((2, 3), keepdim=True).clamp(min=1)
    # Without removing the mean first, local variances would be differences of large numbers.
    total = torch.where(valid, image, 0).sum((2, 3), keepdim=True)
    centred = torch.where(valid, image - total / count, 0)
    variance = centred.square().sum((2, 3), keepdim=True) / count
    centred = centred / (variance + 1e-12).sqrt()
    weighted = torch.cat([valid.float(), centred, centred**2], dim=1)
    bands = []
    for width in widths:
        weight, mean, square = blur(weighted, width).chunk(3, dim=1)
        weight = weight.clamp(min=1e-6)
        mean = mean / weight
        spread = (square / weight - mean**2).clamp(min=0).sqrt()
        floor = CONTRAST_FLOOR * (valid * spread).sum((2, 3), keepdim=True) / count + 1e-6
        contrast = ((centred - mean) / (spread + floor)).clamp(-LIMIT, LIMIT)
        bands.append(torch.where(valid, contrast, 0))
    return torch.cat(bands, dim=1).contiguous(memory_format=torch.channels_last)


def blur(images: torch.Tensor, width: float) -> torch.Tensor:
    """Blur ``(B, C, H, W)`` with a Gaussian of sigma `width` pixels; zero outside the frame.

    Wide Gaussians are computed on means of up to 8 x 8 pixels, so sides must be divisible by 8.
    """
    coarsening = min(MAX_COARSENING, 2 ** int(math.log2(max(width / MIN_COARSE_WIDTH, 1))))
    coarse = F.avg_pool2d(images.flatten(0, 1)[:, None], coarsening)
    reach = round(BLUR_REACH * width / coarsening)
    distance = torch.arange(-reach, reach + 1, device=images.device) * coarsening / width
    kernel = torch.exp(-0.5 * distance**2)
    kernel = (kernel / kernel.sum()).view(1, 1, 1, -1)
    along_rows = F.conv2d(coarse, kernel, padding=(0, reach))
    blurred = F.conv2d(along_rows, kernel.mT, padding=(reach, 0))
    if coarsening > 1:
        blurred = F.interpolate(blurred, scale_factor=coarsening, mode="bilinear")
    return blurred.view_as(images)


def pixel_grid(height: int, width: int, device: torch.device | str | None = None) -> torch.Tensor:
    """Column and row of each pixel, float32 ``(1, 2, H, W)``."""
    rows, columns = torch.meshgrid(
        torch.arange(height, device=device, dtype=torch.float32),
        torch.arange(width, device=device, dtype=torch.float32),
        indexing="ij",
    )
    return torch.stack([columns, rows])[None]


def sample(
    images: torch.Tensor, points: torch.Tensor, offset: torch.Tensor | None = None
) -> torch.Tensor:
    """Sample images ``(B, C, H, W)`` bilinearly at points ``(B, 2, h, w)`` plus an offset.

    Beyond the frame, they are zero. The offset is normalised separately, so that adding an integer
    to a fraction loses no precision.
    """
    size = torch.tensor([images.shape[3], images.shape[2]], device=points.device).view(2, 1, 1)
    # In torch, the frame's edges are at -1 and 1. Pixel p has its centre at p + 0.5 pixels.
    normalised = (2 * points + 1) / size - 1
    if offset is not None:
        normalised = normalised + 2 * offset / size
    return F.grid_sample(
        images, normalised.movedim(1, -1), padding_mode="zeros", align_corners=False
    )


def stays_inside(flow: torch.Tensor) -> torch.Tensor:
    """Mark ``(B, H, W)`` the pixels that a flow leaves inside the frame; False for NaN."""
    height, width = flow.shape[-2:]
    column, row = (pixel_grid(height, width, flow.device) + flow).unbind(1)
    return (column >= 0) & (column <= width - 1) & (row >= 0) & (row <= height - 1)
