"""Register pairs of scenes on stable ground."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from twin_scenes import true_displacement

from gdiv.pixels.textures import fractal_texture
from gdiv.scenes import pair_registration, pairs
from gdiv.twin.truth import read_truth


@pytest.mark.slow
def test_register_pairs_recovers_the_misregistration(twin, twin_cube, glacier, twin_folder):
    """Compare all pairs of both season pairs with the true mis-registration."""
    truth = read_truth(twin_folder)
    chosen = [
        pairs.choose_pairs(twin["table"], glacier, years) for years in ([2020, 2021], [2021, 2022])
    ]
    table = pair_registration.register_pairs(
        twin_cube, pd.concat(chosen, ignore_index=True), twin["masks"]
    )
    registered = table[table.blocks >= pair_registration.MIN_BLOCKS]
    stable = twin["masks"].stable.values
    true_shift = np.array(
        [
            [np.median(part[stable]) for part in true_displacement(truth, *pair)]
            for pair in zip(registered.reference, registered.secondary, strict=True)
        ]
    )
    assert len(registered) >= 8
    # The frame has 220 rows and jitter correlates over 40, so only a few blocks are independent.
    error = registered[["shift_x", "shift_y"]].to_numpy() - true_shift
    assert np.sqrt(np.mean(error**2)) < 0.15
    assert np.sqrt(np.mean(error**2)) < 0.6 * np.sqrt(np.mean(true_shift**2))
    assert registered.before.median() > 1.5 * registered.shift_spread.median()


def test_unregistrable_or_cloudy_pairs_are_dropped_with_a_reason(twin, twin_cube, glacier):
    table = pairs.choose_pairs(twin["table"], glacier, [2020, 2021])
    ids, reflectance = twin_cube.scene.values.tolist(), twin_cube.reflectance.values.copy()
    cloudy, distorted = table.reference.iloc[0], table.secondary.iloc[-1]
    reflectance[ids.index(cloudy)][twin["masks"].glacier.values] = np.nan
    rows = np.arange(reflectance.shape[1])
    wavy = (rows + 3 * np.sin(rows / 25)).round().astype(int).clip(0, rows[-1])
    reflectance[ids.index(distorted)] = reflectance[ids.index(distorted)][wavy]
    degraded = twin_cube.assign(reflectance=(twin_cube.reflectance.dims, reflectance))
    reasons = pair_registration.register_pairs(degraded, table, twin["masks"])
    of_cloudy = reasons[reasons.reference == cloudy].reason
    assert of_cloudy.str.contains("only 0% of the glacier has data").all()
    rest = reasons[
        (reasons.secondary == distorted) & (reasons.reference != cloudy) & (reasons.blocks >= 4)
    ]
    assert len(rest) and rest.reason.str.contains("the shifts on stable ground have a spread").all()
    nothing = degraded.assign(reflectance=degraded.reflectance * np.nan)
    kept = pair_registration.register_pairs(nothing, table, twin["masks"], keep_best=True)
    assert list(kept.registered_on[kept.verdict == "use"]) == ["nothing"]
    with pytest.raises(ValueError, match=r"none of .*only 0%.*check the outline"):
        pair_registration.register_pairs(nothing, table, twin["masks"])


def test_ground_near_snow_in_either_scene_is_not_stable():
    """Lines of snow in one scene are so close that their margins cover all ground."""
    images = np.stack([fractal_texture(128, 1.2, seed=0)] * 2)
    snow = np.zeros(images.shape, bool)
    snow[1, :, ::7] = True
    data = xr.Dataset(
        {"reflectance": (("scene", "y", "x"), images), "snow": (("scene", "y", "x"), snow)},
        {
            "scene": ["a", "b"],
            "time": ("scene", np.array(["2020-08-01", "2021-08-01"], "datetime64[ns]")),
            "season_year": ("scene", [2020, 2021]),
        },
    )
    everywhere = ("y", "x"), np.ones((128, 128), bool)
    masks = xr.Dataset({"glacier": everywhere, "stable": everywhere})
    table = pd.DataFrame({"reference": ["a"], "secondary": ["b"]})
    assert pair_registration.register_pairs(data, table, masks, aligned=True).blocks[0] == 0
    bare = data.assign(snow=data.snow & False)
    assert pair_registration.register_pairs(bare, table, masks).blocks[0] == 9


@pytest.mark.slow
def test_without_stable_ground_shifts_come_from_the_pair_network(
    twin, twin_cube, glacier, twin_folder
):
    table = pairs.choose_pairs(twin["table"], glacier, [2021, 2022])
    # Treat stable ground as slow ice, and leave no ground marked as stable.
    masks = twin["masks"].assign(glacier=twin["masks"].stable, stable=twin["masks"].stable & False)
    registered = pair_registration.register_pairs(twin_cube, table, masks)
    assert set(registered.registered_on) == {"pair network"}
    truth = read_truth(twin_folder)
    stable = twin["masks"].stable.values
    true_shift = np.array(
        [
            [np.median(part[stable]) for part in true_displacement(truth, *pair)]
            for pair in zip(registered.reference, registered.secondary, strict=True)
        ]
    )
    # A shift common to all pairs of two seasons cannot be distinguished from motion.
    error = registered[["shift_x", "shift_y"]].to_numpy() - true_shift
    scatter = np.sqrt(np.mean((error - error.mean(0)) ** 2))
    assert scatter < 0.6 * np.sqrt(np.mean((true_shift - true_shift.mean(0)) ** 2))
