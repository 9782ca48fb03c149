"""Velocity from all scenes of a stack at once; `solver/model.py` states the method."""

__all__ = ["STACK"]

#: Name of the method, as in the attribute ``matcher`` of a result.
STACK = "stack"
