"""Go from the paper's recipe to the stack in single steps, and score each at the GPS of Rhone.

Run ``python bench/ablation.py``; it takes about ten core-minutes. Each step keeps those before it.
Up to "all pairs at once", all steps match the same clear pairs in the near infrared, refine with
the paper's Horn-Schunck, and average as the paper does. The errors of each site and choice of
scenes go to ``results/published/rhone-ablation.csv``, which notebook 05 draws.
"""

import argparse
import warnings
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import xarray as xr
from methods import clear_pairs, clear_scenes
from scoring import choose_rhone_scenes, mean_with_interval, print_table, read_sites, score_sites
from tqdm import tqdm

import gdiv
from gdiv.catalog import Chain
from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS
from gdiv.paper import horn_schunck
from gdiv.pixels.arrays import Flow, Image
from gdiv.pixels.cells import PATCH, spread
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.one_block import prepare_block, to_contrast
from gdiv.stack.pairing import ANNUAL, Pair
from gdiv.stack.product import describe_problem
from gdiv.stack.registration import find_registration
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.search import Searcher, without_stationary

PUBLISHED = Path(__file__).resolve().parents[1] / "results" / "published" / "rhone-ablation.csv"
CHAIN = Chain(filter="sobel", mask="before", min_texture=0.8)
#: Largest speed that is searched, pixels per year; about twice that of the fastest site.
REACH = 12.0


def choose_pairs(cube: xr.Dataset, years: np.ndarray) -> list[Pair]:
    """Pair the clear scenes of successive summers, and keep the pairs that show texture."""
    ends = np.array(clear_pairs(cube))
    named = cube.isel(band=0, drop=True)
    named = named.assign_coords(scene=np.arange(len(years)).astype(str))
    table = pd.DataFrame(ends.astype(str), columns=["reference", "secondary"])
    table["reference_date"], table["secondary_date"] = cube.time.values[ends.T]
    table = table.assign(days=np.nan, years=np.diff(years[ends])[:, 0])
    kept = gdiv.screen_pairs(named, cube.glacier.values, table, CHAIN)
    rows = zip(kept.reference, kept.secondary, kept.years, strict=True)
    return [Pair(int(first), int(second), interval, ANNUAL) for first, second, interval in rows]


def solve_on_pyramid(images: Sequence[Image], pair: Pair) -> Flow:
    """Match a pair with the paper's solver; zero is no data, and the flow is per year."""
    first, second = (np.where(images[n] != 0, images[n], np.nan) for n in pair[:2])
    return np.array(gdiv.solve_horn_schunck(first, second)) / pair.interval


def search(searcher: Searcher, pairs: list[Pair], shape: tuple[int, ...]) -> Flow:
    """Find the velocity that fits some pairs best, at full resolution."""
    found = searcher.search(pairs, REACH).velocity
    return np.moveaxis(np.nan_to_num(spread(found, searcher.patches, PATCH, shape)), -1, 0)


def refine(images: Sequence[Image], pair: Pair, start: Flow) -> Flow:
    """Run only the finest level of the paper's solver, from the result of a search."""
    given = (np.where(images[n] != 0, images[n], np.nan) for n in pair[:2])
    first, second = (horn_schunck._local_contrast(horn_schunck._standardise(n, 1)) for n in given)
    u, v = (start * pair.interval).astype(np.float32)
    for _ in range(horn_schunck.WARPS):
        u, v = map(horn_schunck.median_filter, horn_schunck._solve_linearised(first, second, u, v))
    return np.array([u, v]) / pair.interval


