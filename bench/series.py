"""Measure how the time of `gdiv.invert_network` grows with the number of scenes.

``python bench/series.py`` prints CPU seconds for 18 and for 180 synthetic scenes of 24 x 24 pixels,
including the choice of the smoothing, and fails if the ratio exceeds 30.
"""

import sys
import time

import dask
import numpy as np
import xarray as xr

import gdiv

SCENES = (18, 180)
SIDE = 24
MAX_RATIO = 30
PER_SUMMER = 9


def pair_neighbours(scenes):
    """Give days and pairs of scenes ten days apart, each paired with the next four."""
    gaps = np.arange(scenes) - np.arange(scenes)[:, None]
    return 10 * np.arange(scenes), np.nonzero((gaps > 0) & (gaps <= 4))


def pair_summers(scenes):
    """Give days and pairs of nine scenes per summer, each paired with all of the next summer."""
    year, number = np.divmod(np.arange(scenes), PER_SUMMER)
    return 365 * year + 10 * number, np.nonzero(year - year[:, None] == 1)


def make_velocity(days, pairs):
    """Make noisy pairs of ice with a seasonal speed, with gaps and stated errors."""
    rng = np.random.default_rng(0)
    first, last = pairs
    years = days / 365.25
    position = 50 * years + 2 * np.sin(2 * np.pi * years)
    positions = position[:, None, None] + rng.normal(0, 0.5, (2, len(days), SIDE, SIDE))
    spans = (years[last] - years[first])[:, None, None]
    vx, vy = (positions[:, last] - positions[:, first] + rng.normal(0, 0.2, spans.shape)) / spans
    vx[rng.random(vx.shape) < 0.2] = np.nan
    sigma = np.broadcast_to(1 / spans, vx.shape)
    quality = rng.uniform(0.3, 1, vx.shape)
    layers = {"vx": vx, "vy": vy, "quality": quality, "sigma_x": sigma, "sigma_y": sigma}
    dates = np.datetime64("2000-06-15", "ns") + days * np.timedelta64(1, "D")
    coords = {"reference_date": dates[first], "secondary_date": dates[last], "years": spans.ravel()}
    return xr.Dataset(
        {name: (("pair", "y", "x"), each.astype(np.float32)) for name, each in layers.items()},
        {name: ("pair", each) for name, each in coords.items()},
    )


def measure(velocity):
    """Measure the least CPU time of three inversions, in seconds."""
    seconds = []
    for _ in range(3):
        start = time.process_time()
        gdiv.invert_network(velocity).compute()
        seconds.append(time.process_time() - start)
    return min(seconds)


def main():
    """Print the times and their ratio for both networks; return 1 if a ratio is too large."""
    ratios = []
    for pairing in (pair_neighbours, pair_summers):
        velocities = [make_velocity(*pairing(scenes)) for scenes in SCENES]
        few, many = map(measure, velocities)
        ratios.append(many / few)
        counts = " and ".join(str(each.sizes["pair"]) for each in velocities)
        print(f"{pairing.__name__}: {counts} pairs, {few:.2f} and {many:.2f} s, {many / few:.0f} x")
    return int(max(ratios) > MAX_RATIO)


if __name__ == "__main__":
    with dask.config.set(scheduler="synchronous"):
        sys.exit(main())
