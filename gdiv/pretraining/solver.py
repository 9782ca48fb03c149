"""The earlier address of ``python -m training.solver``."""

from gdiv.pretraining.in_checkout import run_training

if __name__ == "__main__":
    run_training("solver")
