"""Train the network that weighs the parts of the stack's error, and compare it with fixed factors.

`python bench/stack_errors.py` solves its cases in about 40 core-minutes, and resumes. It prints the
scores of the dev cases. `--ship` writes the network into the package and publishes the scores of
the test cases. `--fresh` solves the cases again after a change to the solver.
"""

import argparse
import json
import shutil
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import torch
from question import ROOT
from stack_error_cases import Case, Sample, list_cases, load_sample

from gdiv.base.files import read_record, write_json
from gdiv.base.parallel import map_tasks
from gdiv.velocity.stack.errors.network import KNOWN, LIMIT, SHIPPED, Network

__all__ = ["compare", "main", "train"]

FOLDER = ROOT / "runs" / "stack-errors"
TARGET = ROOT / "results" / "published" / "bench-stack.json"
TONGUES = 770
#: Degrees of freedom of Student's t, which keeps gross errors from setting the scale.
FREEDOM = 10
#: Pixels of each kind in a step. Halves share much of their error, so they count less.
BATCH = {"tongue": 320, "real": 48}
MEMBERS, HIDDEN, STEPS = 4, 32, 4000
RATE, DECAY = 5e-3, 0.1
#: Noise on the features, in their spreads; without it, the network remembers its cases.
NOISE = 0.5
#: Part of the speed, or of the median speed, from which an error matters.
WRONG = 0.2


def _surprise(error: Any, variance: Any) -> Any:
    """Negative log-likelihood of each component, without its constant."""
    return (variance.log() + (FREEDOM + 1) * (error**2 / (FREEDOM * variance)).log1p()) / 2


def train(samples: dict[Case, Sample], hidden: int = HIDDEN) -> Network:
    """Maximise the likelihood of the errors; without hidden units, the gains are constants."""
    torch.manual_seed(0)
    data = {}
    for kind in BATCH:
        own = [(*each.budget, each.error) for case, each in samples.items() if case.kind == kind]
        data[kind] = [torch.tensor(np.concatenate(n)).float() for n in zip(*own, strict=True)]
    features, parts, *_ = data["tongue"]
    mean, spread = features.mean((0, 1)), features.std((0, 1)) + 1e-3
    first, first_bias, last, last_bias = weights = [
        torch.randn(MEMBERS, len(mean), hidden) / len(mean) ** 0.5,
        torch.zeros(MEMBERS, 1, hidden),
        torch.zeros(MEMBERS, hidden, parts.shape[2]),
        torch.zeros(MEMBERS, 1, parts.shape[2]),
    ]

    def loss(kind: str) -> Any:
        drawn = torch.randint(len(data[kind][0]), (MEMBERS, BATCH[kind]))
        features, parts, fixed, error = (each[drawn] for each in data[kind])
        scaled = ((features - mean) / spread).clip(-KNOWN, KNOWN).flatten(1, 2)
        units = ((scaled + NOISE * torch.randn_like(scaled)) @ first + first_bias).relu()
        gains = (LIMIT * ((units @ last + last_bias) / LIMIT).tanh()).exp()
        variance = (gains.view(*parts.shape[:-1], 1) * parts).sum(3) + fixed
        return _surprise(error, variance.sum(2) + 1e-10).sum()

    tuned = [each.requires_grad_() for each in weights]
    optimiser = torch.optim.AdamW(tuned, RATE, weight_decay=DECAY * bool(hidden))
    schedule = torch.optim.lr_scheduler.CosineAnnealingLR(optimiser, STEPS)
    for _ in range(STEPS):
        optimiser.zero_grad()
        sum(map(loss, BATCH)).backward()
        optimiser.step()
        schedule.step()
    return Network(*(each.detach().double().numpy().round(3) for each in (mean, spread, *weights)))


def _score(sample: Sample, network: Network) -> dict[str, float]:
    gains = np.stack([network.gains(each) for each in sample.budget.features.swapaxes(0, 1)], 1)
    variance = sample.budget.variance(gains).sum(1)
    ratio = np.abs(sample.error) / variance**0.5
    wrong = np.hypot(*sample.error.T) > WRONG * sample.speed.clip(np.median(sample.speed))
    return {
        "likelihood": -float(_surprise(torch.tensor(sample.error), torch.tensor(variance)).mean()),
        "within": (ratio <= 1).mean(),
        "silent": 100 * ((ratio > 3).any(1) & wrong & ~sample.flagged).mean(),
    }


def compare(samples: list[Sample], learned: Network, plain: Network) -> dict[str, Any]:
    """Score both on the same pixels; the interval of a gain is from a bootstrap over the cases."""
    tables = [pd.DataFrame([_score(each, n) for each in samples]) for n in (plain, learned)]
    result: dict[str, Any] = {"cases": len(samples)}
    for name in ("likelihood", "silent"):
        change = (tables[1] - tables[0])[name].to_numpy()
        means = np.random.default_rng(0).choice(change, (2000, len(change))).mean(1)
        result[f"change of {name}"] = np.quantile(means, [0.5, 0.025, 0.975]).round(3).tolist()
    result["silent"] = [round(float(each.silent.mean()), 2) for each in tables]
    result["within"] = [each.within.quantile([0.5, 0.1, 0.9]).round(2).tolist() for each in tables]
    return result


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--swiss", type=Path, default=ROOT.parent / "shared" / "swiss")
    parser.add_argument("--fresh", action="store_true", help="solve the cases again")
    parser.add_argument("--ship", action="store_true", help="write the network and its scores")
    arguments = parser.parse_args()
    if arguments.fresh:
        shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir(parents=True, exist_ok=True)
    cases = list_cases(TONGUES)
    loaded = map_tasks(partial(load_sample, arguments.swiss, FOLDER), cases, "cases")
    samples = {case: each for case, each in zip(cases, loaded, strict=True) if len(each.error)}
    training = {case: each for case, each in samples.items() if case.split == "train"}
    learned, plain = train(training), train(training, 0)
    groups: dict[str, list[Sample]] = {}
    for case, sample in samples.items():
        if case.split == ("test" if arguments.ship else "dev"):
            groups.setdefault(case.kind, []).append(sample)
    scores = {kind: compare(own, learned, plain) for kind, own in groups.items()}
    print(*scores.items(), sep="\n")
    if arguments.ship:
        weights = {name: each.tolist() for name, each in learned._asdict().items()}
        SHIPPED.write_text(json.dumps(weights, separators=(",", ":")) + "\n", encoding="utf-8")
        write_json(TARGET, read_record(TARGET) | {"learned": scores | {"trained": len(training)}})


if __name__ == "__main__":
    main()
