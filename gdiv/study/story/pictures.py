"""The figures that several notebooks of a study share."""

import re
from collections.abc import Mapping
from contextlib import suppress

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import StudyError
from gdiv.base.escaping import escape_figure
from gdiv.catalog import Source
from gdiv.figures.comparisons import plot_scene_row, plot_speed_row
from gdiv.figures.method_names import method_label
from gdiv.scenes.archive_cube import load_bands
from gdiv.scenes.rasters import DamageError
from gdiv.study.story.samples import load_overview
from gdiv.study.study import Study

#: Scores that a title can state, of which the first known one counts.
ERRORS = {"rmse": "RMSE", "at_stakes": "error"}
#: Thumbnails of each verdict, and the pixels along their longer side.
EXAMPLES, THUMBNAIL = 3, 400


def show_speeds(
    study: Study, name: str, maps: Mapping[str, xr.Dataset], scores: pd.DataFrame | None = None
) -> None:
    """Show and save the speed of some maps in a row, in the colours of the whole study.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the joint labels.
    name : str
        Name of the figure.
    maps : mapping of str to xarray.Dataset
        Velocities by title, or by the name of their method; all of the grid, or of one window.
    scores : pandas.DataFrame, optional
        From `score_means`. The figure then has the error of each map, and the stakes.
    """
    ice, speeds = study.open("masks").glacier.load(), {}
    for key, each in maps.items():
        shown = load_overview(each[["vx", "vy"]].reset_coords(drop=True))
        own = ice.sel(y=shown.y.values, x=shown.x.values)
        speed = np.hypot(shown.vx.values, shown.vy.values)
        speeds[_title(key, scores)] = own.copy(data=speed).where(own)
    stakes = None if scores is None else list_surveyed(study)
    study.figure(name, plot_speed_row(speeds, study.speed_limit(), stakes))


def list_surveyed(study: Study) -> gpd.GeoDataFrame:
    """List the stakes that are scored, with their mean speed, in the projection of the study."""
    sites = study._select_stakes().sites.reset_index()
    places = gpd.points_from_xy(sites.x, sites.y, crs=study.glacier.crs)
    return gpd.GeoDataFrame(sites, geometry=places)


def _title(key: str, scores: pd.DataFrame | None) -> str:
    known = {} if scores is None else scores.loc[key].dropna()
    errors = [f"{word} {known[score]:.1f} m/yr" for score, word in ERRORS.items() if score in known]
    return "\n".join([method_label(key), *errors[:1]])


def show_verdicts(study: Study, source: Source) -> None:
    """Show and save thumbnails of some used and some dropped scenes, with their verdicts.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``items`` and ``scenes``.
    source : gdiv.catalog.Source
        Archive of the scenes.
    """
    scenes = study.open("scenes").dropna(subset=["clear", "offset"])
    scenes = scenes.sort_values("clear", ascending=False)
    if scenes.empty:
        return
    cube = load_bands(study.open("items"), scenes, source, study.grid, [source.image])
    step = -(-max(study.grid.shape) // THUMBNAIL)
    images = cube.reflectance[:, 0, ::step, ::step]
    pictures = {}
    for verdict, group in reversed(list(scenes.groupby("verdict"))):
        spread = np.unique(np.linspace(0, len(group) - 1, EXAMPLES, dtype=int))
        for scene in group.iloc[spread].itertuples():
            reason = f"{scene.clear:.0%} clear" if verdict == "use" else scene.reason
            brief = escape_figure(re.split(r"[;:]| \(", reason)[0])
            title = f"{str(scene.date)[:10]}\n{verdict}: {brief}"
            pictures[title] = images.sel(scene=scene.id).load()
    study.figure("verdicts", plot_scene_row(pictures))


def load_picture(study: Study, source: Source, scene: str) -> xr.DataArray:
    """Load one scene as a picture.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``items`` and ``scenes``.
    source : gdiv.catalog.Source
        Archive of the scenes.
    scene : str
        Identifier of the scene.

    Returns
    -------
    xarray.DataArray
        Reflectance in true colour, ``(y, x, band)``, or else that of the matched band, ``(y, x)``.
    """
    rows = study.open("scenes").query("id == @scene and verdict == 'use'")
    colours = [source.colour.get(name, "") for name in ("red", "green", "blue")]
    for bands in (colours, [source.image]):
        cube = load_bands(study.open("items"), rows, source, study.grid, bands)
        with suppress(DamageError):  # no result needs the colours
            return cube.reflectance[0].transpose("y", "x", "band").squeeze().load()
    raise StudyError(f"{scene} can no longer be read; run this notebook again")
