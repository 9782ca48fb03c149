"""The time, memory and disk of a whole study, and the threads that its memory allows.

The rates of time and disk are fitted to ``bench/large/large_study.py``.
"""

from gdiv.base.errors import StudyError
from gdiv.base.parallel import count_cores, memory_limit
from gdiv.catalog import Profile
from gdiv.study import costs

#: Seconds of one core per pixel of a sample, by preset; for tiles of 64 px on an AMD EPYC.
SECONDS_PER_PIXEL = {"narrow": 9e-6, "paper": 160e-6}
#: Refinements with which these were timed, which are those of each preset.
TIMED_REFINEMENTS = {"narrow": 4, "paper": 16}
#: Seconds of one core per pixel of a pair: for Horn-Schunck, and for each preset. Timed on a
#: texture of 512 px.
LABELLING_SECONDS = 0.35e-6
PREDICTING_SECONDS = {"narrow": 3.6e-6, "paper": 24e-6}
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


def estimate_matching(pixels: int, pairs: int, profile: Profile) -> float:
    """Estimate the seconds of one core in which the paper's recipe matches its pairs.

    The arguments `pixels` and `pairs` are those of `gdiv.study.costs.estimate_size`.
    """
    predicting = PREDICTING_SECONDS[profile.chain.network] / 2  # only the pairs of validation
    return pixels * pairs * (LABELLING_SECONDS + predicting)


def estimate_study(ice: int, scenes: int, seasons: int, profile: Profile) -> costs.Cost:
    """Estimate a study of some pixels of `ice`."""
    steps, training = profile.steps_of_joint, estimate_training(profile, 1)
    stack = costs.estimate_stack(ice, scenes, seasons)
    joint = STEP_SECONDS * steps + ice * (ICE_SECONDS + SCENE_SECONDS * scenes)
    seconds = FIXED_SECONDS + training + joint + SAMPLE_SECONDS * min(ice, SAMPLED)
    stored = ice * (SEASON_BYTES * seasons + SCENE_BYTES * scenes)
    return stack._replace(seconds=stack.seconds + seconds, stored=stack.stored + stored)


def estimate_notebook(pixels: int, threads: int) -> float:
    """Estimate the peak bytes of the largest notebook, for a grid of so many `pixels`."""
    further = THREAD_BYTES * min(threads - 1, pixels / costs.SAMPLE_SIDE**2)
    return NOTEBOOK_BYTES + PIXEL_BYTES * pixels + further


def count_study_threads(pixels: int) -> int:
    """Count the threads that fit the memory, at most one per core and at least one."""
    if pixels <= costs.LARGE:
        return count_cores()
    allowed = min(max(LAPTOP_BYTES, OWN_SHARE * memory_limit()), memory_limit())
    threads = range(1, count_cores() + 1)
    return max((n for n in threads if estimate_notebook(pixels, n) <= allowed), default=1)


def require_memory(pixels: int) -> None:
    """Raise an error if even one thread would exceed the memory of this machine."""
    needed = estimate_notebook(pixels, 1)
    if pixels > costs.LARGE and needed > memory_limit():
        raise StudyError(
            f"a study of {pixels / 1e6:.0f} megapixels needs about {needed / 1e9:.1f} GB of "
            f"memory, but this machine or job has {memory_limit() / 1e9:.1f} GB; give the outline "
            "of a part of the glacier, or use gdiv glacier, which maps it in about 2 GB"
        )
