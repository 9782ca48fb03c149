"""The second glacier of notebook 09."""

import numpy as np
import pytest

from gdiv import open_study
from gdiv.base.errors import StudyError
from gdiv.study import story


@pytest.mark.slow
def test_the_reference_of_the_synthetic_glacier_is_its_motion():
    solved, reference = story.open_second_glacier()
    labels = solved.velocity
    assert "Synthetic" in reference.glacier
    assert np.hypot(reference.vx, reference.vy).mean() > 25
    assert np.hypot(labels.vx - reference.vx, labels.vy - reference.vy).mean() < 5


def test_an_unknown_glacier_is_refused_with_the_choices():
    with pytest.raises(StudyError, match="zmutt, ischmeer, rhone"):
        story.open_second_glacier("matterhorn")


def test_a_study_without_a_trained_network_has_none_and_names_the_remedy(tmp_path, capsys):
    study = open_study("synthetic", "smoke", workspace=tmp_path)
    assert story.open_networks(study) == {}
    assert "no 'joint-weights' yet; run the study first" in capsys.readouterr().out
