"""The other matchers on single pairs: notebooks 03 and 05."""

from dataclasses import replace

import numpy as np
import pandas as pd
import xarray as xr

from gdiv import figures
from gdiv.flow.horn_schunck.settings import QUADRATIC
from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.imagery.masks import around_ice, ice_window
from gdiv.study.published import CHAIN
from gdiv.study.study import Study
from gdiv.twin.truth import match_perfectly, read_truth, true_pairs
from gdiv.validation.benchmark.suite import load_case
from gdiv.validation.comparison import ERRORS
from gdiv.validation.pairs import score_pairs
from gdiv.velocity import chain
from gdiv.velocity.displacement import match_pairs, summarise_pairs
from gdiv.velocity.filters import remove_stripes, track_azimuth
from gdiv.velocity.mosaic import combine_displacements, speed

#: The solvers whose labels are compared, and the step between their pairs.
SOLVERS = {
    "paper": "the labels",
    "robust": "robust, local contrast",
    "quadratic": "quadratic, local contrast",
    "brightness": "quadratic, brightness",
    "sobel": "quadratic, Sobel",
}
EVERY = 4


def _pairs_of(study: Study, name: str) -> pd.DataFrame:
    pairs = study.open("pairs")
    return pairs[pairs.set == name].reset_index(drop=True)


def _draw_label(study: Study, near: xr.Dataset, pair: int) -> None:
    """Draw one of the paper's labels on a part of the cube."""
    labels = study.open("paper-labels").sel(x=near.x, y=near.y)
    label = labels.isel(pair=min(pair, labels.sizes["pair"] - 1)).load()
    first = near.reflectance[abs(near.time.values - label.reference_date.values).argmin()]
    limit = np.nanpercentile(np.hypot(label.u, label.v), 99.5) or 1
    study.figure("label", figures.plot_pair(label, first.values, limit))


def label_robustly(study: Study, pair: int) -> None:
    """Match the training pairs with the robust Horn-Schunck, and compare five solvers."""
    cube, masks = study.open("cube"), study.open("masks").load()
    ice, stable = masks.glacier.values, masks.stable.values
    inputs = cube, _pairs_of(study, "train"), stable, "horn-schunck"
    matched = match_pairs(*inputs, within=around_ice(ice, stable), check_consistency=True)
    study.save("labels", matched)
    _draw_label(study, cube.isel(ice_window(ice)), pair)
    robust = study.open("labels")
    summary = summarise_pairs(robust, ice)
    scores = score_pairs(robust, true_pairs(read_truth(study.companions, cube), robust), ice)
    study.record_range("labels.error", scores["error"], scores["error_low"], scores["error_high"])
    study.record("labels.along", 100 * scores["along"])
    study.record("labels.bias", scores["bias"])
    study.record("labels.stable_ground", scores["nmad"])
    study.record("labels.trusted", summary.trusted.mean())
    study.record("labels.motion", summary.median_px.median())
    window = ice_window(ice)
    _compare_solvers(study, cube.isel(window), masks.isel(window), robust.isel(window), pair)
    _draw_narrow_ice(study)


def _compare_solvers(
    study: Study, cube: xr.Dataset, masks: xr.Dataset, robust: xr.Dataset, pair: int
) -> None:
    ice, stable, train = masks.glacier.values, masks.stable.values, _pairs_of(study, "train")
    shown = train.iloc[[min(pair, len(train) - 1)]]
    one = match_pairs(cube, shown, stable, "horn-schunck", check_consistency=True).load()
    study.record("labels.back", float(one.residual.where(masks.glacier).mean()))
    if (truth := read_truth(study.companions, cube)) is None:
        return
    few, single = train.iloc[::EVERY], study.profile.chain.model_copy(update={"composites": False})
    paper = chain.label_pairs(chain.prepare_images(cube, ice, single), few, stable, single).load()
    matched = {"paper": paper, "robust": robust.thin(pair=EVERY)}
    quadratic = {
        "quadratic": QUADRATIC,
        "brightness": replace(QUADRATIC, feature="brightness", weight=2),
        "sobel": replace(QUADRATIC, feature="sobel", weight=2),
    }
    for key, settings in quadratic.items():
        matched[key] = match_pairs(cube, few, stable, "horn-schunck", settings=settings)
    motions = true_pairs(truth, paper)
    for key, each in matched.items():
        common = each.assign(u=each.u.where(paper.u.notnull().values)).compute()
        error = score_pairs(common, motions, ice)["error"]
        study.record(f"labels.{key}.error", error, row=SOLVERS[key])


def _draw_narrow_ice(study: Study) -> None:
    case = load_case("dev-drawn-sliding-05")
    images = case.reference, case.secondary
    flows = {
        "quadratic": np.stack(solve_horn_schunck(*images, QUADRATIC)),
        "robust": np.stack(solve_horn_schunck(*images)),
    }
    title = "Random texture warped like a narrow glacier (synthetic)"
    figure = figures.plot_case(images[:1], case.flow, flows, case.ice, case.counted, title)
    study.figure("narrow", figure)


def match_all(study: Study, destripe: bool) -> None:
    """Match the pairs of every measured year with every matcher."""
    cube, stable = study.open("cube"), study.open("masks").stable.values
    sets = {"displacement": _pairs_of(study, "validation"), "further": study.further_pairs()}
    azimuth = track_azimuth(*study.glacier.centre, study.glacier.crs)
    for name in ("zero", *study.profile.matchers):
        for kind, pairs in sets.items():
            if len(pairs):
                matched = match_pairs(cube, pairs, stable, name)
                matched = remove_stripes(matched, stable, azimuth) if destripe else matched
                study.save(f"{kind}-{name}", matched)
    if study.glacier.years.train != study.glacier.years.validation:
        second = match_pairs(cube, _pairs_of(study, "train"), stable, "dis")
        study.save("displacement-second-season", second)
    if destripe:
        one = study.open("displacement-horn-schunck").isel(pair=0).load()
        study.figure("stripes", figures.plot_stripes(one, stable))


def score_all(study: Study) -> None:
    """Score the single pairs of every matcher and of the paper's recipe."""
    masks = study.open("masks").load()
    ice, truth = masks.glacier.values, read_truth(study.companions, masks)
    names = "zero", *study.profile.matchers, *CHAIN
    results = {name: study.open(f"displacement-{name}") for name in names}
    motions, screened = (true_pairs(truth, results[name]) for name in ("zero", CHAIN[1]))
    rows = {}
    for name, each in results.items():
        vectors = each.drop_vars(ERRORS, errors="ignore")
        rows[name] = score_pairs(vectors, screened if name in CHAIN else motions, ice)
    scores = pd.DataFrame(rows).T
    study.save("scores", scores.reset_index(names="matcher"))
    if truth is not None:
        perfect = pd.Series(score_pairs(match_perfectly(truth, results["zero"]), motions, ice))
        scores.loc["perfect matching", ["error", "error_low", "error_high", "along"]] = perfect
    study.record_rows("pairs", scores.rename(columns={"nmad": "stable_ground"}))
    summary = summarise_pairs(results["horn-schunck"], ice)
    study.record("motion.px_per_day", np.median(summary.px_per_day))
    study.record("motion.speed", summary.m_per_year.median())

    means = {name: chain.average_pairs(results[name], study.profile.chain) for name in CHAIN}
    means |= {name: combine_displacements(results[name]) for name in ("horn-schunck", "raft")}
    speeds = {name: speed(each).where(masks.glacier).compute() for name, each in means.items()}
    scene = study.outline(), study.background(), study.speed_limit()
    study.figure("matchers", figures.plot_mosaics(speeds, None, *scene))
