"""The velocity of a study over all its years: from mosaics of pairs, and from the whole stack."""

from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.imagery.clouds import with_masks
from gdiv.imagery.grid import GRID_MAPPING, with_crs
from gdiv.study.job import remove_checkpoints, solve_into
from gdiv.study.published import CHAIN
from gdiv.study.study import Study
from gdiv.study.useful_scenes import open_masks, open_useful
from gdiv.twin.truth import read_truth
from gdiv.validation.comparison import ERRORS, UNFILTERED, add_errors_to_all
from gdiv.validation.mosaics import check_mosaic
from gdiv.validation.stakes import compare_with_stakes, score_matchers, score_stakes
from gdiv.velocity.flags import PAIR_FLAGS
from gdiv.velocity.mosaic import combine_displacements, speed
from gdiv.velocity.stack import STACK
from gdiv.velocity.stack.inputs.seasons import ENOUGH_SEASONS
from gdiv.velocity.stack.large.tiled import TILE, fits_memory
from gdiv.velocity.stack.product import annual_velocity

if TYPE_CHECKING:
    from bokeh.models import Column

#: Variables of each year; the last are those that a product needs for its flags.
LAYERS = ("vx", "vy", "vx_error", "vy_error", "v_error", "count")
FLAG_LAYERS = ("spread_x", "spread_y", "sigma_x", "sigma_y", PAIR_FLAGS)


def combine_years(study: Study, matcher: str) -> xr.Dataset:
    """Combine the pairs of a matcher into one mosaic per year.

    The year of the validation pairs is the saved mosaic. The errors of each further year are
    checked against that year, as measured by another matcher.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose notebook 06 has saved its mosaics.
    matcher : str
        Name of the matcher.

    Returns
    -------
    xarray.Dataset
        Velocity with errors and ``count`` on ``(year, y, x)``. ``year`` is that of the later
        season; ``start`` and ``end`` are the mean dates of the references and the secondaries.
    """
    validation = study.open(f"mosaic-{matcher}")
    mosaics = {_year_of(study, validation): validation}
    if further := _further_mosaics(study, matcher):
        masks = study.open("masks").load()
        ice, stable = masks.glacier.values, masks.stable.values
        checks = {name: study.open(f"mosaic-{name}") for name in ("horn-schunck", "dis")}
        named = {f"{matcher}, {year}": mosaic for year, mosaic in further.items()}
        with_errors = (mosaic for _, mosaic in add_errors_to_all(named, checks, ice, stable))
        mosaics |= dict(zip(further, with_errors, strict=True))
    return _join_years(mosaics)


def compare_years_with_stakes(study: Study) -> pd.DataFrame:
    """Compare every matcher with the stakes of all measured years.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose notebook 06 has saved the result of `combine_years` for each matcher.

    Returns
    -------
    pandas.DataFrame
        The tables of `gdiv.compare_with_stakes`, with the column ``matcher``. Each matcher also
        appears as "NAME, unfiltered", with no vector removed, so that all are scored at the same
        stakes; so does the baseline "zero".
    """
    stakes = study.stakes()

    def compare(name: str, velocity: xr.Dataset) -> pd.DataFrame:
        return compare_with_stakes(velocity, stakes, crs=study.glacier.crs).assign(matcher=name)

    tables = [compare(name, study.open(f"annual-{name}")) for name in study.profile.matchers]
    if tables[0].empty:  # no stake is on the map in these years, whatever the matcher
        return tables[0]
    for name in ("zero", *study.profile.matchers):
        vectors = study.open(f"displacement-{name}").drop_vars(ERRORS, errors="ignore")
        validation = combine_displacements(vectors, **UNFILTERED)
        mosaics = _further_mosaics(study, name, **UNFILTERED)
        mosaics[_year_of(study, validation)] = validation
        # Computed together, or each component would combine the pairs again.
        tables.append(compare(f"{name}, unfiltered", _join_years(mosaics)[["vx", "vy"]].compute()))
    # Without its empty columns, a table does not affect their type.
    joined = pd.concat([table.dropna(axis=1, how="all") for table in tables], ignore_index=True)
    return joined.reindex(columns=tables[0].columns)


