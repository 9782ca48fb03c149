"""Weigh the parts of the variance in each cell with a few small networks, in NumPy.

They only scale parts that the solver has computed, within limits, so ice unlike their training
cases keeps an error of the right kind. `python bench/stack_errors.py` trains them.
"""

import json
from functools import cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image
from gdiv.velocity.stack.errors.parts import FACTORS, LOWEST

SHIPPED = Path(__file__).with_name("network.json")
#: Spreads of a feature in the training cases at which it is cut, so that nothing is extrapolated.
KNOWN = 3.0
#: Largest logarithm of the gain of a variance; a sigma changes by at most a factor of 4.5.
LIMIT = 3.0


class Network(NamedTuple):
    """Members with one hidden layer each."""

    mean: Image  # (features,)
    spread: Image
    first: Image  # (members, features, hidden)
    first_bias: Image  # (members, 1, hidden)
    last: Image  # (members, hidden, parts)
    last_bias: Image

    def gains(self, features: Image) -> Image:
        """Compute the gain of each part, (cells, parts); members that disagree raise it."""
        scaled = ((features - self.mean) / self.spread).clip(-KNOWN, KNOWN)
        hidden = np.maximum(scaled @ self.first + self.first_bias, 0)
        gains = np.exp(LIMIT * np.tanh((hidden @ self.last + self.last_bias) / LIMIT))
        return gains.mean(0).clip([LOWEST.get(name, 0) for name in FACTORS])


@cache
def load_network() -> Network:
    """Read the weights."""
    stored = json.loads(SHIPPED.read_text(encoding="utf-8"))
    return Network(**{name: np.array(values, np.float32) for name, values in stored.items()})


class Budget(NamedTuple):
    """The variance of each cell before it is weighed, (pixels per year)^2."""

    features: Image  # (cells, features)
    parts: Image  # (cells, parts, 2)
    fixed: Image  # (cells, 2); what no training case shows

    def variance(self, gains: Image) -> Image:
        """Add the parts with their gains (cells, parts)."""
        return (gains[..., None] * self.parts).sum(-2) + self.fixed
