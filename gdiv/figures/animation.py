"""The report's animation: the texture of each summer, with rings that travel as measured.

The velocity chooses only the place, and the ground that is left out of the registration. If it is
right, each ring therefore stays on its crevasse.
"""

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.parallel import load_in_task
from gdiv.figures.markup import EMPTY, Html, encode_grey, tag
from gdiv.figures.report_contents import Contents
from gdiv.maps.field import Field, Points
from gdiv.maps.flags import is_trusted
from gdiv.maps.stores import north_up
from gdiv.maps.years import each_year
from gdiv.pixels.arrays import Image, Mask
from gdiv.raft.joint_costs import REMOVED, stationary_part
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.covers import mask_passing_edges, sample_places, share_bare
from gdiv.stack.one_block import MIN_SIDE
from gdiv.stack.pairing import at_most, choose_pairs
from gdiv.stack.product import describe_problem
from gdiv.stack.registration import find_registration, visible_ground
from gdiv.stack.scene_contrast import Brightness, prepare_scenes

#: Side of the excerpt, pixels; on a page, each is then large enough to be followed.
SHOWN = 144
#: Side of the area that is registered, which must include ground or much of the glacier.
REGISTERED = 512
#: Most scenes that are read, which bounds the memory.
SCENES = 50
#: Pairs per scene that register them; more do not sharpen the summers.
PAIRS = 3
#: Least bare ice of a scene that is averaged, as a share of that in the best scene of its summer.
CLEAR = 0.7
#: Contrast of a masked edge. Zero would be no data, and leave a hole in a summer of few scenes.
BLANK = 1e-6
#: Distance between the rings, and their radius, pixels.
RING_STEP, RING_RADIUS = 16, 3.5
#: Grey levels per standard deviation of the texture.
GAIN = 48


def clearest_summers(cube: xr.Dataset, stack: xr.Dataset) -> xr.DataArray | None:
    """Average each summer where the speed most exceeds its error; the stack may be thinned.

    The first band of the cube is shown. None if the stack follows no trusted ice through a year.
    """
    trusted = is_trusted(stack["flags"])
    if stack.attrs.get("verdict") or stack.attrs.get("travel_years") != 1 or not trusted.any():
        return None

    # 1. Choose the place. The square keeps out icefalls, whose texture does not last a year.
    speed, error = stack.v.values, stack.v_error.values
    sigma = SHOWN / 4 * stack.sizes["x"] / cube.sizes["x"]
    clarity = np.where(trusted, speed / error**2, 0)
    nearby = trusted * ndimage.gaussian_filter(clarity, sigma, mode="constant")
    row, column = np.unravel_index(nearby.argmax(), trusted.shape)
    centre = {"y": float(stack.y[row]), "x": float(stack.x[column])}

    # 2. Read the solved scenes around it.
    dates = np.datetime_as_string(cube.time.values, "D")
    solved = np.flatnonzero(np.isin(dates, stack.attrs["scene_dates"].split()))
    chosen = solved[np.unique(np.linspace(0, len(solved) - 1, SCENES, dtype=int))]
    part = standardise_cube(_around(cube.isel(scene=chosen), centre, REGISTERED), None, MIN_SIDE)
    moves = stack.v.copy(data=speed > 2 * error).sel(y=part.y, x=part.x, method="nearest")

    summers = _average_summers(part, moves.values)
    return None if summers is None else north_up(_around(summers, centre, SHOWN)).texture


def _average_summers(cube: xr.Dataset, moves: Mask) -> xr.Dataset | None:
    """Register the scenes on what does not move, and average the clear ones of each summer."""
    problem = describe_problem(cube)
    images = np.array(load_in_task(cube.reflectance.data[:, 0]))
    ice = cube.glacier.values
    stable = cube.stable.values if "stable" in cube else np.zeros_like(ice)
    if not (pairs := choose_pairs(problem.years)):
        return None

    # 1. Convert to local contrast. The edges of snow and shadow are blank, but no gaps.
    bare, has_data = share_bare(sample_places(images, ice)), np.isfinite(images)
    mask_passing_edges(images)
    facts = problem.years, problem.seasons, problem.views, ice, stable, problem.spacing
    scenes = prepare_scenes(Brightness(images, *facts), moves)
    scenes.images[has_data & np.isnan(images) & scenes.seen] = BLANK

    # 2. Register, as the stack first does.
    scenes = find_registration(
        scenes, at_most(pairs, PAIRS * len(images)), visible_ground(scenes)
    ).apply(scenes)

    # 3. Average. Shading stays in place, and would hide the texture that moves.
    dates = pd.DatetimeIndex(cube.time.values)
    seasons = np.unique(problem.seasons).tolist()
    textures, times = [], []
    for season in seasons:
        own = problem.seasons == season
        clear = own & (bare >= CLEAR * bare[own].max())
        count = (scenes.images[clear] != 0).sum(0, dtype=np.float32)
        mean = scenes.images[clear].sum(0) / np.where(count > 0, count, np.float32("nan"))
        stationary = stationary_part(mean, scenes.mean_without(season), scenes.ice)
        textures.append(mean - REMOVED * stationary * ice)
        times.append(dates[clear].mean().round("min"))
    coordinates = {"season": seasons, "time": ("season", times), "y": cube.y, "x": cube.x}
    return xr.Dataset({"texture": (("season", "y", "x"), np.stack(textures))}, coordinates)


