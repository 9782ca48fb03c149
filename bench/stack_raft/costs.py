"""The correlations between scenes, which are all that the network sees of them."""

from itertools import combinations

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from stack_raft.images import CELL, blur, to_cells

#: Added to energies and probabilities before a division or a logarithm.
TINY = 1e-4
#: Pairs within a summer, annual pairs and pairs of two years each have their own cost volume.
INTERVALS = 3


def measure_agreement(first: Tensor, second: Tensor) -> Tensor:
    """Compute the correlation and both energies at two scales, as ``(B, n, h, w, 6)``."""
    sums = to_cells(torch.stack([first * second, first * first, second * second])).float()
    layers = []
    for sigma in (0.8, 2.5):
        product, *energies = blur(sums, sigma)
        correlation = product / ((energies[0] + TINY) * (energies[1] + TINY)).sqrt()
        layers += [3 * correlation, *((energy + 0.01).log() / 2 for energy in energies)]
    return torch.stack(layers, -1)


def look_up(first: Tensor, second: Tensor, radius: int) -> Tensor:
    """Correlate pairs ``(B, n, H, W)`` at all offsets within a radius, and sum over the pairs.

    The result has one channel for each offset, and a last one for the energy of the images.
    """
    batch, pairs, height, width = first.shape
    if not pairs:
        shape = batch, (2 * radius + 1) ** 2 + 1, height // CELL, width // CELL
        return first.new_zeros(shape, dtype=torch.float32)
    shifted = F.pad(second, [radius] * 4).unfold(2, height, 1).unfold(3, width, 1)
    products = to_cells((first[:, :, None, None] * shifted).sum(1)).flatten(1, 2).float()
    energies = to_cells(first * first).float() * to_cells(second * second).float()
    energy = blur(energies.sum(1, True), 1.0) + TINY
    return torch.cat([2 * products / energy.sqrt(), energy.log() / 6], 1)


def sum_cost_volumes(frames: Tensor, times: np.ndarray, reach: int) -> Tensor:
    """Sum the correlations of all pairs at each velocity, as ``(INTERVALS, B, h, w, S, S)``.

    The ``S`` velocities of an axis are the whole numbers up to `reach` pixels per year. An inverse
    Fourier transform at arbitrary positions reads each pair at the shifts that they imply.
    """
    margin = 4 * -(-reach // 3)
    side, device = CELL + 2 * margin, frames.device
    frames = frames.transpose(0, 1).float()
    cells = frames.unfold(2, CELL, CELL).unfold(3, CELL, CELL)
    surroundings = F.pad(frames, [margin] * 4).unfold(2, side, CELL).unfold(3, side, CELL)
    templates = torch.fft.rfft2(cells, (side, side)).conj().unbind()
    windows = torch.fft.rfft2(surroundings).unbind()

    speeds = torch.arange(-reach, reach + 1.0, device=device)
    vertical = torch.fft.fftfreq(side, device=device)
    horizontal = torch.fft.rfftfreq(side, device=device)
    multiplicity = torch.where((horizontal > 0) & (horizontal < 0.5), 2, 1) / side**2
    empty = frames.new_zeros(*cells.shape[1:4], len(speeds), len(speeds))
    volumes = [empty] * INTERVALS
    for first, second in combinations(range(len(times)), 2):
        interval = round(times[second] - times[first])
        if interval >= INTERVALS:
            continue
        if (first + second // 2) % 2:  # half of the pairs run backwards, to centre the vectors
            first, second = second, first
        shifts = (speeds * float(times[second] - times[first]))[:, None]
        down, right = (
            torch.exp(2j * torch.pi * (shifts + margin) * frequency) * (shifts.abs() <= margin)
            for frequency in (vertical, horizontal)
        )
        along_rows = (templates[first] * windows[second]) @ (right * multiplicity).T
        volumes[interval] = volumes[interval] + (along_rows.mT @ down.T).real.mT
    return torch.stack(volumes)
