"""Tasks on local threads, and numbers of threads; the tests of the study use a cluster."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import dask
import dask.array as da
import numpy as np
import pytest
import torch

import gdiv
from gdiv.base.parallel import (
    in_parallel,
    load_in_task,
    map_tasks,
)
from gdiv.pixels.textures import fractal_texture
from gdiv.raft.paper_network import Raft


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


@pytest.mark.timeout(120)
def test_a_task_may_run_further_tasks():
    def inner(number):
        return map_tasks(abs, [number], "inner", max_threads=1)

    assert inner(-1) == [1]
    assert map_tasks(inner, [-2], "outer", max_threads=1) == [[2]]


@pytest.mark.slow
def test_the_flow_of_a_task_does_not_depend_on_the_threads_of_pytorch():
    torch.manual_seed(0)
    network = Raft()
    for weights in network.parameters():  # an untrained network predicts no motion
        torch.nn.init.normal_(weights, std=0.05)
    texture = fractal_texture(258, 1.3, seed=0)
    before = torch.get_num_threads()
    flows = []
    try:
        for threads in (1, 3):
            torch.set_num_threads(threads)
            with ThreadPoolExecutor(1) as pool:
                task = pool.submit(gdiv.predict_flow, network, texture[2:], texture[:-2])
                flows.append(task.result())
            assert torch.get_num_threads() == threads, "the user's setting is kept"
    finally:
        torch.set_num_threads(before)
    assert np.array_equal(*flows) and flows[0].std() > 0


def test_large_results_are_computed_on_few_threads_however_many_cores(monkeypatch):
    def name_thread(_):
        time.sleep(0.01)
        return threading.get_ident()

    monkeypatch.setattr("cv2.getNumThreads", lambda: 64)
    with dask.config.set(num_workers=64):
        assert 1 < len(set(in_parallel(name_thread, range(40)))) <= 4
