"""Numbers of threads: granted cores, and results that do not depend on them."""

import os
from concurrent.futures import ThreadPoolExecutor

import dask
import numpy as np
import pytest
import torch

import gdiv
from gdiv.base.parallel import count_cores, share_cores
from gdiv.images.textures import fractal_texture


@pytest.mark.skipif(not hasattr(os, "sched_setaffinity"), reason="only Linux binds to cores")
def test_only_the_cores_granted_to_a_job_are_counted():
    granted = os.sched_getaffinity(0)
    os.sched_setaffinity(0, [min(granted)])
    try:
        assert count_cores() == 1
    finally:
        os.sched_setaffinity(0, granted)


@pytest.mark.parametrize(("processes", "threads"), [(2, "3"), (4, "1"), (12, "1")])
def test_processes_share_the_cores(processes, threads):
    with dask.config.set(num_workers=6):
        assert set(share_cores(processes).values()) == {threads}


def test_the_flow_of_a_task_does_not_depend_on_the_threads_of_pytorch():
    network, _ = gdiv.load_weights()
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
    assert np.array_equal(*flows)
