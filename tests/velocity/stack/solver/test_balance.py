"""The flow that snow and outline imply: as a guide of the search, and as an estimate."""

from dataclasses import replace

import numpy as np
import pytest

import gdiv
from gdiv.validation.benchmark.tongues import Tongue
from gdiv.velocity.flags import has_flag
from gdiv.velocity.stack.inputs.cells import Cells
from gdiv.velocity.stack.solver.physics.balance import balance_flow
from gdiv.velocity.stack.solver.physics.guidance import Guidance
from gdiv.velocity.stack.solver.physics.valley import find_valley

ROWS, COLUMNS = np.indices((96, 200))
FAINT = Tongue(speed=2.5, half_width=45, summers=4, scenes=1)


def flow_of(ice, snow):
    cells = Cells(ice, ice)
    return cells.to_grid(balance_flow(cells, find_valley(cells, 10), cells.average(snow)))


def test_each_glacier_flows_from_its_own_snow_and_is_fastest_in_its_middle():
    flow = flow_of(abs(ROWS % 48 - 24) < 16, (COLUMNS < 100) == (ROWS < 48))
    east, west = flow[6, :, 0], flow[18, :, 0]
    assert (east > 0).all() and (west < 0).all() and abs(flow[:, 5:-5, 1]).max() < 0.1
    assert east[25] > 2 * max(east[0], east[-1], flow[2, 25, 0])


@pytest.mark.parametrize("ice", [abs(ROWS - 48) < 30, ROWS + COLUMNS == 0], ids=["wide", "speck"])
def test_even_snow_implies_no_flow(ice):
    assert not flow_of(ice, ice).any()


@pytest.mark.parametrize("lead", [1, 0, -1], ids=["downstream", "still", "upstream"])
def test_the_flow_guides_only_if_the_images_favour_it(lead):
    guidance = Guidance(abs(ROWS - 47.5) < 24, np.tile([1.0, 0], (6 * 25, 1)))
    scores = np.zeros((6 * 25, 13, 13), np.float32)
    scores[:, 6, 6 + 4 * lead] = 1
    upstream, still, downstream = guidance.cost(scores, np.arange(-6.0, 7))[60, 6, [2, 6, 10]]
    assert downstream < still < upstream if lead > 0 else downstream == pytest.approx(upstream)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("noise", "warning"),
    [(1.8, "do not use the speeds"), (1.65, "partly follow the outline and the snow")],
)
def test_too_few_scenes_give_a_flagged_estimate_with_a_warning(noise, warning):
    cube = replace(FAINT, noise=noise).render()
    with pytest.warns(UserWarning, match="hardly share"), pytest.warns(UserWarning, match=warning):
        velocity = gdiv.velocity_from_stack(cube)
    filled = has_flag(velocity["flags"], "filled").values & cube.glacier.values
    truth = FAINT.truth(1)[:, filled]
    error = np.array([velocity.vx, velocity.vy])[:, filled] - truth
    assert filled.sum() > cube.glacier.sum() / 2
    assert np.hypot(*error).mean() < np.hypot(*truth).mean() / 2
    assert (abs(error[0]) < 2 * velocity.vx_error.values[filled]).mean() > 0.9


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 3])
def test_snow_alone_does_not_move_still_ice(seed):
    cube = Tongue(seed=seed, speed=1e-4, half_width=45, noise=0.5, life=20, masked=True).render()
    with pytest.warns(UserWarning, match="no motion that a check confirms"):
        velocity = gdiv.velocity_from_stack(cube)
    assert velocity.v.values[cube.glacier].mean() < 1
