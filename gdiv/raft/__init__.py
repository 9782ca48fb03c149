"""RAFT: two networks that share their layers, one training loop, and one kind of weights.

- The paper's recipe: `pair_samples.py` cuts tiles, `paper_network.py` is the network, and
  `pair_flow.py` and `pair_maps.py` apply it. `any_network.py` lets any other take its place.
- The joint recipe (`joint_recipe.py`): `joint_labels.py` takes frames and labels from the stack,
  `joint_costs.py` correlates the frames, `joint_network.py` is the network, `joint_training.py`
  draws its tiles, and `joint_prediction.py` makes the map.
- Both: `layers.py`, `weights.py`, and the loop of `training.py` with `batches.py`,
  `forward_pass.py`, `loss.py`, `optimiser.py` and `checkpoints.py`. `cuda_graphs.py` speeds it up.
"""
