"""Change one choice at a time, in the paper's solver and in RAFT hybrid's mosaic: notebook 08."""

from collections.abc import Mapping

import pandas as pd
import xarray as xr

from gdiv import figures
from gdiv.imagery.masks import around_ice
from gdiv.images.arrays import Mask
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth
from gdiv.validation.comparison import compare_all_with_stakes
from gdiv.validation.mosaics import compare_errors, compare_with_truth, true_mosaic
from gdiv.validation.pairs import subsample_pairs
from gdiv.validation.stakes import score_matchers
from gdiv.velocity import chain
from gdiv.velocity.mosaic import combine_pairs, to_velocity

#: Pixels of the regular sample on which mosaics are compared, to save time.
PIXELS = 60_000
TRUTH = "the truth"


def vary_choices(study: Study, sample: int) -> None:
    """Score the variants; those of the paper's solver match a `sample` of the pairs."""
    masks = study.open("masks").load()
    truth = read_truth(study.companions, masks)
    _score_steps(study, _vary_steps(study, masks, sample), truth, masks.glacier.values)

    every = max(1, round((masks.glacier.size / PIXELS) ** 0.5))
    matched = study.open("displacement-raft").thin(y=every, x=every).load()
    ice = masks.glacier.values[::every, ::every]
    reference, against = combine_pairs(to_velocity(matched)), "the mosaic of all pairs"
    if truth is not None:
        reference, against = true_mosaic(reference, truth).thin(y=every, x=every), TRUTH
    _vary_pairs(study, matched, reference, ice, against)
    _vary_filters(study, matched, reference, ice, against)


def _at_stakes(study: Study, maps: Mapping[str, xr.Dataset]) -> pd.DataFrame:
    year, crs = study.glacier.years.validation[-1], study.glacier.crs
    return score_matchers(compare_all_with_stakes(maps, study.stakes(), year, crs)).reindex(maps)


def _vary_steps(study: Study, masks: xr.Dataset, sample: int) -> dict[str, xr.Dataset]:
    """Map the same few pairs with each step exchanged; a gap counts as no motion."""
    usual = study.profile.chain
    others = {
        "filter": "none" if usual.filter != "none" else "sobel",
        "mask": "after" if usual.mask != "after" else "before",
        "registration": not usual.registration,
        "labels": "robust" if usual.labels != "robust" else "paper",
    }
    if study.glacier.pairing.rule != "interval":
        others["composites"] = not usual.composites
    cube = study.open("cube").assign(stable=masks.stable)
    ice, stable = masks.glacier.values, masks.stable.values
    clear = chain.screen_pairs(cube, ice, study.open("pairs").query("set == 'validation'"), usual)
    few = clear.sample(min(max(sample, 1), len(clear)), random_state=0).sort_index()
    changes = {f"{step}, {value}".lower(): {step: value} for step, value in others.items()}
    maps = {}
    for name, change in {"as chosen": {}, **changes}.items():
        steps = usual.model_copy(update=change)
        images = chain.prepare_images(cube, ice, steps)
        labelled = chain.label_pairs(images, few, stable, steps, around_ice(ice, stable))
        maps[name] = chain.average_pairs(labelled, steps).compute().fillna(0)
    first = maps["as chosen"]
    return maps | {"zero": first.assign({name: 0 * first[name] for name in ("vx", "vy", "v")})}


def _score_steps(
    study: Study, maps: dict[str, xr.Dataset], truth: xr.Dataset | None, ice: Mask
) -> None:
    effects = _at_stakes(study, maps).filter(regex="^misfit")
    if truth is not None:
        true = true_mosaic(maps["as chosen"], truth)
        for name, each in maps.items():
            effects.loc[name, "rmse"] = compare_with_truth(each, true, ice)["rmse"]
            interval = compare_errors(each, maps["as chosen"], true, ice)
            effects.loc[name, ["change", "change_low", "change_high"]] = interval
    study.save("steps", effects.reset_index(names="variant"))
    study.record_rows("steps", effects)


def _vary_pairs(
    study: Study, matched: xr.Dataset, reference: xr.Dataset, ice: Mask, against: str
) -> None:
    total = matched.sizes["pair"]
    counts = sorted({count for count in (1, 2, 4, 8, total) if count <= total})
    fewer = subsample_pairs(to_velocity(matched), reference, ice, counts, seed=study.profile.seed)
    study.save("fewer-pairs", fewer)
    robust = fewer[fewer.mosaic == "robust"].rmse
    if total > 1:
        study.figure("fewer-pairs", figures.plot_subsampling(fewer, against))
        study.record("choices.one_pair", robust.iloc[0], against=against)
    if against == TRUTH:
        study.record("choices.all_pairs", robust.iloc[-1], against=against, count=str(total))


def _vary_filters(
    study: Study, matched: xr.Dataset, reference: xr.Dataset, ice: Mask, against: str
) -> None:
    shifted = matched.assign(u=matched.u + matched.shift_x, v=matched.v + matched.shift_y)
    variants = {"default": to_velocity(matched), "shift not subtracted": to_velocity(shifted)}
    for quality in (0.0, 0.5, 0.7):
        variants[f"minimum quality {quality}"] = to_velocity(matched, quality, 0.5)
    variants["no limit of the error"] = to_velocity(matched, max_error=None)
    variants["no filter"] = to_velocity(matched, min_quality=0, max_error=None)
    mosaics = {name: combine_pairs(variant) for name, variant in variants.items()}
    rows = [compare_with_truth(each, reference, ice) for each in mosaics.values()]
    choices = pd.DataFrame(rows, list(mosaics))
    choices["valid"] = [each.v.notnull().values[ice].mean() for each in mosaics.values()]
    study.save("choices", choices.reset_index(names="variant"))
    shown = "no filter", "default", "minimum quality 0.7"
    speeds = {name: mosaics[name].v.where(ice).values for name in shown}
    study.figure("filters", figures.plot_speeds(speeds, matched, study.speed_limit()))

    study.record("choices.unregistered", choices.rmse["shift not subtracted"], against=against)
    if against == TRUTH:
        study.record("choices.default", choices.rmse["default"], against=against)
        both = mosaics["shift not subtracted"], mosaics["default"]
        study.record_range("choices.registration", *compare_errors(*both, reference, ice))
    misfit = _at_stakes(study, mosaics).reindex(columns=["misfit"]).misfit
    study.record("choices.valid", choices.valid["default"])
    study.record("choices.stakes", misfit["default"])
    study.record("choices.stakes_unfiltered", misfit["no filter"])