def _around(maps: xr.Dataset, centre: dict[str, float], side: int) -> xr.Dataset:
    window = {}
    for axis, position in centre.items():
        middle = int(np.abs(maps[axis].values - position).argmin())
        start = max(min(middle - side // 2, maps.sizes[axis] - side), 0)
        window[axis] = slice(start, start + side)
    return maps.isel(window)


def follow_ice(field: Field, summers: xr.DataArray) -> Points:
    """Move a grid of points with the velocity of each year, (summers, points, 2)."""
    every = slice(RING_STEP // 2, None, RING_STEP)
    grid = np.stack(np.meshgrid(summers.x[every], summers.y[every]), -1).reshape(-1, 2)
    places = [grid[field.nearest(field.measured, grid)]]
    by_year = {int(own["year"]): np.stack([own.vx, own.vy]) for own in each_year(field.dataset)}
    intervals = np.diff(summers.time.values) / pd.Timedelta(DAYS_PER_YEAR, "D")
    for year, interval in zip(summers.season.values[1:], intervals, strict=True):
        own = by_year.get(year, field.vectors)
        velocity = field.sample(np.where(np.isnan(own), field.vectors, own), places[-1]).T
        places.append(places[-1] + interval * velocity / field.ground)
    return np.array(places)


def show_motion(contents: Contents) -> Html:
    """Make one frame for each summer; ``web/report.js`` plays them."""
    summers, field = contents.context.summers, contents.field
    if summers is None or len(summers) < 2:
        return Html()
    places = follow_ice(field, summers)
    pixel = float(summers.x[1] - summers.x[0])
    rings = (places - [float(summers.x[0]), float(summers.y[0])]) / [pixel, -pixel] + 0.5
    kinds = np.where(field.nearest(field.trusted, places[0]), "ring", "ring doubted").tolist()
    frames = [
        _draw_frame(summer.values, int(summer.season), positions, kinds)
        for summer, positions in zip(summers, rings, strict=True)
    ]
    buttons = (tag("button", label) for label in ("Play", *summers.season.values))
    caption = (
        "Each image is the mean texture of one summer, made without the velocity. The rings travel "
        "at the measured velocity: if it is right, each stays on its crevasse or debris. Dashed "
        "rings are in doubt. Shading can stay in place. This is the best measured ice, "
        f"{summers.sizes['x'] * pixel:,.0f} m wide, around x = {float(summers.x.mean()):.0f}"
        f", y = {float(summers.y.mean()):.0f}."
    )
    controls = tag("div", tag("div", *buttons), class_="controls")
    stage = tag("div", *frames, class_="frames")
    return tag("figure", controls, stage, tag("figcaption", caption), id="motion")


def _draw_frame(image: Image, season: int, rings: Points, kinds: list[str]) -> Html:
    seen = np.isfinite(image)
    spread = image[seen].std() if seen.any() else 1
    source = encode_grey(np.where(seen, 128 + GAIN * image / max(spread, 1e-6), EMPTY), "png")
    height, width = map(str, image.shape)
    circles = (
        tag("circle", cx=f"{x:.1f}", cy=f"{y:.1f}", r=str(RING_RADIUS), class_=kind)
        for (x, y), kind in zip(rings, kinds, strict=True)
        if np.isfinite(x)
    )
    picture = tag("image", href=source, width=width, height=height)
    label = tag("text", f"Summer {season}", x="2", y="7")
    return tag("svg", picture, *circles, label, viewBox=f"0 0 {width} {height}")
