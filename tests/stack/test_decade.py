"""Long records: a large slowdown, slow ice, a short reach, and scenes that displace the ice."""

import warnings
from dataclasses import dataclass

import numpy as np
import pandas as pd
import pytest
import shapely
from real_sets import need_set
from scipy import ndimage

import gdiv
from bench.tongues import Tongue
from gdiv.checks.stake_comparison import resurveyed, score_stakes
from gdiv.maps.flags import is_trusted

pytestmark = pytest.mark.slow


def solve(cube, method=gdiv.velocity_from_stack):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return method(cube)


def displace_ice(cube, scenes, pixels):
    """Show the ice of some scenes further east, as another terrain model does."""
    ice = cube.glacier.values
    rows, columns = np.indices(ice.shape)
    sources = [rows, columns - ndimage.gaussian_filter(pixels * ice.astype(float), 4)]
    for scene in np.flatnonzero(scenes):
        image = cube.reflectance[scene]
        cube.reflectance[scene] = ndimage.map_coordinates(image, sources, mode="nearest")
    return cube


def test_the_slowdown_of_the_rhone_glacier_is_that_of_its_stakes():
    folder = need_set("decade/rhone")
    with pytest.warns(UserWarning, match="listed twice"):
        table = gdiv.compare_with_stakes(solve(gdiv.open_stack(folder)), folder / "stakes.csv")
    scores = score_stakes(table)
    assert scores["compared"] >= 55 and scores["vector_misfit"] < 3
    rows = resurveyed(table)
    columns = rows[["year", "measured", "estimated"]].astype(float)
    trends = (centred := columns - columns.groupby(rows.name).transform("mean")).year @ centred
    assert trends.estimated / trends.measured == pytest.approx(1, abs=0.2)


def test_ice_of_half_a_pixel_a_year_does_not_read_too_fast():
    tongue = Tongue(seed=2, speed=0.5, standing=0.3, snow=0, scenes=4, noise=0.7)
    velocity, true = solve(cube := tongue.render()), np.hypot(*tongue.truth(1))
    ice = cube.glacier.values
    assert np.nanmean(velocity.v.values[ice]) / true[ice].mean() == pytest.approx(1, abs=0.2)


@dataclass(frozen=True)
class SlowingReach(Tongue):
    """The middle 300 m lose 15 % of their speed each year."""

    def carry(self, points, years, start=0.0):
        for time in start + (np.arange(8) + 0.5) * years / 8:
            share = np.exp(-((self._to_valley(points)[0] / 15) ** 4))
            points = super().carry(points, years / 8 * (1 - 0.15 * share * (time - 2.6)))
        return points


def test_the_error_of_a_short_reach_covers_its_change():
    tongue = SlowingReach(speed=3, angle=0, snow=0, noise=0.3, standing=0.5, scenes=3, life=20)
    velocity = solve(tongue.render())
    rows, columns = np.s_[54:74], np.s_[80:96]
    early, late = (
        np.hypot(*tongue.truth(1, pd.Timestamp(year, 8, 14)))[rows, columns].mean()
        for year in (2017, 2019)
    )
    x, y = velocity.x.values[columns], velocity.y.values[rows]
    found = velocity.gdiv.series(shapely.box(x[0], y[-1], x[-1], y[0])).iloc[0]
    true = (late - early) / 2
    assert found.trend < 0.6 * true and abs(found.trend - true) < 3 * found.trend_error


def across_2021(summers, scenes):
    cube = Tongue(snow=0, speed=3, noise=0.3, summers=summers, scenes=scenes, angle=0).render()
    cube = cube.assign_coords(time=cube.time + pd.Timedelta(1096, "D"), orbit=108)
    return cube, displace_ice(cube.copy(deep=True), cube.time.dt.year.values >= 2021, 0.8)


def test_an_unstated_change_of_the_terrain_model_is_no_change_of_speed():
    plain, displaced = (gdiv.annual_velocity(solve(each)) for each in across_2021(3, 3))
    assert not displaced.gdiv.series().significant.any()
    year = displaced.sel(year=2021)
    false = (year.vx - plain.vx.sel(year=2021)).where(is_trusted(year["flags"]))
    assert false.median() > 4 and (false / year.vx_error).quantile(0.95) < 3


def test_only_a_pair_that_may_cross_that_change_gets_its_error():
    pair = across_2021(2, 1)[0]
    cubes = pair, pair.assign_coords(baseline="05.00"), pair.assign_coords(baseline="")
    unknown, stated, empty = (
        solve(each, gdiv.velocity_from_pair).vx_error.where(pair.glacier).median() for each in cubes
    )
    assert unknown == empty and np.sqrt(unknown**2 - stated**2) == pytest.approx(4, abs=1)


@pytest.mark.parametrize("years", [(2023,), (2023, 2024)], ids=["one scene", "later scenes"])
def test_scenes_that_displace_the_ice_by_two_pixels_are_no_surge(years):
    cube = Tongue(snow=0, speed=1.5, noise=0.3, standing=0.3, summers=8, scenes=1, life=10).render()
    cube = cube.assign_coords(orbit=108)
    velocity = solve(displace_ice(cube, np.isin(cube.time.dt.year, years), 1.9))
    assert "surge" not in velocity.notes and not velocity.change.startswith("not steady")
