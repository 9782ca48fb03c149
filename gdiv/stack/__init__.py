"""Velocity from all scenes of a stack at once: a variational flow of the Horn-Schunck kind.

Begin with `solver.py`, which states the model, and `one_block.py`, which has its stages in order.
`product.py` leads from a cube to the blocks, and from these to the maps.
"""

__all__ = ["STACK"]

#: Name of the method, as in the attribute ``matcher`` of a result.
STACK = "stack"
