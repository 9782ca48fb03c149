"""The commands ``gdiv check`` and ``gdiv clean``, for any folder of results."""

from contextlib import nullcontext
from pathlib import Path

from gdiv.base.errors import StudyError, listed
from gdiv.catalog import load_catalog
from gdiv.jobs import output_folder
from gdiv.jobs.output_folder import CHECKSUMS, Replaced, check_outputs, lock_folder
from gdiv.region.folders import MAKER, PLAN, SUMMARY, list_sheets
from gdiv.study import upkeep
from gdiv.study.opening import read_request
from gdiv.study.records import Fault, ResultFolder
from gdiv.study.results import list_earlier


def _list_studies(folder: Path) -> list[Path]:
    """List the folder if it is a study, or else the glaciers of its region."""
    if not folder.is_dir():
        return []
    if upkeep.is_study(folder):
        return [folder]
    parts = folder.iterdir() if (folder / PLAN).exists() else []
    return sorted(part for part in parts if part.is_dir() and upkeep.is_study(part))


def find_folder(glacier: str, profile: str, source: str, output: str) -> Path:
    """Find a folder by its path, or by the options of its run; a key first means its run."""
    given = Path(glacier)
    has_results = (given / CHECKSUMS).exists() or _list_studies(given)
    if has_results and glacier not in load_catalog().glaciers:
        return given.resolve()
    _, run = read_request(glacier, profile, source, output)
    if run.is_dir() and (output or upkeep.is_study(run)):
        return run
    if given.is_dir() and not output:
        return given.resolve()
    raise StudyError(
        f"{glacier} is not a folder, and there is no run in {run}; name a folder with results, or "
        "repeat the options --profile, --source and -o of the run"
    )


def check_folder(folder: Path) -> None:
    """Check a run, a region, a stack or a pair; the error lists every faulty result."""
    studies = _list_studies(folder)
    parts = {each: check_outputs(each) for each in (folder, *list_sheets(folder))}
    parts |= {study: upkeep.check_study(study) for study in studies}
    found = [fault for checked in parts.values() for fault in checked.values()]
    faults = list(filter(None, found))
    lines = "".join(
        f"\n  {'' if part == folder else f'{part.name}/'}{line}"
        for part, checked in parts.items()
        for line in _state_faults(checked)
    )

    is_glacier = ResultFolder(Replaced(folder)).record("data/items.json").get("by") == MAKER
    lacks_summary = is_glacier and not (folder / SUMMARY).exists()
    if lacks_summary or output_folder.is_unfinished(folder) or upkeep.was_interrupted(folder):
        raise StudyError(
            f"{folder} is unfinished: its command was interrupted, or is still running; repeat the "
            f"command to finish it{lines}"
        )
    if not found:
        raise StudyError(
            f"{folder} has no record of its results; run the command that writes it, such as "
            f"gdiv run or gdiv stack"
        )
    if faults:
        raise StudyError(
            f"{len(faults)} of {len(found)} results in {folder} are damaged or out of date; "
            "repeat the command that made them, which keeps a copy of any file that it "
            f"replaces:{lines}"
        )
    print(f"{len(found)} results in {folder} are undamaged")
    if any(len(each) <= 2 for study in studies for each in list_earlier(study).values()):
        print(
            "note: an earlier release recorded no hashes for some of them, so gdiv only checked "
            "that they can be read"
        )


def _state_faults(checked: dict[str, str]) -> list[str]:
    """State each fault once, with the later results that it makes out of date."""
    lines = []
    stale: dict[Fault, list[str]] = {}
    for name, fault in checked.items():
        if fault and isinstance(fault, Fault):
            stale.setdefault(fault, []).append(name)
        elif fault:
            lines.append(f"{name}: {fault}")
    for fault, names in stale.items():
        later = [name for name in names if name != fault.result]
        lines.append(f"{fault}\n    therefore out of date: {listed(later)}" if later else fault)
    return lines


def clean_folder(folder: Path) -> None:
    """Remove a run, or the glaciers of a region, except for the user's files."""
    studies = _list_studies(folder)
    if not studies:
        raise StudyError(f"{folder} is not a run folder; nothing was changed")
    with nullcontext() if folder in studies else lock_folder(folder):  # no running region loses any
        for study in studies:
            if kept := upkeep.clean_study(study):
                own = f"these files were kept because they may be yours: {listed(kept)}"
                print(f"removed the results in {study}; {own}")
            else:
                print(f"removed {study}")
