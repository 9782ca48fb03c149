"""Check the direction of imports, duplicated settings, links of documents and private paths."""

import ast
import re
import subprocess
import tomllib
from collections import Counter
from graphlib import TopologicalSorter
from importlib import import_module
from pkgutil import resolve_name

import pytest
import yaml
from places import ROOT

from gdiv.geo.rasters import CONDA_DRIVERS

#: From the ground up. A room imports only rooms before it.
ROOMS = (
    "base", "catalog", "pixels", "geo", "inventory", "scenes", "archives", "local", "twin", "maps",
    "stack", "paper", "raft", "checks", "figures", "accessor", "jobs", "study", "region", "command",
)  # fmt: skip
#: Optional tools, which the study and the stack do not need: the commands, regions, the user's own
#: images, exports, strain rates and paths, drawing, and samples.
TOOLS = (
    "gdiv.command.", "gdiv.region.", "gdiv.local.",
    "gdiv.jobs.measuring", "gdiv.jobs.exporting", "gdiv.jobs.samples",
    "gdiv.study.of_folder", "gdiv.study.freshness", "gdiv.study.examples", "gdiv.stack.two_scenes",
    "gdiv.maps.exports", "gdiv.maps.qgis", "gdiv.maps.strain", "gdiv.maps.trajectories",
    "gdiv.figures.drawing", "gdiv.twin.sample_pair",
    "gdiv.checks.data_sets", "gdiv.checks.swiss_data", "gdiv.checks.decade_data",
)  # fmt: skip
#: Packages that only rooms above `pixels` may import, since it takes arrays.
FILES_AND_TABLES = {"xarray", "dask", "pandas", "geopandas", "rasterio", "stackstac", "rioxarray"}


@pytest.fixture(scope="module")
def imports():
    """For each module, such as ``gdiv.maps.flags``, the dotted names that it imports anywhere."""
    names = {}
    for path in (ROOT / "gdiv").rglob("*.py"):
        own = names[".".join(path.relative_to(ROOT).with_suffix("").parts)] = set()
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Import):
                own |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom):
                own |= {node.module, *(f"{node.module}.{alias.name}" for alias in node.names)}
    return {module: own for module, own in names.items() if not module.startswith("gdiv.__")}


def test_a_room_imports_only_rooms_before_it(imports):
    for module, names in imports.items():
        room = module.split(".")[1]
        forbidden = {*ROOMS[ROOMS.index(room) + 1 :], *["twin"] * (room == "maps")}
        assert not {name.split(".")[1] for name in names & imports.keys()} & forbidden, module


def test_the_core_imports_no_optional_tool(imports):
    assert all(any(module.startswith(tool) for module in imports) for tool in TOOLS)
    # The accessor offers some tools as methods, and imports each when it is called.
    core = {module for module in imports if not module.startswith((*TOOLS, "gdiv.accessor"))}
    for module in core:
        assert [name for name in imports[module] if name.startswith(TOOLS)] == [], module


def test_results_are_read_without_the_readers_of_scenes(imports):
    readers = "gdiv.scenes.", "gdiv.archives.", "gdiv.inventory."
    for module, names in imports.items():
        if module.startswith("gdiv.maps."):
            assert [name for name in names if name.startswith(readers)] == [], module


def test_imports_have_no_cycle(imports):
    assert set(TopologicalSorter(imports).static_order()) >= imports.keys()


def test_pixels_works_on_arrays_only(imports):
    for module, names in imports.items():
        if module.startswith("gdiv.pixels."):
            assert not {name.split(".")[0] for name in names} & FILES_AND_TABLES, module


def test_rooms_are_one_folder_deep():
    modules = [path.relative_to(ROOT / "gdiv") for path in (ROOT / "gdiv").rglob("*.py")]
    assert [path for path in modules if len(path.parts) > 2] == []


def test_no_two_modules_share_a_name():
    names = Counter(path.stem for path in (ROOT / "gdiv").rglob("*.py") if path.stem != "__init__")
    assert [name for name, count in names.items() if count > 1] == []


@pytest.mark.slow
def test_docstrings_name_what_exists_and_public_things_by_their_public_names():
    packages = import_module("gdiv.figures"), import_module("gdiv")
    public = {id(getattr(p, name)): f"{p.__name__}.{name}" for p in packages for name in p.__all__}
    for path in (ROOT / "gdiv").rglob("*.py"):
        for name in re.findall(r"(?<!`)`(gdiv(?:\.\w+)+)`", path.read_text(encoding="utf-8")):
            assert public.get(id(resolve_name(name)), name) == name, path.name


