"""Everything that a release offered is still offered; ``surface.py`` writes the lists."""

import inspect
import json
import tarfile
from functools import reduce
from importlib import import_module

import numpy as np
import pytest
import rasterio
import surface
import xarray as xr
import yaml
from known_flow import make_channel, with_years
from places import ROOT
from real_sets import need_set
from two_layers import make_cube

import gdiv
from gdiv.figures.report.methods import _describe_stack
from gdiv.old_names.hook import BothForms
from gdiv.study.annual import stack_product

LISTS = sorted((ROOT / "tests" / "releases").glob("*.json"))
HINT = "keep it, or add a row to gdiv/old_names/table.py"

pytestmark = [pytest.mark.push, pytest.mark.filterwarnings("ignore:gdiv:DeprecationWarning")]


@pytest.fixture(params=LISTS, ids=lambda path: path.stem)
def offered(request):
    return json.loads(request.param.read_text(encoding="utf-8"))


def check_calls(recorded, value):
    """Raise TypeError unless today's form of a function, or its old one, takes recorded calls."""
    signature = inspect.signature(value)
    try:
        check_form(recorded, inspect.Signature(signature.parameters.values()))
    except TypeError:
        if not isinstance(signature, BothForms):
            raise
        check_form(recorded, signature.old())


def check_form(recorded, now):
    """Raise TypeError unless the calls that a signature allowed reach the same parameters."""
    old = inspect.signature(eval(f"lambda {recorded[1:-1]}: None")).parameters.values()
    positional = [each for each in old if each.kind <= each.POSITIONAL_OR_KEYWORD]
    keywords = [each for each in old if each.kind == each.KEYWORD_ONLY]
    unnamed = [each for each in old if each.kind == each.POSITIONAL_ONLY]

    def bind(arguments, named):
        return now.bind(*(each.name for each in arguments), **{each.name: ... for each in named})

    def required(parameters):
        return [each for each in parameters if each.default is each.empty]

    bind(required(positional), required(keywords))
    bind(unnamed, positional[len(unnamed) :] + keywords)
    bound = bind(positional, keywords)
    for target, source in bound.arguments.items():
        if isinstance(source, str) and source != target and not unnamed:
            raise TypeError(f"the argument {source} now goes to {target}")
    kinds = {each.kind for each in bound.signature.parameters.values()}
    for each in old:
        if each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD) and each.kind not in kinds:
            raise TypeError(f"{each} is gone")


def test_names_keep_their_arguments(offered):
    broken = []
    for module, names in offered["names"].items():
        for name, recorded in names.items():
            try:
                value = reduce(getattr, name.split("."), import_module(module))
                if recorded:
                    check_calls(recorded, value)
            except (ImportError, AttributeError, TypeError) as error:
                broken.append(f"{module}.{name}{recorded}: {error}")
    assert not broken, "\n".join([HINT, *broken])


@pytest.mark.parametrize(
    "now",
    [
        lambda a: 0,
        lambda a, b, *, c=0, **more: 0,
        lambda a, renamed=0, *, c=0, **more: 0,
        lambda a, inserted=0, b=0, *, c=0, **more: 0,
        lambda a, b=0, *, new, c=0, **more: 0,
        lambda a, b=0, *, c=0: 0,
    ],
)
def test_a_changed_argument_is_noticed(now):
    recorded = "(a, b=..., *, c=..., **more)"
    check_calls(recorded, lambda a, b=0, added=0, *, c=0, **more: 0)
    with pytest.raises(TypeError):
        check_calls(recorded, now)


@pytest.mark.parametrize(
    ("section", "list_today"),
    [
        ("commands", surface.list_commands),
        ("notebooks", lambda: surface.list_parameters(ROOT)),
        ("catalog", surface.list_catalog),
    ],
    ids=["commands", "notebooks", "catalog"],
)
def test_flags_parameters_and_keys_remain(offered, section, list_today):
    today = list_today()
    missing = [
        f"{holder}: {word}"
        for holder, words in offered[section].items()
        for word in words
        if word not in today.get(holder, ())
    ]
    assert not missing


def test_published_claims_can_be_read(offered):
    claims = gdiv.load_published()
    missing = [key for key in offered["claims"] if claims.get(key) is None]
    assert not missing, "rename them in old_names/keys.py, or add them to old_names/published"
    assert set(offered["claims"]) <= set(gdiv.published())


