"""Read a dataset of frames by its coordinates; its attributes outlive a selection."""

import warnings
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.imagery.local.own_data import StackError
from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.stack.scenes import Integers
from gdiv.stack.seasons import Span, find_spans
from gdiv.velocity.joint.frames import MAIN, SHORT, Frames, weigh_members
from gdiv.velocity.joint.levels import Level, build_levels, choose_reaches, pair_scenes

#: Dimension of the single scenes. Frames without it have only their top level.
SCENE = "acquisition"
#: Relative difference up to which two steps of a grid are equal; coordinates may be float32.
EVEN = 0.06
#: Difference between a frame and the sum of its scenes that rounding cannot explain; the contrast
#: has a standard deviation of about 0.6.
EDITED = 0.02
EDIT_NOTE = (
    "contrast or scene_contrast was edited, so the single scenes are left out where the two "
    "disagree, and fast ice may be flagged there; edit the cube instead, and prepare it again"
)


def standardise_frames(frames: xr.Dataset) -> xr.Dataset:
    """Arrange frames north up with only their own scenes, and check their grid."""
    if not {"frame", "y", "x"} <= set(frames.dims) or "interval" not in frames.attrs:
        raise StackError("these are no frames; pass those of prepare_frames, or several of them")
    frames = north_up(frames)
    steps = np.concatenate([np.diff(frames.x), -np.diff(frames.y)])
    if not steps.size or np.ptp(steps) > 2 * EVEN * steps.mean():
        raise StackError("the frames need square pixels without gaps; select a window of them")
    if abs(steps.mean() / frames.attrs["spacing"] - 1) > EVEN:
        raise StackError("the frames were resampled; resample the cube, and prepare them again")
    if SCENE in frames.dims:
        frames = frames.isel({SCENE: np.isin(frames.scene_frame, frames.number)})
    return frames


def split_years(frames: xr.Dataset) -> dict[int, xr.Dataset]:
    """Select the frames of each year.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`.

    Returns
    -------
    dict
        The frames of two successive summers, by the later year. With pairs of days or weeks, a
        year has one summer.
    """
    return {span[1]: frames.isel(frame=np.isin(frames.season, span)) for span in list_spans(frames)}


def list_spans(frames: xr.Dataset) -> list[Span]:
    """List the first and the last summer of each year."""
    return find_spans(frames.season.values, frames.attrs["interval"] < 1)


def north_up(maps: xr.Dataset) -> xr.Dataset:
    """Arrange maps as images: ``y`` falls, ``x`` rises, and both come last."""
    is_reversed = {"y": maps.y[0] < maps.y[-1], "x": maps.x[0] > maps.x[-1]}
    flips = {axis: slice(None, None, -1) for axis in is_reversed if is_reversed[axis]}
    return maps.isel(flips).transpose(..., "y", "x")


def on_grid_of(motion: xr.Dataset, frames: xr.Dataset) -> xr.Dataset:
    """Select the pixels of some frames from a motion, in their order."""
    try:
        return motion.sel(y=frames.y.values, x=frames.x.values).transpose(..., "y", "x")
    except KeyError:
        raise StackError("the motion does not cover the frames; select the same window") from None


def frame_of_scenes(frames: xr.Dataset) -> Integers:
    """Find the position of the frame of each scene."""
    if SCENE not in frames.dims:
        return np.repeat(np.arange(frames.sizes["frame"]), frames["scenes"])
    return (frames.scene_frame.values[:, None] == frames.number.values).argmax(1)


def date_scenes(frames: xr.Dataset) -> pd.DatetimeIndex:
    """List the dates of the scenes; without them, each has the date of its frame."""
    days = frames.scene_days.values if SCENE in frames.dims else 0
    dates = pd.DatetimeIndex(frames.time.values[frame_of_scenes(frames)])
    return (dates + pd.to_timedelta(days, "D")).round("s")


def list_images(frames: xr.Dataset) -> list[Any]:
    """List the arrays (n, H, W) from which `Timing.build` makes the levels; they may be lazy."""
    images = [frames.contrast.data, frames.stationary.data]
    return [*images, frames.scene_contrast.data] if SCENE in frames.dims else images


class Timing(NamedTuple):
    """All that the levels need beside their images. Times are in intervals."""

    time: Series
    geometry: Integers
    scene_time: Series
    scene_view: Integers  # short pairs stay within an orbit, whose parallax would pass for fast ice
    limit: float  # of the search, pixels per interval
    reach: int  # that suits most of the ice
    within_summer: bool  # even the main pairs are
    merging: Image  # (frames, scenes); zero for a frame that lacks some of its scenes

    @classmethod
    def of(cls, frames: xr.Dataset) -> "Timing":
        """Read the timing of standard frames."""
        interval = pd.Timedelta(days=DAYS_PER_YEAR * frames.attrs["interval"])
        first = frames.time.values[0]
        time = np.asarray((pd.DatetimeIndex(frames.time.values) - first) / interval)
        scene_time, views = time[:0], np.zeros(0, int)
        merging = np.zeros((len(time), 0), np.float32)
        if SCENE in frames.dims:
            scene_time = np.asarray((date_scenes(frames) - first) / interval)
            views = frames.scene_view.values
            members = frames.number.values[:, None] == frames.scene_frame.values
            is_whole = members.sum(1) == frames["scenes"].values
            merging = weigh_members(members & is_whole[:, None])
        limit = frames.attrs.get("max_speed", np.inf) / unit_speed(frames)
        reach, is_short = int(frames.attrs["reach"]), frames.attrs["interval"] < SHORT
        geometry = frames["geometry"].values
        return cls(time, geometry, scene_time, views, limit, reach, is_short, merging)

    @property
    def searched(self) -> float:
        """Fastest motion that any level searches, pixels per interval."""
        scales = list(pair_scenes(self.scene_time, self.scene_view))
        reaches = choose_reaches(scales, self.limit)
        return max(self.reach, *(reach / scale for scale, reach in reaches.items()))

    def build(
        self, ice: Mask, contrast: Image, stationary: Image, scenes: Any = None
    ) -> list[Level]:
        """Make the levels of a window."""
        frames = Frames(contrast, stationary, self.time, self.geometry, ice)
        pairs = frames.pairs(SHORT, MAIN)
        top = Level(1, self.reach, frames, pairs, self.reach, self.within_summer)
        if scenes is not None:
            scenes = self._follow_edits(contrast, scenes)
        return build_levels(top, scenes, self.scene_time, self.scene_view, self.limit)

    def _follow_edits(self, contrast: Image, scenes: Image) -> Image:
        """Leave out the scenes wherever their frame is no longer their sum."""
        kept = scenes
        for frame, weights in zip(contrast, self.merging, strict=True):
            own = np.flatnonzero(weights)
            is_edited = abs(frame - np.tensordot(weights[own], scenes[own], 1)) > EDITED
            if own.size and is_edited.any():
                kept = scenes.copy() if kept is scenes else kept
                kept[own] *= ~is_edited
        if kept is not scenes:
            warnings.warn(EDIT_NOTE, stacklevel=2)
        return kept


def unit_speed(frames: xr.Dataset) -> float:
    """Convert one pixel per interval to m/yr on the map."""
    return float(frames.attrs["spacing"] / frames.attrs["interval"])


def to_flow(motion: xr.Dataset, frames: xr.Dataset) -> Flow:
    """Convert a velocity back to pixels per interval, to the right and down."""
    return np.stack([motion.vx.values, -motion.vy.values]) / np.float32(unit_speed(frames))
