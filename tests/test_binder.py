"""Files of Binder, as far as they can be tested without building the image."""

import json
import os
import shutil
import subprocess
import sys
import time
import tomllib
from contextlib import ExitStack

import pytest
import requests
from jupyter_client import BlockingKernelClient
from packaging.requirements import Requirement
from places import ROOT

on_linux = pytest.mark.skipif(
    sys.platform == "win32", reason="repo2docker and Binder's scripts are not for Windows"
)

BINDER = ROOT / "binder"
FIRST = "notebooks/00_the_study_on_one_page.ipynb"
DEMO = "runs/synthetic-demo"

# In this order: the packages are installed before the repository is copied, and thus cached.
LINES = (
    "COPY --chown=1000:1000 src/binder/requirements.txt ${REPO_DIR}/binder/requirements.txt",
    'RUN ${KERNEL_PYTHON_PREFIX}/bin/pip install --no-cache-dir -r "binder/requirements.txt"',
    "COPY --chown=1000:1000 src/ ${REPO_DIR}/",
    "RUN chmod +x binder/postBuild",
    "RUN ./binder/postBuild",
    'RUN chmod +x "${REPO_DIR}/binder/start"',
    'ENV R2D_ENTRYPOINT="${REPO_DIR}/binder/start"',
)


def read_pins(path):
    """Versions by name, of the requirements of a file that apply on Binder."""
    lines = [line for line in path.read_text().splitlines() if "==" in line]
    requirements = filter(applies_on_binder, map(Requirement, lines))
    return {each.name: str(each.specifier).removeprefix("==") for each in requirements}


def applies_on_binder(requirement):
    python = (BINDER / "runtime.txt").read_text().strip().removeprefix("python-")
    system = {"sys_platform": "linux", "os_name": "posix", "platform_machine": "x86_64"}
    versions = {"python_version": python, "python_full_version": f"{python}.0"}
    return not requirement.marker or requirement.marker.evaluate(system | versions)


def test_binder_has_the_versions_of_the_constraints_and_no_cuda():
    pins = read_pins(BINDER / "requirements.txt")
    constraints = read_pins(ROOT / "constraints.txt")
    constraints["torch"] += "+cpu"
    assert pins == {name: constraints.get(name) for name in pins}, "run `make constraints`"
    assert not [name for name in pins if name.startswith(("cuda", "nvidia", "triton"))]


def test_binder_has_every_requirement_of_the_study():
    """postBuild installs gdiv without its dependencies."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    pins = read_pins(BINDER / "requirements.txt")
    pending = [*project["dependencies"], "gdiv[study]"]
    while pending:
        requirement = Requirement(pending.pop())
        for extra in requirement.extras if requirement.name == "gdiv" else ():
            pending += project["optional-dependencies"][extra]
        if requirement.name != "gdiv" and applies_on_binder(requirement):
            assert requirement.name in pins, "run `make constraints`"
            assert pins[requirement.name] in requirement.specifier


def run_post_build(folder, demo_status):
    """Run postBuild with imitated commands, and list their calls."""
    calls = folder / "calls"
    for name, status in (("python", 0), ("jupyter", 0), ("gdiv", demo_status)):
        command = folder / name
        piped = f'[ "$4" != - ] || cat > {folder / "piped"}'
        command.write_text(f'#!/bin/sh\necho {name} "$@" >> {calls}\n{piped}\nexit {status}\n')
        command.chmod(0o755)
    path = f"{folder}{os.pathsep}{os.environ['PATH']}"
    own = {"PATH": path, "NB_PYTHON_PREFIX": str(folder)}
    subprocess.run([BINDER / "postBuild"], cwd=ROOT, env=os.environ | own, check=True)
    return calls.read_text().splitlines()


@on_linux
def test_the_image_opens_the_stored_notebooks_if_the_demo_fails(tmp_path):
    story = (ROOT / "Makefile").read_text().partition("STORY := ")[2].splitlines()[0]
    assert run_post_build(tmp_path, demo_status=1) == [
        "python -m pip install --no-cache-dir --no-deps --editable .",
        "jupyter lab workspaces import binder/workspace.json",
        f"gdiv run synthetic {story}",
    ]
    settings = tmp_path / "share" / "jupyter" / "lab" / "settings"
    assert (settings / "overrides.json").is_file()
    assert (settings / "overrides.d" / "container.json").is_file()
    assert (tmp_path / "etc" / "ipython" / "startup" / "take_turns.py").is_file()


@pytest.mark.skipif(sys.platform != "linux", reason="postBuild needs the command timeout")
def test_the_image_opens_the_finished_demo(tmp_path):
    assert run_post_build(tmp_path, demo_status=0)[-1] == "jupyter lab workspaces import -"
    workspace = json.loads((tmp_path / "piped").read_text())["data"]
    first = f"notebook:{DEMO}/{FIRST}"
    assert workspace["layout-restorer:data"]["main"]["current"] == first
    assert workspace[first]["data"]["path"] == f"{DEMO}/{FIRST}" and (ROOT / FIRST).is_file()


def test_make_lab_does_not_trust_html_files():
    assert "trustByDefault" not in (BINDER / "overrides.json").read_text()


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return result


@pytest.fixture
def server(tmp_path, request):
    """A Jupyter server with Binder's startup file: a call of its API, and a start of a kernel."""
    startup = tmp_path / "profile_default" / "startup"
    startup.mkdir(parents=True)
    shutil.copy(BINDER / "take_turns.py", startup)
    own = dict.fromkeys(("IPYTHONDIR", "JUPYTER_RUNTIME_DIR"), str(tmp_path))
    command = [sys.executable, "-m", "jupyter_server", "--allow-root", "--ip=127.0.0.1"]
    command += ["--port=0", "--ServerApp.base_url=/user/reader/", *getattr(request, "param", [])]
    with ExitStack() as stack:
        process = stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=os.environ | own))
        stack.callback(process.terminate)
        wait_until(lambda: list(tmp_path.glob("jpserver-*-open.html")))
        info = json.loads((tmp_path / f"jpserver-{process.pid}.json").read_text())

        def call(method, path=""):
            address = f"{info['url']}api/kernels{path}"
            xsrf = {"_xsrf": "0123"}  # a browser sends this; without a token, the server needs it
            query = xsrf | {"token": info["token"]}
            return requests.request(method, address, params=query, cookies=xsrf, timeout=60)

        def start_kernel():
            kernel_id = call("POST").json()["id"]
            client = BlockingKernelClient()
            client.load_connection_file(str(tmp_path / f"kernel-{kernel_id}.json"))
            client.start_channels(hb=False)
            stack.callback(client.stop_channels)
            client.wait_for_ready(60)
            return kernel_id, client

        yield call, start_kernel


