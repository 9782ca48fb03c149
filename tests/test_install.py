"""Installation: the Python chosen by make, and a wheel that works without a checkout."""

import os
import re
import shlex
import shutil
import stat
import subprocess
import sys
import tomllib
import zipfile
from importlib.metadata import distribution

import pytest
from core_install import BLOCK
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from places import ROOT

posix = pytest.mark.skipif(
    sys.platform == "win32", reason="shell scripts as they run under make on Linux and macOS"
)
TOOLS = ("sh", "tr", "uname", "env")
PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())

#: Colab, and its versions in pip-freeze.txt of googlecolab/backend-info, autumn 2026.
COLAB = {"python_version": "3.13", "python_full_version": "3.13.0", "sys_platform": "linux"}
LOADED_IN_COLAB = {
    "matplotlib": "3.10.0",
    "numpy": "2.1.3",
    "pandas": "2.2.3",
    "requests": "2.32.4",
}
INSTALLED_IN_COLAB = {
    "bokeh": "3.8.2",
    "dask": "2026.8.0",
    "distributed": "2026.8.0",
    "geopandas": "1.2.0",
    "holoviews": "1.23.2",
    "nbclient": "0.10.4",
    "numba": "0.61.2",
    "scipy": "1.16.3",
    "torch": "2.11.0",
    "xarray": "2025.12.0",
}


@pytest.fixture
def path(tmp_path):
    """Search path with the few tools that the scripts need; tests add their Pythons."""
    folder = tmp_path / "bin"
    folder.mkdir()
    for tool in TOOLS:
        (folder / tool).symlink_to(shutil.which(tool))
    return folder


def write_script(folder, name, content):
    """Write an executable file."""
    file = folder / name
    file.write_text(content)
    file.chmod(file.stat().st_mode | stat.S_IXUSR)
    return file


def make_environment(path, **variables):
    """Run the script that makes the environment."""
    clean = {"PATH": str(path), "PYENV_ROOT": "/nowhere", "HOME": str(path)}
    command = ["sh", ".ci/environment", str(path.parent / "made"), "study"]
    return subprocess.run(
        command, cwd=ROOT, env=clean | variables, capture_output=True, text=True, timeout=300
    )


# An environment whose pip prints its arguments, and knows which build of PyTorch it has fetched.
PIP = """#!/bin/sh
case "$*" in
    *platform*) echo 3.14.0 ;;
    *freeze*) cat "$0.build" ;;
    *--index-url*) echo "$*" | sed 's|.*/whl/|torch==2+|' > "$0.build" ;;
    *install*) echo "asked: $*" ;;
esac
"""
# A Python of another version, one that does not start (like a shim of pyenv), and the right one.
OTHER = '#!/bin/sh\ncase "$2" in *platform*) echo 3.15.1;; esac\n'
SHIM = "#!/bin/sh\necho 'command not found' >&2\nexit 127\n"
# Its `-m venv` makes a folder in which pip only prints its arguments.
GOOD = """#!/bin/sh
if [ "$1" = -m ]; then
    mkdir -p "$3/bin"
    printf '#!/bin/sh\\ncase "$*" in *show*) exit 0;; esac\\necho "asked: $*"\\n' > "$3/bin/python"
    chmod +x "$3/bin/python"
else
    echo 3.14.0
fi
"""


@posix
def test_another_python_is_chosen_if_python3_is_not_supported(path):
    (path / "mkdir").symlink_to(shutil.which("mkdir"))
    (path / "chmod").symlink_to(shutil.which("chmod"))
    write_script(path, "python3.14", SHIM)
    write_script(path, "python3", OTHER)
    write_script(path, "python", GOOD)
    done = make_environment(path)
    assert done.returncode == 0, done.stderr
    assert "Python 3.14.0 (python)" in done.stdout


@posix
def test_no_usable_python_gives_a_one_sentence_error(path):
    write_script(path, "python3", OTHER)
    done = make_environment(path)
    assert done.returncode == 1 and done.stderr.count("\n") == 1
    assert (
        "python3 is 3.15.1; gdiv needs Python 3.14" in done.stderr and "make PYTHON=" in done.stderr
    )


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    folder = tmp_path_factory.mktemp("wheel")
    command = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)]
    subprocess.run(command, cwd=ROOT, check=True, capture_output=True)
    return next(folder.glob("*.whl"))


