"""Real pairs, which have no exact truth: their sites, reliable chips and scores.

Read the scores together, since each alone can be gamed: zero motion is best on stable ground, in a
null pair and in closure.

- *agreement*: distance from chips that correlate reliably in both directions.
- *stable*: spread of displacement on stable ground, each pair about its own median.
- *null*: displacement between dates so close that the ice has hardly moved, minus its median.
- *closure*: sum of two successive pairs minus the pair of the outer dates.
- *field*: distance from a published field of the same pair where it is longer than a pixel, both
  relative to stable ground.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import NamedTuple, TypeAlias

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import rasterio
from rasterio.features import geometry_mask
from scipy import ndimage

from gdiv.flow.matchers.correlation import match_chip
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.sampling import compose_flows
from gdiv.images.statistics import nmad, pool_components, resample_blocks
from gdiv.validation.benchmark.scores import SEED, Estimate, block_numbers, estimate
from gdiv.validation.benchmark.textures import (
    MissingSceneError,
    read_band,
    read_items,
    require_folder,
)

Dates: TypeAlias = tuple[str, str]
#: Vectors ``(2, N)`` in pixels, and the number of the block of each.
Residuals: TypeAlias = tuple[npt.NDArray[np.float64], npt.NDArray[np.intp]]
#: Distance of stable ground from the ice, at a site without rock outlines, pixels.
STABLE_DISTANCE = 16
#: Side of a JPEG block, pixels.
JPEG_BLOCK = 8
#: Band of a stack that is matched: the near infrared of Sentinel-2.
STACK_BAND = "B08"
# Chips that are matched reliably; chosen by eye on these scenes.
#: Side of a chip, longest displacement and distance between chips, pixels.
CHIP = 48
CHIP_REACH = 10
CHIP_STEP = 16
#: Minimum correlation, and maximum forward-backward error in pixels.
MIN_CORRELATION = 0.7
MAX_CHIP_ERROR = 0.3
#: Shortest vector of a published field that is compared, pixels.
MIN_FIELD = 1.0
REPLICATES = 200


class Site(NamedTuple):
    """Real scenes of one site, and the pairs that are scored.

    `stack` is a folder of Sentinel-2 files ``DATE.tif`` with a band named B08, inside or beside the
    folder of all sites. If it exists, it is read instead of the asset `band` in `folder`.
    """

    folder: str
    band: str
    pairs: tuple[Dates, ...]  # compared with reliable chips
    null: tuple[Dates, ...] = ()  # dates between which ice has hardly moved
    triplet: tuple[str, ...] = ()  # dates of a closure
    stable: str = ""  # file of stable ground, or "around" for all ground far from the ice
    field: str = ""  # GeoTIFF of a published velocity, m/day east and north
    chip: int = CHIP  # pixels
    caveat: str = ""
    stack: str = ""


#: Sites of the test split.
SITES = (
    Site(
        "yahtse-2016-west",
        "pan",
        pairs=(("2016-07-18", "2016-08-03"),),
        stable="rock.geojson",
        field="carst_vx_vy.tif",
        caveat="Landsat 8, 15 m panchromatic band, 16 days. The published field is not ground "
        "truth: it comes from the CARST feature tracker on "
        "32 px chips, with the sign of its east component corrected. Rock is 4 % of the frame.",
    ),
    Site(
        "zmutt-2017-2018",
        "red",
        pairs=(("2017-08-25", "2018-08-30"),),
        null=(("2017-08-15", "2017-08-25"), ("2018-08-30", "2018-09-19")),
        triplet=("2017-08-15", "2017-08-25", "2018-08-30"),
        chip=24,
        caveat="Sentinel-2, 10 m, near infrared, one year. No stable ground: only the glacier has "
        "data.",
        stack="swiss/zmutt",
    ),
    Site(
        "perito-moreno-2020",
        "nir",
        pairs=(("2020-01-31", "2020-02-20"), ("2020-02-07", "2020-02-22")),
        triplet=("2020-01-31", "2020-02-10", "2020-02-20"),
        stable="around",
        caveat="JPEG renderings of Sentinel-2: the compression grid, fixed to the pixels, biases "
        "every matcher towards zero, so closure and stable ground look too good. "
        "The JPEG pixels are nominally 6.08 m wide.",
    ),
)


def needed_pairs(site: Site) -> list[Dates]:
    """List the dates of all pairs of a site that have to be matched, without repetition."""
    pairs = [*site.pairs, *site.null]
    if site.triplet:
        first, middle, last = site.triplet
        pairs += [(first, middle), (middle, last), (first, last)]
    return list(dict.fromkeys(pairs))


class RealScenes:
    """Images of a site by date (NaN is no data), and its masks ``ice`` and ``stable``.

    ``block_grid`` is the mean of the larger of `block_edge_ratios`, well above 1 for JPEG.
    """

    def __init__(self, scenes: Path | None, site: Site) -> None:
        self.site = site
        self.caveat = site.caveat
        dates = sorted({date for pair in needed_pairs(site) for date in pair})
        scenes = require_folder(scenes)
        stacks = [root / site.stack for root in (scenes, scenes.resolve().parent) if site.stack]
        stack = next((folder for folder in stacks if folder.is_dir()), None)
        self.folder = stack or scenes / site.folder
        if stack:
            self.images = {date: _read_stacked(stack / f"{date}.tif") for date in dates}
            first = stack / f"{dates[0]}.tif"
        else:
            self.images = {date: read_band(self.folder, site.band, date) for date in dates}
            first = self.folder / read_items(self.folder)[0]["assets"][site.band]["href"]
            if site.stack:
                self.caveat = (
                    f"The asset {site.band} of {site.folder} was read, because {site.stack} is "
                    "absent. The scores are not comparable with the published ones."
                )
        with rasterio.open(first) as file:
            self._crs = file.crs
            self._transform = file.transform
            self._shape = (file.height, file.width)
        self.ice = self._rasterise("outline.geojson")
        self.stable: Mask = np.zeros(self._shape, bool)
        if site.stable == "around":
            self.stable = ndimage.distance_transform_edt(~self.ice) > STABLE_DISTANCE
        elif site.stable:
            self.stable = self._rasterise(site.stable)
        self.stable &= np.all([np.isfinite(image) for image in self.images.values()], axis=0)
        ratios = [max(block_edge_ratios(image)) for image in self.images.values()]
        self.block_grid = float(np.mean(ratios))

    @cached_property
    def chips(self) -> dict[Dates, npt.NDArray[np.float64]]:
        """Reliable chips of each pair, matched once for all matchers; see `match_chips`."""
        return {
            (first, second): match_chips(
                self.images[first], self.images[second], self.ice, self.site.chip
            )
            for first, second in self.site.pairs
        }

    def _rasterise(self, name: str) -> Mask:
        if not (self.folder / name).exists():
            raise MissingSceneError(f"{self.folder.name}/{name} is missing")
        polygons = gpd.read_file(self.folder / name).to_crs(self._crs).geometry
        return geometry_mask(polygons, self._shape, self._transform, invert=True)

    def published_field(self, pair: Dates) -> Flow:
        """Convert the published velocity to a pair's flow in pixels, relative to stable ground."""
        days = (np.datetime64(pair[1]) - np.datetime64(pair[0])).astype(int)
        with rasterio.open(self.folder / self.site.field) as file:
            east, north = file.read().astype(np.float32)
            to_field = ~file.transform
        height, width = self._shape
        columns, rows = np.meshgrid(np.arange(width) + 0.5, np.arange(height) + 0.5)
        x, y = self._transform * (columns, rows)
        field_columns, field_rows = to_field * (x, y)
        points = [field_rows - 0.5, field_columns - 0.5]
        scale = float(days) / self._transform.a
        parts = [east * scale, -north * scale]
        field = np.stack(
            [ndimage.map_coordinates(part, points, order=0, cval=np.nan) for part in parts]
        )
        return relative_to(field, self.stable)


