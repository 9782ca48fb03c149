"""Search each period for motion that no speed factor of the mean field explains, such as a surge.

Summers come first, with their own pairs. The scenes of each summer are then moved to its mean date
and added, so that one pair of such sums holds the evidence of a whole year. An event has a free
field of vectors: it may begin in ice that was still.
"""

from dataclasses import dataclass
from itertools import combinations
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH, WINDOW
from gdiv.pixels.splines import displace
from gdiv.stack.pairing import ANNUAL, PAIRING, Pair, Pairs, at_most, typical_interval
from gdiv.stack.reach import to_cells
from gdiv.stack.scene_contrast import Scenes, add_by_season
from gdiv.stack.search import SEARCH, Searcher
from gdiv.stack.seasons import Span, find_spans
from gdiv.stack.solver import Solution, refine
from gdiv.stack.two_layers import FITTED

#: Distance over which an event is continued, pixels: two windows of the fit.
AROUND = 2 * WINDOW


@dataclass(frozen=True)
class Events:
    """Limits of the search for events; scores are standard scores.

    Values without another origin were set by hand on synthetic surges.
    """

    #: Motion that is searched within a summer and over a year, pixels.
    reach: tuple[float, float] = (8.0, 30.0)
    #: Pairs of a summer: the fewest that can tell ice from shadows, and the most of a coarse search
    #: and a fit.
    fewest_pairs: int = 3
    coarse_pairs: int = 16
    most_pairs: int = 32
    #: Score of a coarse search that asks for a search, and the cells that must have it.
    noticed: float = 5.0
    noticed_cells: int = 24
    #: Score by which an event beats the mean motion at its edge, and at its best. The search
    #: follows noise up to about the first.
    likely: float = 2.5
    certain: float = 5.0
    #: Score that the solver adds to that of a search.
    refined: float = 0.5
    #: Cells of the smallest event: about one window of the fit.
    smallest: int = 60
    #: Difference from the mean motion that the speed factor cannot follow, pixels; and its least
    #: part of the speed nearby, since the mean misses the margins of fast ice by pixels too.
    beyond: float = 1.2
    relative: float = 0.15
    #: Cosine between an event and the mean flow, and the error of that flow, pixels per year.
    aligned: float = 0.95
    undirected: float = 0.2
    #: Score from which the mean motion stands, and the distance from an event up to which it must.
    stands: float = 2.5
    near: float = 64.0
    #: Part of the surroundings of a cell that has an event, from which the solver tries that event
    #: there, and from which it alone fills a flagged cell.
    nearby: float = 0.1
    surrounded: float = 0.2
    #: Largest displacement that another terrain model explains, along x and y in pixels. It acts
    #: across the track, which runs nearly north to south. Scenes of 2025 show the tongues of the
    #: Gorner and Unteraar glaciers two pixels further west, while the rock stays in place.
    parallax: tuple[float, float] = (2.5, 1.5)
    #: Error of an event: of its motion in pixels, and relative to its difference from the mean.
    error: float = 0.3
    relative_error: float = 0.05


EVENTS = Events()


class Event(NamedTuple):
    """How each cell departs from its speed factor in one period."""

    extra: Image  # (cells, 2); pixels per year
    error: Image
    measured: Mask
    flagged: Mask  # near the event, and the images show neither it nor the mean motion
    is_displaced: bool = False  # the scenes may only show the ice in another place

    @property
    def area(self) -> int:
        """The number of cells in which it is measured."""
        return int(self.measured.sum())


def may_be_parallax(displacement: Image, usual_speed: Image | float) -> Mask:
    """Find the displacements (cells, 2) in pixels that another terrain model could give.

    A slope that usually rests does not thin as a glacier does, so its displacement is a slip.
    """
    is_small = np.hypot(*(displacement / EVENTS.parallax).T) < 1
    return is_small & (usual_speed > EVENTS.undirected)


