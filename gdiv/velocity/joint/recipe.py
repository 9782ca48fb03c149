"""The whole joint recipe in one call: frames, labels, a training, and the network's map."""

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

import xarray as xr

from gdiv.base.errors import require_installed
from gdiv.imagery.local.own_masks import Masks
from gdiv.velocity import joint

if TYPE_CHECKING:  # it loads PyTorch
    from gdiv.raft.joint_network import JointRaft


def velocity_from_raft(
    cube: xr.Dataset | xr.DataArray,
    masks: Masks | None = None,
    *,
    max_speed: float | None = None,
    steps: int = 500,
    seed: int = 0,
    checkpoint: str | Path | None = None,
) -> xr.Dataset:
    """Train a RAFT on the Horn-Schunck labels of a glacier, and map the glacier with it.

    The network trains and runs on a GPU if there is one. The frames are kept in memory. For a
    velocity to quote, and for its change in time, use `gdiv.velocity_from_stack`.

    Parameters
    ----------
    cube, masks, max_speed : xarray.Dataset, xarray.Dataset, float
        As in `gdiv.velocity_from_stack`.
    steps : int, optional
        Updates of the weights; 500 take about a minute on one core.
    seed : int, optional
        Seed of the weights and the tiles.
    checkpoint : str or pathlib.Path, optional
        File from which an interrupted training resumes.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy``, ``v``, their errors in m/yr and ``flags``, on the ice, as the mean of the
        years (see `gdiv.annual_velocity`). The errors include the distance from the labels.

    Raises
    ------
    StackError
        If fewer than two scenes show the ice.

    Warns
    -----
    UserWarning
        If an assumption fails. The attributes ``verdict`` and ``notes`` keep these texts.

    Examples
    --------
    >>> cube = gdiv.open_stack("scenes", outline="glacier.gpkg")  # doctest: +SKIP
    >>> gdiv.velocity_from_raft(cube).gdiv.to_geotiff("velocity")  # doctest: +SKIP
    """
    require_installed("train", "training RAFT", "torch")
    from gdiv.raft.device import choose_device

    if steps < 1:
        raise ValueError(f"the training needs at least one step, got steps={steps}")
    frames = joint.prepare_frames(cube, masks, max_speed).compute()
    labels = joint.label_frames(frames).compute()
    label_years = joint.label_frames(frames, by_year=True).compute()
    with TemporaryDirectory() as folder:
        checkpoint = checkpoint or Path(folder, "joint.safetensors")
        network = train_joint(frames, labels, label_years, checkpoint, steps, seed, choose_device())
    return map_glacier(frames, network, labels, label_years)


def train_joint(
    frames: xr.Dataset,
    labels: xr.Dataset,
    label_years: xr.Dataset,
    checkpoint: str | Path,
    steps: int,
    seed: int,
    device: str = "cpu",
) -> "JointRaft":
    """Run the training loop of notebook 04, and return its network on the CPU."""
    training = joint.JointTraining(
        frames, labels, checkpoint, steps, seed, device, title="joint RAFT", label_years=label_years
    )
    for costs, target in training:
        training.update(training.loss(training.predict(costs), target))
    return training.network.cpu()


def map_glacier(
    frames: xr.Dataset,
    network: "JointRaft",
    labels: xr.Dataset,
    label_years: xr.Dataset,
    motion: xr.Dataset | None = None,
) -> xr.Dataset:
    """Map and assess all years and each, as notebook 05 does; the `motion` of all may be given."""
    if motion is None:
        motion = joint.predict_frames(frames, network, labels=labels)
    years = {
        year: joint.predict_frames(summers, network, labels=label_years.sel(year=year))
        for year, summers in joint.split_years(frames).items()
    }
    return joint.assess_motion(frames, motion, labels, years, label_years=label_years)
