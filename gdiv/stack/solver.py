"""One model of all scenes of a stack, and its solver.

The local contrast of scene ``i`` at time ``t[i]`` is::

    I[i](x + s[i] + o(x)) = m[i](x) M(x - V(x) (t[i] + lead(x, t[i]))) + a[i](x) S(x) + noise[i](x)

``M`` is a layer that moves with the ice (crevasses, debris, dirt on firn) at the mean velocity
``V``. The lead is the time by which the ice is ahead of steady flow (`speed_in_time.py`).
``S`` is a layer that stays: shading of bumps, crevasse fields that open again in place, the snow
line. ``s`` is the shift of the scene, and ``o`` the fixed false motion of its orbit; with another
terrain model, an orbit counts as a new one. The strengths ``m`` and ``a`` and the noise vary with
scene and place, so cloud and fresh snow need no mask.

The layers are never formed. For a pair, the model implies that one scene is a local weighted sum of
the other scene and of the mean of the other seasons, each taken both moved and in place
(`two_layers.py`). The solver minimises::

    E = sum over pairs and pixels of  w r^2 / noise^2  +  stiffness |R V|^2

``r`` is what that sum leaves unexplained, ``w`` the weight of the pair's interval in that place
(`fitting.py`), and ``R`` the rows of the prior (`prior.py`). The manual calls the stiffness
lambda. `take_step` is one Gauss-Newton step of ``V``, the lead, ``s`` and ``o``. Each step renews
the noise from the residuals and scales ``R`` by the local speed, and `restore_speed` then undoes
the slowing by the prior, so the result is only close to a minimum. `one_block.py` has the stages
around these steps.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property, partial, reduce

import numpy as np

from gdiv.base.parallel import in_parallel, side_by_side
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, GROUND, pool
from gdiv.pixels.equations import Equations, Subspace
from gdiv.stack.drift import (
    drift_of_seasons,
    drift_without_ground,
    equations_of_ground,
    equations_of_layer,
    error_of_drift,
    find_rest,
    little_ground_at_rest,
    visible_ground,
)
from gdiv.stack.fitting import SUPPORT, Scores, Stack, Support, correlate_in_place
from gdiv.stack.pairing import LAG_CLASSES, Pair, Pairs
from gdiv.stack.prior import Prior, favoured_factor, open_fronts, restore_speed
from gdiv.stack.registration import Registration, place_scenes, solve_maps, solve_shifts, trend_of
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.search import SEARCH
from gdiv.stack.seasons import Span, Timeline
from gdiv.stack.speed_in_time import Gradient, Nodes, Relaxation, SpeedFactor, measure_gradient
from gdiv.stack.two_layers import OF_CELLS, TERMS, Fit

#: Part of the information across a margin that is dropped; the rest keeps a solution.
RIM = 0.99
#: Parts of the pairs that threads fit at once. Their number is fixed, so that the sum is the same.
PARTS = 4


@dataclass(frozen=True)
class Stepping:
    """Limits of the Gauss-Newton steps.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    #: Mean step at which the solver stops, pixels: a fraction of the error of a clear stack.
    tolerance: float = 0.03
    #: Most steps of one call, since ice without texture wanders with its noise. A long record gets
    #: up to twice as many.
    most: int = 5
    #: The same for two scenes, whose single pair has more noise to follow.
    most_of_pair: int = 3
    #: Years between two scenes for which one more step is taken. Ice that has lost half of its
    #: speed is pixels away from steady flow in long pairs, which resist until they nearly match.
    years_per_step: float = 4.0
    #: Factor of a step, which falls short because noise adds to the gradients.
    stride: float = 1.3
    #: Added to it where a step continues the last one. Over-relaxation diverges from a sum of two.
    longer: float = 0.6
    #: Length to which a step is enlarged at most, pixels in the pairs that carry its cell; the
    #: linearisation holds no farther.
    longest: float = 0.8
    #: Motion from which the two layers are separated with certainty, pixels.
    apart: float = 3.0
    #: The same for the stationary layer that holds the shift of a pair while its speed is measured.
    #: It is lower, so that slow glaciers have such a layer too.
    nearly_apart: float = 1.5
    #: Smallest local speed of the prior, pixels in the main interval; less would freeze a slow
    #: start.
    slowest: float = 1.0
    #: Sigma of the window that gives the direction of the flow, pixels.
    flow_window: float = 12.0
    #: Support by which a search must exceed a solution to replace it; on still ice, neither has
    #: any.
    better: float = 0.5
    #: Correlation in place above that of moving ice, which reaches 0.45 under debris.
    same: float = 0.6
    #: Correlation of the ground below which a pair has none, as under snow; rock has over 0.3.
    lasting: float = 0.1
    #: Range of the factor of the prior. Real scenes share errors that the images would take for
    #: detail of the flow, so they always ask for less. Clear scenes of a uniform flow ask for about
    #: seven.
    stiffness: tuple[float, float] = (0.5, 8.0)