def _read_stacked(path: Path) -> Image:
    """Near infrared of one date of a stack; NaN where there is no data."""
    if not path.is_file():
        raise MissingSceneError(f"{path.parent.name} has no scene {path.name}")
    with rasterio.open(path) as file:
        if STACK_BAND not in file.descriptions:
            raise MissingSceneError(f"{path.parent.name}/{path.name} has no band {STACK_BAND}")
        image = file.read(file.descriptions.index(STACK_BAND) + 1).astype(np.float32)
    return np.where(image == 0, np.float32(np.nan), image)


def relative_to(flow: Flow, stable: Mask) -> Flow:
    """Subtract the median displacement of stable ground, if there is any."""
    if not stable.any():
        return flow
    return flow - np.nanmedian(flow[:, stable], axis=1)[:, None, None]


def block_edge_ratios(image: Image) -> list[float]:
    """Compute how much larger brightness steps are at the edges of JPEG blocks than on average.

    The ratios, along rows and along columns, are close to 1 without compression.
    """
    ratios = []
    for rows in (image, image.T):
        steps = np.abs(np.diff(rows))
        means = [np.nanmean(steps[:, phase::JPEG_BLOCK]) for phase in range(JPEG_BLOCK)]
        ratios.append(float(max(means) / np.nanmean(steps)))
    return ratios


def match_chips(
    reference: Image, secondary: Image, ice: Mask, side: int = CHIP
) -> npt.NDArray[np.float64]:
    """Match chips that lie entirely on ice, and keep those that agree in both directions.

    Returns ``(N, 4)``: row and column of each centre, u and v (pixel). Smaller chips fit narrower
    ice and are less reliable. As a reference, chips favour the matcher "correlation".
    """
    half = side // 2
    margin = half + CHIP_REACH
    reference = np.nan_to_num(reference)
    secondary = np.nan_to_num(secondary)
    height, width = reference.shape
    matches = []
    for row in range(margin, height - margin, CHIP_STEP):
        for column in range(margin, width - margin, CHIP_STEP):
            if not ice[row - half : row + half, column - half : column + half].all():
                continue
            forward = _match_around(reference, secondary, row, column, side)
            backward = _match_around(secondary, reference, row, column, side) if forward else None
            if forward is None or backward is None:
                continue
            error = np.hypot(forward[0] + backward[0], forward[1] + backward[1])
            if error < MAX_CHIP_ERROR:
                matches.append((row, column, *forward))
    return np.array(matches).reshape(-1, 4)


