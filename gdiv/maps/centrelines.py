"""The centreline of a glacier, and the profile of a velocity along a line.

The centreline follows from the outline and the flow; no elevation is needed:

1. The search begins at an anchor: the fastest wide ice, or a point of the user.
2. From there, the cheapest route to every cell follows the flow and avoids the margins.
3. The line ends at the cell whose route makes the most progress along the flow. A route into a
   tributary runs against the flow and loses progress; one that leads away over dead ice gains a
   little.
4. The same with the reversed flow leads to the head, from the terminus or the user's point.
   Progress counts less once a route has crossed the flow, which keeps the line in one branch.
"""

from functools import partial
from typing import Any

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
import xarray as xr
from scipy import ndimage, sparse
from scipy.sparse.csgraph import dijkstra

from gdiv.maps.field import Field, Points, ProductError, each_period
from gdiv.maps.flags import FLAGS
from gdiv.maps.overlays import CHECK_PLACE, Places, divide_line, read_places
from gdiv.maps.stores import CHANGE_LAYERS, north_up
from gdiv.maps.uncertainty import SIGNIFICANT
from gdiv.maps.years import change_maps, list_years, upgrade, without_years
from gdiv.pixels.arrays import Image, Mask

#: Most cells of ice in the graph, whose routes then take a tenth of a second.
MAX_CELLS = 15_000
#: Moves between cells as rows and columns; knight's moves keep routes from favouring the axes.
MOVES = [(r, c) for r in range(-2, 3) for c in range(-2, 3) if np.gcd(r, c) == 1]
# The following weights were chosen by eye on six Swiss glaciers.
#: Extra cost of a move across the flow, relative to one along it.
CROSSING = 6.0
#: Weight of flagged vectors on the way down.
IN_DOUBT = 0.3
#: Progress per straight distance from the moving ice, and the weight of moves against the flow.
DEAD_PROGRESS = 0.2
BACKWARD_LOSS = 2.0
#: Part of its cost by which a move must lead away from the terminus, to stay in one branch.
MIN_RECESSION = 0.7
#: Sine of the angle to the flow that noise and the grid explain, 30°. Crossing this many
#: half-widths of the ice beyond it divides the further progress up the glacier by e.
FREE_SINE = 0.5
BRANCH_CHANGE = 0.5
#: Smoothing of the route, in moves.
SMOOTHING = 2.0
Indices = npt.NDArray[np.intp]
#: Default spacing of the samples in pixels; no method resolves less.
STEP = 2
DISTANCE = {"units": "m", "long_name": "distance on the ground from the start of the line"}
#: Order of the columns in the table of a profile; Zarr opens its maps in no fixed order.
COLUMNS = (
    *("vx", "vy", "vx_error", "vy_error", "v", "v_error"),
    *("count", "flags", "resolution", *CHANGE_LAYERS),
)
#: Variables of each year in that table.
YEARLY = ("v", "v_error", "flags")


def find_centreline(field: Field, through: Places | None = None) -> gpd.GeoSeries:
    """Find one line from the head to the terminus, in the CRS of the field."""
    if field.ice.all() and field.measured.all():
        raise ProductError(
            "the velocity has no glacier margin to trace a centreline from; compute it with an "
            "outline, or draw a line"
        )
    cells = _Cells(field)
    if through is None:
        terminus = cells.follow(cells.choose_anchor(), 1)[-1]
        route = cells.follow(terminus, -1)[::-1]
    else:
        anchor = cells.anchor_near(through)
        lower = cells.follow(anchor, 1)
        route = np.concatenate([cells.follow(anchor, -1, lower[-1])[::-1], lower[1:]])
    if route.size < 2:
        raise ProductError("the ice is too small for a centreline; draw a line")
    points = cells.points[route]
    smooth = ndimage.gaussian_filter1d(points, SMOOTHING, axis=0, mode="nearest")
    points = np.where(field.nearest(field.ice, smooth)[:, None], smooth, points)
    return gpd.GeoSeries([shapely.LineString(points)], crs=field.crs)


def _find_unseen(field: Field) -> Mask:
    """Find the ice without a vector, unless it has pairs and its vector was only left out."""
    return field.ice & ~field.measured & ~(field.read("count") > 0)


def _beyond_scenes(unseen: Mask) -> Mask:
    """Select the unseen ice that reaches the edge of the grid; a line may cross other gaps."""
    frame = ~ndimage.binary_erosion(np.ones_like(unseen))
    return np.asarray(ndimage.binary_propagation(unseen & frame, mask=unseen))


