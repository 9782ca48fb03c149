"""The scores that need no survey."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from scipy import ndimage

from gdiv import hold_out, make_false_glacier, score_on_unseen

SUMMERS = pd.to_datetime(
    [f"{year}-{day}" for year in (2019, 2020, 2021) for day in ("07-20", "09-01")]
)
#: Velocity of the ice, m/yr: three pixels to the east, and two to the south.
EAST, NORTH = 30.0, -20.0


def make_scenes(dates=SUMMERS, staying=1.5, shift=0.0, side=192):
    """Ice in the western third, with a stronger pattern that stays; the first summer is shifted."""
    rng = np.random.default_rng(0)
    moving, still = ndimage.gaussian_filter(
        rng.normal(size=(2, side, side)), (0, 1, 1), mode="wrap"
    )
    ice = np.tile(np.arange(side) < side // 3, (side, 1))
    images = []
    for date in dates:
        years = (date - dates[0]).days / 365.25
        carried = ndimage.shift(moving, (-NORTH * years / 10, EAST * years / 10), mode="grid-wrap")
        image = np.where(ice, carried, 0) + staying * still + 0.1 * rng.normal(size=ice.shape)
        images.append(ndimage.shift(image, shift * (date.year == dates[0].year), mode="grid-wrap"))
    grid = {"y": -10.0 * np.arange(side), "x": 10.0 * np.arange(side)}
    times = {"time": ("scene", dates), "season_year": ("scene", dates.year)}
    reflectance = ("scene", "band", "y", "x"), 5 + np.float32(images)[:, None]
    masks = xr.Dataset({"glacier": (("y", "x"), ice), "stable": (("y", "x"), ~ice)}, grid)
    return xr.Dataset({"reflectance": reflectance}, grid | times), masks


def scaled(masks, factor):
    ones = xr.ones_like(masks.glacier, float)
    return xr.Dataset({"vx": factor * EAST * ones, "vy": factor * NORTH * ones})


def score(cube, masks, **maps):
    return score_on_unseen(maps, cube, masks, hold_out(cube))


def test_the_true_motion_wins_although_a_stronger_pattern_stays():
    cube, masks = make_scenes()
    factors = {"true": 1, "slow": 0.7, "fast": 1.3, "reversed": -1}
    scores = score(cube, masks, **{name: scaled(masks, each) for name, each in factors.items()})
    assert scores["true"] > 0.35
    assert (scores["true"] > scores.drop("true") + 0.1).all()
    assert scores["zero"] < 0.1


def test_a_gap_counts_as_no_motion():
    cube, masks = make_scenes()
    true = scaled(masks, 1)
    scores = score(cube, masks, true=true, half=true.where(true.y > -960), none=true.where(False))
    assert scores["none"] == scores["zero"]
    assert scores["half"] < 0.7 * scores["true"]


def test_a_shift_of_the_unseen_summer_is_removed_on_stable_ground():
    scores = [
        score(cube, masks, true=scaled(masks, 1))["true"]
        for cube, masks in (make_scenes(), make_scenes(shift=1.0))
    ]
    assert scores[1] == pytest.approx(scores[0], abs=0.05)


@pytest.mark.parametrize(
    ("dates", "held"), [(SUMMERS, 2), (SUMMERS[:4], 1), (SUMMERS[:3], 1), (SUMMERS[:2], 0)]
)
def test_the_first_summer_is_held_out_or_else_the_first_dates(dates, held):
    cube, _ = make_scenes(dates, side=16)
    assert hold_out(cube).values.tolist() == [True] * held + [False] * (len(dates) - held)


def test_a_false_glacier_lies_on_stable_ground_with_data():
    cube, masks = make_scenes()
    false = make_false_glacier(cube, masks)
    assert masks.stable.sel(y=false.y, x=false.x).values[false.glacier | false.stable].all()
    assert false.glacier.sum() > 1500
    assert not (ndimage.binary_dilation(false.glacier, iterations=9) & false.stable).any()
    assert make_false_glacier(cube.where(masks.glacier), masks) is None
