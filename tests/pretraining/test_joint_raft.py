"""The lessons of the pretrained joint RAFT have the motion that they state, and it learns them."""

import numpy as np
import pytest
import torch

from gdiv.flow.raft.checkpoints import fingerprint, load_weights
from gdiv.images.textures import fractal_texture
from gdiv.velocity.joint.guided_tiles import GuidedTiles
from gdiv.velocity.joint.labels import solve_labels
from training.joint_raft.__main__ import train_joint_raft
from training.joint_raft.cost_samples import flow_loss, list_examples
from training.joint_raft.drawn_scenes import DrawnScenes
from training.joint_raft.pair_samples import PairSamples, peak_loss
from training.joint_raft.stages import School
from training.joint_raft.teachers import TEACHERS, select_scenes, vary_scenes
from training.real_ice import RealIce

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def drawn():
    rows, columns = np.indices((320, 320)) - 160
    ice = np.hypot(rows / 150, columns / 70) < 1
    images = np.array([[fractal_texture(320, 0.6, seed)] * 2 for seed in range(3)])
    source = RealIce(np.where(ice, images, np.nan), None, None, None, ice)
    return DrawnScenes([source], seed=0, textures=8)


@pytest.fixture(scope="module")
def clear(drawn):
    """Lessons with many scenes of ice that annual pairs can follow."""
    lessons = (drawn[number] for number in range(40))
    return [
        each
        for each in lessons
        if len(each.years) >= 7 and 2.5 < np.nanmedian(np.hypot(*each.flow)) < 6
    ]


def test_no_teacher_is_a_glacier_of_the_test():
    assert {"rhone", "zmutt", "ischmeer"}.isdisjoint(TEACHERS)


def test_a_lesson_depends_only_on_its_number(drawn):
    np.testing.assert_array_equal(drawn[3].scenes, drawn[3].scenes)
    assert not np.array_equal(drawn[3].ice, drawn[4].ice)


@pytest.mark.parametrize("factor", [1, 1.3])
def test_horn_schunck_finds_the_flow_of_the_clearest_lesson(clear, factor):
    def measure_share(lesson):
        along = (solve_labels(lesson.levels()) * lesson.flow).sum(0)
        return np.nanmedian(along / (lesson.flow**2).sum(0).clip(1e-6))

    shares = [measure_share(each.hasten(factor)) for each in clear]
    # It reads too slow where snow hides the texture, so only the clearest lesson shows the scale.
    assert max(shares) == pytest.approx(1, abs=0.05)


def test_the_costs_of_a_sample_peak_at_its_flow_and_not_beside_it(clear):
    images, flow = PairSamples([clear], seed=0)(range(24))
    beside = flow + torch.tensor([3.0, 0, 0])[:, None, None]
    assert peak_loss(None, images, flow) < -0.5
    assert peak_loss(None, images, beside) > 0


def test_every_selection_has_two_successive_summers(clear):
    rng = np.random.default_rng(0)
    selections = [select_scenes(clear[0], rng) for _ in range(20)]
    assert all(each.top_level().pairs for each in selections)
    assert min(len(each.years) for each in selections) <= 4


def test_a_varied_lesson_keeps_the_distance_that_its_ice_travels(clear):
    teacher = max(clear, key=lambda lesson: lesson.years[-1])
    teacher = teacher._replace(scenes=teacher.scenes.repeat(2, 0), orbits=teacher.years)
    rng = np.random.default_rng(0)
    lessons = [vary_scenes(teacher, rng) for _ in range(20)]
    factors = [np.nanmax(abs(each.flow)) / np.nanmax(abs(teacher.flow)) for each in lessons]
    assert max(factors) == 2
    for lesson, factor in zip(lessons, factors, strict=True):
        np.testing.assert_allclose(factor * lesson.years, lesson.orbits, rtol=1e-5)


def test_only_motion_that_the_scenes_show_is_learned(clear):
    def count_fast(lessons):
        return sum((np.hypot(*each.keep_shown().flow) > 2).sum() for each in lessons)

    backwards = [each._replace(flow=-each.flow) for each in clear]
    assert count_fast(backwards) == 0 < count_fast(clear)


def test_the_guide_of_a_tile_turns_with_its_labels(clear):
    (example,) = list_examples(clear[:1], None)
    example.layers[2:4], example.layers[4] = example.layers[:2], example.volume.ice
    (costs, guide), labels = GuidedTiles([[example]], seed=0)(range(30))
    torch.testing.assert_close(guide[:, :2], labels.nan_to_num())
    torch.testing.assert_close(guide[:, 2], costs.ice.float())
    assert (labels[:, 0].isfinite() == costs.ice.bool()).all()


def test_a_training_changes_every_stage_and_resumes(drawn, clear, tmp_path):
    teachers = [each._replace(scenes=each.scenes.repeat(2, 0)) for each in clear]
    school = School(teachers, [], drawn, tmp_path, share=0.001)
    network, card = load_weights(train_joint_raft(school, ["drawn"]))
    assert list(card["history"]) == ["features", "beliefs", "refinement"]
    torch.manual_seed(0)
    untrained = type(network)()
    for part in ("features", "beliefs", "trust"):
        assert fingerprint(getattr(network, part)) != fingerprint(getattr(untrained, part))
    resumed, again = load_weights(train_joint_raft(school, ["drawn"]))
    assert fingerprint(resumed) == fingerprint(network)
    assert again["history"] == card["history"]


def test_without_labels_the_network_learns_to_keep_its_guide(clear):
    inputs, labels = GuidedTiles([list_examples(clear[:1], None)], seed=0)(range(2))
    unlabelled = inputs.to("cpu"), labels * torch.nan
    kept = flow_loss(lambda _, guide: [guide[:, :2]], *unlabelled)
    amplified = flow_loss(lambda _, guide: [2 * guide[:, :2]], *unlabelled)
    assert kept < 0.05 < 0.5 < amplified
