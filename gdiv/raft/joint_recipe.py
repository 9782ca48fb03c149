"""From a cube to the map of a RAFT in one call; this module imports without PyTorch."""

import os
from pathlib import Path
from typing import TYPE_CHECKING

import xarray as xr

from gdiv.base.errors import require_installed
from gdiv.base.files import expand_home
from gdiv.raft.joint_labels import label_frames
from gdiv.raft.kept_checkpoint import keep_checkpoint
from gdiv.scenes.own_masks import Masks

if TYPE_CHECKING:
    from torch.nn import Module


def velocity_from_raft(
    cube: xr.Dataset | xr.DataArray,
    masks: Masks | None = None,
    *,
    max_speed: float | None = None,
    steps: int = 500,
    seed: int = 0,
    checkpoint: str | Path | None = None,
    network: "Module | str | Path | None" = None,
) -> xr.Dataset:
    """Train a RAFT on the stack of a glacier, or take a trained one, and map the glacier with it.

    The network trains and runs on a GPU if there is one. To keep it, use the three steps of this
    function: `gdiv.label_frames`, `gdiv.JointTraining` and `gdiv.predict_frames`. For a velocity
    to quote, use `gdiv.velocity_from_stack`.

    Parameters
    ----------
    cube, masks, max_speed : xarray.Dataset, xarray.Dataset, float
        As in `gdiv.velocity_from_stack`.
    steps : int, optional
        Updates of the weights; 500 take about a minute on one core.
    seed : int, optional
        Seed of the weights and the tiles.
    checkpoint : str or pathlib.Path, optional
        File from which an interrupted training resumes. It is removed once the map is made.
    network : torch.nn.Module, str or pathlib.Path, optional
        A trained joint RAFT or network of pairs, or its file from `gdiv.save_weights`. It may be of
        another glacier. Nothing is trained then, so `steps`, `seed` and `checkpoint` are unused.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.predict_frames`: ``vx``, ``vy``, ``v``, their errors in m/yr, ``flags`` and
        ``repeats_label``, on the ice. A network of pairs gives the mean of clear
        annual pairs in one band, without errors or flags, and has no use for `max_speed`.

    Raises
    ------
    InputError
        If fewer than two scenes show the ice.
    ValueError
        If `network` is no network that gdiv can run.

    Warns
    -----
    UserWarning
        If an assumption fails. The attributes ``verdict`` and ``notes`` keep these texts.

    Examples
    --------
    >>> cube = gdiv.open_stack("scenes", outline="glacier.gpkg")  # doctest: +SKIP
    >>> gdiv.velocity_from_raft(cube).gdiv.to_geotiff("velocity")  # doctest: +SKIP
    >>> gdiv.velocity_from_raft(cube, network="mine.safetensors")  # doctest: +SKIP
    """
    require_installed("train", "RAFT", "torch")
    from torch.nn import Module

    from gdiv.raft.joint_network import JointRaft
    from gdiv.raft.joint_prediction import predict_frames
    from gdiv.raft.joint_training import JointTraining
    from gdiv.raft.pair_maps import map_with_pairs
    from gdiv.raft.weights import check_runnable, load_weights

    if network is None:
        if steps < 1:  # before the stack takes its time
            raise ValueError(f"the training needs at least one step, got steps={steps}")
        labels = label_frames(cube, masks, max_speed=max_speed)
        kept = keep_checkpoint(Path(expand_home(checkpoint)), __name__) if checkpoint else None
        velocity = predict_frames(labels, JointTraining(labels, kept, steps, seed).run())
        if kept:
            kept.unlink(missing_ok=True)
        return velocity

    trained = load_weights(network)[0] if isinstance(network, str | os.PathLike) else network
    check_runnable(trained)
    if isinstance(trained, JointRaft):
        return predict_frames(label_frames(cube, masks, max_speed=max_speed), trained)
    if isinstance(trained, Module):
        return map_with_pairs(cube, masks, trained)
    raise ValueError(
        "network must be a torch.nn.Module or the path of its weights, such as "
        f"gdiv.load_weights(path)[0]; got a {type(network).__name__}"
    )