def reply(client):
    messages = iter(lambda: client.get_shell_msg(timeout=60), None)
    return next(each["content"] for each in messages if each["msg_type"] == "execute_reply")


@on_linux
@pytest.mark.slow
def test_kernels_take_turns(server, tmp_path):
    call, start_kernel = server
    _, first = start_kernel()
    second_id, second = start_kernel()

    def queue_second():
        # Otherwise, the kernel discards a cell that arrives just after an error.
        second.execute("open('second', 'w').close()", stop_on_error=False)
        wait_until(lambda: "one notebook at a time" in str(second.get_iopub_msg(timeout=60)))

    # The first kernel is busy until the file "go" exists. Its own child kernel does not wait.
    first.execute("""
import os, time
from jupyter_client.manager import start_new_kernel
open('first', 'w').close()
manager, child = start_new_kernel()
child.execute_interactive('1', timeout=50)
manager.shutdown_kernel(now=True)
while not os.path.exists('go'): time.sleep(0.1)
""")
    wait_until((tmp_path / "first").exists)
    queue_second()
    call("POST", f"/{second_id}/interrupt")
    assert reply(second)["ename"] == "InputRejected"
    queue_second()
    time.sleep(4)
    assert not (tmp_path / "second").exists()
    (tmp_path / "go").touch()
    assert reply(first)["status"] == reply(second)["status"] == "ok"
    assert (tmp_path / "second").exists()
    # The first kernel has been restarted, and gets its turn again.
    first.execute("assert 'manager' not in globals()")
    assert reply(first)["status"] == "ok"


@on_linux
@pytest.mark.slow
@pytest.mark.parametrize("server", [["--IdentityProvider.token="]], indirect=True)
def test_a_refused_restart_ends_the_wait_with_its_remedy(server):
    call, start_kernel = server
    first_id, first = start_kernel()
    _, second = start_kernel()
    first.execute("1")
    assert reply(first)["status"] == "ok"
    second.execute("2", stop_on_error=False)
    assert "Shut Down All Kernels" in reply(second)["evalue"]
    call("DELETE", f"/{first_id}")
    second.execute("2")
    assert reply(second)["status"] == "ok"


@on_linux
def test_repo2docker_caches_the_packages_and_uses_post_build_and_start(tmp_path):
    """repo2docker writes its Dockerfile without Docker and reads only `binder/`."""
    shutil.copytree(BINDER, tmp_path / "binder")
    for name in ("environment.yml", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    command = [
        sys.executable,
        "-m",
        "repo2docker",
        "--no-build",
        "--debug",
        "--user-id",
        "1000",
        "--user-name",
        "reader",
    ]
    done = subprocess.run(
        [*command, "."], cwd=tmp_path, capture_output=True, text=True, timeout=300
    )
    assert done.returncode == 0, done.stderr[-2000:]
    written = [line.strip() for line in (done.stdout + done.stderr).splitlines()]
    assert [line for line in written if line in LINES] == list(LINES)


@on_linux
def test_start_limits_threads_and_runs_its_arguments():
    assert os.access(ROOT / "binder" / "start", os.X_OK) and os.access(
        ROOT / "binder" / "postBuild", os.X_OK
    )
    code = "import os; print(os.environ['DASK_NUM_WORKERS'], os.environ['OMP_NUM_THREADS'])"
    done = subprocess.run(
        [ROOT / "binder" / "start", sys.executable, "-c", code], capture_output=True, text=True
    )
    assert done.stdout.split() == ["1", "1"]
