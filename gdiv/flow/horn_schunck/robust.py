"""Equations of Horn-Schunck with robust penalties, and the Jacobi steps that solve them.

The penalties depend on the displacement, so they are recomputed at each warp and fixed while the
linear equations are solved (lagged diffusivity, Vogel and Oman 1996, doi:10.1137/0917016).

At a margin, the displacement changes across it but hardly along it. The smoothness term therefore
has a direction: it is weak across a margin and strong along it, where it still averages noise
(Nagel and Enkelmann 1986, doi:10.1109/TPAMI.1986.4767833; driven by the displacement instead of the
image: Weickert and Schnörr 2001, doi:10.1023/A:1013614317973). Each pixel is linked to its eight
neighbours. The links to the diagonal ones represent directions between rows and columns.

Even and odd columns are stored separately, so that the compiler vectorises the steps.
"""

import numpy as np

from gdiv.flow.horn_schunck.pyramid import Level, blur, gaussian
from gdiv.flow.horn_schunck.quadratic import FLOATS, STENCIL_REACH, allocate_aligned
from gdiv.flow.horn_schunck.settings import Stencil
from gdiv.images.compilation import FloatArray, compile_kernel, f32, in_place_kernel
from gdiv.images.warping import pad_for_bicubic, warp

#: Difference of local contrast beyond which the robust penalty grows linearly.
OUTLIER = 0.5
#: Standard deviation (pixel) of the blur of the products of gradients in the robust data term.
TENSOR_SIGMA = 0.5
#: Standard deviation (pixel) of the neighbourhood in which the robust data term measures its noise.
NOISE_SIGMA = 6.0
# Scale of the weight of the data term, and the variance of images that do not differ.
_NOISE_SCALE = 0.7
_NOISE_FLOOR = 0.6
# Variance at which a margin begins at the slope of the settings, and limits of its factor.
_USUAL_VARIANCE = 0.3
_MIN_SCALE = 0.5
_MAX_SCALE = 2.0
_MIN_FRACTION = f32(1e-3)  # minimum fraction of a neighbourhood with data
#: Standard deviation (pixel) of the neighbourhood in which the direction of a margin is measured.
MARGIN_SIGMA = 1.0
#: Largest ratio between the smoothness along a margin and across it. Beyond ``3 + sqrt(8)``, links
#: to some neighbours would need a negative weight (Weickert 1998, Anisotropic Diffusion in Image
#: Processing, section 3.4.2).
MAX_ANISOTROPY = 5.8


class RobustWorkspace:
    """Arrays of one pyramid level that its warps share; `mask` is one where the data term acts."""

    def __init__(
        self, reference: Level, secondary: Level, mask: FloatArray, stencil: Stencil
    ) -> None:
        height, width = reference.shape
        self.reference = reference
        self.counts = reference.valid * mask
        self.secondary = secondary
        self.padded_secondary = pad_for_bicubic(secondary.image)
        self.stencil = np.asarray(stencil, np.float32)
        self.links = allocate_columns(4, height, width)
        self.system = allocate_columns(5, height, width)
        self.flow = allocate_columns(2, height, width)
        self.moved = np.empty(reference.shape, np.float32)
        self.moved_valid = np.empty(reference.shape, np.float32)
        self.mean = np.empty((height, width + 2 * STENCIL_REACH), np.float32)
        self.products = np.empty((5, height, width), np.float32)
        self.squares = np.empty(reference.shape, np.float32)

    def update_flow(
        self, u: FloatArray, v: FloatArray, weight: float, omegas: FloatArray, slope: float
    ) -> None:
        """Update in place as `quadratic.Workspace.update_flow` does; `Settings` has `slope`."""
        warp(
            self.padded_secondary, self.secondary.valid, u, v, f32(1), self.moved, self.moved_valid
        )
        _multiply(
            self.reference.image,
            self.moved,
            self.counts,
            self.moved_valid,
            u,
            v,
            self.stencil,
            self.mean,
            self.products,
            self.squares,
        )
        around = gaussian(NOISE_SIGMA)
        fraction = blur(self.counts * self.moved_valid, around)
        variance = blur(self.squares, around) / np.maximum(fraction, _MIN_FRACTION)
        # Where the images differ after the warp, the data term is weak and only steep slopes of the
        # displacement are margins.
        certainty = np.asarray(_NOISE_SCALE / (variance + _NOISE_FLOOR), np.float32)
        kernel = gaussian(TENSOR_SIGMA)
        products = np.stack([blur(certainty * product, kernel) for product in self.products])
        factor = (variance / _USUAL_VARIANCE).clip(_MIN_SCALE**2, _MAX_SCALE**2) ** 0.5
        slopes = np.asarray(slope * factor, np.float32)
        smoothness = smooth_along_margins(u, v, f32(weight / 4), slopes)
        combine(products, smoothness, self.links, self.system)
        split_columns(u, self.flow[0])
        split_columns(v, self.flow[1])
        relax(self.links, self.system, self.flow, u.shape[1], omegas)
        merge_columns(self.flow[0], u)
        merge_columns(self.flow[1], v)