def test_the_version_is_that_of_the_citation_and_of_the_first_section_of_the_changelog():
    citation = yaml.safe_load((ROOT / "CITATION.cff").read_text(encoding="utf-8"))
    sections = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1:]
    titles = [section.split()[0].rstrip(",") for section in sections]
    versions = [title for title in titles if title != "Unreleased"]
    assert citation["version"] == versions[0] == gdiv.__version__
    assert versions.count(gdiv.__version__) == 1


@pytest.mark.slow
def test_a_study_of_da35f126_opens_with_its_stack(tmp_path, monkeypatch):
    """The stored run has only some of its results, so test_migrations.py cannot use it."""
    packed = need_set("releases/stored-da35f126.tar.gz")
    with tarfile.open(packed) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(tmp_path)
    run = tmp_path / "stored-da35f126" / "run"
    expected = json.loads((run.parent / "expected.json").read_text(encoding="utf-8"))
    monkeypatch.setenv("GDIV_CATALOG", str(run.parent / "catalog.yaml"))
    study = gdiv.open_study(expected["glacier"], "smoke", workspace=run)
    assert all(study.open(name) is not None for name in expected["results"])
    with rasterio.open(run / "products" / "vy.tif") as file:
        np.testing.assert_array_equal(study.product("raft").vy, file.read(1))
    assert stack_product(study).attrs["scenes"].split() == list(study.open("cube").scene.values)


def test_retired_scores_can_be_read():
    assert all(gdiv.load_published("bench-stack")[part] for part in ("maps", "learned"))


@pytest.mark.filterwarnings("ignore:.*no longer computed")
def test_results_of_deleted_benches_can_be_read():
    for name in ("benchmark", "bench-errors", "bench-learning", "bench-rules"):
        assert gdiv.load_published(name)
    assert {"rhone", "twin", "time", "paper"} <= gdiv.load_published("bench-joint").keys()


@pytest.mark.slow
def test_everyday_xarray_works_on_a_stack_in_memory_and_from_its_store(tmp_path):
    velocity = gdiv.velocity_from_stack(make_cube(), store=tmp_path / "tiled.zarr").load()
    stores = tmp_path / "tiled.zarr", velocity.gdiv.to_zarr(tmp_path / "whole.zarr")
    for each in (velocity, *(xr.open_zarr(path).load() for path in stores)):
        assert 20 < each.where(each.flags == 0).median().v < 45
        assert (each.fillna(0) / 365.25).v.max() < 0.2
        assert gdiv.annual_velocity(each).attrs["date_start"].startswith("2020")
    plain = velocity.drop_dims("bounds")  # the upgrade steps of the changelog
    assert len(plain.isel(x=50, y=50).to_dataframe()) == 2
    velocity.drop_dims("time").gdiv.reproject(32632, 40).rio.to_raster(tmp_path / "coarse.tif")
    velocity[["v", "annual_v"]].isel(time=0).rio.to_raster(tmp_path / "year.tif")


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "solve",
    [
        lambda cube: gdiv.velocity_from_pair(cube.isel(scene=[0, 3])),
        lambda cube: gdiv.velocity_from_composites(cube),
        lambda cube: gdiv.annual_velocity(gdiv.velocity_from_stack(cube)),
        lambda cube: gdiv.velocity_from_stack(cube).gdiv.reproject(3035, 30),
    ],
    ids=["pair", "composites", "years", "reprojected"],
)
def test_everyday_xarray_works_on_other_results(solve, tmp_path):
    velocity = solve(make_cube(standing=0, masked=False))
    for each in (velocity, xr.open_zarr(velocity.gdiv.to_zarr(tmp_path / "v.zarr")).load()):
        assert 35 < each.where(each.v > 30).median().v < 45
        assert (each.fillna(0) / 365.25).v.max() < 0.2
        each.where(each.flags == 0).to_netcdf(tmp_path / "good.nc")


def test_a_stack_of_0_3_0_is_described_and_stored_as_what_it_is(tmp_path):
    for version, number, check in (("0.3.0", 2, "Pairs that"), ("0.4.0", 3, "over whole scenes")):
        stack = with_years(make_channel()).assign_attrs(source=f"gdiv {version}")
        assert xr.open_zarr(stack.gdiv.to_zarr(tmp_path / "v.zarr")).gdiv_format == number
        assert check in _describe_stack(stack.attrs)
