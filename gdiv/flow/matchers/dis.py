"""Dense inverse search, using OpenCV."""

from gdiv.flow.inverse_search import search_patches
from gdiv.images.arrays import Component, Image
from gdiv.images.contrast import local_contrast


class Dis:
    """Dense inverse search (Kroeger et al. 2016, doi:10.1007/978-3-319-46493-0_29)."""

    name = "dis"
    label = "DIS"
    colour = "#CC79A7"
    cost = 1.0
    needs = ()

    def match(self, reference: Image, secondary: Image) -> tuple[Component, Component]:
        """Search patches by gradient descent on all levels of a pyramid of local contrast."""
        return search_patches(local_contrast(reference), local_contrast(secondary))


MATCHER = Dis()
