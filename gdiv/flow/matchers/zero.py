"""No motion: the baseline that every matcher must beat."""

import numpy as np

from gdiv.images.arrays import Component, Image


class Zero:
    """Zero displacement everywhere."""

    name = "zero"
    label = "zero motion"
    colour = "#777777"
    cost = 0.0
    needs = ()
    baseline = True

    def match(self, reference: Image, secondary: Image) -> tuple[Component, Component]:
        """Return zero at every pixel."""
        return np.zeros_like(reference), np.zeros_like(reference)


MATCHER = Zero()