class _Cells:
    """The ice on a coarse grid, as a graph."""

    def __init__(self, field: Field) -> None:
        self.field = field
        unseen = _find_unseen(field)
        # Masking a dataset also removes its outline, which then lies where the vectors end.
        ice = field.measured if field.ice.all() else field.ice & ~_beyond_scenes(unseen)
        step = max(int(np.ceil(np.sqrt(ice.sum() / MAX_CELLS))), 1)
        self.size = step * field.spacing
        self.ice = ice[::step, ::step]
        rows, columns = (step * index for index in np.nonzero(self.ice))
        self.points = field.to_map(rows, columns)
        self.is_unseen = unseen[rows, columns]
        #: Distance to the margin, in cells. Ice that leaves the map has no margin there.
        self.clearance = ndimage.distance_transform_edt(self.ice)[self.ice]
        vectors = np.nan_to_num(field.vectors[:, rows, columns]).T
        speed = np.hypot(*vectors.T)
        error = np.nan_to_num(field.errors[:, rows, columns]).mean(0)
        moves = speed > SIGNIFICANT * error
        if not moves.any():
            raise ProductError(
                "no ice moves faster than twice its uncertainty, so a centreline cannot be traced "
                "along the flow; draw a line instead"
            )
        self.direction = vectors / np.where(speed > 0, speed, np.inf)[:, None]
        #: Weight of the direction: 1 where it is significant, and 0 on still ice.
        self.trust = speed / np.where(speed > 0, np.maximum(speed, SIGNIFICANT * error), np.inf)
        self.belief = np.where(field.doubted[rows, columns], IN_DOUBT, 1)
        # Capped, so that outliers attract neither the anchor nor the route.
        self.speed = np.minimum(speed / np.percentile(speed[moves], 95), 1)
        self.sources, self.targets = self._connect()

    def _connect(self) -> tuple[Indices, Indices]:
        numbers = np.full(self.ice.shape, -1)
        numbers[self.ice] = np.arange(len(self.points))
        numbers = np.pad(numbers, 2, constant_values=-1)
        rows, columns = np.nonzero(numbers >= 0)
        targets = np.stack([numbers[rows + r, columns + c] for r, c in MOVES], 1)
        # A knight's move must not jump over rock.
        passed = np.stack([numbers[rows + int(r / 2), columns + int(c / 2)] for r, c in MOVES], 1)
        allowed = (targets >= 0) & (passed >= 0)
        return np.nonzero(allowed)[0], targets[allowed]

    def choose_anchor(self) -> int:
        """Choose the cell where speed times width, a measure of the flux, is largest."""
        return int(np.argmax(self.trust * self.speed * self.clearance))

    def anchor_near(self, through: Places) -> int:
        """Choose the cell in the middle of the branch at a user's point."""
        points = shapely.get_coordinates(read_places(through, "point", "Point", self.field.crs))
        if len(points) > 1 or not self.field.nearest(self.field.ice, points)[0]:
            raise ProductError(f"through= must be one point on the ice; {CHECK_PLACE}")
        distance = np.hypot(*(self.points - points).T) / self.size
        # Clearance grows by a cell per cell across a branch, and by far less along it.
        return int(np.argmax(self.clearance - distance / 2))

    def _weigh(self, sign: int) -> Image:
        """Weigh the directions. Flagged ice must not bar the way down to the tongue."""
        return self.trust * self.belief if sign > 0 else self.trust

    def _measure(self, sources: Indices, targets: Indices, sign: int) -> tuple[Image, Image]:
        """Length of moves, and the cosine of their angle with the flow times `sign`."""
        shift = self.points[targets] - self.points[sources]
        length = np.hypot(*shift.T)
        along = sign * np.einsum("ni,ni->n", shift, self.direction[targets])
        return length, np.clip(along / np.maximum(length, self.size), -1, 1)

    def _find_routes(self, start: int, sign: int, terminus: int | None) -> Indices:
        """Find the previous cell of the cheapest route to each cell; itself if there is none."""
        count = len(self.points)
        sources, targets = self.sources, self.targets
        length, cosine = self._measure(sources, targets, sign)
        crossing = CROSSING * self._weigh(sign)[targets] * (1 - cosine)
        cost = length * (1 + crossing) / self.clearance[targets]
        graph = sparse.csr_matrix((cost, (sources, targets)), (count, count))
        if terminus is not None:
            remoteness = dijkstra(graph, indices=terminus)
            away = remoteness[targets] >= remoteness[sources] + MIN_RECESSION * cost
            graph = sparse.csr_matrix((cost[away], (sources[away], targets[away])), graph.shape)
        _, previous = dijkstra(graph, indices=start, return_predecessors=True)
        return np.where(previous < 0, np.arange(count), previous)

    def _weigh_branch(self, length: Image, cosine: Image, previous: Indices) -> Image:
        """Weigh each cell from 1 to 0 by how much flow its route up the glacier has crossed.

        Ice beyond a saddle, however fast, drains elsewhere and belongs to another branch.
        """
        sine = np.where(cosine > 0, np.sqrt(1 - cosine**2), 1)
        across = length * self.trust * (sine - FREE_SINE).clip(0)
        half_widths = _sum_routes(across / (self.size * self.clearance), previous)
        # All routes share what they cross in a noisy snout, so it must not shorten the line.
        moving = self.trust * self.speed * (previous != np.arange(previous.size))
        shared = half_widths[moving > moving.max() / 2].min(initial=half_widths.max())
        return np.exp(-(half_widths - shared).clip(0) / BRANCH_CHANGE)

    def follow(self, start: int, sign: int, terminus: int | None = None) -> Indices:
        """List the cells down the flow, or up if `sign` is -1, always away from a `terminus`."""
        previous = self._find_routes(start, sign, terminus)
        length, cosine = self._measure(previous, np.arange(previous.size), sign)
        # Down the flow, a slow tongue must count; up the flow, the faster branch must win.
        worth = np.sqrt(self.speed) if sign > 0 else self.speed
        forward = np.minimum(cosine, BACKWARD_LOSS * cosine) * worth
        # Slow ice, as at a collapsing snout, may be crossed; a fast stream may not.
        sideways = self.speed * np.sqrt(1 - cosine**2)
        gains = length * self._weigh(sign) * (forward - sideways)
        if sign < 0:
            gains *= self._weigh_branch(length, cosine, previous)
        progress = _sum_routes(gains, previous)
        # A dead tongue leads on, but a tributary of unknown flow leads back beside the trunk.
        middle = np.average(self.points, 0, self.trust * self.speed)
        distance = np.hypot(*(self.points - middle).T)
        progress += DEAD_PROGRESS * (distance - distance[start])
        progress[previous == np.arange(previous.size)] = 0  # no route leads there
        progress[self.is_unseen] = 0
        route = [int(progress.argmax()) if progress.max() > 0 else start]
        while route[-1] != start:
            route.append(previous[route[-1]])
        return np.array(route[::-1])


