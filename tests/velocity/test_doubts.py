"""Doubts about a pair reach its flags, mosaics, maps and summaries."""

import json
from contextlib import nullcontext

import numpy as np
import pytest
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox
from real_sets import need_set
from velocity_fields import make_displacement, make_pair_table

import gdiv
from gdiv.command import main
from gdiv.figures import plot_speed_map
from gdiv.images.textures import fractal_texture
from gdiv.study.summary import summarise_run
from gdiv.velocity.flags import FLAGS, has_flag, share_flagged
from gdiv.velocity.mosaic import combine_displacements

GRID = GeoBox((160, 160), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")


def match(orbits, ground):
    """Velocity of a pair with the given orbits, and stable ground everywhere or nowhere."""
    texture = fractal_texture(200, 1.3, seed=0)
    dates = ("2020-08-01", "2021-08-01")
    pair = gdiv.open_pair(texture[:160, 1:161], texture[:160, :160], geobox=GRID, dates=dates)
    pair["stable"] = xr.full_like(pair.reference, ground, bool)
    flagged = orbits == "108 65" or not ground
    with pytest.warns(UserWarning, match="flags == 0 selects none") if flagged else nullcontext():
        return gdiv.velocity_from_pair(pair.assign_attrs(relative_orbits=orbits), "dis")


def test_released_flags_keep_their_bits():
    released = "no_vector few_pairs pairs_disagree uncertain outside_outline against_slope"
    assert [FLAGS[name] for name in released.split()] == [1, 2, 4, 8, 16, 32]


@pytest.mark.parametrize(
    ("orbits", "ground", "doubts"),
    [
        ("108 108", True, []),
        ("108 unknown", True, []),
        ("108 65", True, ["other orbit"]),
        ("108 65", False, ["unregistered", "other orbit"]),
    ],
)
def test_a_pair_is_flagged_and_its_map_has_a_legend(orbits, ground, doubts):
    velocity = match(orbits, ground)
    figure = plot_speed_map(velocity)
    labels = [text.get_text() for legend in figure.legends for text in legend.get_texts()]
    assert labels == [f"100 % {doubt}" for doubt in doubts]
    hatched = [each for each in figure.axes[0].collections if any(getattr(each, "hatches", []))]
    assert len(hatched) == len(doubts)
    assert 340 <= np.median(figure.axes[0].get_xticks()) <= 342


def test_a_mosaic_is_flagged_where_a_doubtful_pair_contributes():
    doubtful = match("108 65", False)
    west = doubtful.x < doubtful.x[80]
    mosaic = gdiv.combine_pairs([match("108 108", True), doubtful.where(west)])
    flags = gdiv.add_errors(mosaic)["flags"]
    for name in ("unregistered", "other_orbit"):
        assert (has_flag(flags, name) == (doubtful.vx.notnull() & west)).all()


@pytest.mark.parametrize(
    ("registered_on", "orbits", "shares"),
    [
        ("stable ground", [108, 108], [0, 0]),
        ("pair network", [108, 0], [1, 0]),
        ("stable ground", [108, 65], [0, 1]),
        ("nothing", [108, 65], [1, 1]),
    ],
)
def test_the_pairs_of_a_study_pass_their_doubts_on(registered_on, orbits, shares):
    images = np.stack([fractal_texture(64, 1.3, seed=0)] * 2)
    axes = ("scene", "y", "x")
    cube = xr.Dataset(
        {"reflectance": (axes, images), "snow": (axes, np.zeros(images.shape, bool))},
        coords={"scene": ["a", "b"], "orbit": ("scene", orbits)},
        attrs={"spacing": 10.0},
    )
    pairs = make_pair_table(0, 0).assign(registered_on=registered_on)
    matched = gdiv.match_pairs(cube, pairs, np.zeros((64, 64), bool), "dis")
    found = share_flagged(gdiv.add_errors(combine_displacements(matched)))
    assert [found["unregistered"], found["other_orbit"]] == shares


def test_a_gap_in_a_mosaic_names_the_limit_of_the_error_as_its_cause():
    matched = make_displacement(2, 0, size=3)
    matched["match_error"] = 0 * matched.u
    matched.match_error[:, 0] = matched.match_error[0, 1] = 0.8
    matched.quality[:, 2] = 0
    flags = gdiv.add_errors(combine_displacements(matched))["flags"][:, 0]
    assert has_flag(flags, "no_vector").values.tolist() == [True, False, True]
    assert has_flag(flags, "large_error").values.tolist() == [True, False, False]


def test_the_summary_of_a_run_counts_doubts_and_unknown_orbits():
    values = {"unregistered": 1.0, "other_orbit": 0.0, "uncertain": 0.3, "unknown_orbits": 4}
    claims = {f"product.{key}": {"value": value} for key, value in values.items()}
    text = summarise_run(gdiv.load_published() | claims)
    assert "in doubt: 100 % unregistered, 30 % uncertain" in text
    assert "Unknown orbit of 4 scenes" in text


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the images are from", "ignore:stable ground could not")
def test_real_scenes_of_two_orbits_without_ground_are_flagged(tmp_path, capsys):
    folder = need_set("swiss/zmutt")
    images = [str(folder / f"{date}.tif") for date in ("2017-09-07", "2018-09-19")]
    options = ["--outline", str(folder / "outline.geojson"), "--matcher", "dis"]
    assert main(["pair", *images, *options, "-o", str(tmp_path)]) == 0
    assert "100 % unregistered, 100 % other orbit" in capsys.readouterr().out
    summary = json.loads((tmp_path / "summary.json").read_text())
    assert summary["relative_orbits"] == ["108", "65"] and summary["flagged"]["other_orbit"] == 1