STEPS = Stepping()


@dataclass(frozen=True)
class Solution:
    """State of the solver."""

    stack: Stack
    prior: Prior
    registration: Registration
    registered: Scenes
    velocity: Image  # (cells, 2); pixels per year, to the right and down
    speed_factor: SpeedFactor
    at_rest: Mask  # the `stable_cells` that agree, on which the scenes are registered; perhaps none
    had_ground: bool  # there was enough stable ground to try
    weights: Image  # (lags, cells) of the last step
    stiffness: float = 1.0  # factor of the prior on the ice
    drift_sigma: float = 0.0  # uniform velocity that the shifts of the scenes may hide
    has_known_shift: bool = False  # the shifts were given, and stay
    heading: Image | float = 0.0  # (cells, 2); unit vector of the last step

    @cached_property
    def still_ground(self) -> Mask:
        """The cells `at_rest`, or else those of a ground too small to register on; perhaps none."""
        if self.had_ground:
            return self.at_rest
        little = self.stack.cells.average(self.stack.scenes.stable) > 0
        return little_ground_at_rest(self.velocity, little, self.stack.interval)

    @property
    def front(self) -> Image:
        """From 0 to 1, where the ice flows into the rim of its outline."""
        valley = self.prior.valley
        outward = (self.velocity * valley.normal).sum(1) / (np.hypot(*self.velocity.T) + 1e-9)
        return valley.rim * outward**2

    def weigh(self, equations: Equations, lag: int) -> Equations:
        """Weigh the equations of a lag class for the velocity."""
        if not self.stack.intervals[lag]:
            return equations
        return self.along_margin(equations).weighted(self.weights[lag])

    def along_margin(self, equations: Equations) -> Equations:
        """Drop the information across a margin, be it a wall or a front.

        Where ice melts back inside its outline, its edge moves inwards in every year. Near a
        margin, the images therefore give only the motion along it.
        """
        valley = self.prior.valley
        if not self.stack.settings.physics:
            return equations
        free = RIM * valley.rim
        return equations.without(valley.normal, free)

    def velocity_in(self, span: Span) -> Image:
        """Compute the mean velocity of a period."""
        modes = self.speed_factor.timeline.speed_factors(span)
        factor = 1 + self.speed_factor.amounts @ modes
        return self.velocity * factor.astype(np.float32)[:, None]

    def fit(self, pairs: Pairs, terms: int) -> Iterator[tuple[Pair, Fit]]:
        """Fit some pairs in all cells."""
        chosen = self.stack.cells.zone > 0
        return self.stack.fit(
            self.registered, pairs, self.velocity, chosen, terms, self.speed_factor.leads
        )

    def support(self, pairs: Pairs, scores: dict[Pair, Image] | None = None) -> Support:
        """Compare the motion of the ice with its reverse."""
        stack, leads = self.stack, self.speed_factor.leads
        ice = stack.cells.ice
        return Support(
            stack, self.registered, pairs, self.velocity, ice, self.weights, leads, scores
        )

    def local_speed(self) -> Image:
        """Estimate the scale of the velocity in each cell, for the prior."""
        speed = self.prior.local_speed(self.velocity, STEPS.slowest / self.stack.interval)
        return speed / np.where(self.stack.cells.ice, self.stiffness**0.5, 1)


class System:
    """The weighted equations of each lag class, joined with the prior and solved."""

    def __init__(self, state: Solution, lags: list[Equations]) -> None:
        self.lags = lags
        self.equations = sum(lags[1:], lags[0])
        self.rows = state.prior.rows(state.local_speed())
        self.solver = Subspace(self.equations, self.rows.T @ self.rows, state.prior.basis)
        #: Mean interval of the pairs of each cell, weighted by their information, years.
        self.interval = state.stack.carrying_interval(lags)
        from_zero = self.equations.after(-state.velocity)
        self.optimum = self.solver.solve(from_zero.right.ravel()).reshape(-1, 2)
        self.step = self.optimum - state.velocity


