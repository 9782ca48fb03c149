"""Velocity from all scenes of a stack at once; `gdiv.stack.model` states the method."""
