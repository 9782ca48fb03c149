"""Snow, cloud and shadow in scenes without a classification."""

import numpy as np
import pandas as pd
import pytest
import rasterio
from real_sets import need_set
from scipy import ndimage

from gdiv.pixels.textures import fractal_texture
from gdiv.scenes.clearest import judge_appearance, sample_glacier

SIDE = 96


def make_stack():
    """Synthetic scenes: five clear ones, then one each with snow, cloud, shadow and a gap."""
    rng = np.random.default_rng(0)
    texture = fractal_texture(SIDE, 1.2, seed=0)
    ice = 0.3 * np.exp(0.1 * (texture - texture.mean()) / texture.std())
    stack = ice * rng.uniform(0.85, 1.15, (9, 1, 1)) + rng.normal(0, 0.003, (9, SIDE, SIDE))
    half = np.s_[: SIDE // 2]
    lumps = ndimage.gaussian_filter(rng.normal(size=(SIDE, SIDE)), 2)
    stack[5, half] = 0.8
    stack[6, half] *= np.exp(0.2 * lumps / lumps.std())[half]
    stack[7, half] *= 0.2
    stack[8, half] = np.nan
    return stack.astype(np.float32)


@pytest.mark.slow
@pytest.mark.parametrize("unit", [1, 10_000])
def test_each_kind_of_loss_is_found_and_named(unit):
    *clear, snow, cloud, shadow, gap = judge_appearance(list(unit * make_stack()), range(200, 209))
    assert min(scene.clear for scene in clear) > 0.97
    found = [snow.fresh_snow, cloud.cloud, shadow.shadow, gap.clear]
    assert found == pytest.approx([0.5] * 4, abs=0.08)
    assert gap[1:] == (0, 0, 0)


def test_too_few_scenes_and_values_that_are_no_brightness_are_not_judged():
    stack = make_stack()
    assert judge_appearance(list(stack[:2]), [200, 201]) is None
    assert judge_appearance(list(10 * np.log10(stack[:5])), range(5)) is None


def test_the_sample_of_a_large_glacier_is_small():
    ice = np.zeros((3000, 3000), bool)
    ice[500:2500, 500:2500] = True
    sample = sample_glacier(np.where(ice, 1.0, 2.0), ice)
    assert 50_000 < sample.size <= 100_000 and (sample == 1).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("site", "clear", "obscured"),
    [  # model-labelled from quick looks
        ("oberer-grindelwald", "2017-08-15", {"2016-10-29": "shadow"}),
        ("brenay", "2016-09-02", {"2016-09-22": "fresh_snow", "2017-08-13": "cloud"}),
        ("rhone", "2016-09-02", {"2018-06-24": "fresh_snow", "2018-09-17": "cloud"}),
    ],
)
def test_real_scenes(site, clear, obscured):
    images = {}
    for path in sorted(need_set(f"swiss/{site}").glob("*.tif")):
        with rasterio.open(path) as file:
            images[path.stem] = file.read(3)[::4, ::4]
    samples = [sample_glacier(image, images[clear] > 0) for image in images.values()]
    judged = judge_appearance(samples, pd.DatetimeIndex(list(images)).dayofyear)
    table = pd.DataFrame(judged, index=list(images))
    assert table.clear[clear] > 0.9 and (table.clear[list(obscured)] < 0.7).all()
    assert table.drop(columns="clear").idxmax(axis=1)[list(obscured)].to_dict() == obscured
