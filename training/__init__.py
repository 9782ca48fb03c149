"""Training of the shipped learned solver and of the RAFT for composites, on real ice."""
