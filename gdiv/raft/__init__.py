"""RAFT: both networks, their tiles, one training loop, weights and prediction."""