def test_the_wheel_contains_all_data_and_only_the_pictures_of_notebooks(wheel):
    names = zipfile.ZipFile(wheel).namelist()
    assert wheel.stat().st_size < 2e6
    pictures = {name for name in names if name.endswith((".png", ".jpg"))}
    shown = ("moving-ice", "rhone-maps")
    assert pictures == {f"gdiv/published/{name}.png" for name in shown}
    addresses = "gdiv/checks/originals.csv"
    scores = "gdiv/published/rhone-scores.csv"
    assert {"gdiv/data_catalog.yaml", "gdiv/py.typed", scores, addresses} <= set(names)
    for path in (ROOT / "notebooks").glob("*.ipynb"):
        assert f"gdiv/notebooks/{path.name}" in names


def read_example(page, subcommand):
    """Arguments of the first such command of a page, and the next block of Python."""
    text = (ROOT / page).read_text(encoding="utf-8")
    command, lines = re.search(
        rf"(?ms)^gdiv ({subcommand} [^\n]*).*?```python\n(.*?)```", text
    ).groups()
    return shlex.split(command, comments=True), lines


def unpack(wheel, folder):
    """Unpack the wheel with the compiled kernels of the checkout, which hold for equal sources."""
    zipfile.ZipFile(wheel).extractall(folder)
    for path in (ROOT / "gdiv").rglob("*.nb[ic]"):
        (copy := folder / path.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)


def run_with_the_core(wheel, folder, lines):
    """Run code that can import only the wheel and the packages of the core."""
    unpack(wheel, folder / "unpacked")
    code = f"{BLOCK}\nfrom gdiv.command import main\n{lines}\nassert 'unpacked' in gdiv.__file__"
    variables = os.environ | {"PYTHONPATH": str(folder / "unpacked")}
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=folder, env=variables, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.run
def test_the_first_example_of_the_readme_needs_only_the_wheel_and_the_core(wheel, tmp_path):
    sample, _ = read_example("README.md", "sample")
    stack, lines = read_example("README.md", "stack")
    code = f"""
assert main({sample}) == main({stack}) == 0
{lines}
assert years.sizes["year"] == 2 and (velocity.flags == 0).any()
"""
    run_with_the_core(wheel, tmp_path, code)
    assert (tmp_path / "velocity" / "report.html").is_file()
    assert (tmp_path / "out" / "v.tif").is_file()


@pytest.mark.run
def test_a_pair_needs_only_the_wheel_and_the_core(wheel, tmp_path):
    command, lines = read_example("docs/measure.md", "pair")
    code = f"""
assert main(["sample"]) == main({command}) == 0
{lines}
assert (velocity.flags == 0).any()
"""
    done = run_with_the_core(wheel, tmp_path, code)
    assert "speed: the trusted ice" in done.stdout
    assert (tmp_path / "velocity" / "map.png").is_file()


def list_requirements(extra):
    """List gdiv's own requirements with an extra, including those of the extras that it names."""
    project = PYPROJECT["project"]
    requirements = []
    pending = [*project["dependencies"], f"gdiv[{extra}]"]
    while pending:
        requirement = Requirement(pending.pop())
        if requirement.name != "gdiv":
            requirements.append(requirement)
            continue
        for name in requirement.extras:
            pending += project["optional-dependencies"][name]
    return requirements


def applies(requirement, system):
    return not requirement.marker or requirement.marker.evaluate(system | {"extra": ""})


