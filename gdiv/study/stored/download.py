"""Take a finished download into a run, without losing the user's files or the earlier study.

A download is built in a folder beside the run's ``scenes``, and its description is written last.
From then on, a command that is killed is completed by the next one.
"""

from pathlib import Path
from typing import Any

from gdiv.base.files import hash_file, read_record
from gdiv.base.safe_writing import remove, rename, write_json
from gdiv.study.stored.contents import hash_once
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.run_record import DESCRIPTION, ITEMS

#: Folder in which a download is built; it has the layout of a run.
ASIDE = "download.part"
SCENES = Path(ITEMS).parent.name
#: Key of the description with the hashes of the downloaded files, which reveal the user's edits.
WRITTEN = "written"
#: File that marks the download of another glacier, for which no earlier file is of use.
OTHER_GLACIER = "other-glacier"


def seal_download(folder: Path, description: dict[str, Any], is_same_glacier: bool) -> None:
    """Describe a download, after taking out the files of which the user has her own version."""
    aside, before = folder / ASIDE, read_record(folder / DESCRIPTION)
    written = {file.name: hash_once(file) for file in sorted((aside / SCENES).iterdir())}
    if is_same_glacier:
        earlier = before.get(WRITTEN, {})
        renewed = {Path(ITEMS).name}
        if before["request"].get("outline") != description["request"]["outline"]:
            renewed |= {"outline.geojson"} if earlier else set(written)
        for name in sorted(written.keys() - renewed):
            own = folder / SCENES / name
            if own.exists() and hash_once(own) not in (earlier.get(name), written[name]):
                print(f"your {SCENES}/{name} stays in use")
                (aside / SCENES / name).unlink()
        written = earlier | written
    elif before:
        (aside / OTHER_GLACIER).touch()
    write_json(aside / DESCRIPTION, description | {WRITTEN: written})


def list_downloaded(folder: Path) -> list[Path]:
    """List the files of a download that the user has not edited."""
    written = read_record(folder / DESCRIPTION).get(WRITTEN, {})
    files = (file for file in sorted(folder.glob(f"{SCENES}/*")) if file.is_file())
    return [
        file for file in files if file.name in written and hash_file(file) == written[file.name]
    ]


def is_sealed(folder: Path) -> bool:
    """Check whether a run has a download that is complete, but not yet in its place."""
    return (folder / ASIDE / DESCRIPTION).exists()


def adopt_download(folder: Path, place: str = "") -> None:
    """Move a sealed download into its locked run, and keep what it replaces in `place`."""
    aside, replaced = folder / ASIDE, Replaced(folder, name=place)
    if (aside / OTHER_GLACIER).exists():
        if replaced.set_aside([SCENES]):
            print(f"the scenes of the earlier glacier are kept in {replaced.place}")
        (aside / OTHER_GLACIER).unlink()
    (folder / SCENES).mkdir(exist_ok=True)
    names = [f"{SCENES}/{file.name}" for file in (aside / SCENES).iterdir()]
    names = [*sorted(names, key=lambda name: name == ITEMS), DESCRIPTION]
    with replaced.keeping(names):
        for name in names:
            rename(aside / name, folder / name)
    remove(aside)