def chip_error(
    reference: Image, secondary: Image, chips: npt.NDArray[np.float64], side: int = CHIP
) -> tuple[float, float]:
    """Estimate the random error of u and v of chips (NMAD, pixel) from two halves of each.

    The halves are the two colours of a chessboard of 4 x 4 squares, so both show the same mean
    motion. Each has half of the pixels, hence twice the variance of the chip, and their difference
    four times. Errors that both halves share, such as a shift of the images, are not included.
    """
    reference = np.nan_to_num(reference)
    secondary = np.nan_to_num(secondary)
    square = np.arange(side) * 4 // side
    first = ((square[:, None] + square) % 2).astype(np.float32)
    differences = []
    for row, column in chips[:, :2].astype(int):
        one = _match_around(reference, secondary, row, column, side, first)
        other = _match_around(reference, secondary, row, column, side, 1 - first)
        if one and other:
            differences.append(np.subtract(one, other))
    u, v = np.reshape(differences, (-1, 2)).T
    return nmad(u) / 2, nmad(v) / 2


def _match_around(
    reference: Image,
    secondary: Image,
    row: int,
    column: int,
    side: int,
    weights: Image | None = None,
) -> tuple[float, float] | None:
    """Displacement of the chip around a pixel; None if it correlates poorly."""
    half = side // 2
    margin = half + CHIP_REACH
    chip = reference[row - half : row + half, column - half : column + half]
    area = secondary[row - margin : row + margin, column - margin : column + margin]
    return match_chip(chip, area, CHIP_REACH, MIN_CORRELATION, weights)


def score_site(scenes: RealScenes, flows: Mapping[Dates, Flow]) -> dict[str, Estimate]:
    """Compute each score that a site allows from the flows of its `needed_pairs`, in pixels.

    Scores are medians, or the NMAD on stable ground, with 95 % intervals from blocks of 64 px.
    ``missing`` is the fraction of the ice without a vector.
    """
    place = scenes.site
    blocks = block_numbers(scenes.ice.shape)

    def within(flow: Flow, mask: Mask) -> Residuals:
        mask = mask & np.isfinite(flow).all(0)
        return flow[:, mask].astype(float), blocks[mask]

    def centred(residuals: Residuals) -> Residuals:
        vectors, block = residuals
        return vectors - np.median(vectors, 1, keepdims=True), block

    def all_of(residuals: Sequence[Residuals]) -> Residuals:
        # Blocks of different pairs are resampled independently.
        numbers = [block + i * (blocks.max() + 1) for i, (_, block) in enumerate(residuals)]
        return np.concatenate([each for each, _ in residuals], 1), np.concatenate(numbers)

    def from_chips(pair: Dates) -> Residuals:
        chips = scenes.chips[pair]
        rows, columns = chips[:, :2].astype(int).T
        difference = flows[pair][:, rows, columns] - chips[:, 2:].T
        is_valid = np.isfinite(difference).all(0)
        return difference[:, is_valid], blocks[rows, columns][is_valid]

    scores = {"agreement": _bootstrap(all_of([from_chips(pair) for pair in place.pairs]))}
    if scenes.stable.any():
        stable = all_of([centred(within(flows[pair], scenes.stable)) for pair in place.pairs])
        scores["stable"] = _bootstrap(stable, _spread)
    if place.null:
        null = [centred(within(flows[pair], scenes.ice)) for pair in place.null]
        scores["null"] = _bootstrap(all_of(null))
    if place.triplet:
        first, middle, last = place.triplet
        joined = compose_flows(flows[first, middle], flows[middle, last], outside=np.nan)
        closure = within(joined - flows[first, last], scenes.ice)
        scores["closure"] = _bootstrap(closure)
    if place.field:
        pair = place.pairs[0]
        field = scenes.published_field(pair)
        moving = scenes.ice & (np.hypot(*field) > MIN_FIELD)
        difference = within(relative_to(flows[pair], scenes.stable) - field, moving)
        scores["field"] = _bootstrap(difference)
    missing = float(np.mean([np.isnan(flows[pair][0])[scenes.ice].mean() for pair in place.pairs]))
    return scores | {"missing": Estimate(missing, missing, missing)}


def _median_length(vectors: npt.NDArray[np.float64]) -> float:
    return float(np.median(np.hypot(*vectors)))


def _spread(vectors: npt.NDArray[np.float64]) -> float:
    return float(pool_components(nmad(vectors[0]), nmad(vectors[1])))


def _bootstrap(
    residuals: Residuals, statistic: Callable[[npt.NDArray[np.float64]], float] = _median_length
) -> Estimate:
    vectors, blocks = residuals
    if vectors.shape[1] == 0:
        return Estimate(float("nan"), float("nan"), float("nan"))
    samples = resample_blocks(vectors, blocks, statistic, REPLICATES, SEED)
    return estimate(np.array([statistic(vectors), *samples]))