@in_place_kernel
def _multiply(
    reference: FloatArray,
    moved: FloatArray,
    reference_counts: FloatArray,
    moved_counts: FloatArray,
    u: FloatArray,
    v: FloatArray,
    stencil: FloatArray,
    mean: FloatArray,
    products: FloatArray,
    squares: FloatArray,
) -> None:
    """Products of the gradients and the temporal difference, and that difference squared."""
    height, width = reference.shape
    k1, k2, k3 = stencil
    for y in range(height):
        for x in range(width):
            mean[y, x + 3] = f32(0.5) * (reference[y, x] + moved[y, x])
        mean[y, :3] = mean[y, 3]
        mean[y, width + 3 :] = mean[y, width + 2]
    for y in range(height):
        north1 = mean[max(y - 1, 0)]
        north2 = mean[max(y - 2, 0)]
        north3 = mean[max(y - 3, 0)]
        south1 = mean[min(y + 1, height - 1)]
        south2 = mean[min(y + 2, height - 1)]
        south3 = mean[min(y + 3, height - 1)]
        here = mean[y]
        for x in range(width):
            ix = (
                k1 * (here[x + 4] - here[x + 2])
                + k2 * (here[x + 5] - here[x + 1])
                + k3 * (here[x + 6] - here[x])
            )
            iy = (
                k1 * (south1[x + 3] - north1[x + 3])
                + k2 * (south2[x + 3] - north2[x + 3])
                + k3 * (south3[x + 3] - north3[x + 3])
            )
            difference = moved[y, x] - reference[y, x]
            outlying = difference / f32(OUTLIER)
            counts = reference_counts[y, x] * moved_counts[y, x]
            data = counts / np.sqrt(f32(1) + outlying * outlying)
            it = difference - ix * u[y, x] - iy * v[y, x]
            products[0, y, x] = data * ix * ix
            products[1, y, x] = data * ix * iy
            products[2, y, x] = data * iy * iy
            products[3, y, x] = data * ix * it
            products[4, y, x] = data * iy * it
            squares[y, x] = counts * difference * difference


