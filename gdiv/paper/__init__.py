"""The paper's recipe as printed: pairs, a Sobel filter, Horn-Schunck, and the mean of the pairs.

Tlhomole, Piggott and Hughes (2023) train a RAFT on these labels; `gdiv.raft` has that step.
"""

from gdiv.paper.horn_schunck import coarse_to_fine, solve_horn_schunck
from gdiv.paper.procedure import average_pairs, label_pairs, prepare_images, screen_pairs

__all__ = [
    "average_pairs",
    "coarse_to_fine",
    "label_pairs",
    "prepare_images",
    "screen_pairs",
    "solve_horn_schunck",
]
