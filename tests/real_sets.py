"""Real data for tests, which never download: `make data` does."""

import os

import pytest

from gdiv.checks.data_sets import SETS, find_own, find_set

#: Data whose absence fails a test instead of skipping it: "public" ones, or "all".
REQUIRED = "GDIV_REQUIRE_DATA"


def need_set(name):
    """Return the path of a set, or skip the test."""
    is_public = name in SETS
    if path := find_set(name) if is_public else find_own(name):
        return path
    remedy = "run make data" if is_public else "it has no download; see GDIV_DATA"
    is_required = os.environ.get(REQUIRED) in (("public", "all") if is_public else ("all",))
    return (pytest.fail if is_required else pytest.skip)(f"{name} is absent ({remedy})")