def test_only_the_twin_reads_the_truth():
    for path in (ROOT / "gdiv").rglob("*.py"):
        if path.parent.name != "twin":
            assert "truth.zarr" not in path.read_text(encoding="utf-8"), path.name


def test_environment_and_pyproject_name_the_same_packages():
    content = yaml.safe_load((ROOT / "environment.yml").read_text())["dependencies"]
    conda = {entry for entry in content if isinstance(entry, str)} - {"python=3.14", "pip"}
    pip = next(entry["pip"] for entry in content if isinstance(entry, dict))
    assert pip == ["-e .[study]"]

    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"]
    requirements = project["dependencies"] + [
        each for name in ("glacier", "maps", "train", "notebooks", "study") for each in extras[name]
    ]
    conda_names = {"matplotlib": "matplotlib-base", "torch": "pytorch"}
    from_pip = {"gdiv", "opencv-python-headless", "stackstac"}  # with the package itself
    wanted = {f"libgdal-{name.lower()}" for name in CONDA_DRIVERS.values()}  # wheels have them
    for requirement in requirements:
        name = re.match(r"[\w-]+", requirement).group()
        # The file has no conditions; its pip step applies the bounds that have one.
        if name not in from_pip and ";" not in requirement:
            wanted.add(conda_names.get(name, name) + requirement.removeprefix(name))
    assert conda == wanted


def test_hooks_use_the_pinned_versions():
    """The tools of pre-commit and of `make lint` have equal versions."""
    pinned = dict(re.findall(r"^([\w.-]+)==(\S+)", (ROOT / "constraints.txt").read_text(), re.M))
    hooks = yaml.safe_load((ROOT / ".pre-commit-config.yaml").read_text())["repos"]
    tools = {
        "ruff-pre-commit": "ruff",
        "mirrors-mypy": "mypy",
        "codespell": "codespell",
        "nbstripout": "nbstripout",
        "numpydoc": "numpydoc",
    }
    compared = 0
    for repository in hooks:
        tool = tools.get(repository["repo"].rstrip("/").split("/")[-1])
        if tool:
            assert repository["rev"].removeprefix("v") == pinned[tool], tool
            compared += 1
        for hook in repository["hooks"]:
            for requirement in hook.get("additional_dependencies", []):
                name, _, version = requirement.partition("==")
                assert version == pinned[name], requirement
    assert compared == len(tools)


def list_tracked_files():
    """List the files under version control that exist."""
    if not (ROOT / ".git").exists():
        pytest.skip("a downloaded archive, not a clone")
    command = ["git", "-c", "safe.directory=*", "ls-files"]  # a container may have another user
    out = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    paths = [ROOT / name for name in out.splitlines()]
    return [path for path in paths if path.is_file()]


def list_anchors(text):
    headings = re.findall(r"^#+ (.*)", text, re.MULTILINE)
    return {re.sub(r"[^\w -]", "", each).lower().replace(" ", "-") for each in headings}


def test_links_in_documents_have_a_target_that_github_shows():
    for path in (each for each in list_tracked_files() if each.suffix == ".md"):
        links = re.findall(r"\]\((?!http)([^)#]*)#?([^)]*)\)", path.read_text(encoding="utf-8"))
        for name, anchor in links:
            target = path.parent / name if name else path
            assert target.exists(), f"{path.name}: {name}"
            if target.suffix == ".md" and "{include}" not in path.read_text(encoding="utf-8"):
                text = target.read_text(encoding="utf-8")
                assert "```{include}" not in text, f"{path.name}: {name} only includes its text"
                assert not anchor or anchor in list_anchors(text), f"{path.name}: {name}#{anchor}"


def test_commands_in_the_readme_exist():
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    makefile = (ROOT / "Makefile").read_text()
    for target in re.findall(r"^make (\w+)", text, re.M):
        assert f"\n{target}:" in makefile


def test_files_contain_no_machine_path_and_no_open_task():
    for path in list_tracked_files():
        if path.suffix in (".py", ".md", ".ipynb", ".yaml", ".yml", ".toml", ".json"):
            text = path.read_text(encoding="utf-8")
            assert not re.search(r"(?<![\w.])/(home|root|work)/", text), path
            assert not re.search(r"\b(TO[D]O|FIX[M]E|XX[X])\b", text), path