@dataclass
class Evidence:
    """Normal equations of some pairs for each group of unknowns."""

    lags: list[Equations]  # velocity of each cell
    scores: Scores
    maps: list[Equations]  # of each orbit and patch
    moving: Equations  # uniform velocity of the moving layer
    staying: Equations  # and of the stationary one
    offsets: dict[Pair, Equations] = field(default_factory=dict)
    gradients: dict[Pair, Gradient] = field(default_factory=dict)  # on the speed factor

    def plus(self, other: "Evidence") -> "Evidence":
        """Add the evidence of other pairs."""
        return Evidence(
            lags=[own + added for own, added in zip(self.lags, other.lags, strict=True)],
            scores=self.scores + other.scores,
            maps=[own + added for own, added in zip(self.maps, other.maps, strict=True)],
            moving=self.moving + other.moving,
            staying=self.staying + other.staying,
            offsets=self.offsets | other.offsets,
            gradients=self.gradients | other.gradients,
        )


def converge(
    state: Solution,
    pairs: Pairs,
    tolerance: float = STEPS.tolerance,
    *,
    registers: bool = True,
    varies: bool = False,
) -> Solution:
    """Take Gauss-Newton steps until the ice changes by less than the `tolerance`, pixels."""
    is_pair = len(state.stack.scenes.years) == 2
    longest = max(abs(pair.interval) for pair in pairs) * varies
    most = STEPS.most + min(int(longest / STEPS.years_per_step), STEPS.most)
    for _ in range(STEPS.most_of_pair if is_pair else most):
        state, change = take_step(state, pairs, registers, varies)
        if change < tolerance:
            break
    return state


def take_step(
    state: Solution, pairs: Pairs, registers: bool, varies: bool
) -> tuple[Solution, float]:
    """Take one Gauss-Newton step of the velocity, and perhaps of registration and speed factor.

    Also return the mean length of the step on the ice, pixels. A step that `registers` uses up the
    registered scenes of the given state.
    """
    # 1. Fit all pairs, and let their scores weigh the lag classes.
    registers &= not state.has_known_shift
    evidence = _gather(state, pairs, registers, varies)
    if state.stack.settings.has_masks:
        nearby = state.prior.local_speed(state.velocity, 0.0)
        state = replace(state, weights=evidence.scores.weights(state.stack, state.velocity, nearby))

    # 2. Each group of unknowns takes its own step from the same residuals. The steps of the shifts
    # are damped, since all steps together would overshoot.
    before, has_ground = state, bool(state.still_ground.any())
    (state, system), speed_factor, registration = side_by_side(
        partial(_improve_velocity, before, evidence),
        partial(before.speed_factor.improved, evidence.gradients, has_ground),
        partial(_improve_registration, before, evidence),
    )
    state = replace(state, speed_factor=speed_factor, registration=registration)

    # 3. Part the uniform velocity from the shifts, and resample the scenes.
    if registers:
        state = _remove_drift(state, evidence, system)
        # The callers of the solver would otherwise keep two earlier copies of all scenes alive.
        memory = state.registered.give_up()
        state = replace(state, registered=state.registration.apply(state.stack.scenes, memory))

    in_space = np.hypot(*(state.velocity - before.velocity).T) * system.interval
    in_time = np.hypot(*state.velocity.T) * (speed_factor.leads - before.speed_factor.leads).std(0)
    return state, float(np.hypot(in_space, in_time)[state.stack.cells.ice].mean())


