"""Old names give their old results, warn once, and leave today's code alone."""

import ast
import inspect
import json
import pickle
import runpy
import subprocess
import sys
import warnings
from pkgutil import resolve_name
from unittest import mock

import cloudpickle
import old_calls
import pytest
from places import ROOT

import gdiv
from gdiv.old_names import hook, table

pytestmark = pytest.mark.push

RESULTS = json.loads((ROOT / "tests" / "releases" / "results" / "0.1.0.json").read_text())
quietly = pytest.mark.filterwarnings("ignore:gdiv:DeprecationWarning")


def list_differences(old, new, place, exact=True):
    """List where a summary lacks something that the old one has, or has another value."""
    if isinstance(old, dict) and isinstance(new, dict):
        return [
            line
            for key, each in old.items()
            for line in list_differences(
                each, new.get(key), f"{place}/{key}", exact and old_calls.FORM_ONLY not in key
            )
        ]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        pairs = enumerate(zip(old, new, strict=True))
        return [
            line for n, both in pairs for line in list_differences(*both, f"{place}/{n}", exact)
        ]
    if isinstance(old, float) and isinstance(new, float):
        is_equal = not exact or new == pytest.approx(old, rel=0.01, abs=1e-4)
    else:
        is_equal = old == new
    return [] if is_equal else [f"{place}: was {old}, is {new}"]


@pytest.mark.core
@pytest.mark.slow
@quietly
@pytest.mark.parametrize("name", old_calls.CALLS)
def test_old_calls_give_their_old_results(name, tmp_path):
    results = old_calls.summarise(old_calls.CALLS[name](tmp_path))
    differences = list_differences(RESULTS[name], results, name)
    assert not differences, "\n".join(differences)


@quietly
def test_every_row_has_a_value_and_a_successor_that_exists():
    for old in hook.ROWS:
        assert resolve_name(old) is not None, old
        if new := hook.successor(old):
            with warnings.catch_warnings(action="error"):
                assert resolve_name(new) is not None, old


@pytest.mark.parametrize(
    ("code", "advice"),
    [
        ("from gdiv.flow.matchers import match", "use gdiv.match_images"),
        ("from gdiv import maps; maps.timeline", "use gdiv.figures.plot_timeline"),
        ("from gdiv.flow.tiles import Tile", "use gdiv.flow.training.tiles.Tile"),
        ("from gdiv.imagery.cube import classify", "use gdiv.imagery.stac.assets.classify"),
        ("from gdiv import write_zarr", "use gdiv.velocity.export.write_zarr"),
        ("from gdiv.imagery.grid import *; study_grid((6, 45, 7, 46), epsg=32632)", "is now crs"),
        ("import gdiv; gdiv.load_published()['mosaic.raft.coverage']", "use 'mosaic.raft.valid'"),
        ("import gdiv.study.published as p; p.published_picture('zmutt').stat()", "published form"),
    ],
)
def test_an_old_name_warns_once_at_the_caller_with_its_successor(code, advice):
    with warnings.catch_warnings(record=True, action="always") as caught:
        for _ in range(2):
            exec(compile(code, "program.py", "exec"), {"__name__": "program"})
    (warning,) = (each for each in caught if each.category is DeprecationWarning)
    assert warning.filename == "program.py" and str(warning.message).endswith(advice)


def test_unknown_names_and_modules_remain_errors():
    with pytest.raises(ImportError):
        from gdiv.maps import absent  # noqa: F401
    with pytest.raises(ModuleNotFoundError):
        import gdiv.flow.absent  # noqa: F401


@pytest.mark.parametrize("name", table.CHANGED)
def test_a_function_with_an_old_form_keeps_its_signature_and_is_pickled_by_name(name):
    function = resolve_name(hook.today(name))
    assert str(inspect.signature(function)) == str(inspect.signature(function.__wrapped__))
    assert function.__doc__ == function.__wrapped__.__doc__
    if "." not in function.__qualname__:  # a method is pickled with its object
        assert pickle.loads(pickle.dumps(function)) is function


