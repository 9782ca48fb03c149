"""The core works without optional packages; errors name the extra of a missing package."""

import subprocess
import sys
import textwrap

import pytest
from core_install import BLOCK


def run_core(code):
    """Run `code` where none of the optional packages can be imported."""
    done = subprocess.run(
        [sys.executable, "-c", BLOCK + textwrap.dedent(code)],
        capture_output=True,
        text=True,
        timeout=600,
    )
    return done.returncode, done.stdout + done.stderr


def test_the_command_and_the_classical_matchers_need_only_the_core():
    code, out = run_core(
        """
        import numpy as np
        from gdiv.command import main
        from gdiv.flow.matchers.matching import match_images
        assert main(["glaciers"]) == main(["sources"]) == main(["catalog"]) == 0
        image = np.random.default_rng(0).normal(size=(96, 96)).astype("float32")
        for name in ("horn-schunck", "correlation", "dis", "tv-l1", "ilk", "zero"):
            assert match_images(image, np.roll(image, 1, axis=1), name).u.shape == (96, 96)
        """
    )
    assert code == 0, out


@pytest.mark.parametrize(
    ("code", "package", "extra"),
    [
        (
            "from gdiv.flow.matching import match_images\n"
            "match_images(*np.zeros((2, 64, 64), 'float32'), 'raft')",
            "torch",
            "train",
        ),
        ("import gdiv.figures\ngdiv.figures.draw_outline('a.tif')", "bokeh", "maps"),
        (
            "import xarray as xr\n"
            "from gdiv.validation.mosaics import glaft_metric\n"
            "ground = xr.Dataset({name: ('x', np.arange(9.0)) for name in ('vx', 'vy')})\n"
            "glaft_metric(ground, np.ones(9, bool))",
            "glaft",
            "study",
        ),
    ],
)
def test_a_missing_package_is_named_with_its_extra(code, package, extra):
    status, out = run_core(f"import numpy as np\n{code}")
    last = out.strip().splitlines()[-1]
    assert status == 1 and package in last and f'pip install "gdiv[{extra}]"' in last


def test_a_run_without_its_packages_raises_a_one_sentence_error():
    code, out = run_core("from gdiv.command import main; sys.exit(main(['run', 'mer-de-glace']))")
    assert (
        code == 1
        and out.startswith("gdiv: running notebooks needs papermill")
        and "gdiv[study]" in out
    )
    assert len(out.strip().splitlines()) == 1