def allocate_columns(count: int, height: int, width: int) -> FloatArray:
    """Allocate zeros ``(count, 2, H + 2, half row)`` for the even and odd columns of fields.

    The first and the last row lie outside the frame, as do the first `FLOATS` values of each row.
    """
    half = (width + 1) // 2
    # An odd number of cache lines per row: rows spaced by a power of two compete for cache sets.
    lines = (-(-half // FLOATS) + 2) | 1
    fields = allocate_aligned(count, 2, height + 2, lines * FLOATS)
    fields.fill(0)
    return fields


@in_place_kernel
def split_columns(field: FloatArray, packed: FloatArray) -> None:
    """Store the even and odd columns of ``(H, W)`` in a field of `allocate_columns`."""
    height, width = field.shape
    for y in range(height):
        for parity in range(2):
            for i in range((width - parity + 1) // 2):
                packed[parity, y + 1, FLOATS + i] = field[y, 2 * i + parity]


@in_place_kernel
def merge_columns(packed: FloatArray, field: FloatArray) -> None:
    """Write even and odd columns back to their pixels."""
    height, width = field.shape
    for y in range(height):
        for parity in range(2):
            for i in range((width - parity + 1) // 2):
                field[y, 2 * i + parity] = packed[parity, y + 1, FLOATS + i]


def smooth_along_margins(
    u: FloatArray, v: FloatArray, weight: np.float32, slopes: FloatArray
) -> FloatArray:
    """Weight of the smoothness term ``(4, H, W)``: to the right, down, down right and down left.

    `weight` holds for constant displacement. A margin begins at `slopes`, in pixels per pixel.
    """
    changes = np.empty((3, *u.shape), np.float32)
    _multiply_changes(u, v, changes)
    kernel = gaussian(MARGIN_SIGMA)
    smoothness = np.empty((4, *u.shape), np.float32)
    _direct(np.stack([blur(part, kernel) for part in changes]), weight, slopes, smoothness)
    return smoothness


@in_place_kernel
def _multiply_changes(u: FloatArray, v: FloatArray, changes: FloatArray) -> None:
    """Products of the slopes along rows and columns, summed over both components."""
    height, width = u.shape
    quarter = f32(0.25)
    for y in range(height):
        up = max(y - 1, 0)
        down = min(y + 1, height - 1)
        for x in range(width):
            left = max(x - 1, 0)
            right = min(x + 1, width - 1)
            u_x = u[y, right] - u[y, left]
            u_y = u[down, x] - u[up, x]
            v_x = v[y, right] - v[y, left]
            v_y = v[down, x] - v[up, x]
            changes[0, y, x] = quarter * (u_x * u_x + v_x * v_x)
            changes[1, y, x] = quarter * (u_x * u_y + v_x * v_y)
            changes[2, y, x] = quarter * (u_y * u_y + v_y * v_y)


@in_place_kernel
def _direct(
    changes: FloatArray, weight: np.float32, slopes: FloatArray, smoothness: FloatArray
) -> None:
    """Turn the products of slopes into the weight of each direction.

    The eigenvectors of the products point across and along a margin. With at most `MAX_ANISOTROPY`
    between both weights, none of the four is negative.
    """
    _, height, width = changes.shape
    half = f32(0.5)
    for y in range(height):
        for x in range(width):
            xx = changes[0, y, x]
            xy = changes[1, y, x]
            yy = changes[2, y, x]
            threshold = slopes[y, x] * slopes[y, x]
            difference = np.sqrt((xx - yy) * (xx - yy) + f32(4) * xy * xy) + f32(1e-20)
            most = half * (xx + yy + difference)
            least = max(half * (xx + yy - difference), f32(0))
            across = threshold / (most + threshold)
            along = min(threshold / (least + threshold), f32(MAX_ANISOTROPY) * across)
            mean = half * weight * (across + along)
            turn = half * weight * (across - along) / difference
            diagonal = f32(2) * turn * xy
            smoothness[0, y, x] = mean + turn * (xx - yy) - abs(diagonal)
            smoothness[1, y, x] = mean - turn * (xx - yy) - abs(diagonal)
            smoothness[2, y, x] = max(diagonal, f32(0))
            smoothness[3, y, x] = max(-diagonal, f32(0))


@compile_kernel
def combine(
    products: FloatArray, smoothness: FloatArray, links: FloatArray, system: FloatArray
) -> None:
    """Write the coefficients of a Jacobi step to fields of `allocate_columns`.

    `links` takes the weights of the neighbours in the four directions of `smoothness`; none leaves
    the frame. `system` takes the inverse of each pixel's 2 x 2 system, and two constants.
    """
    _, height, width = products.shape
    half = f32(0.5)
    # Column x is stored at x + 1. Links from the row above, and from this one.
    above = np.zeros((4, width + 2), np.float32)
    here = np.zeros((4, width + 2), np.float32)
    row = np.empty((5, width), np.float32)
    for y in range(height):
        for x in range(width - 1):
            here[0, x + 1] = half * (smoothness[0, y, x] + smoothness[0, y, x + 1])
        if y < height - 1:
            for x in range(width):
                here[1, x + 1] = half * (smoothness[1, y, x] + smoothness[1, y + 1, x])
            for x in range(width - 1):
                here[2, x + 1] = half * (smoothness[2, y, x] + smoothness[2, y + 1, x + 1])
                here[3, x + 2] = half * (smoothness[3, y, x + 1] + smoothness[3, y + 1, x])
        else:
            here[1:] = f32(0)
        for x in range(width):
            total = (here[0, x + 1] + here[0, x]) + (here[1, x + 1] + above[1, x + 1])
            total += (here[2, x + 1] + above[2, x]) + (here[3, x + 1] + above[3, x + 2])
            a = products[0, y, x] + total
            b = products[1, y, x]
            d = products[2, y, x] + total
            p = products[3, y, x]
            q = products[4, y, x]
            inverse = f32(1) / (a * d - b * b)
            row[0, x] = d * inverse
            row[1, x] = -b * inverse
            row[2, x] = a * inverse
            row[3, x] = (b * q - d * p) * inverse
            row[4, x] = (b * p - a * q) * inverse
        for parity in range(2):
            for i in range((width - parity + 1) // 2):
                x = 2 * i + parity
                for n in range(4):
                    links[n, parity, y + 1, FLOATS + i] = here[n, x + 1]
                for n in range(5):
                    system[n, parity, y + 1, FLOATS + i] = row[n, x]
        above, here = here, above


@in_place_kernel
def relax(
    links: FloatArray, system: FloatArray, flow: FloatArray, width: int, omegas: FloatArray
) -> None:
    """Run Jacobi steps on `flow` in place, as a wavefront like `quadratic.relax`.

    Step ``k`` updates every second row from row ``k % 2``: first its even columns, then the odd.
    """
    height = flow.shape[2] - 2
    steps = omegas.size
    u, v = flow
    for front in range(0, height + steps - 1, 2):
        for k in range(max(0, front - height + 1), min(steps, front + 1)):
            y = front - k + 1
            omega = omegas[k]
            for own in range(2):
                other = 1 - own
                here = FLOATS
                west = FLOATS - 1 + own
                east = FLOATS + own
                own_u = u[own, y, here:]
                own_v = v[own, y, here:]
                n_u = u[own, y - 1, here:]
                n_v = v[own, y - 1, here:]
                s_u = u[own, y + 1, here:]
                s_v = v[own, y + 1, here:]
                w_u = u[other, y, west:]
                w_v = v[other, y, west:]
                e_u = u[other, y, east:]
                e_v = v[other, y, east:]
                nw_u = u[other, y - 1, west:]
                nw_v = v[other, y - 1, west:]
                ne_u = u[other, y - 1, east:]
                ne_v = v[other, y - 1, east:]
                sw_u = u[other, y + 1, west:]
                sw_v = v[other, y + 1, west:]
                se_u = u[other, y + 1, east:]
                se_v = v[other, y + 1, east:]
                to_e = links[0, own, y, here:]
                to_w = links[0, other, y, west:]
                to_s = links[1, own, y, here:]
                to_n = links[1, own, y - 1, here:]
                to_se = links[2, own, y, here:]
                to_nw = links[2, other, y - 1, west:]
                to_sw = links[3, own, y, here:]
                to_ne = links[3, other, y - 1, east:]
                uu = system[0, own, y, here:]
                uv = system[1, own, y, here:]
                vv = system[2, own, y, here:]
                cu = system[3, own, y, here:]
                cv = system[4, own, y, here:]
                for i in range((width - own + 1) // 2):
                    sum_u = (
                        (to_e[i] * e_u[i] + to_w[i] * w_u[i])
                        + (to_s[i] * s_u[i] + to_n[i] * n_u[i])
                        + (to_se[i] * se_u[i] + to_nw[i] * nw_u[i])
                        + (to_sw[i] * sw_u[i] + to_ne[i] * ne_u[i])
                    )
                    sum_v = (
                        (to_e[i] * e_v[i] + to_w[i] * w_v[i])
                        + (to_s[i] * s_v[i] + to_n[i] * n_v[i])
                        + (to_se[i] * se_v[i] + to_nw[i] * nw_v[i])
                        + (to_sw[i] * sw_v[i] + to_ne[i] * ne_v[i])
                    )
                    own_u[i] += omega * (uu[i] * sum_u + uv[i] * sum_v + cu[i] - own_u[i])
                    own_v[i] += omega * (uv[i] * sum_u + vv[i] * sum_v + cv[i] - own_v[i])
