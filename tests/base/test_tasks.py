"""Run tasks with local threads; `study/test_cluster.py` runs them on workers."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import dask
import dask.array as da
import pytest

from gdiv.base.parallel import load_in_task, map_tasks


@pytest.mark.timeout(120)
@pytest.mark.parametrize("setting", ["pool", "scheduler"])
def test_tasks_load_their_data_whatever_pool_the_user_has_set(setting):
    numbers = da.arange(3, chunks=1)
    with ThreadPoolExecutor(1) as pool, dask.config.set({setting: pool}):
        loaded = map_tasks(lambda index: load_in_task(numbers[index], 2), range(3), "load")
    assert loaded == [0, 1, 2]


def test_no_task_is_still_running_after_an_error():
    both_started = threading.Barrier(2, timeout=120)
    finished = []

    def work(fails):
        both_started.wait()
        if fails:
            raise OSError("disk full")
        time.sleep(0.2)
        finished.append(True)

    with dask.config.set(num_workers=2), pytest.raises(OSError, match="disk full"):
        map_tasks(work, [True, False], "work")
    assert finished


def test_calls_reuse_their_threads_and_with_them_their_memory():
    first, second = (
        map_tasks(lambda _: threading.current_thread(), [0], "thread", max_threads=1)
        for _ in range(2)
    )
    assert first == second


@pytest.mark.timeout(120)
def test_a_task_may_run_further_tasks():
    def inner(number):
        return map_tasks(abs, [number], "inner", max_threads=1)

    assert inner(-1) == [1]
    assert map_tasks(inner, [-2], "outer", max_threads=1) == [[2]]
