"""Check the stack's uncertainties and flags against GPS, disjoint scenes and synthetic ice.

``python bench/errors.py`` takes about three minutes. ``--fiescher FOLDER`` adds the thirds of that
dense stack, ``--raft`` adds the joint RAFT, and ``--plot FILE`` draws the calibration.
"""

import argparse
import warnings
from pathlib import Path
from typing import Any

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import xarray as xr
from decade import SNOW
from error_samples import (
    Samples,
    compare_at,
    compare_subsets,
    compare_with_truth,
    is_ice,
    join,
    read_surveys,
    solve,
    solve_decade,
    solve_subsets,
    solve_tongue,
)
from scipy import special, stats
from scoring import open_glacier, print_table

import gdiv
from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS, fetch_set
from gdiv.maps.field import Field
from gdiv.maps.summaries import find_headline
from gdiv.pixels.arrays import Series

#: Seeds of the drawn tongues; no setting was chosen on them.
SEEDS = range(1000, 1024)
#: An error is silent if it has no flag, and exceeds these sigmas and this part of the speed.
SILENT = 3, 0.2
#: Most bins of the calibration plot, and the fewest vectors in each.
BINS, FEWEST = 6, 8


def compute_crps(samples: Samples) -> Series:
    """Compute the continuous ranked probability score of each component under a Gaussian."""
    sigmas = np.sqrt(samples.variances)
    z = samples.errors / sigmas
    return sigmas * (z * special.erf(z / 2**0.5) + 2 * stats.norm.pdf(z) - np.pi**-0.5)


def score(samples: Samples) -> dict[str, Any]:
    """Score the flags on all places, the CRPS on all vectors, and the rest on the trusted ones."""
    is_far = (samples.errors**2 > SILENT[0] ** 2 * samples.variances).any(0)
    is_wrong = is_far & (np.hypot(*samples.errors) > SILENT[1] * samples.speeds)
    trusted = samples.select(samples.trusted)
    sigmas, errors = np.sqrt(trusted.variances), abs(trusted.errors)
    return {
        "places": len(samples.speeds),
        "gaps": int(np.isnan(samples.errors).any(0).sum()),
        "flagged or gap, %": 100 * np.mean(~samples.trusted),
        "silent, %": 100 * np.mean(is_wrong & samples.trusted),
        "CRPS": np.nanmean(compute_crps(samples)),
        "within 1 sigma, %": 100 * np.mean(errors < sigmas),
        "within 2 sigma, %": 100 * np.mean(errors < 2 * sigmas),
        "stated over actual": sigmas.mean() / np.sqrt(np.mean(errors**2)),
        "rank correlation": stats.spearmanr(np.hypot(*sigmas), np.hypot(*errors)).statistic,
    }


def describe_map(velocity: xr.Dataset) -> dict[str, float]:
    """Count the flagged ice, and the trusted ice whose uncertainty is too wide to be of use."""
    headline = find_headline(Field(velocity))
    assert headline is not None
    return {
        "flagged, %": 100 * (1 - headline.share),
        "sigma above half the speed, %": 100 * headline.rough,
        "median sigma": headline.pixel_error,
    }


def score_tongue(seed: int) -> dict[str, Any]:
    """Score a drawn tongue, and the mean of its trusted ice."""
    tongue, velocity, true = solve_tongue(seed)
    ice, trusted = is_ice(velocity), gdiv.is_trusted(velocity["flags"])
    samples = compare_with_truth(velocity, true)
    squares = (samples.errors**2).sum(0)
    squares = np.where(np.isnan(squares), samples.speeds**2, squares)  # a gap counts as no motion
    row = {
        "kind": "outlet" if tongue.speed > 20 else "icefall" if tongue.icefall else "plain",
        "relative RMSE": np.sqrt(squares.sum() / np.sum(samples.speeds**2)),
        "bias": np.nanmean(velocity.v.values[ice]) / np.hypot(*true)[ice].mean() - 1,
    }
    scores = score(samples)
    row |= {
        name: scores[name]
        for name in ("gaps", "flagged or gap, %", "silent, %", "within 1 sigma, %")
    }
    if trusted.any():
        mean = velocity.gdiv.area_means().iloc[0]
        row["sigmas of the mean"] = abs(mean.v - np.hypot(*true)[trusted].mean()) / mean.v_error
    return row


def plot_calibration(sources: dict[str, Samples], path: Path) -> None:
    """Draw the actual against the stated error, in bins of the trusted vectors."""
    figure, axes = plt.subplots(figsize=(5.6, 4.6), layout="constrained")
    for name, samples in sources.items():
        trusted = samples.select(samples.trusted)
        variances, squares = trusted.variances.mean(0), (trusted.errors**2).mean(0)
        bins = np.array_split(np.argsort(variances), np.clip(len(squares) // FEWEST, 1, BINS))
        stated, actual = (
            [values[n].mean() ** 0.5 for n in bins] for values in (variances, squares)
        )
        axes.loglog(stated, actual, "o-", label=f"{name} ({len(squares):,})")
    ticks = [1, 2, 5, 10, 20, 50]
    axes.axline((1, 1), (10, 10), color="grey", linestyle="--", label="perfect calibration")
    axes.set_xticks(ticks, map(str, ticks))
    axes.set_yticks(ticks, map(str, ticks))
    axes.set(xlabel="stated uncertainty, m/yr", ylabel="actual error (RMS), m/yr", aspect=1)
    axes.legend(fontsize="small")
    figure.savefig(path, dpi=110)


def main() -> None:
    """Print all tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fiescher", type=Path, help="folder of its dense stack")
    parser.add_argument("--raft", action="store_true", help="train the joint RAFT on Rhone")
    parser.add_argument("--plot", type=Path, help="image to write")
    given = parser.parse_args()
    warnings.simplefilter("ignore")  # of scenes without stable ground

    # 1. Real ice.
    sources, surveyed = {}, []
    for glacier, name in {"rhone": "Rhone", "corbassiere": "Corbassière"}.items():
        velocity, surveys = solve_decade(glacier)
        sources[f"{name}, decade"] = compare_at(velocity, surveys[surveys.altitude < SNOW])
        surveyed.append(compare_at(velocity, surveys))
    maps = {"Rhone, 2015-2018": solve(open_glacier("rhone"))}
    if given.raft:
        learned = gdiv.velocity_from_raft(open_glacier("rhone"))
        maps["the same, joint RAFT"] = learned.assign(terms=maps["Rhone, 2015-2018"].terms)
    for name, velocity in maps.items():
        halves = (read_surveys(fetch_set(each), velocity) for each in (RHONE_GPS, RHONE_TEST_GPS))
        sources[name] = join(compare_at(velocity, each) for each in halves)
    if given.fiescher:
        thirds = solve_subsets(gdiv.open_stack(given.fiescher), 3)
        sources["Fiescher, thirds"] = compare_subsets(thirds)
    rows = sources | {"both decades, with firn": join(surveyed)}
    table = pd.DataFrame(map(score, rows.values()), pd.Index(rows, name="reference"))
    print_table("Real ice, m/yr", table)
    table = pd.DataFrame(map(describe_map, maps.values()), pd.Index(maps, name="map"))
    print_table("Whole maps", table)
    if given.plot:
        plot_calibration(sources, given.plot)

    # 2. Synthetic ice.
    kinds = pd.DataFrame(map(score_tongue, SEEDS)).groupby("kind")
    for statistic in ("mean", "min", "max"):
        print_table(f"Synthetic tongues, {statistic}", kinds.agg(statistic).assign(n=kinds.size()))


if __name__ == "__main__":
    main()
