"""The files of the cache can be read by many threads."""

import gc
import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
from gdiv.scenes.files.cache import read_array, write_arrays


def test_threads_that_switch_within_a_header_read_their_arrays(tmp_path):
    """Python 3.11 raises a SystemError if a collection lets two threads parse at once."""
    write_arrays(tmp_path / "a.npz", {"values": np.arange(9)})

    def read(depth):
        if depth:  # the error needs stacks of different depths
            return read(depth - 1)
        return [read_array(tmp_path / "a.npz", "values").sum() for _ in range(100)]

    thresholds = gc.get_threshold()
    gc.callbacks.append(lambda *_: time.sleep(0))
    gc.set_threshold(5, 10**6)
    try:
        with ThreadPoolExecutor(4) as pool:
            sums = list(pool.map(read, range(4)))
    finally:
        gc.set_threshold(*thresholds)
        gc.callbacks.pop()
    assert np.array_equal(sums, np.full((4, 100), 36))
