"""The earlier address of ``python -m training.composite_raft``."""

from gdiv.pretraining.in_checkout import run_training

if __name__ == "__main__":
    run_training("composite_raft")