def _gather(state: Solution, pairs: Pairs, registers: bool, varies: bool) -> Evidence:
    """Fit the pairs in parts; those of a part share their seasons, and so the means of the rest."""
    stack = state.stack
    ordered = sorted([*pairs, *(stack.ties if registers else ())], key=stack.span_of)
    size = -(-len(ordered) // PARTS)
    parts = [ordered[first : first + size] for first in range(0, len(ordered), size)]
    _ = state.registered.splines  # on all threads, rather than by the first that needs them
    gather = partial(_gather_part, state, registers=registers, varies=varies)
    return reduce(Evidence.plus, in_parallel(gather, parts))


def _gather_part(state: Solution, pairs: Pairs, registers: bool, varies: bool) -> Evidence:
    """Add the equations of each pair to those of the unknowns that it measures."""
    stack, cells, orbits = state.stack, state.stack.cells, state.stack.scenes.orbits
    uniform = Equations.zeros(dtype=float)
    total = Evidence(
        lags=[Equations.zeros((cells.count,))] * len(LAG_CLASSES),
        scores=Scores.zeros(cells),
        maps=[Equations.zeros((len(cells.patches),))] * len(state.registration.maps),
        moving=uniform,
        staying=uniform,
    )
    speed = np.hypot(*state.velocity.T)
    patch_speed = cells.patch_mean(speed)
    # Ice that was faster in one year would otherwise shift that year's scenes.
    everywhere = np.ones(len(cells.patches), bool)
    registering = cells.patch_mean(state.at_rest) > 0 if state.at_rest.any() else everywhere
    still = cells.patch_mean(state.still_ground) > 0
    on_ground, separable = cells.patches[:, 0] == GROUND, stack.separable
    # The edge of a snout retreats along the flow, and at its own rate.
    weights = (state.weights * (1 - state.front)).astype(np.float32)
    ties = set(stack.ties)
    for pair, fit in state.fit(pairs, TERMS if registers or varies else OF_CELLS):
        i, j, interval, lag = pair
        years = abs(interval)
        if pair not in ties:
            total.lags[lag] += fit.moving.chain(interval)
            total.scores.add(pair, fit)
        shows_ground = fit.correlate(still) > STEPS.lasting
        if varies and pair not in ties:
            if shows_ground:
                of_shift = fit.both.total(still)
            else:
                of_shift = fit.staying.total(patch_speed * years > STEPS.nearly_apart)
            gradient = measure_gradient(
                fit.moving, of_shift, state.velocity, weights[lag], pair, state.speed_factor.nodes
            )
            total.gradients[pair] = gradient._replace(shows_ground=shows_ground)
        if not registers:
            continue
        total.offsets[pair] = fit.both.total(registering if shows_ground else everywhere)
        total.moving += fit.moving.total(speed * years > STEPS.apart).chain(interval)
        total.staying += fit.staying.total(patch_speed * years > STEPS.apart).chain(interval)
        if orbits[i] != orbits[j]:
            own = fit.both
            if not separable:  # the moving layer would put the motion of the ice into the map
                own = own.weighted(on_ground) + fit.staying.weighted(~on_ground)
            total.maps[orbits[j]] += own
            total.maps[orbits[i]] += own.chain(-1)
    return total


def _improve_velocity(state: Solution, evidence: Evidence) -> tuple[Solution, System]:
    """Take the step of the velocity, and let the images choose the weight of the prior."""
    stack, ice = state.stack, state.stack.cells.ice
    system = System(state, [state.weigh(each, lag) for lag, each in enumerate(evidence.lags)])
    step = restore_speed(stack.cells, system.equations, state.velocity, system.step)
    equations, on_ice = system.equations.weighted(ice), system.optimum * ice[:, None]
    factor = favoured_factor(equations, system.rows, system.solver, on_ice, state.stiffness)
    length = np.hypot(*step.T) + 1e-9
    heading = step / length[:, None]
    wanted = STEPS.stride + STEPS.longer * (heading * state.heading).sum(1).clip(0)
    stride = np.clip(STEPS.longest / (length * system.interval), 1, wanted)
    velocity = (state.velocity + stride[:, None] * step).astype(np.float32)
    stiffness = float(np.clip(factor, *STEPS.stiffness))
    return replace(state, velocity=velocity, stiffness=stiffness, heading=heading), system


def _improve_registration(state: Solution, evidence: Evidence) -> Registration:
    """Take the step of the shifts and of the maps, if the evidence has any."""
    if not evidence.offsets:
        return state.registration
    shifts = state.registration.shifts + solve_shifts(state.stack.scenes, evidence.offsets)
    maps = solve_maps(state.registration.maps, evidence.maps, state.stack.cells)
    return Registration(shifts, maps)


def _remove_drift(state: Solution, evidence: Evidence, system: System) -> Solution:
    """Move the uniform velocity that is no motion of the ice into the shifts of the scenes."""
    stack, velocity, registration = state.stack, state.velocity, state.registration
    trend, trend_error = trend_of(stack.scenes, registration.shifts)
    at_rest = state.at_rest
    if at_rest.any():
        of_seasons = drift_of_seasons(stack.scenes.years, stack.scenes.seasons)
        geolocation = trend, max(trend_error, of_seasons)
        at_rest, uniform, error = find_rest(
            stack.cells, velocity, stable_cells(stack), stack.interval, *geolocation
        )
    if at_rest.any():
        velocity = (velocity - uniform).astype(np.float32)
    else:
        of_drift = equations_of_layer(evidence.moving, evidence.staying, stack.interval)
        if not state.had_ground and (still := state.still_ground).any():
            of_drift += equations_of_ground(velocity[still], stack.interval)
        error = error_of_drift(of_drift, stack.scenes, trend_error)
        uniform = drift_without_ground(of_drift, trend, trend_error)
        # The velocity follows a drift where the images are strong, and elsewhere keeps its shape:
        # it changes by -(H + R'R)^-1 H u, for the information H of the images and the drift u.
        pulled = system.equations.matrix @ uniform
        velocity = (velocity - system.solver.solve(pulled.ravel()).reshape(-1, 2)).astype("f4")
    # The shifts take over what the velocity has lost.
    years = stack.scenes.years - stack.scenes.years.mean()
    registration = replace(registration, shifts=registration.shifts + np.outer(years, uniform))
    return replace(
        state, registration=registration, velocity=velocity, at_rest=at_rest, drift_sigma=error
    )


def register(stack: Stack, timeline: Timeline) -> Solution:
    """Begin with registered scenes and no motion."""
    scenes, cells = stack.scenes, stack.cells
    ground = visible_ground(scenes)
    known = stack.settings.known_shift if ground is None else None
    registration = place_scenes(scenes, [*stack.pairs, *stack.ties], ground, known)
    registered = registration.apply(scenes)
    stack.measure_pattern(registered)
    velocity = np.zeros((cells.count, 2), np.float32)
    return Solution(
        stack=stack,
        prior=Prior(cells, stack.valley, stack.settings.physics),
        registration=registration,
        registered=registered,
        velocity=velocity,
        speed_factor=SpeedFactor.steady(timeline, scenes, Nodes(cells, velocity)),
        at_rest=stable_cells(stack) & (ground is not None),
        had_ground=ground is not None,
        weights=np.ones((len(LAG_CLASSES), cells.count), np.float32),
        drift_sigma=known.error / scenes.spacing / stack.interval if known else 0.0,
        has_known_shift=known is not None,
    )


def stable_cells(stack: Stack) -> Mask:
    """Find the cells that lie wholly on the ground that was given as stable."""
    return stack.cells.pick(pool(stack.scenes.stable, CELL) == 1)


def start_from(state: Solution, found: Image, compared: Pairs = ()) -> Solution:
    """Take the velocity of a search, except where the `compared` pairs favour the present one."""
    stack, cells = state.stack, state.stack.cells
    flow = cells.smooth(found, STEPS.flow_window)
    valley = open_fronts(stack.valley, cells, stack.scenes.spacing, flow * stack.interval)
    if valley is not state.prior.valley:
        state = replace(state, prior=Prior(cells, valley, stack.settings.physics))
    start = found * state.prior.valley.profile[:, None]  # a search cannot resolve the margins
    if compared:
        leads = state.speed_factor.leads
        new, old = (
            Support(stack, state.registered, compared, each, cells.ice, leads=leads).fitted
            for each in (start, state.velocity)
        )
        is_better = cells.smooth(new - old, STEPS.flow_window / 2) > STEPS.better
        start = np.where(is_better[:, None], start, state.velocity)
        start *= ~_is_chance(state, start, np.maximum(new, old))[:, None]
    speed_factor = replace(state.speed_factor, nodes=Nodes(cells, flow), relaxation=Relaxation())
    velocity = np.where(cells.ice[:, None], start, state.velocity).astype(np.float32)
    return replace(state, velocity=velocity, speed_factor=speed_factor, heading=0.0)


def _is_chance(state: Solution, start: Image, support: Image) -> Mask:
    """Find a clear motion without support on ice that matches in place.

    Without its stationary layer, still ice has only noise, in which a search always finds a peak.
    """
    stack, cells = state.stack, state.stack.cells
    is_far = np.hypot(*start.T) * stack.interval > SEARCH.distinct
    is_unsupported = cells.smooth(support, STEPS.flow_window) < SUPPORT.likely
    in_place = correlate_in_place(cells, state.registered, stack.main)
    return is_far & is_unsupported & (in_place > STEPS.same)


def refine(state: Solution, scenes: Scenes, pairs: Pairs, start: Image) -> Image:
    """Solve the velocity of one period from its own pairs of registered scenes."""
    stack = Stack(state.stack.scenes, pairs, state.stack.settings)
    speed_factor = SpeedFactor.steady(state.speed_factor.timeline, scenes, state.speed_factor.nodes)
    state = replace(
        state,
        stack=stack,
        registered=scenes,
        velocity=start,
        speed_factor=speed_factor,
        heading=0.0,
    )
    return converge(state, pairs, registers=False).velocity
