"""The mean maps of all years, and the one score that notebooks, terminal and README state."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.checks.sites import average_residuals, compare_with_sites
from gdiv.checks.swiss_references import GROUPS
from gdiv.checks.twin_scores import true_mosaic
from gdiv.figures.comparisons import plot_stakes
from gdiv.figures.method_names import method_label
from gdiv.maps.flags import is_trusted
from gdiv.maps.years import REPEATS_LABEL
from gdiv.paper import average_pairs
from gdiv.study.costs import LARGE
from gdiv.study.published import CHAIN, JOINT, JOINT_MAPS, paper_stakes
from gdiv.study.story.paper_years import average_years, open_years
from gdiv.study.story.recipes import score_ice, with_zero_motion
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth

#: Cells of a layer of the interactive map, so that its page stays below 5 MB.
MAX_CELLS = 40_000
#: Columns of `score_means`, in order.
SCORES = [
    *("rmse", "rmse_low", "rmse_high"),
    *("at_stakes", "at_stakes_low", "at_stakes_high"),
    *("tongue", "firn", "test", "unflagged"),
    *("repeated", "own_rmse", "own_at_stakes"),
]


def open_means(study: Study, by_year: bool = False) -> dict[str, xr.Dataset]:
    """Open the mean velocity of all years, from the solver and the network of both recipes.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 05.
    by_year : bool, optional
        Open the single years of the paper's recipe instead, such as ``"paper-raft, 2017"``.

    Returns
    -------
    dict of str to xarray.Dataset
        Maps by the name of their method. Those of the paper's recipe have neither errors nor flags.
    """
    maps: dict[str, xr.Dataset] = {}
    for method in CHAIN:
        years = open_years(study, method).items()
        mosaics = {year: average_pairs(pairs) for year, pairs in years}
        if by_year:
            maps |= {f"{method}, {year}": average_years([each]) for year, each in mosaics.items()}
        else:
            mean = average_years(list(mosaics.values()))
            maps[method] = mean.load() if mean.v.size <= LARGE else mean
    return maps if by_year else maps | {name: study.open(JOINT_MAPS[name]) for name in JOINT}


def open_layers(
    study: Study, stack: xr.Dataset | None = None
) -> dict[str, tuple[xr.Dataset, pd.DataFrame]]:
    """Open the mean map of each method and any truth, thinned for a browser, with the stakes.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 06.
    stack : xarray.Dataset, optional
        The stack's velocity, which then comes first.

    Returns
    -------
    dict of str to (xarray.Dataset, pandas.DataFrame)
        By the label of the method. The maps are a ``scene``, the ``speed`` of the ice and, if the
        method has them, its ``error`` (m/yr) and ``flagged`` (0 or 1). The table has the ``name``,
        ``x`` and ``y`` of each stake, and its speed as ``surveyed`` and as ``mapped``.
    """
    masks, sites = study.open("masks").load(), study._select_stakes().sites
    maps = dict(reversed(open_means(study).items()))
    if stack is not None:
        del maps[JOINT[0]]  # the labels are the stack
        maps = {"stack": stack} | maps
    if (truth := read_truth(study.companions, masks)) is not None:
        maps["truth"] = true_mosaic(maps[JOINT[1]], truth)[["vx", "vy"]]

    step = int(np.ceil(np.sqrt(masks.glacier.size / MAX_CELLS)))
    ice = masks.glacier.thin(step).reset_coords(drop=True).drop_attrs()
    scene = np.nan_to_num(study.background()[::step, ::step]).clip(0) ** 0.5
    grey = ice.copy(data=(255 * scene / max(scene.max(), 1e-6)).astype(np.uint8))
    layers = {}
    for name, whole in maps.items():
        own = whole.thin(x=step, y=step)
        values = {"speed": np.hypot(own.vx.values, own.vy.values)}
        if "flags" in own:
            values |= {"error": own.v_error.values, "flagged": ~is_trusted(own["flags"])}
        shown = {key: ice.copy(data=each.astype("f4")).where(ice) for key, each in values.items()}
        compared = compare_with_sites(whole, sites, study.glacier.crs)
        stakes = sites[["x", "y"]].assign(surveyed=compared.measured, mapped=compared.estimated)
        table = stakes.dropna().round(1).rename_axis("name").reset_index()
        layers[method_label(name)] = xr.Dataset(shown | {"scene": grey}), table
    return layers


def publish_layers(study: Study, stack: xr.Dataset) -> None:
    """Show the interactive map of notebook 07 with the stack, and save it beside its product.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 06.
    stack : xarray.Dataset
        The stack's velocity.
    """
    import holoviews as hv
    import holoviews.plotting.bokeh
    from hvplot import hvPlot

    hv.Store.set_current_backend("bokeh")
    limit = study.speed_limit()
    frame: dict[str, Any] = {"x": "x", "y": "y", "xaxis": None, "yaxis": None, "data_aspect": 1}
    colours: dict[str, dict[str, Any]] = {
        "speed": {"cmap": "viridis", "clim": (0, limit), "clabel": "m/yr"},
        "error": {"cmap": "magma", "clim": (0, limit / 5), "clabel": "m/yr"},
        "flagged": {"cmap": ["lightblue", "orangered"], "clim": (0, 1), "clabel": "flagged"},
    }
    marks = {"c": "surveyed", "line_color": "white", "size": 120, "colorbar": False}
    hover = {"hover_cols": "all", "hover_tooltips": ["name", "surveyed", "mapped"]}
    panels = []
    for label, (maps, stakes) in open_layers(study, stack).items():
        scene = hvPlot(maps.scene).image(cmap="gray", colorbar=False, hover=False, **frame)
        circles = hvPlot(stakes).points(**(marks | hover | colours["speed"] | frame))
        for name in map(str, maps.drop_vars("scene")):
            options = colours[name] | frame | {"hover_tooltips": [name]}
            image = hvPlot(maps[name]).image(frame_width=190, **options)
            panel = scene * image * circles if name == "speed" else scene * image
            panels.append(panel.opts(title=f"{label}: {name}", fontscale=0.8))
    study.publish_map(hv.Layout(panels).cols(3), "stack/map.html")


def score_means(study: Study, maps: Mapping[str, xr.Dataset], figure: str = "") -> pd.DataFrame:
    """Score some maps and zero motion on all ice, and against the mean survey of each stake.

    Flagged vectors count, and a gap counts as no motion.

    Parameters
    ----------
    study : gdiv.study.study.Study
        The study.
    maps : mapping of str to xarray.Dataset
        Velocities of the whole grid, or all of one window.
    figure : str, optional
        Name under which a figure of the errors at each stake is shown and saved. The gain of each
        network over its solver is then recorded too.

    Returns
    -------
    pandas.DataFrame
        For each map: the ``rmse`` if the truth is known, and the mean error ``at_stakes``, in
        m/yr with 95 % intervals; and the ``unflagged`` part of the ice. The error is that of the
        vectors where the surveys have a direction. The Rhone Glacier also has the errors at its
        lower sites (``tongue``), at its upper ones (``firn``), and at its ``test`` sites. If the
        joint RAFT has ``repeated`` its labels on a part of the ice, ``own_rmse`` and
        ``own_at_stakes`` leave that part out.
    """
    whole = with_zero_motion(maps)
    scores = score_ice(study, whole).reindex(columns=SCORES)
    _, sites, notes = study._select_stakes()
    crs = study.glacier.crs
    compared = {name: compare_with_sites(each, sites, crs) for name, each in whole.items()}
    for name, table in compared.items():
        errors = average_residuals(table.residual, GROUPS.get(study.key, {}))
        if REPEATS_LABEL in table:
            errors["own_at_stakes"] = table.residual[table[REPEATS_LABEL] == 0].mean()
        scores.update(pd.DataFrame(errors, [name]))
    scores.loc[~(scores.repeated > 0), "repeated":] = float("nan")  # the other columns suffice
    for note in notes if figure else ():
        print(f"stakes {note}")
    if figure and len(compared.pop("zero")):
        table = pd.concat(compared, names=["matcher", "name"]).reset_index()
        study.figure(figure, plot_stakes(table, paper_stakes()))
        _record_gains(study, compared)
    # As in claims.json, so that every table rounds a score to the same digit.
    return scores.map(lambda score: float(f"{score:.4g}"))


def _record_gains(study: Study, compared: Mapping[str, pd.DataFrame]) -> None:
    """Compare each network with its teacher stake by stake, which is sharper than two intervals."""
    gains = {}
    for teacher, network in (CHAIN, JOINT):
        if {teacher, network} <= compared.keys():
            gain = compared[teacher].residual - compared[network].residual
            if REPEATS_LABEL in compared[network]:
                gain = gain[compared[network][REPEATS_LABEL] == 0]
            gains[network] = average_residuals(gain, {})
    study.record_rows("gains", pd.DataFrame(gains).T)
