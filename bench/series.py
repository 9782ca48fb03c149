"""Check the errors of `velocity.gdiv.series` on synthetic ice that is steady, slows or surges.

``python bench/series.py`` takes about 20 minutes of one core; ``python bench/series.py 24`` uses
fewer tongues. No setting was chosen on these seeds.
"""

import sys
import warnings
from dataclasses import asdict, dataclass, replace
from itertools import combinations
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from scoring import print_table
from tongues import Tongue, draw_tongue

import gdiv
from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.maps.flags import is_trusted

FIRST_SEED = 3000
TONGUES = 120
#: Kinds of change, in turn. Half of the tongues are steady, since false alarms are rare.
KINDS = ("steady", "slowing", "steady", "snout", "steady", "surge")
#: Points, areas and gates of each tongue, and half the length of an area along the valley, m.
PLACES = 4
REACH = 300


@dataclass(frozen=True)
class SlowingSnout(Tongue):
    """A tongue whose lower half slows by a part of its speed each year."""

    snout: float = 0.0

    def carry(self, points: Any, years: float, start: float = 0.0) -> Any:
        """Follow the ice in steps, each at the pace of its middle."""
        steps = max(int(np.ceil(abs(years) / 2)), 1)
        step = years / steps
        for time in start + (np.arange(steps) + 0.5) * step:
            along, _ = self._to_valley(super().carry(points, step / 2))
            slope = self.snout * (1 + np.tanh(along / 40)) / 2
            points = super().carry(points, step * (1 + slope * (time - self.summers / 2)))
        return points


def draw_case(seed: int) -> tuple[str, Tongue]:
    """Draw three to six summers of three to six scenes, with stable ground or without."""
    rng, kind = np.random.default_rng([seed, 6]), KINDS[seed % len(KINDS)]
    tongue = replace(
        draw_tongue(8 * seed),
        summers=int(rng.integers(3, 7)),
        scenes=int(rng.integers(3, 7)),
        speed=rng.uniform(1.5, 7),
        half_width=rng.uniform(18, 45),
        life=rng.uniform(1.5, 6),
        icefall=0.0,
        pixel=10.0,
    )
    changed = {
        "slowing": replace(tongue, trend=rng.uniform(-0.1, -0.01)),
        "snout": SlowingSnout(**asdict(tongue), snout=rng.uniform(-0.12, -0.02)),
        "surge": replace(tongue, surge=rng.uniform(3, 6), speed=rng.uniform(1.5, 3), summers=6),
    }
    return kind, changed.get(kind, tongue)


def choose_places(velocity: xr.Dataset, seed: int) -> gpd.GeoSeries:
    """Draw points on the trusted ice, each with the reach and the gate through it."""
    pixels = np.argwhere(is_trusted(velocity["flags"]))
    rows, columns = np.random.default_rng(seed).choice(pixels, PLACES).T
    south, north = velocity.y.values[[-1, 0]]
    shapes = []
    for x, y in zip(velocity.x.values[columns], velocity.y.values[rows], strict=True):
        reach = shapely.box(x - REACH, south, x + REACH, north)
        shapes += [shapely.Point(x, y), reach, shapely.LineString([(x, south), (x, north)])]
    return gpd.GeoSeries(shapes, crs=velocity.rio.crs)


def true_years(tongue: Tongue, annual: xr.Dataset) -> xr.Dataset:
    """Put the true vectors on the ice that the stack trusts in some year."""
    lengths = (annual.end - annual.start).values / np.timedelta64(1, "D") / DAYS_PER_YEAR
    starts = pd.DatetimeIndex(annual.start.values)
    vx, vy = np.stack([tongue.truth(*each) for each in zip(lengths, starts, strict=True)], 1)
    flags = annual["flags"].where(~is_trusted(annual["flags"]).any(0), 0)
    return annual.assign(vx=annual.vx.copy(data=vx), vy=annual.vy.copy(data=vy), flags=flags)


def score_case(seed: int) -> list[dict[str, Any]]:
    """Make one row for each place of a tongue; none if the stack has no result."""
    kind, tongue = draw_case(seed)
    velocity = gdiv.velocity_from_stack(tongue.render())
    if velocity.attrs["verdict"]:
        return []
    annual, rows = gdiv.annual_velocity(velocity), []
    for where in (None, choose_places(velocity, seed)):
        table = annual.gdiv.series(where)
        table["miss"] = table.value - true_years(tongue, annual).gdiv.series(where).value
        for name, own in table.groupby("name"):
            years = own.dropna(subset="miss").itertuples()
            scores = [
                (later.miss - earlier.miss) / np.hypot(earlier.change_error, later.change_error)
                for earlier, later in combinations(years, 2)
            ]
            row = {"ice": kind, "place": name if where is None else own.kind.iloc[0], "seed": seed}
            row["gaps"] = own.value.isna().mean()
            if scores:
                row["within 2 sigma"] = np.mean(np.abs(scores) <= 2)
                row["within 1 sigma"] = np.mean(np.abs(scores) <= 1)
                row["called changed"] = float(own.significant.iloc[0])
            rows.append(row)
    return rows


def main(count: int = TONGUES) -> None:
    """Print the shares, in per cent, of the changes between any two years and of the places."""
    warnings.simplefilter("ignore")
    rows = []
    for number in range(count):
        rows += score_case(FIRST_SEED + number)
        print(f"{number + 1} of {count} tongues", end="\r", file=sys.stderr)
    table = pd.DataFrame(rows)
    for keys in (["ice", "place"], ["ice"]):
        groups = table.groupby(keys)
        shares = 100 * groups.mean(numeric_only=True).drop(columns="seed")
        shares = shares.round().astype("Int64").assign(tongues=groups.seed.nunique())
        print_table(f"Shares by {' and '.join(keys)}, %", shares)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