def _sum_routes(values: Image, previous: Indices) -> Image:
    """Add values from the root of a tree to each node; each pass doubles the reach."""
    for _ in range(len(values).bit_length()):
        values = values + values[previous]
        previous = previous[previous]
    return values


def sample_profile(
    velocity: xr.Dataset, line: Places | None = None, step: float | None = None
) -> xr.Dataset:
    """Sample the maps along ``distance``, on the ice only; by default along the centreline."""
    if step is not None and not 0 < step < np.inf:
        raise ProductError(f"the step must be above 0 m, got {step}")
    velocity = north_up(upgrade(velocity))
    field = fullest_field(velocity)
    line = find_centreline(field) if line is None else line
    lines = read_places(line, "line", "LineString", field.crs)
    if len(lines) > 1:
        raise ProductError(f"a profile needs one line, got {len(lines)}; select one of them")
    spacing = step / field.ground if step else STEP * field.spacing
    distance, points = divide_line(lines.iloc[0], spacing)
    if not field.nearest(field.ice, points).any():
        raise ProductError(f"the line does not cross the ice; {CHECK_PLACE}")

    profile = change_maps(velocity, partial(_sample_maps, field=field, points=points))
    return profile.assign_coords(
        distance=("distance", distance * field.ground, DISTANCE),
        x=("distance", points[:, 0], {"units": "m"}),
        y=("distance", points[:, 1], {"units": "m"}),
    )


def _sample_maps(velocity: xr.Dataset, field: Field, points: Points) -> xr.Dataset:
    """Sample the mean, or one year, on the ice of a field."""
    layers: dict[Any, Any] = {}
    for name, layer in velocity.data_vars.items():
        if layer.dims[-2:] != ("y", "x") or layer.dtype.kind not in "fi":
            continue
        if name == "flags":
            values = field.nearest(layer.values, points, FLAGS["no_vector"])
        else:
            values = field.sample(layer.values, points)
        layers[name] = ((*layer.dims[:-2], "distance"), values, layer.attrs)
    profile = xr.Dataset(layers, velocity.drop_dims(["y", "x"]).coords, velocity.attrs)
    if {"v", "vx", "vy"} <= layers.keys():  # speeds follow from components, and are never averaged
        profile["v"][...] = np.hypot(profile.vx, profile.vy)
    return profile


def fullest_field(velocity: xr.Dataset) -> Field:
    """Select the only map of a velocity, or the period that has the most vectors."""
    fields = (field for _, field in each_period(velocity))
    return max(fields, key=lambda field: int(field.measured.sum()))


def tabulate_profile(profile: xr.Dataset) -> pd.DataFrame:
    """Arrange the profile of a stack with one row per point, and columns such as ``v_2021``."""
    maps = set(map(str, without_years(profile)))
    names = ["distance", "x", "y", *(name for name in COLUMNS if name in maps)]
    names += sorted(maps - set(COLUMNS))
    names += [f"{name}_{year}" for year in list_years(profile) for name in YEARLY]
    return pd.DataFrame({name: profile[name].values for name in names})