def _year_of(study: Study, mosaic: xr.Dataset) -> int:
    """Find the year of the validation pairs, which may stand in for those of another."""
    day = pd.Timestamp(mosaic.attrs["last_date"]).date()
    return study.glacier.season.year_of(day) or study.glacier.years.validation[-1]


def _further_mosaics(study: Study, matcher: str, **filters: Any) -> dict[int, xr.Dataset]:
    """Lazy mosaics of the years beside that of the validation pairs."""
    if study.further_pairs().empty:
        return {}
    matched = study.open(f"further-{matcher}")
    days = pd.DatetimeIndex(matched.secondary_date.values).date
    years = np.array([study.glacier.season.year_of(day) for day in days])
    return {
        int(year): combine_displacements(matched.isel(pair=years == year), **filters)
        for year in np.unique(years)
    }


def _join_years(mosaics: dict[int, xr.Dataset]) -> xr.Dataset:
    """Stack mosaics along ``year``, with their mean dates as coordinates."""
    layers = []
    for year, mosaic in sorted(mosaics.items()):
        names = [name for name in (*LAYERS, *FLAG_LAYERS) if name in mosaic]
        layer = mosaic[names].reset_coords(drop=True).drop_encoding().drop_attrs(deep=False)
        dates = {"start": mosaic.attrs["first_date"], "end": mosaic.attrs["last_date"]}
        period = {key: ("year", [np.datetime64(day, "ns")]) for key, day in dates.items()}
        layers.append(layer.assign(v=speed(layer)).expand_dims(year=[year]).assign_coords(period))
    return xr.concat(layers, "year", join="exact").chunk(year=1, y=1024, x=1024)


def solve_stack(study: Study, lazy: bool = False) -> xr.Dataset:
    """Solve all scenes of a study at once; blocks run on its cluster, if it has one.

    It also has the scenes that pairs cannot use, and blue and red if all scenes have these bands.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose notebook 02 has saved the masks.
    lazy : bool, optional
        Leave a map that exceeds the memory among the checkpoints, and open it lazily. Save it
        before `Study.publish_stack`, which removes them.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.velocity_from_stack`, with ``vx`` and ``vy`` (m/yr) on ``(y, x)``.
    """
    masks = open_masks(study)
    cube = open_useful(study, masks, "the stack", colours=True)
    if cube is None:
        cube = with_masks(study.open("cube"), masks).assign_attrs(crs=study.glacier.crs)
    names = {"scenes": " ".join(cube.scene.values.tolist())}
    solved = solve_into(study.folder, cube, names)
    if lazy and solved.stored:
        velocity = solved.velocity.chunk(y=2 * TILE, x=2 * TILE)
    else:
        velocity = solved.velocity.compute()
        remove_checkpoints(study.folder)
    return velocity


def stack_product(study: Study, lazy: bool = False) -> xr.Dataset:
    """Add the provenance of a study to its saved stack.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has saved the result of `solve_stack`.
    lazy : bool, optional
        Do not load a map that exceeds the memory.

    Returns
    -------
    xarray.Dataset
        The stack, with its title, scenes and CRS.
    """
    stack = study.open(STACK)
    if not lazy or fits_memory(stack):
        stack = stack.load()
    # Up to release 0.2.0, the stack was solved from the cube of the pairs.
    scenes = stack.attrs.get("scenes") or " ".join(study.open("cube").scene.values.tolist())
    title = f"Surface velocity from the stack: {study.subject}"
    # The release that has solved a stack decides what its numbers mean.
    solver = {
        name: stack.attrs[name] for name in ("source", "code", "versions") if name in stack.attrs
    }
    stack = stack.assign_attrs(study.provenance() | solver, title=title, scenes=scenes)
    return with_crs(stack.drop_vars(GRID_MAPPING, errors="ignore"), study.glacier.crs)