def test_the_extra_for_colab_keeps_the_packages_that_its_kernel_has_loaded():
    """Follow the requirements of every package that pip must install or upgrade there."""
    own = [each for each in list_requirements("notebooks") if applies(each, COLAB)]
    assert not {"ipykernel", "ipython", "jupyterlab", "notebook"} & {each.name for each in own}
    pending, followed = list(own), set()
    while pending:
        requirement = pending.pop()
        name = canonicalize_name(requirement.name)
        present = (LOADED_IN_COLAB | INSTALLED_IN_COLAB).get(name)
        if name in followed or (present and present in requirement.specifier):
            continue
        assert name not in LOADED_IN_COLAB, f"{requirement} replaces version {present}"
        followed.add(name)
        # pip takes the newest version within gdiv's bounds, which need not be the installed one.
        installed = distribution(name)
        if all(installed.version in each.specifier for each in own if each.name == name):
            further = map(Requirement, installed.requires or [])
            pending += [each for each in further if applies(each, COLAB)]
    assert {"rioxarray", "stackstac", "xarray", "zarr"} <= followed
    assert "gdiv[notebooks] @ git" in (ROOT / "docs" / "install.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("platform", ["linux", "win32"])
def test_the_upper_bounds_for_macos_hold_back_no_pin_of_another_system(platform):
    system = {"sys_platform": platform}
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    pins = [Requirement(line) for line in lines if "==" in line]
    pinned = {pin.name: str(pin.specifier).lstrip("=") for pin in pins if applies(pin, system)}
    bounds = [
        each
        for each in list_requirements("all")
        if applies(each, {"sys_platform": "darwin"}) and not applies(each, system)
    ]
    assert bounds and [each for each in bounds if pinned[each.name] in each.specifier] == []


def test_the_tests_ignore_no_warning_that_announces_a_change_to_users():
    rules = PYPROJECT["tool"]["pytest"]["ini_options"]["filterwarnings"]
    assert rules[0] == "error"
    assert [rule for rule in rules if re.search(":(Deprecation|Future)Warning", rule)] == []


@pytest.mark.run
def test_the_wheel_alone_runs_the_study_in_an_empty_folder(wheel, tmp_path):
    """Published results and catalog are in the wheel; runs lie below the current folder."""
    site, here = tmp_path / "site", tmp_path / "empty"
    here.mkdir()
    unpack(wheel, site)

    def run(*command):
        done = subprocess.run(
            [sys.executable, "-m", "gdiv", *command],
            cwd=here,
            env=os.environ | {"PYTHONPATH": str(site)},
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    run("run", "synthetic", "--profile", "smoke", "--only", "00,01")
    assert len(list(here.glob("runs/synthetic-smoke/notebooks/*.ipynb"))) == 2
    assert str(site / "gdiv" / "data_catalog.yaml") in run("catalog")
    assert [path.name for path in here.iterdir()] == ["runs"]


@posix
@pytest.mark.parametrize(
    ("system", "card", "asked", "build"),
    [
        ("Linux", "7.0", "cuda", "cu126"),
        ("MINGW64_NT", "8.6", "cuda", "cu126"),
        ("MINGW64_NT", "12.0", "cuda", "cu132"),
        ("Linux", "", "cu130", "cu130"),
        ("Linux", "7.0", "", "cpu"),
    ],
)
def test_the_cuda_build_suits_the_card_and_replaces_another_only_on_request(
    path, system, card, asked, build
):
    scripts = path.parent / "made" / "bin"
    scripts.mkdir(parents=True)
    write_script(scripts, "python", PIP)
    installed = write_script(scripts, "python.build", "torch==2+cpu")
    (path / "uname").unlink()
    write_script(path, "uname", f"#!/bin/sh\necho {system}\n")
    write_script(path, "nvidia-smi", f"#!/bin/sh\necho {card}\n")
    done = make_environment(path, PATH=f"{path}:/bin:/usr/bin", TORCH=asked)
    assert done.returncode == 0, done.stderr
    assert installed.read_text().startswith(f"torch==2+{build}")
    pins = (ROOT / re.findall(r"--constraint (\S+)", done.stdout)[-1]).read_text()
    assert "numpy==" in pins and ("cuda-toolkit" in pins) == ("torch==" in pins) == (build == "cpu")


@posix
@pytest.mark.skipif(not shutil.which("make"), reason="make is not installed")
def test_a_parameter_in_the_options_of_make_replaces_that_of_the_demo():
    command = ["make", "--dry-run", "study", "OPTIONS=--only 04 -p steps=500"]
    printed = subprocess.check_output(command, cwd=ROOT, text=True)
    assert re.findall(r"-p (\w*steps=\d+)", printed) == ["joint_steps=200", "steps=500"]
