"""No command replaces or removes a file that the user has added or edited."""

import json
from pathlib import Path
from uuid import uuid4

import pytest
import yaml
from small_world import write_scenes
from stack_folder import ENTRY, write_folder
from tiny_study import TinyStudy, write_notebook

from gdiv.command import main
from gdiv.command.commands import gdiv_command
from gdiv.region import running

pytestmark = [
    pytest.mark.slow,
    pytest.mark.push,
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.usefixtures("blank_pictures"),
]

STACK = "stack scenes --max-speed 80 -o out"
RUN = "run tiny --profile tiny --catalog tiny/catalog.yaml --source tiny/scenes/items.json -o out"
RUN += " --notebooks NOTEBOOKS --overwrite"
REGION = "region region.yaml --source scenes/items.json --run -o out"
#: Each command, and the commands that first fill the folder ``out``; by default itself.
CASES = {
    f"{STACK} --overwrite": [],
    "glacier Nirre --years 2020 2022 -o out --overwrite": [],
    "pair FIRST LAST --max-speed 80 -o out --overwrite": [],
    "series source -o out": [STACK.replace("out", "source")],
    "export source --for netcdf -o out/velocity.nc --overwrite": [STACK.replace("out", "source")],
    "export source --for qgis -o out --overwrite": [STACK.replace("out", "source")],
    RUN: [],
    f"{RUN} --store out/store": [],
    REGION: ["items scenes"],
    "clean out": [RUN, RUN],
    "clean ./out": ["items scenes", REGION],
    "check out": [RUN],
    "notebooks out": [],
    "sample out": [],
    "items out": [],
    "search Nirre": ["notebooks out"],
    **{name: ["notebooks out"] for name in ("glaciers", "sources", "catalog")},
}
#: Commands that refuse the folder: from the start, and once its files are edited.
REFUSING = {"added": {"sample"}, "edited": {"sample", "check"}}
#: Names of the files that are added to every folder.
ADDED = ("notes.txt", ".hidden", "draft.ipynb", "thesis.part", "v.tif.aux.xml")
#: Folders that gdiv uses only while it works.
TEMPORARY = ("unfinished", "checkpoints", ".blocks/joined", ".mosaic", "replaced/mine")
#: A cell that publishes a folder of products, as notebook 07 does.
PRODUCTS = """
from gdiv.jobs.output_folder import write_outputs
from gdiv.study.publishing import publishing
with publishing(study, "products/raft") as replaced:
    store = lambda path: dataset(text).to_zarr(path, zarr_format=2)
    write_outputs(replaced, {"annual/v.txt": text, "velocity.zarr": store}, text)
"""


def run_groups_here(keys, task, workers, rows, count):
    for key in keys:
        rows |= task(key)
    return []


@pytest.fixture
def command(tmp_path, monkeypatch, request):
    """Prepare the inputs of all commands, and return a function that gives a command's status."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(running, "_run_pool", run_groups_here)
    first, *_, last = sorted(write_folder(Path("scenes")).glob("*.tif"))
    services = dict.fromkeys(("inventory", "outlines", "elevation", "itslive"))
    region = {"glaciers": {"test": ENTRY}, "services": services}
    Path("region.yaml").write_text(yaml.safe_dump(region))
    tiny = TinyStudy(tmp_path / "tiny")
    tiny.edit("04", then=PRODUCTS)

    def run(line):
        paths = {"FIRST": first, "LAST": last, "NOTEBOOKS": tiny.root / "notebooks"}
        words = [str(paths.get(word, word)) for word in line.split()]
        if "Nirre" in words and not (world := request.getfixturevalue("small_world")).items:
            dates = [f"{year}-{day}" for year in (2020, 2021, 2022) for day in ("01-20", "03-10")]
            world.items += write_scenes(world.folder, "17-00001", dates)
        if words == ["items", "out"] and not Path("out").exists():
            write_folder(Path("out")).joinpath("scenes.csv").unlink()
        if words[0] != "run":
            return main(words)
        statuses = []
        tiny.change("pixels", tiny.values["pixels"] + 1)  # so that every result is replaced
        tiny.run_in_kernels = lambda **_: statuses.append(main(words))
        tiny.run()
        return statuses[0]

    return run


def add_files(root):
    """Add files with unique contents to every folder, and return these contents."""
    for name in TEMPORARY:
        (root / name).mkdir(parents=True, exist_ok=True)
    folders = [root, *filter(Path.is_dir, root.rglob("*"))]
    added = {folder / name: uuid4().hex.encode() for folder in folders for name in ADDED}
    for path, content in added.items():
        path.write_bytes(content)
    return set(added.values())


def edit_files(root):
    """Give every file a unique content that keeps it readable, and return these contents."""
    contents = set()
    for path in filter(Path.is_file, list(root.rglob("*"))):
        if path.name in ADDED or path.name == "log.txt":  # gdiv only appends to a log
            continue
        mark = uuid4().hex
        if path.suffix == ".ipynb":
            write_notebook(path, [], f"# {mark}")
        elif path.suffix in (".json", ".geojson"):
            path.write_text(json.dumps(json.loads(path.read_bytes()) | {"remark": mark}))
        else:
            path.write_bytes(path.read_bytes() + b"\n" + mark.encode())
        contents.add(path.read_bytes())
    return contents


def test_every_command_has_a_case():
    assert {line.split()[0] for line in CASES} == gdiv_command.commands.keys()


@pytest.mark.parametrize("change", ["added", "edited"])
@pytest.mark.parametrize("line", CASES)
def test_a_command_keeps_the_files_of_the_user(command, line, change):
    name, root = line.split()[0], Path("out")
    for earlier in CASES[line]:
        assert command(earlier) == 0
    if not root.exists():
        assert command(line) == 0

    contents = add_files(root) if change == "added" else edit_files(root)
    assert contents
    assert command(line) == int(name in REFUSING[change])
    found = {path.read_bytes() for path in root.rglob("*") if path.is_file()}
    assert len(contents - found) == 0
    if (name, change) == ("clean", "added"):
        assert not list(root.rglob("data/*.zarr/zarr.json")) and not list(root.rglob("study.json"))


@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("study.json", RUN),
        ("storage.json", f"{RUN} --store store"),
        ("run.lock", STACK),
        ("glacier.json", "run Nirre --only 01 -o out"),
    ],
)
def test_a_file_with_the_name_of_a_record_stays_and_is_named(command, name, line, capsys):
    Path("out").mkdir()
    Path("out", name).write_text('{"aim": "mine"}')
    assert command(line) == 1 and name in capsys.readouterr().err
    assert Path("out", name).read_text() == '{"aim": "mine"}'