def find_events(state: Solution, limit: float) -> dict[Span, Event]:
    """Search all summers and years up to a speed; return those with an event."""
    if np.unique(state.registered.seasons).size < 2:
        return {}
    summers = _Search(state, state.registered, limit)
    events = _search_periods(state, summers, {})
    # An event lasts, and spreads: all periods get a closer search along its flow.
    has_any = any(event.area for event in events.values())
    return _search_periods(state, summers, events) if has_any else events


def _search_periods(
    state: Solution, search: "_Search", earlier: dict[Span, Event]
) -> dict[Span, Event]:
    """Search the summers and then the years, with the events of an `earlier` round as a guide."""
    registered, timeline = state.registered, state.speed_factor.timeline
    flow = state.velocity + sum(event.extra for event in earlier.values())
    guide = state.stack.cells.smooth(flow, PATCH) if earlier else None
    summers = find_spans(registered.seasons, True)
    flows = {span: state.velocity_in(span) for span in summers}
    events: dict[Span, Event] = {}

    def suspected(span: Span) -> Mask:
        """Find the cells with an event at most one summer away."""
        near = [
            event.measured
            for (first, last), event in (earlier | events).items()
            if first - 1 <= span[1] and span[0] <= last + 1
        ]
        return np.any([np.zeros(len(flow), bool), *near], 0)

    def keep(span: Span, event: Event | None) -> None:
        """Keep the earlier event if the closer search has lost most of it."""
        if span in earlier and (not event or 2 * event.area < earlier[span].area):
            event = earlier[span]
        if event:
            events[span] = event

    for span in summers:
        pairs = _pairs_within(registered, span[0])
        if len(pairs) >= EVENTS.fewest_pairs:
            keep(span, search.find(pairs, flows[span], guide, suspected(span), []))
        if span in events:
            flows[span] += events[span].extra

    search = _Search(state, _add_summers(state, flows), search.limit)
    for n, span in enumerate(find_spans(registered.seasons, False)):
        pair = Pair(n, n + 1, float(np.ptp(timeline.ends(span))), ANNUAL)
        beside = [events[each] for each in summers[n : n + 2] if each in events]
        keep(span, search.find([pair], state.velocity_in(span), guide, suspected(span), beside))
    return events


def _pairs_within(scenes: Scenes, season: int) -> list[Pair]:
    """Choose the pairs of a summer that are a few weeks long."""
    own, years = np.flatnonzero(scenes.seasons == season).tolist(), scenes.years
    pairs = [Pair(i, j, float(years[j] - years[i]), 1) for i, j in combinations(own, 2)]
    pairs = [pair for pair in pairs if 1 / 3 < pair.interval / PAIRING.weeks < 1.3]
    return at_most(pairs, EVENTS.most_pairs)


def _add_summers(state: Solution, flows: dict[Span, Image]) -> Scenes:
    """Add the scenes of each summer as the ice lay on its mean date."""
    scenes, cells, timeline = state.registered, state.stack.cells, state.speed_factor.timeline
    fields = [cells.to_grid(flow * cells.ice[:, None]) for flow in flows.values()]
    middles = timeline.middles[np.isin(timeline.seasons, scenes.seasons)]
    summers = np.unique(scenes.seasons, return_inverse=True)[1]

    def move(scene: int) -> Image:
        years = scenes.years[scene] - middles[summers[scene]]
        return displace(scenes.images[scene], fields[summers[scene]] * years)

    return add_by_season(scenes, middles, move)


