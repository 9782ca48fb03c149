"""Score every peer on the benchmark, with default settings and with those tuned on the dev split.

`make results` runs this script. `--tune` first chooses the settings again, by the geometric mean of
the error on the ice of the dev split, which takes an hour.
"""

import argparse
import json
import multiprocessing
import platform
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from kept_results import identify, kept_folder
from method_versions import MATCHERS
from peers import PEERS, PeerSettings
from public_cases import describe_sources, fetch_scenes
from threads import set_threads
from tuning import tune_peer

from gdiv.base.files import read_record, write_json
from gdiv.flow.learned.network import LearnedSolver
from gdiv.flow.matchers.raft import shipped_network
from gdiv.validation.benchmark.evaluation import Contestant, evaluate, evaluate_real
from gdiv.validation.benchmark.results import TUNED, UNIT, summarise_benchmark
from gdiv.validation.benchmark.running import TRAINED_ON, contestant
from gdiv.validation.benchmark.suite import list_cases, load_case
from gdiv.validation.benchmark.textures import MissingSceneError

__all__ = ["main", "peer_contestant", "tune_on_dev"]

Row = dict[str, Any]

ROOT = Path(__file__).parent.parent
TARGET = ROOT / "results" / "published" / "benchmark.json"
#: Method of `method_versions.py` that a peer calls, by the start of its name.
USES: dict[str | tuple[str, ...], str] = {
    "horn-schunck": "horn-schunck",
    "RAFT hybrid": "raft",
    "RAFT alone": "raft-alone",
    "Learned solver": "learned-solver",
    "correlation": "correlation",
    "autoRIFT": "autorift",
    ("DIS", "Farnebäck", "Lucas-Kanade"): "dis",  # its conversion to bytes
    ("zero", "OpenPIV", "phase correlation", "TV-L1", "ILK", "pyoptflow"): "images",
}
#: Kinds of cases used to choose settings.
TUNING_KINDS = ("drawn", "moved", "twin")
#: Matchers not scored on real pairs, whose images are large: they take hours or 30 GB of memory.
#: The others have their default settings there.
NOT_FOR_LARGE_IMAGES = ("OpenPIV", "TV-L1")
#: Number of processes for choosing settings.
PROCESSES = 2
#: Presets of the networks used by peers.
NETWORKS = {"RAFT hybrid": ("gdiv", "refinement"), "RAFT alone": ("gdiv",)}
LEARNED = "Learned solver"
#: Peer whose time relates those of two runs.
YARDSTICK = "DIS, finest scale 0"


def _store() -> Path:
    return kept_folder("leaderboard", "benchmark", describe_sources())


def peer_contestant(name: str, settings: PeerSettings, label: str) -> Contestant:
    """Make a contestant from a peer with given settings."""
    trained_on = TRAINED_ON["raft"] if name in NETWORKS else ()
    trained_on = TRAINED_ON["learned-solver"] if name == LEARNED else trained_on
    identity = json.dumps([name, settings, _identify_peer(name)], sort_keys=True)
    return Contestant(label, PEERS[name].make(**settings), identity, trained_on)


def _identify_peer(name: str) -> str:
    """Hash a peer with the matcher of gdiv that it calls; an unknown one may call any."""
    own = (method for start, method in USES.items() if name.startswith(start))
    return identify(f"benchmark matching {next(own, ' '.join(MATCHERS))}", PEERS[name])


def tune_on_dev(name: str, scenes: Path) -> tuple[PeerSettings, int]:
    """Choose the settings of a peer on the dev split.

    Parameters
    ----------
    name : str
        Name of the peer.
    scenes : Path
        Folder with one subfolder per site of real scenes.

    Returns
    -------
    settings : dict
        Settings with the smallest geometric mean of the error on ice.
    tried : int
        Number of settings tried.
    """
    set_threads(1)
    file = _store() / "tuned" / f"{name.replace(' ', '-')}-{_identify_peer(name)}.json"
    if file.is_file():
        settings, tried = json.loads(file.read_text(encoding="utf-8"))
        return settings, tried
    pairs = []
    for case in list_cases("dev", TUNING_KINDS):
        with suppress(MissingSceneError):
            pairs.append(load_case(case, scenes, _store() / "twins"))

    def loss(settings: PeerSettings) -> float:
        match = PEERS[name].make(**settings)
        errors = []
        for pair in pairs:
            flow = np.nan_to_num(np.asarray(match(pair.reference, pair.secondary)[:2]))
            distance = np.hypot(*(flow - pair.flow))[pair.ice & pair.counted]
            errors.append(np.nanmean(distance))
        return float(np.mean(np.log(errors)))

    best = tune_peer(PEERS[name], loss)
    file.parent.mkdir(parents=True, exist_ok=True)
    write_json(file, best)
    return best


def _count_parameters(name: str) -> int | None:
    """Total number of parameters of the networks of a peer."""
    networks = (
        [LearnedSolver()] if name == LEARNED else map(shipped_network, NETWORKS.get(name, ()))
    )
    return sum(each.numel() for network in networks for each in network.parameters()) or None


def _tune_all(names: Sequence[str], scenes: Path) -> dict[str, tuple[PeerSettings, int]]:
    """Settings of all peers, chosen by two processes."""
    context = multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(PROCESSES, mp_context=context) as pool:
        found = pool.map(partial(tune_on_dev, scenes=scenes), names)
        return dict(zip(names, found, strict=True))


def _list_rows(
    chosen: dict[str, tuple[PeerSettings, int]],
) -> Iterator[tuple[str, str, PeerSettings, int]]:
    """Label, peer, settings and number of settings tried of each row of the leaderboard."""
    for name, (tuned, tried) in chosen.items():
        default = {key: options[0] for key, options in PEERS[name].choices[0].items()}
        yield name, name, default, 0
        if tried > 1:
            yield name + TUNED, name, tuned, tried


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--scenes", type=Path, help="by default they are downloaded")
    parser.add_argument("--tune", action="store_true", help="else keep the published settings")
    arguments = parser.parse_args()
    scenes = arguments.scenes or fetch_scenes()
    published = read_record(TARGET)
    tuned = {name: published["rows"].get(name + TUNED, {}) for name in PEERS}
    kept = {name: (row.get("settings", {}), row.get("tried", 0)) for name, row in tuned.items()}
    rows = list(_list_rows(_tune_all(list(PEERS), scenes) if arguments.tune else kept))
    set_threads(1)
    contestants = [contestant(UNIT)]
    contestants += [peer_contestant(name, settings, label) for label, name, settings, _ in rows]
    results: dict[str, Any] = {"machine": platform.processor() or platform.machine()}
    results["dev"] = published["dev"]  # the record of the tuning
    for split in ("dev", "test") if arguments.tune else ("test",):
        cases = list_cases(split)  # those without a download are skipped where they are absent
        scores, skipped = evaluate(contestants, cases, _store(), scenes)
        results[split] = summarise_benchmark(contestants, cases, scores, skipped)
    dev_rows = results["dev"]["rows"]
    results["dev"]["rows"] = [row for row in dev_rows if row["group"] == "ice"]
    quick = [
        each
        for each in contestants
        if each.name not in NOT_FOR_LARGE_IMAGES and not each.name.endswith(TUNED)
    ]
    results["real"], results["real_skipped"] = evaluate_real(quick, _store(), scenes)
    results["rows"] = {
        label: {
            "settings": settings,
            "tried": tried,
            "parameters": _count_parameters(name),
        }
        for label, name, settings, tried in rows
    }
    write_json(TARGET, results, indent=None)
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


if __name__ == "__main__":
    main()
