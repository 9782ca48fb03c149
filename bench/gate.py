"""Throughput check: time of each kernel relative to that of a named library, in one run.

Run `python bench/gate.py REVISION`; it fails if a ratio is more than 10 % above that of the Git
revision. The ratios depend on the processor, so both versions are measured in the same run. Kernel
and library run alternately, and their shortest processor times are used.
"""

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import cv2
import numpy as np
import torch
from large.kernels import SHIFT, SIZE, list_kernels
from large.revisions import ROOT, extracted

from gdiv.paper import solve_horn_schunck
from gdiv.pixels.contrast import local_contrast
from gdiv.pixels.matching import to_bytes
from gdiv.pixels.textures import fractal_texture
from gdiv.raft.pair_prediction import predict_flow
from gdiv.raft.paper_network import new_network

__all__ = ["find_slower", "main", "measure_ratios"]

#: Maximum allowed ratio, relative to that of the earlier revision.
ALLOWED = 1.10
#: Measurements that must all exceed it, because a shared machine disturbs single ones.
ATTEMPTS = 3
#: Number of alternations between both sides.
ROUNDS = 9
#: Channels and repetitions of the convolution that RAFT is compared with.
CHANNELS = 32
CONVOLUTIONS = 40

Call = Callable[[], object]


def measure_ratios() -> dict[str, float]:
    """Time each kernel and its peer alternately on one thread.

    Returns
    -------
    dict of str to float
        Shortest processor time of the kernel divided by that of the peer, by their names.
    """
    cv2.setNumThreads(1)
    torch.set_num_threads(1)
    return {name: _ratio(ours, peer) for name, (ours, peer) in _calls().items()}


def _calls() -> dict[str, tuple[Call, Call]]:
    """Calls of each kernel and of its peer."""
    texture = fractal_texture(SIZE + 8, 1.3, seed=0).astype(np.float32)
    reference = np.ascontiguousarray(texture[4:-4, 4:-4])
    down, right = SHIFT
    secondary = np.ascontiguousarray(texture[4 - down : -4 - down, 4 - right : -4 - right])
    grey = [to_bytes(local_contrast(image)) for image in (reference, secondary)]
    dis = cv2.DISOpticalFlow_create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    network = new_network("narrow")
    convolution = torch.nn.Conv2d(CHANNELS, CHANNELS, 3, padding=1)
    features = torch.rand(1, CHANNELS, SIZE, SIZE)
    return {
        "the paper's Horn-Schunck / DIS of OpenCV": (
            lambda: solve_horn_schunck(reference, secondary),
            lambda: dis.calc(*grey, None),
        ),
        "the narrow RAFT / convolutions of PyTorch": (
            lambda: predict_flow(network, reference, secondary),
            lambda: _convolve(convolution, features),
        ),
    } | {
        f"{name} of the stack / DIS of OpenCV": (call, lambda: dis.calc(*grey, None))
        for name, (call, _) in list_kernels(*map(local_contrast, (reference, secondary))).items()
    }


def _convolve(convolution: torch.nn.Module, features: torch.Tensor) -> None:
    """Apply a convolution several times."""
    with torch.no_grad():
        for _ in range(CONVOLUTIONS):
            convolution(features)


def _ratio(ours: Call, peer: Call) -> float:
    """Shortest processor time of a call divided by that of another call."""
    shortest = [np.inf, np.inf]
    for call in (ours, peer):
        call()  # compile and fill the caches
    for _ in range(ROUNDS):
        for index, call in enumerate((ours, peer)):
            start = time.process_time()
            call()
            shortest[index] = min(shortest[index], time.process_time() - start)
    return shortest[0] / shortest[1]


def _measure_version(folder: Path) -> dict[str, float]:
    """Ratios of the gdiv in a folder, measured by its own script, because modules may move."""
    script = folder / "bench" / "gate.py"
    environment = os.environ | {"PYTHONPATH": str(folder)}
    return json.loads(subprocess.check_output([sys.executable, script], env=environment))


def find_slower(before: Path, after: Path) -> set[str]:
    """Compare the gdiv in two folders; return the kernels that are slower in every attempt."""
    slower: set[str] = set()
    for attempt in range(ATTEMPTS):
        old, new = _measure_version(before), _measure_version(after)
        new = {name: ratio for name, ratio in new.items() if name in old}
        for name in new:
            print(f"{name}: {new[name]:.3f}, {new[name] / old[name]:.2f} times the earlier ratio")
        suspects = slower if attempt else set(new)
        slower = {name for name in suspects if new[name] > ALLOWED * old[name]}
        if not slower:
            break
    return slower


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("revision", nargs="?", help="without it, the ratios are printed as JSON")
    revision = parser.parse_args().revision
    if not revision:
        print(json.dumps(measure_ratios()))
        return
    with extracted(revision) as folder:
        if slower := find_slower(folder, ROOT):
            raise SystemExit(f"slower than {revision}: {'; '.join(sorted(slower))}")


if __name__ == "__main__":
    main()