def compare_with_mosaic(study: Study) -> pd.DataFrame:
    """Score the stack and the mosaic of RAFT hybrid, each against the motion of its own period.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has saved its stack and the results of notebook 06.

    Returns
    -------
    pandas.DataFrame
        Rows "stack" and "raft". ``rmse`` with its interval, ``nmad`` and ``stakes`` are in m/yr;
        ``along``, ``covered`` and ``valid`` are fractions; ``compared`` counts surveys.
        A study without other matchers has only the first row.
    """
    masks = study.open("masks").load()
    stack = stack_product(study, lazy=True)
    truth, stakes = read_truth(study.companions, masks), study.stakes()
    # Both are scored on the ground that the stack covers.
    ice, stable = masks.glacier.values, masks.stable.values & stack.vx.notnull().values
    own = compare_with_stakes(annual_velocity(stack), stakes, crs=study.glacier.crs)
    compared = {STACK: (stack, own)}
    if study.profile.matchers:
        surveys = study.open("surveys").query("matcher == 'raft'")
        compared[STACK] = stack, own[own.year.isin(study.open("annual-raft").year.values)]
        compared["raft"] = study.open("mosaic-raft").load(), surveys
    rows = {}
    for name, (velocity, table) in compared.items():
        rows[name] = check_mosaic(velocity, truth, ice, stable, table)
        rows[name]["valid"] = float(velocity.vx.notnull().values[ice].mean())
        rows[name]["compared"] = score_stakes(table)["compared"]
    columns = ["rmse", "rmse_low", "rmse_high", "along", "covered", "valid", "nmad"]
    return pd.DataFrame(rows).T[[*columns, "stakes", "compared"]]


def is_better(scores: pd.DataFrame, stack: xr.Dataset) -> bool:
    """Decide for the stack by the truth, else by the stakes, else by its number of seasons.

    Parameters
    ----------
    scores : pandas.DataFrame
        From `compare_with_mosaic`.
    stack : xarray.Dataset
        From `solve_stack`.

    Returns
    -------
    bool
        True if the stack is to be preferred to the mosaic.
    """
    for score in ("rmse", "stakes"):
        own, other = scores[score].reindex([STACK, "raft"])
        if np.isfinite(own):
            return not other <= own
    return stack.sizes["time"] + 1 >= ENOUGH_SEASONS


def score_common_year(study: Study, stack: xr.Dataset) -> pd.DataFrame:
    """Score all methods at the stakes of the one year that the paper's method measures.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 06.
    stack : xarray.Dataset
        From `stack_product`.

    Returns
    -------
    pandas.DataFrame
        As from `gdiv.validation.stakes.score_matchers`: the stack, the paper's method, and then
        the matchers.
    """
    pairs = study.open("stakes")
    tables = [_at_stakes(study, stack).assign(matcher=STACK)]
    tables += [pairs[pairs.matcher == name] for name in (*CHAIN, *study.profile.matchers)]
    return pd.concat([score_matchers(table) for table in tables])


def map_stack(study: Study, stack: xr.Dataset) -> "Column":
    """Draw the interactive map with the stack first, then the paper's RAFT and the matchers.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 06.
    stack : xarray.Dataset
        From `stack_product`.

    Returns
    -------
    bokeh.models.Column
        As from `gdiv.figures.interactive_map`; a click shows the years of the stack.
    """
    from gdiv.figures.interactive import interactive_map

    ice = study.open("masks").glacier.load()
    on_ice = stack.where(ice).assign_attrs(matcher=STACK)
    years = annual_velocity(stack).where(ice).swap_dims(year="interval")
    series = {STACK: years.assign(error=np.maximum(years.vx_error, years.vy_error))}
    names = ["paper-raft", *study.profile.matchers]
    series |= {name: study.open(f"series-{name}") for name in names}
    others = {name: speed(study.open(f"mosaic-{name}")).where(ice) for name in names}
    stakes = _at_stakes(study, stack), study.stakes(study.glacier.years.validation[-1])
    limit = study.glacier.speed[1]
    return interactive_map(
        on_ice, others, *stakes, study.glacier.crs, limit, series, study.hillshade()
    )


def _at_stakes(study: Study, stack: xr.Dataset) -> pd.DataFrame:
    year = study.glacier.years.validation[-1]
    return compare_with_stakes(annual_velocity(stack), study.stakes(), year, study.glacier.crs)
