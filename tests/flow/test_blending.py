"""Blocks that disagree leave no seam, and blocks that agree keep their values."""

import numpy as np

from gdiv.flow.blocks import blend_blocks, predict_in_blocks

RAMP = np.indices((300, 410), np.float32).sum(0)


def test_blocks_that_agree_keep_their_values():
    blended = blend_blocks(lambda *both: np.stack(both), RAMP, -RAMP, 128, 32)
    np.testing.assert_allclose(blended, [RAMP, -RAMP], rtol=1e-5)


def test_blocks_that_disagree_leave_no_seam():
    def find_step(join):
        means = join(lambda image, _: np.full_like(image, image.mean())[None], RAMP, RAMP, 128, 32)
        return max(abs(np.diff(means, axis=axis)).max() for axis in (1, 2))

    assert find_step(blend_blocks) < find_step(predict_in_blocks) / 20
