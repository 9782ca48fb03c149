"""Displacement between two images: Horn-Schunck, RAFT and its training."""