class _Search:
    """Searches of periods in some registered scenes."""

    def __init__(self, state: Solution, scenes: Scenes, limit: float) -> None:
        self._state, self._scenes, self.limit = state, scenes, limit
        self._cells = state.stack.cells
        self._searcher = Searcher(scenes, scenes.ice, state.stack.settings.stationary)

    def find(
        self,
        pairs: Pairs,
        expected: Image,
        guide: Image | None,
        suspected: Mask,
        beside: list[Event],
    ) -> Event | None:
        """Search one period.

        The `suspected` cells have an event just before or after it; `beside` are the events of the
        two summers of a year. Each cell near an event ends in one of three states:

        - *measured*: the pairs confirm another velocity than the `expected` one;
        - *standing*: they confirm the expected one;
        - *flagged*: they confirm neither, or the cell lies within a window of an event.
        """
        cells, is_year = self._cells, pairs[0].lag == ANNUAL
        known = np.any([np.zeros(cells.count), *(each.measured for each in beside)], 0)
        found, measured = self._measure(pairs, expected, guide, known if is_year else suspected)
        distance = cells.distance_from(known | measured)
        # An event that begins or ends unseen leaves a year that does not show the mean motion.
        is_near = (distance < EVENTS.near) | (is_year & (cells.distance_from(suspected) < AROUND))
        if not is_near.any():
            return None
        extra = (found - expected) * measured[:, None]
        # The mean motion must also beat that of the event beside it.
        rival = self._score(pairs, expected + self._widen(extra, measured))
        rival *= cells.distance_from(measured) < AROUND
        standing = self._score(pairs, expected) > np.maximum(rival, EVENTS.stands)
        flagged = cells.ice & ~measured & is_near & (~standing | (distance < WINDOW))
        if not (measured | flagged).any():
            return None
        # Where the texture has not lasted, the event nearby and the two summers stand in.
        around = self._widen(extra, measured | standing)
        summers = sum(each.extra for each in beside) / 2
        trust = (cells.smooth(measured, AROUND)[:, None] / EVENTS.surrounded).clip(0, 1)
        extra += (flagged & ~standing)[:, None] * (trust * around + (1 - trust) * summers)
        own, unseen = self._errors(np.hypot(*extra.T), typical_interval(pairs))
        if is_year and not known.any() and self._is_displaced(extra, measured, pairs[0]):
            flagged |= measured
            return Event(0 * extra, flagged * unseen, known, flagged, is_displaced=True)
        return Event(extra, measured * own + flagged * unseen, measured, flagged)

    def _is_displaced(self, extra: Image, measured: Mask, year: Pair) -> bool:
        """Check that parallax could give nine tenths of the event of a year."""
        if not measured.any():
            return False
        spans = find_spans(self._scenes.seasons, False)
        usual = np.median([np.hypot(*self._state.velocity_in(n)[measured].T) for n in spans])
        return bool(may_be_parallax(extra[measured] * year.interval, float(usual)).mean() > 0.9)

    def _widen(self, extra: Image, known: Mask) -> Image:
        """Continue a velocity beyond the cells in which it is known, along the profile."""
        profile = self._state.prior.valley.profile[:, None]
        return self._cells.smooth(extra / profile, AROUND, known) * profile

    def _errors(self, size: Image, interval: float) -> tuple[Image, Image]:
        """Estimate the error of an event of some size where it is measured, and around it."""
        smooth = self._cells.smooth
        rough = smooth((size - smooth(size, PATCH)) ** 2, CELL)
        own = (EVENTS.error / interval) ** 2 + (EVENTS.relative_error * size) ** 2 + rough
        return np.sqrt(own), np.sqrt(smooth(size**2, EVENTS.near / 3)) / 2

    def _measure(
        self, pairs: Pairs, expected: Image, guide: Image | None, known: Mask
    ) -> tuple[Image, Mask]:
        """Find another velocity, and the cells in which it is confirmed."""
        cells, searcher, interval = self._cells, self._searcher, typical_interval(pairs)
        fastest = min(EVENTS.reach[pairs[0].lag == ANNUAL] / interval, self.limit)
        nothing = expected, np.zeros(cells.count, bool)
        nearby = self._state.prior.local_speed(expected, 0.0)
        least = np.maximum(EVENTS.beyond / interval, EVENTS.relative * nearby)

        def differs(velocity: Image) -> Mask:
            # Shadows and snow lines move in any direction; ice that moves keeps its own.
            along = (velocity * expected).sum(1) / (np.hypot(*velocity.T) + 1e-9)
            ahead = along >= EVENTS.aligned * np.hypot(*expected.T) - EVENTS.undirected
            apart = np.hypot(*(velocity - expected).T) > least
            return cells.ice & ahead & apart & (np.hypot(*velocity.T) * interval > SEARCH.distinct)

        if guide is None:
            coarse_search = searcher.coarse_search(at_most(pairs, EVENTS.coarse_pairs), fastest)
            velocity, score = (each[*(cells.places // (PATCH // CELL)).T] for each in coarse_search)
            noticed = differs(velocity) & (score > EVENTS.noticed)
            if noticed.sum() < EVENTS.noticed_cells:
                return nothing
        of_expected = self._score(pairs, expected).clip(0)

        def gain(velocity: Image) -> Image:
            # In short pairs, a slow motion takes part of the score of a fast one. Where an event is
            # expected, the energy that it explains beyond that suffices.
            score = self._score(pairs, velocity).clip(0)
            return np.where(
                known, np.sqrt((score**2 - of_expected**2).clip(0)), score - of_expected
            )

        if guide is None:
            is_better = gain(cells.smooth(velocity, PATCH, noticed)) > EVENTS.likely
            if np.sum(noticed & is_better) < EVENTS.noticed_cells:
                return nothing
        found = to_cells(searcher.search(pairs, fastest).velocity, searcher.patches, cells)
        if guide is not None:
            scanned = self._scan(pairs, guide, fastest)
            better = self._score(pairs, found) - self._score(pairs, scanned)
            found = np.where(cells.smooth(better, WINDOW)[:, None] > 1, found, scanned)
        likely = self._confirmed(differs(found), gain(found) + EVENTS.refined, known)
        if not likely.any():
            return nothing
        # The solver also starts from the new velocity nearby, unless the expected one stands there.
        is_nearby = cells.smooth(likely, AROUND) > EVENTS.nearby
        taken = differs(found) & is_nearby & (of_expected < EVENTS.stands)
        start = np.where((likely | taken)[:, None], found, expected)
        found = refine(self._state, self._scenes, pairs, start)
        return found, self._confirmed(differs(found), gain(found), known)

    def _scan(self, pairs: Pairs, guide: Image, fastest: float) -> Image:
        """Try each speed along a flow; with far fewer candidates, weaker texture suffices."""
        cells = self._cells
        # Fast ice slides, so its profile is flatter.
        sliding = 1 - (1 - self._state.prior.valley.profile) ** 2
        shape = guide * (sliding / (np.hypot(*guide.T) + 1e-9))[:, None]
        speeds = np.arange(0, fastest, SEARCH.step / typical_interval(pairs))
        scores = np.column_stack([self._score(pairs, speed * shape) for speed in speeds])
        best = cells.smooth(scores, WINDOW).argmax(1)
        return (speeds[best, None] * shape).astype(np.float32)

    def _score(self, pairs: Pairs, velocity: Image) -> Image:
        """Standard score of a velocity over its reverse, in each cell."""
        stack, cells = self._state.stack, self._cells
        forward, reverse = (
            sum(fit.score for _, fit in stack.fit(self._scenes, pairs, each, cells.ice, FITTED))
            for each in (velocity, -velocity)
        )
        score = (forward - np.maximum(reverse, 0)) / np.sqrt(len(pairs))
        return cells.smooth(score[cells.patch], CELL)

    def _confirmed(self, differs: Mask, gain: Image, known: Mask) -> Mask:
        """Keep the regions of which a large part is certain, or `known` from another period."""
        regions = self._cells.label_regions(differs & (gain > EVENTS.likely))
        certain = np.bincount(regions, (gain > EVENTS.certain) | known)
        return (regions > 0) & (certain >= EVENTS.smallest)[regions]