def match_in_steps(cube: xr.Dataset) -> Iterator[tuple[str, xr.Dataset]]:
    """Yield the map of each step that has only the clear scenes, from a cube of one band."""
    problem, ice = describe_problem(cube), cube.glacier.values
    prepared = prepare_block(problem, cube.reflectance.values.copy(), ice, np.zeros_like(ice))
    assert prepared is not None and prepared.shown.all()
    contrast = to_contrast(prepared.given, prepared.pairs, prepared.plans[-1], problem.settings)
    registration = find_registration(contrast, prepared.pairs, None)
    pairs = choose_pairs(cube, problem.years)

    def average(flows: list[Flow]) -> xr.Dataset:
        """Average the pairs of each year, and then the years."""
        seasons = problem.seasons[[pair.second for pair in pairs]]
        years = [np.mean(np.array(flows)[seasons == each], 0) for each in np.unique(seasons)]
        right, down = cube.spacing * np.mean(years, 0)
        return xr.Dataset(
            {"vx": cube.glacier.copy(data=right), "vy": cube.glacier.copy(data=-down)}
        )

    def on_pyramid(scenes: Scenes) -> xr.Dataset:
        return average([solve_on_pyramid(scenes.images * ice, pair) for pair in pairs])

    filtered = gdiv.prepare_images(cube.isel(band=0), ice, CHAIN).reflectance.fillna(0).values
    sobel, registered = replace(contrast, images=filtered), registration.apply(contrast)
    yield "the paper's recipe", on_pyramid(sobel)
    yield "+ co-registration", on_pyramid(registration.apply(sobel))
    yield "+ local contrast", on_pyramid(registered)

    def after_search(searcher: Searcher, images: Sequence[Image]) -> xr.Dataset:
        return average(
            [refine(images, each, search(searcher, [each], ice.shape)) for each in pairs]
        )

    plain = Searcher(registered, ice, stationary=False)
    yield "+ a search before the refinement", after_search(plain, registered.images * ice)

    searcher = Searcher(registered, ice, stationary=True)
    moving = list(map(without_stationary(registered, ice), range(len(problem.years))))
    yield "+ removal of the stationary pattern", after_search(searcher, moving)

    common = search(searcher, pairs, ice.shape)
    yield "+ all pairs at once", average([refine(moving, pair, common) for pair in pairs])

    clear = np.flatnonzero(clear_scenes(cube.sel(band="B08")))
    yield "+ the stack's solver", gdiv.velocity_from_stack(cube.isel(scene=clear))


def map_all_steps(cube: xr.Dataset) -> Iterator[tuple[str, xr.Dataset]]:
    """Yield the map of each step, and then of two controls."""
    infrared = cube.sel(band=["B08"])
    yield from match_in_steps(standardise_cube(infrared))
    yield "+ scenes with snow or cloud", gdiv.velocity_from_stack(infrared)
    yield "+ a second band: the stack", (stack := gdiv.velocity_from_stack(cube))
    yield "the stack with one layer only", gdiv.velocity_from_stack(cube, stationary=False)
    yield "zero motion", 0 * stack[["vx", "vy"]]


def main() -> None:
    """Run the command line."""
    argparse.ArgumentParser(description=__doc__).parse_args()
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    choices = choose_rhone_scenes()
    halves = [read_sites(name, choices["all"].crs) for name in (RHONE_GPS, RHONE_TEST_GPS)]
    sites, errors = pd.concat(halves), {}
    for choice, cube in tqdm(choices.items(), "choices of scenes"):
        for step, velocity in map_all_steps(cube):
            errors[step, choice] = score_sites([velocity], sites)[1].error
    table = pd.DataFrame(errors).T.rename_axis(["step", "choice"])
    table.round(2).to_csv(PUBLISHED)

    by_site = table.groupby("step", sort=False).mean()
    summary = {
        "error": by_site.apply(mean_with_interval, axis=1),
        "gain over the row above": (-by_site.diff()).iloc[1:-1].apply(mean_with_interval, axis=1),
        "test sites": by_site[halves[1].index].mean(axis=1),
    }
    print_table("Mean of six choices of scenes, m/yr", pd.DataFrame(summary).loc[by_site.index])


if __name__ == "__main__":
    main()