@quietly
def test_old_names_and_their_modules_can_be_sent_to_workers():
    from gdiv.imagery import coregistration, cube

    assert pickle.loads(cloudpickle.dumps(cube)) is cube
    nmad = pickle.loads(pickle.dumps(coregistration.nmad))
    assert nmad(old_calls.np.ones(3), middle=0) == pytest.approx(1.4826)


@quietly
def test_a_constant_that_is_set_on_an_old_module_is_set_in_todays():
    from gdiv.benchmark import twins

    from gdiv.validation.benchmark import suite

    side = suite.TWIN_SIDE
    with mock.patch.object(twins, "SIDE", 7):
        assert (suite.TWIN_SIDE, twins.SIDE) == (7, 7)
    assert side == suite.TWIN_SIDE


@quietly
def test_a_star_import_has_the_names_that_have_moved():
    names = {}
    exec("from gdiv.velocity.annual import *; from gdiv.imagery.outlines import *", names)
    assert {"to_velocity", "worth", "read_outline", "polygon_parts"} <= set(names)


def test_old_attributes_are_not_stored(tmp_path):
    study = gdiv.open_study("mer-de-glace", "smoke", "", str(tmp_path))
    pairs = old_calls.make_pairs()[0].drop_attrs().assign_coords(reference=("pair", [1, 2, 1]))
    study.save("displacement-dis", pairs)
    opened = pickle.loads(pickle.dumps(study.open("displacement-dis").load()))
    assert "reference_ids" not in list(opened.attrs)
    with pytest.warns(DeprecationWarning, match="use the coordinate reference"):
        assert opened.attrs["reference_ids"] == [1, 2, 1]


@pytest.mark.slow
def test_one_row_moves_a_package_with_its_old_names_and_forms(tmp_path):
    """The package is a copy, in which ``velocity`` has become ``motion``."""
    for path in [*(ROOT / "gdiv").rglob("*.py"), *(ROOT / "gdiv").rglob("*.pyi")]:
        text = path.read_text(encoding="utf-8")
        if path.name == "table.py":
            text = text.replace("MODULES = {", 'MODULES = {"gdiv.velocity": "gdiv.motion",')
        else:
            text = text.replace("gdiv.velocity.", "gdiv.motion.")
        copy = tmp_path / path.relative_to(ROOT).as_posix().replace("/velocity/", "/motion/")
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(text, encoding="utf-8")
    code = """if True:
        from gdiv.velocity.annual import speed, worth, to_velocity
        print(speed.__module__, worth.__module__, to_velocity.__signature__.old())
    """
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True
    )
    assert done.stdout.startswith("gdiv.motion.mosaic gdiv.motion.mosaic"), done.stderr
    assert "least" in done.stdout and "use gdiv.motion.mosaic.speed" in done.stderr


@pytest.mark.slow
def test_gdiv_uses_no_old_name():
    for path in (ROOT / "gdiv").rglob("*.py"):
        is_own = path.parent.name == "old_names" or path == ROOT / "gdiv" / "__init__.py"
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Import | ast.ImportFrom):
                start = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
                for name in (start + each.name for each in node.names):
                    assert name not in hook.ROWS and hook.today(name) == name, path
                    assert is_own or "old_names" not in name, path


@pytest.mark.slow
def test_adapters_are_loaded_only_when_used():
    code = "import sys, gdiv; gdiv.to_velocity; print(*[m for m in sys.modules if 'names.' in m])"
    loaded = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    assert {name for name in loaded if name.startswith("gdiv")} == {
        f"gdiv.old_names.{name}" for name in ("hook", "keys", "table")
    }


def test_the_site_lists_every_old_name():
    tables = runpy.run_path(str(ROOT / "docs" / "old_names.py"))["render_tables"]()
    assert all(f"| `{old}` |" in tables for old in (*table.MODULES, *hook.ROWS))
