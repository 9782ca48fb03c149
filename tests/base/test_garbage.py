"""A pause of the garbage collector restores the caller's choice."""

import gc

import pytest

from gdiv.base.garbage import pausing_collection


def test_the_collector_returns_to_its_state_also_after_an_error():
    with pausing_collection():
        with pytest.raises(ImportError), pausing_collection():
            raise ImportError
        assert not gc.isenabled()
    assert gc.isenabled()
