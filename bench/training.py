"""Time the paper's RAFT beside torchvision's ``raft_large``, on the device that PyTorch finds.

Run ``python bench/training.py``; it needs torchvision. Both networks get the same tiles of the
Rhone Glacier, the same refinements and the same precision. A step includes drawing its tiles, the
loss and the optimiser. The peer has a plain loop with fused AdamW, which never waits for a GPU.
"""

import argparse
import platform
import statistics
import tempfile
import time
import warnings
from collections.abc import Callable, Iterator
from itertools import count, islice
from pathlib import Path

import numpy as np
import pandas as pd
import torch
import torch.nn.functional as F
import xarray as xr
from scoring import open_glacier, print_table
from torchvision.models.optical_flow import raft_large

import gdiv
from gdiv.catalog import Chain
from gdiv.raft.device import choose_device, supports_bfloat16
from gdiv.raft.pair_maps import list_annual_pairs
from gdiv.raft.pair_samples import MovingSamples
from gdiv.scenes.own_cube import standardise_cube

#: Side of the tiles, pixels.
TILE = 256
#: Tiles of a batch and refinements of each case.
CASES = ((2, 4), (8, 12))
#: Pairs that are labelled and predicted, and the refinements of a prediction.
PAIRS, REFINEMENTS = 6, 12
#: Rounds in which the two networks take turns; the median counts.
ROUNDS = 5
#: Steps of one round, and steps before the first, by device.
STEPS, WARM_UP = {"cuda": 20, "cpu": 1}, {"cuda": 5, "cpu": 1}
CHAIN = Chain(filter="sobel", mask="before", split="random")


def prepare_rhone() -> tuple[list[np.ndarray], MovingSamples]:
    """Label some annual pairs; return their images and their training tiles."""
    cube: xr.Dataset = standardise_cube(open_glacier("rhone")).isel(band=0, drop=True)
    cube = cube.assign_coords(scene=np.arange(cube.sizes["scene"]).astype(str))
    pairs, ice = list_annual_pairs(cube).head(PAIRS), cube.glacier.values
    images = gdiv.prepare_images(cube, ice, CHAIN).load()
    labels = gdiv.label_pairs(images, pairs, CHAIN, within=ice).load()
    ends = pairs[["reference", "secondary"]].to_numpy()
    scenes = [images.reflectance.sel(scene=list(each)).values for each in ends]
    return scenes, gdiv.cut_tiles(images, labels, ice, CHAIN, TILE)["train"]


def step_gdiv(
    tiles: MovingSamples, batch: int, refinements: int, device: str, folder: Path
) -> Iterator[None]:
    """Yield after each step of the loop of notebook 04, which also keeps a checkpoint."""
    network = gdiv.new_network("paper", refinements=refinements)
    config = gdiv.training_config(6000, batch, preset="paper")
    checkpoint = folder / f"{batch}.safetensors"
    training = gdiv.Training(network, tiles.draw, config, checkpoint, device=device, title="")
    for pair, label in training:
        flows = training.predict(pair)
        training.update(gdiv.sequence_loss(flows, label, gdiv.valid_pixels(pair, label)))
        yield


def to_rgb(pair: torch.Tensor) -> list[torch.Tensor]:
    """Turn pairs ``(B, 2, H, W)`` into two images with three bands and without NaN."""
    return [image.expand(-1, 3, -1, -1) for image in pair.nan_to_num().chunk(2, dim=1)]


def step_peer(tiles: MovingSamples, batch: int, refinements: int, device: str) -> Iterator[None]:
    """Yield after each step of torchvision's RAFT."""
    network, tiles = raft_large().to(device), tiles.to(device)
    optimiser = torch.optim.AdamW(network.parameters(), 1e-4, fused=True)
    bfloat16 = supports_bfloat16(device)
    for first in count(0, batch):
        pair, label = tiles.draw(range(first, first + batch))
        with torch.autocast(device, torch.bfloat16, enabled=bfloat16):
            flows = network(*to_rgb(pair), refinements)
        optimiser.zero_grad()
        gdiv.sequence_loss(flows, label, gdiv.valid_pixels(pair, label)).backward()
        torch.nn.utils.clip_grad_norm_(network.parameters(), 1.0)
        optimiser.step()
        yield


def predict_with_gdiv(scenes: list[np.ndarray], device: str) -> Iterator[None]:
    """Yield after each pair, which is cut into tiles as in a study."""
    network = gdiv.new_network("paper", refinements=REFINEMENTS).to(device)
    for number in count():
        gdiv.predict_flow(network, *scenes[number % len(scenes)], TILE)
        yield


def predict_with_peer(scenes: list[np.ndarray], device: str) -> Iterator[None]:
    """Yield after each pair, which torchvision's RAFT reads whole."""
    network = raft_large().to(device).eval()
    for number in count():
        pair = torch.from_numpy(scenes[number % len(scenes)])[None].to(device)
        pair = F.pad(pair, (0, -pair.shape[3] % 8, 0, -pair.shape[2] % 8))
        with torch.inference_mode():
            network(*to_rgb(pair), REFINEMENTS)[-1].cpu()
        yield


def compare(own: Iterator[None], peer: Iterator[None], device: str) -> dict[str, float]:
    """Time the steps of two loops in turns."""
    wait: Callable[[], None] = torch.cuda.synchronize if device == "cuda" else lambda: None

    def time_steps(loop: Iterator[None], steps: int) -> float:
        began = time.perf_counter()
        list(islice(loop, steps))
        wait()
        return 1000 * (time.perf_counter() - began) / steps

    for loop in (own, peer):
        time_steps(loop, WARM_UP[device])
    rounds = [[time_steps(loop, STEPS[device]) for loop in (own, peer)] for _ in range(ROUNDS)]
    ours, theirs = map(statistics.median, zip(*rounds, strict=True))
    return {"gdiv (ms)": ours, "torchvision (ms)": theirs, "ratio": ours / theirs}


def main() -> None:
    """Run the command line."""
    argparse.ArgumentParser(description=__doc__).parse_args()
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    device, (scenes, tiles), rows = choose_device(), prepare_rhone(), {}
    with tempfile.TemporaryDirectory() as folder:
        for batch, refinements in CASES:
            own = step_gdiv(tiles, batch, refinements, device, Path(folder))
            peer = step_peer(tiles, batch, refinements, device)
            rows[f"step of {batch} tiles, {refinements} refinements"] = compare(own, peer, device)
    loops = predict_with_gdiv(scenes, device), predict_with_peer(scenes, device)
    rows[f"prediction of a pair, {REFINEMENTS} refinements"] = compare(*loops, device)

    hardware = f"{platform.machine()} CPU, {torch.get_num_threads()} threads"
    if device == "cuda":
        hardware = torch.cuda.get_device_name()
    table = pd.DataFrame.from_dict(rows, orient="index").rename_axis("case")
    print_table(f"{hardware}, PyTorch {torch.__version__}", table)


if __name__ == "__main__":
    main()
