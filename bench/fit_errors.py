"""Fit the factors of the stack's uncertainty, and measure what each term gains on held-out data.

``python bench/fit_errors.py CACHE [FOLDER...]`` takes about five minutes of one core, and ten more
with the stacks of docs/stack.md as FOLDER. CACHE keeps the solved samples, so empty it when the
solver changes. The Fiescher and Corbassière glaciers and the test sites of Rhone only test the fit.

The rule is the logarithmic score of a Student's t distribution with the stated standard deviation.
Unlike a Gaussian, it lets a few gross errors widen the uncertainty only a little.
"""

import argparse
import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
from error_samples import (
    Samples,
    compare_at,
    compare_subsets,
    compare_with_truth,
    join,
    solve,
    solve_decade,
    solve_subsets,
    solve_tongue,
)
from scipy import optimize
from scoring import choose_rhone_scenes, open_glacier, print_table, read_cells, read_sites

import gdiv
from gdiv.checks.data_sets import RHONE_GPS
from gdiv.pixels.arrays import Series
from gdiv.stack.variances import FACTORS, add_terms

#: Degrees of freedom of the errors; 95 % of them then lie within two sigma.
FREEDOM = 4
#: Scenes of a subset; with fewer, most of the ice is flagged.
SUBSET = 9
#: Most subsets of one glacier that are solved.
SOLVED = 3
#: Most samples of one source, which bounds the time.
MOST = 3000
#: Seeds of the synthetic glaciers, in sets that are held out in turn.
SEEDS = (range(2000, 2016), range(2016, 2032))
#: Last year of the surveys at the test sites of the Rhone Glacier.
TESTED_UNTIL = 2018
#: Training glaciers that the map of Millan et al. (2022) covers, its error, and its slowest speed
#: that counts, m/yr.
MAPPED, MAP_ERROR, SLOWEST = ("lang", "oberer-grindelwald"), 8.0, 10.0


def from_subsets(folder: Path) -> Samples:
    """Compare disjoint subsets of a dense stack, which show the random errors."""
    cube = gdiv.open_stack(folder)
    count = max(cube.sizes["scene"] // SUBSET, 2)
    samples = compare_subsets(solve_subsets(cube, count, min(count, SOLVED)))
    # The errors without a fitted factor are the same in all subsets, and cancel.
    return samples._replace(variances=np.zeros_like(samples.variances))


def from_development_sites() -> Samples:
    """Compare six selections of the Rhone Glacier's scenes with GPS."""
    maps = map(solve, choose_rhone_scenes().values())
    return join(compare_at(each, read_sites(RHONE_GPS, each.rio.crs)) for each in maps)


def from_decade() -> Samples:
    """Compare the single years of the Rhone Glacier with GPS."""
    velocity, surveys = solve_decade("rhone")
    return compare_at(velocity, surveys[surveys.year > TESTED_UNTIL])


def from_map(glacier: str) -> Samples:
    """Compare fast, steep ice with a published map."""
    samples = compare_at(solve(open_glacier(glacier)), read_cells(glacier, SLOWEST))
    return samples._replace(variances=samples.variances + MAP_ERROR**2)


def from_tongues(seeds: range) -> Samples:
    """Compare synthetic glaciers with their flow, relative to the mean speed of each."""
    tongues = (compare_with_truth(velocity, true) for _, velocity, true in map(solve_tongue, seeds))
    return join(each.divided_by(each.speeds.mean()) for each in tongues)


def read_source(path: Path, collect: Callable[[], Samples]) -> Samples:
    """Read or collect the trusted samples, with only the variance that has no fitted factor."""
    if not path.exists():
        print(f"solving {path.stem}", flush=True)
        samples = collect()
        rest = (samples.variances - add_terms(samples.terms)).clip(0)
        np.savez(path, *samples._replace(variances=rest).select(samples.trusted))
    samples = Samples._make(np.load(path).values())
    return samples.select(slice(None, None, len(samples.speeds) // MOST + 1))


def score(samples: Samples, factors: Series) -> float:
    """Compute the mean negative log-likelihood, up to a constant."""
    variances = samples.variances + np.tensordot(factors**2, samples.terms, 1) + 1e-12
    tails = (FREEDOM + 1) * np.log1p(samples.errors**2 / variances / (FREEDOM - 2))
    return float(np.mean(np.log(variances) + tails) / 2)


def fit(sources: list[Samples], used: Series) -> Series:
    """Fit the factors of the terms that are `used`; all sources count alike."""
    best = optimize.minimize(
        lambda logs: np.mean([score(each, used * np.exp(logs)) for each in sources]),
        np.log(list(FACTORS.values())),
        method="L-BFGS-B",
    )
    return used * np.exp(best.x)


def score_held_out(sources: list[Samples], used: Series) -> Series:
    """Score each source with the factors from all others."""
    fits = (fit(sources[:n] + sources[n + 1 :], used) for n in range(len(sources)))
    return np.array(list(map(score, sources, fits)))


def main() -> None:
    """Print the factors, and the held-out score that is lost without each term."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cache", type=Path, help="folder to write")
    parser.add_argument("folders", type=Path, nargs="*", help="dense stacks with their outline")
    given = parser.parse_args()
    given.cache.mkdir(parents=True, exist_ok=True)
    warnings.simplefilter("ignore")  # of scenes without stable ground
    collectors = {
        "rhone-sites": from_development_sites,
        "rhone-decade": from_decade,
        **{f"{name}-map": partial(from_map, name) for name in MAPPED},
        **{f"synthetic-{seeds[0]}": partial(from_tongues, seeds) for seeds in SEEDS},
        **{f"{folder.name}-subsets": partial(from_subsets, folder) for folder in given.folders},
    }
    sources = [read_source(given.cache / f"{name}.npz", each) for name, each in collectors.items()]

    every = np.ones(len(FACTORS))
    with_all = score_held_out(sources, every)
    gains = np.array([score_held_out(sources, every - term) - with_all for term in np.diag(every)])
    columns = {
        "present factor": [f"{each:.3g}" for each in FACTORS.values()],
        "fitted factor": [f"{each:.3g}" for each in fit(sources, every)],
        "gain, 0.01 nats": 100 * gains.mean(1),
        "sources that gain": [f"{each} of {len(sources)}" for each in (gains > 0).sum(1)],
    }
    print_table("Terms of the variance", pd.DataFrame(columns, pd.Index(FACTORS, name="term")))


if __name__ == "__main__":
    main()
