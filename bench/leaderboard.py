"""Score every peer on the benchmark, with default settings and with those tuned on the dev split.

`python bench/leaderboard.py [--scenes FOLDER]` takes about an hour on two cores and writes
`results/published/benchmark.json`, from which `python results/render.py` makes the leaderboard.
Scores are stored in `runs/benchmark`, so an interrupted run resumes. Settings are chosen on the
cases of the dev split with glacier-like motion, by the geometric mean of the error on ice; the test
split is scored once. `--site FOLDER` scores only the real pairs of one site again, and `--peers`
only some peers without settings, whose times are scaled by that of DIS in both runs.
"""

import argparse
import hashlib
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
from peers import PEERS, PeerSettings
from threads import set_threads
from tuning import tune_peer

from gdiv.base.files import read_record, write_json
from gdiv.flow.learned.network import LearnedSolver
from gdiv.flow.matchers.raft import shipped_network
from gdiv.validation.benchmark.evaluation import Contestant, evaluate, evaluate_real
from gdiv.validation.benchmark.real_scenes import SITES
from gdiv.validation.benchmark.results import TUNED, UNIT, summarise_benchmark
from gdiv.validation.benchmark.running import TRAINED_ON, contestant
from gdiv.validation.benchmark.suite import list_cases, load_case
from gdiv.validation.benchmark.textures import MissingSceneError

__all__ = ["code_hash", "main", "merge_rows", "peer_contestant", "tune_on_dev"]

Row = dict[str, Any]

ROOT = Path(__file__).parent.parent
TARGET = ROOT / "results" / "published" / "benchmark.json"
STORE = ROOT / "runs" / "benchmark"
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


def peer_contestant(name: str, settings: PeerSettings, label: str) -> Contestant:
    """Make a contestant from a peer with given settings."""
    trained_on = TRAINED_ON["raft"] if name in NETWORKS else ()
    trained_on = TRAINED_ON["learned-solver"] if name == LEARNED else trained_on
    identity = json.dumps([name, settings, code_hash("validation/benchmark")], sort_keys=True)
    return Contestant(label, PEERS[name].make(**settings), identity, trained_on)


def code_hash(*names: str) -> str:
    """Hash the matchers of gdiv and of the bench, and further subpackages.

    Parameters
    ----------
    *names : str
        Further subpackages, as paths within gdiv.

    Returns
    -------
    str
        Sixteen hexadecimal digits.
    """
    folders = [ROOT / "gdiv" / name for name in ("flow", "images", *names)]
    names_of_files = ("*.py", "*.json", "*.safetensors", "*.onnx")
    files = [
        path
        for folder in folders
        for pattern in names_of_files
        for path in sorted(folder.rglob(pattern))
    ]
    peers = ("peers.py", "chips.py", "autorift_process.py")
    files += [Path(__file__).with_name(name) for name in peers]
    digest = hashlib.sha256()
    for file in files:
        digest.update(file.read_bytes())
    return digest.hexdigest()[:16]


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
    file = STORE / "tuned" / f"{name.replace(' ', '-')}-{code_hash()}.json"
    if file.is_file():
        settings, tried = json.loads(file.read_text(encoding="utf-8"))
        return settings, tried
    pairs = []
    for case in list_cases("dev", TUNING_KINDS):
        with suppress(MissingSceneError):
            pairs.append(load_case(case, scenes, STORE / "twins"))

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


def _score_site_again(folder: str, scenes: Path) -> None:
    """Replace the published rows of one real site, with the published settings."""
    set_threads(1)
    results = read_record(TARGET)
    names = [name for name in results["real"][folder]["scores"] if name != UNIT]
    if absent := [name for name in names if name not in PEERS]:
        raise SystemExit(f"not installed: {', '.join(absent)}; see docs/benchmark.md")
    contestants = [contestant(UNIT)]
    contestants += [peer_contestant(one, results["rows"][one]["settings"], one) for one in names]
    sites = [site for site in SITES if site.folder == folder]
    real, skipped = evaluate_real(contestants, STORE, scenes, sites)
    if skipped:
        raise SystemExit(skipped[folder])
    results["real"] |= real
    write_json(TARGET, results, indent=None)
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


def merge_rows(old: list[Row], new: list[Row]) -> list[Row]:
    """Replace rows by those of a later run that has fewer matchers, and keep the others.

    A matcher is behind one of the other run if their intervals do not overlap.
    """
    merged = []
    for group in dict.fromkeys(row["group"] for row in old):
        before, now = (
            {r["matcher"]: r for r in rows if r["group"] == group} for rows in (old, new)
        )
        factor = (
            before[YARDSTICK]["seconds_per_megapixel"] / now[YARDSTICK]["seconds_per_megapixel"]
        )
        for name, row in (before | now).items():
            together = now if name in now else before.keys() - now.keys()
            behind = [other for other in row["behind"] if other in together]
            behind += [
                other
                for other, rival in (before | now).items()
                if other not in together and row["relative"]["ice"][1] > rival["relative"]["ice"][2]
            ]
            seconds = row["seconds_per_megapixel"] * (factor if name in now else 1)
            merged.append(row | {"behind": behind, "seconds_per_megapixel": round(seconds, 3)})
    return merged


def _score_peers_again(names: Sequence[str], scenes: Path) -> None:
    """Replace or add the published rows of some peers."""
    set_threads(1)
    results = read_record(TARGET)
    unit = peer_contestant(YARDSTICK, results["rows"][YARDSTICK]["settings"], YARDSTICK)
    contestants = [contestant(UNIT), unit, *(peer_contestant(name, {}, name) for name in names)]
    for split in ("dev", "test"):
        cases = list_cases(split, TUNING_KINDS if split == "dev" else ())
        new = summarise_benchmark(contestants, cases, *evaluate(contestants, cases, STORE, scenes))
        results[split]["rows"] = merge_rows(results[split]["rows"], new["rows"])
    for place, real in evaluate_real(contestants[2:], STORE, scenes)[0].items():
        results["real"][place]["scores"] |= real["scores"]
    for name in names:
        results["rows"][name] = {"settings": {}, "tried": 0, "parameters": _count_parameters(name)}
    write_json(TARGET, results, indent=None)
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--scenes", type=Path, default=ROOT.parent / "shared" / "real")
    parser.add_argument("--site", choices=[site.folder for site in SITES])
    fixed = [name for name, peer in PEERS.items() if peer.choices == [{}]]
    parser.add_argument("--peers", nargs="+", choices=fixed)
    arguments = parser.parse_args()
    scenes = arguments.scenes
    if arguments.peers:
        _score_peers_again(arguments.peers, scenes)
        return
    if arguments.site:
        _score_site_again(arguments.site, scenes)
        return
    rows = list(_list_rows(_tune_all(list(PEERS), scenes)))
    set_threads(1)
    contestants = [contestant(UNIT)]
    contestants += [peer_contestant(name, settings, label) for label, name, settings, _ in rows]
    results: dict[str, Any] = {"machine": platform.processor() or platform.machine()}
    for split in ("dev", "test"):
        cases = list_cases(split)
        scores, skipped = evaluate(contestants, cases, STORE, scenes)
        results[split] = summarise_benchmark(contestants, cases, scores, skipped)
    dev_rows = results["dev"]["rows"]
    results["dev"]["rows"] = [row for row in dev_rows if row["group"] == "ice"]
    quick = [
        each
        for each in contestants
        if each.name not in NOT_FOR_LARGE_IMAGES and not each.name.endswith(TUNED)
    ]
    results["real"], results["real_skipped"] = evaluate_real(quick, STORE, scenes)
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
