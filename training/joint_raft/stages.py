"""The three stages of the training: the encoder, the beliefs, and the recurrent unit.

Each stage keeps the earlier ones fixed, so the costs of the lessons are computed only once.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
from numpy.random import Generator
from torch import Tensor
from tqdm import tqdm

from gdiv.base.files import hash_parts
from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.flow.training.loop import CHECKED_BATCHES, TrainConfig, Training
from gdiv.velocity.joint.guided_tiles import GuidedTiles
from training.joint_raft.cost_samples import belief_loss, flow_loss, list_examples
from training.joint_raft.drawn_scenes import DrawnScenes
from training.joint_raft.pair_samples import PairSamples, peak_loss
from training.joint_raft.series import Lesson
from training.joint_raft.teachers import choose_teacher, select_scenes, vary_scenes

#: Three times the steps of the encoder gained nothing on an unseen glacier.
FEATURES = TrainConfig(steps=2000, batch=4, rate=6e-3, decay=0.1, muon=True)
BELIEFS = TrainConfig(steps=400, batch=4, rate=4e-2, decay=0)
#: In a training of 8,000 steps, the loss on unseen synthetic ice stopped falling after half.
REFINEMENT = TrainConfig(steps=5000, batch=4, rate=4e-3, decay=0.02, muon=True)
#: Real and drawn lessons of the encoder, and of the later stages.
REAL_PAIRS, DRAWN_PAIRS, REAL_COSTS, DRAWN_COSTS = 60, 200, 200, 900
#: Points of a learning curve, and the batches of each.
VALIDATIONS, MONITORED = 10, 24
#: First number of the drawn lessons that are scored, and never learned.
HELD_OUT = 10**6
Loss = Callable[[Any, Tensor], Tensor]
Draw = Callable[[Sequence[int]], tuple[Any, Tensor]]
History = list[dict[str, float]]


@dataclass
class School:
    """The lessons of one training. Its curves are of `unseen` real glaciers, or of drawn ones."""

    teachers: list[Lesson]
    unseen: list[Lesson]
    drawn: DrawnScenes
    folder: Path
    seed: int = 0
    device: str = "cpu"
    share: float = 1.0  # of the steps and lessons

    def train_features(self, network: FeatureRaft) -> History:
        """Teach the encoder, on three real samples for each drawn one."""
        groups = self.select(self.teachers, REAL_PAIRS), self._draw(0, DRAWN_PAIRS)
        samples = PairSamples(groups, self.seed, shares=(3, 1))
        monitored = PairSamples([self._hold_out()], self.seed)
        loss = partial(peak_loss, network.features)
        return self.train("features", network, loss, samples, monitored, FEATURES)

    def train_lookup(self, network: FeatureRaft) -> dict[str, History]:
        """Teach the beliefs and then the recurrent unit, on as many real as drawn samples."""
        costs = partial(list_examples, features=network.features)
        real = costs(self.select(self.teachers, REAL_COSTS, vary_scenes))
        drawn = costs(map(Lesson.keep_shown, self._draw(DRAWN_PAIRS, DRAWN_COSTS)))
        samples = GuidedTiles([real, drawn], self.seed)
        monitored = GuidedTiles([costs(self._hold_out())], self.seed)
        stages = {"beliefs": (belief_loss, BELIEFS), "refinement": (flow_loss, REFINEMENT)}
        return {
            name: self.train(name, network, partial(loss, network), samples, monitored, config)
            for name, (loss, config) in stages.items()
        }

    def train(
        self,
        name: str,
        network: FeatureRaft,
        loss: Loss,
        samples: Draw,
        monitored: Draw,
        config: TrainConfig,
    ) -> History:
        """Minimise a loss, or resume; only the weights on which it depends change."""
        steps = self._scale(config.steps)
        every = max(steps // VALIDATIONS, 1)
        config = replace(config, steps=steps, seed=self.seed, validate_every=every)
        numbers = np.arange(self._scale(MONITORED) * config.batch).reshape(-1, config.batch)
        validation: Any = loss, [monitored(each) for each in numbers.tolist()]
        checkpoint = self.folder / f"{name}.safetensors"
        stage = _Stage(network, samples, validation, config, checkpoint, self.device, name)
        for inputs, target in stage:
            stage.update(loss(inputs, target))
        return stage.history

    def select(
        self,
        teachers: list[Lesson],
        count: int,
        choose: Callable[[Lesson, Generator], Lesson] = select_scenes,
    ) -> Iterator[Lesson]:
        """Draw selections of the scenes of real glaciers."""
        rng = np.random.default_rng([self.seed, count])
        for _ in tqdm(range(self._scale(count)), "real lessons"):
            yield choose(choose_teacher(teachers, rng), rng)

    def _draw(self, first: int, count: int) -> Iterator[Lesson]:
        for number in tqdm(range(first, first + self._scale(count)), "drawn lessons"):
            yield self.drawn[number]

    def _hold_out(self) -> Iterator[Lesson]:
        if self.unseen:
            return self.select(self.unseen, MONITORED)
        return map(Lesson.keep_shown, self._draw(HELD_OUT, 4 * MONITORED))

    def _scale(self, count: int) -> int:
        return max(round(self.share * count), 4)  # so that even a trial has a batch of each kind


class _Stage(Training):
    """The package's training loop for any loss; the validation is that loss and its batches."""

    def _scorer(self, validation: Any) -> Callable[[], float]:
        loss, batches = validation

        @torch.no_grad()
        def score() -> float:
            self._network.eval()  # of all refinements, only the last one counts
            on_device = ([part.to(self._device) for part in batch] for batch in batches)
            losses = [float(loss(*batch)) for batch in on_device]
            self._network.train()
            return float(np.mean(losses))

        return score

    def _hash_samples(self) -> dict[str, str]:
        targets = (self._redraw(step)[1] for step in range(CHECKED_BATCHES))
        return {"data": hash_parts(*(each.numpy().tobytes() for each in targets))}
