"""The training of the pretrained joint RAFT; `python -m training.joint_raft` runs it."""
