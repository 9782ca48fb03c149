"""Estimate the time of a study's training on a CPU, and refuse a long one unless it is asked for.

Only `training_device` imports PyTorch.
"""

from gdiv.catalog.models import Profile
from gdiv.extras import requires
from gdiv.study.workspace import StudyError
from gdiv.threads import count_cores
from gdiv.wording import counted

__all__ = ["MAX_CPU_SECONDS", "describe_training", "estimate_training", "training_device"]

#: Seconds of one core per pixel of a sample, by preset; for tiles of 64 px on an AMD EPYC.
SECONDS_PER_PIXEL = {"small": 8e-6, "gdiv": 11e-6, "paper": 160e-6}
#: Speed grows with this power of the number of cores: two are 1.6 times as fast as one
#: (results/networks.md). More cores were not measured, and are counted up to `MAX_CORES`.
CORE_EXPONENT = 0.7
MAX_CORES = 16
#: Longest training that starts on a CPU without being asked for, seconds.
MAX_CPU_SECONDS = 3600.0


def estimate_training(profile: Profile, cores: int | None = None) -> float:
    """Estimate the time that notebook 04 trains on a CPU.

    Parameters
    ----------
    profile : Profile
        Profile of the study. A small glacier gets smaller tiles, and then takes less time.
    cores : int, optional
        Number of cores; by default those of this process.

    Returns
    -------
    float
        Elapsed time in seconds.
    """
    pixels = profile.train_steps * profile.batch * profile.tile**2
    speed: float = min(cores or count_cores(), MAX_CORES) ** CORE_EXPONENT
    return pixels * SECONDS_PER_PIXEL[profile.chain.network] / speed


def describe_training(profile: Profile) -> str:
    """Describe the length of the training, and its time on this machine's CPU.

    Parameters
    ----------
    profile : Profile
        Profile of the study.

    Returns
    -------
    str
        For example "20,000 steps, about 14 h on the CPU (2 cores)".
    """
    minutes = estimate_training(profile) / 60
    time = f"{max(minutes, 1):.0f} min" if minutes < 120 else f"{minutes / 60:.0f} h"
    return (
        f"{profile.train_steps:,} steps, about {time} on the CPU ({counted(count_cores(), 'core')})"
    )


def training_device(profile: Profile, train_on_cpu: bool = False) -> str:
    """Choose the device that trains the networks of a study.

    Parameters
    ----------
    profile : Profile
        Profile of the study.
    train_on_cpu : bool, optional
        Accept the CPU even if it needs more than an hour. A GPU is still used if there is one.

    Returns
    -------
    {"cuda", "mps", "cpu"}
        Device, from `gdiv.flow.training.device.choose_device`.

    Raises
    ------
    StudyError
        If there is no GPU, the training takes more than an hour, and `train_on_cpu` is False.
    """
    with requires("train", "training"):
        from gdiv.flow.training.device import choose_device
    device = choose_device()
    if device == "cpu" and not train_on_cpu and estimate_training(profile) > MAX_CPU_SECONDS:
        raise StudyError(
            f"PyTorch has no GPU to use, and this profile trains {describe_training(profile)}. "
            "To accept that, add --train-on-cpu (in notebook 04 or Python: train_on_cpu=True). "
            "Otherwise use a GPU with a build of PyTorch that supports it, or a profile with "
            "fewer train_steps"
        )
    return device
