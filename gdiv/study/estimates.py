"""The time, memory and disk of a whole study, and the threads that its memory allows.

The rates of time and disk are fitted to ``bench/large/large_study.py``.
"""

import shutil
from collections import Counter
from pathlib import Path

import xarray as xr

from gdiv.base.errors import StudyError, counted, requires
from gdiv.base.parallel import count_cores, memory_limit
from gdiv.catalog import Glacier, Profile
from gdiv.jobs import costs
from gdiv.scenes.access import describe_access
from gdiv.scenes.archive_stack import ArchiveStack
from gdiv.scenes.choose import MAX_SCENES
from gdiv.scenes.stac_items import Item, dictionary

#: Pixels from which a study trains and draws on samples, and the side of such a window.
LARGE, SAMPLE_SIDE = 2**21, 1024
#: Longest training that starts on a CPU without being asked for, seconds.
MAX_CPU_SECONDS = 3600.0
#: Seconds of one core per pixel of a sample, by preset; for tiles of 64 px on an AMD EPYC.
SECONDS_PER_PIXEL = {"narrow": 9e-6, "paper": 160e-6}
#: Refinements with which these were timed, which are those of each preset.
TIMED_REFINEMENTS = {"narrow": 4, "paper": 16}
#: Time of the encoders and the optimiser, in refinements. In the preset ``paper``, it is eight
#: for tiles of 128 px, and five for 256 px.
ENCODING = 6
#: Speed grows with this power of the number of cores: two are 1.6 times as fast as one
#: (timed on x86-64). More cores were not measured, and are counted up to `MAX_CORES`.
CORE_EXPONENT = 0.7
MAX_CORES = 16
#: Processor time, seconds: of all kernels with their figures, and of one step of the joint RAFT.
FIXED_SECONDS, STEP_SECONDS = 70.0, 0.08
#: The same per pixel of ice: for the maps of the joint RAFT, and in each of their scenes.
ICE_SECONDS, SCENE_SECONDS = 340e-6, 6e-6
#: The same per pixel of the samples on which the networks learn, and their most pixels of ice.
SAMPLE_SECONDS, SAMPLED = 400e-6, 0.8e6
#: Stored bytes per pixel of ice: in each season for maps and products, and in each scene.
SEASON_BYTES, SCENE_BYTES = 170.0, 40.0
#: Peak bytes of a notebook: of its libraries and the largest block of a stack, of each further
#: thread, and per pixel of the grid for the exports. Threads share one block, so each adds only
#: about 0.11 GB, and as much in the paper's recipe.
NOTEBOOK_BYTES, THREAD_BYTES, PIXEL_BYTES = 1.7e9, 0.2e9, 60.0
#: Memory that a notebook may take on any laptop, and the share that it may take of a large machine.
LAPTOP_BYTES, OWN_SHARE = 4e9, 0.125


def estimate_training(profile: Profile, cores: int | None = None) -> float:
    """Estimate the seconds that the paper's RAFT trains on a CPU, by default on all cores.

    A small glacier gets smaller tiles, and then takes less time.
    """
    pixels = profile.train_steps * profile.batch * profile.tile**2
    speed: float = min(cores or count_cores(), MAX_CORES) ** CORE_EXPONENT
    preset = profile.chain.network
    usual = TIMED_REFINEMENTS[preset]
    depth = (ENCODING + (profile.chain.refinements or usual)) / (ENCODING + usual)
    return pixels * SECONDS_PER_PIXEL[preset] * depth / speed


def estimate_trainings(profile: Profile) -> float:
    """Estimate the seconds that both networks train on the cores of this process."""
    return estimate_training(profile) + STEP_SECONDS * profile.steps_of_joint


def estimate_study(ice: int, scenes: int, seasons: int, profile: Profile) -> costs.Cost:
    """Estimate a study of some pixels of `ice`."""
    steps, training = profile.steps_of_joint, estimate_training(profile, 1)
    stack = costs.estimate_stack(ice, scenes, seasons)
    joint = STEP_SECONDS * steps + ice * (ICE_SECONDS + SCENE_SECONDS * scenes)
    seconds = FIXED_SECONDS + training + joint + SAMPLE_SECONDS * min(ice, SAMPLED)
    stored = _estimate_bytes(ice, scenes, seasons)
    return stack._replace(seconds=stack.seconds + seconds, stored=stack.stored + stored)


def _estimate_bytes(ice: int, scenes: int, seasons: int) -> float:
    return ice * (SEASON_BYTES * seasons + SCENE_BYTES * scenes)


