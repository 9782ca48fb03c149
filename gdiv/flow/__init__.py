"""Displacement between two images: matchers, Horn-Schunck, the learned solver, RAFT, training."""
