from .chunks import label_frames as label_frames
from .dataset import split_years as split_years
from .ladder import climb_ladder as climb_ladder
from .learning import (
    JointTraining as JointTraining,
    control_network as control_network,
    predict_frames as predict_frames,
)
from .preparation import prepare_frames as prepare_frames
from .product import assess_motion as assess_motion