def estimate_notebook(pixels: int, threads: int) -> float:
    """Estimate the peak bytes of the largest notebook, for a grid of so many `pixels`."""
    further = THREAD_BYTES * min(threads - 1, pixels / SAMPLE_SIDE**2)
    return NOTEBOOK_BYTES + PIXEL_BYTES * pixels + further


def count_study_threads(pixels: int) -> int:
    """Count the threads that fit the memory, at most one per core and at least one."""
    if pixels <= LARGE:
        return count_cores()
    allowed = min(max(LAPTOP_BYTES, OWN_SHARE * memory_limit()), memory_limit())
    threads = range(1, count_cores() + 1)
    return max((n for n in threads if estimate_notebook(pixels, n) <= allowed), default=1)


def require_memory(pixels: int) -> None:
    """Raise an error if even one thread would exceed the memory of this machine."""
    needed = estimate_notebook(pixels, 1)
    if pixels > LARGE and needed > memory_limit():
        raise StudyError(
            f"a study of {pixels / 1e6:.0f} megapixels needs about {needed / 1e9:.1f} GB of "
            f"memory, but this machine or job has {memory_limit() / 1e9:.1f} GB; give the outline "
            "of a part of the glacier, or use gdiv glacier, which maps it in about 2 GB"
        )


def require_disk(folder: Path, masks: xr.Dataset, items: list[Item], most: int | None) -> None:
    """Raise an error unless a folder has room for a study with at `most` so many scenes a year."""
    years = Counter(str(dictionary(item.get("properties")).get("datetime"))[:4] for item in items)
    scenes = sum(min(count, most or MAX_SCENES) for count in years.values())
    needed = _estimate_bytes(int(masks.glacier.sum()), scenes, len(years))
    free = shutil.disk_usage(folder).free
    if needed > free:
        raise StudyError(
            f"the results need {needed / 1e9:.1f} GB, but {folder} has {free / 1e9:.1f} GB; free "
            "some space, or name another folder: -o DIR"
        )


def state_costs(scenes: ArchiveStack, glacier: Glacier, max_scenes: int, profile: Profile) -> None:
    """Print the download, disk, memory and time of a study; no pixel is read."""
    from gdiv.jobs.glacier_plan import LONG, format_costs  # loads the inventory's libraries

    pixels, seasons = scenes.ice.size, scenes.used.season_year.nunique()
    cost = estimate_study(int(scenes.ice.sum()), scenes.count_scenes(max_scenes), seasons, profile)
    cost = cost._replace(read=scenes.estimate_bytes(max_scenes)[0])
    threads = count_study_threads(pixels)
    memory, solving = (
        estimate_notebook(pixels, threads),
        costs.on_this_machine(cost.seconds, threads),
    )
    print(format_costs(scenes, glacier, max_scenes, cost, memory, solving))
    print(f"training: {describe_training(profile)}", flush=True)
    for note in sorted(set(map(describe_access, scenes.files.link, scenes.files.bucket)) - {""}):
        print(f"note: {note}")
    if cost.seconds > LONG:
        print("the velocity alone takes less time; for a preview, add --quick to gdiv glacier")
    require_memory(pixels)


def describe_training(profile: Profile) -> str:
    """Describe the training, such as "20,000 steps, about 14 h on the CPU (2 cores)"."""
    seconds, steps = estimate_trainings(profile), f"{profile.train_steps:,} steps"
    if seconds > 2 * estimate_training(profile):
        steps = f"{profile.steps_of_joint:,} steps of the joint RAFT"
    time = f"{max(seconds / 60, 1):.0f} min" if seconds < 7200 else f"{seconds / 3600:.0f} h"
    return f"{steps}, about {time} on the CPU ({counted(count_cores(), 'core')})"


def choose_training_device(profile: Profile, train_on_cpu: bool = False) -> str:
    """Choose a GPU if there is one; a training of over an hour on a CPU must be asked for."""
    with requires("train", "training"):
        from gdiv.raft.device import choose_device
    device = choose_device()
    if device == "cpu" and not train_on_cpu and estimate_trainings(profile) > MAX_CPU_SECONDS:
        raise StudyError(
            f"PyTorch has no GPU to use, and this profile trains {describe_training(profile)}. "
            "To accept that, add --train-on-cpu (in a notebook or Python: train_on_cpu=True). "
            "Otherwise use a GPU with a build of PyTorch that supports it, or a profile with "
            "fewer train_steps or joint_steps"
        )
    return device
