"""Velocity from all scenes of a stack at once; `gdiv.velocity.stack.model` states the method."""

__all__ = ["STACK"]

#: Name of the method where a matcher is named.
STACK = "stack"
