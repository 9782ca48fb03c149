"""One glacier of a region: steps that resume, products, a summary."""

import json

import numpy as np
import pytest
import xarray as xr

from gdiv.base.errors import SceneError
from gdiv.command import main
from gdiv.stack import blocks
from gdiv.study.opening import open_study
from gdiv.region import glacier, together
from gdiv.study.stored.results import measure_size
from gdiv.study.stored.run_record import write_run

pytestmark = [pytest.mark.run, pytest.mark.usefixtures("blank_pictures")]


def compute(key, source, folder):
    """Compute one glacier as a group of its own."""
    study = open_study(key, "smoke", source, folder)
    return glacier.compute_glacier(study, together.Complex(together.FetchedGroup([study]), [key]))


@pytest.fixture(scope="module")
def finished(twin_folder, tmp_path_factory):
    """Folder and summary of a glacier, computed from the scenes of the small twin."""
    folder = tmp_path_factory.mktemp("glacier")
    source = str(twin_folder / "items.json")
    summary = compute("mer-de-glace", source, folder)
    return folder, source, summary


def test_a_glacier_gets_products_and_a_summary(finished, twin):
    folder, _, summary = finished
    assert summary["area"] == pytest.approx(1e-4 * float(twin["masks"].glacier.sum()), rel=0.15)
    assert summary["synthetic"] and summary["pairs"] >= 2 and summary["scenes"] >= 4
    assert 0.5 < summary["covered"] <= 1 and 5 < summary["speed"] < 100
    assert 0 < summary["error"] < 20
    assert json.loads((folder / "summary.json").read_text()) == summary
    item = json.loads((folder / "products" / "item.json").read_text())
    assert item["properties"]["gdiv:synthetic"] is True
    product = xr.open_zarr(folder / "products" / "velocity.zarr", consolidated=False)
    assert {"vx", "vy", "v_error", "flags"} <= set(product.data_vars)


def test_an_interrupted_glacier_is_solved_only_once(finished, tmp_path, monkeypatch):
    _, source, summary = finished

    def interrupt(*_):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(together, "with_background", interrupt)  # before any result is saved
        compute("mer-de-glace", source, tmp_path)
    monkeypatch.setattr(blocks, "solve_block", lambda *_: pytest.fail("solved twice"))
    assert compute("mer-de-glace", source, tmp_path) == summary
    assert main(["check", str(tmp_path)]) == 0


def test_the_cube_of_a_glacier_is_that_of_a_study(finished, twin_cube):
    stored = xr.open_zarr(finished[0] / "data/cube.zarr", consolidated=False)
    # Of two versions of an acquisition, a study chooses by pixels, and a stack by items.
    stored, loaded = xr.align(stored, twin_cube)
    assert stored.sizes["scene"] >= twin_cube.sizes["scene"] - 1 and stored.snow.any()
    np.testing.assert_array_equal(stored.reflectance, loaded.reflectance)
    np.testing.assert_array_equal(stored.snow, loaded.snow)
    assert stored.attrs.keys() >= loaded.attrs.keys()


def test_lost_products_are_written_again(finished):
    folder, source, summary = finished
    (folder / "products" / "v.tif.aux.xml").touch()  # GDAL writes one when a product is opened
    assert main(["check", str(folder)]) == 0
    (folder / "products" / "vx.tif").unlink()
    assert main(["check", str(folder)]) == 1
    assert compute("mer-de-glace", source, folder) == summary
    assert main(["check", str(folder)]) == 0
    assert (folder / "products" / "vx.tif").exists()


def test_a_finished_glacier_is_not_computed_again(finished, monkeypatch):
    folder, source, summary = finished
    monkeypatch.setattr(glacier, "_publish", None)
    assert compute("mer-de-glace", source, folder) == summary


def test_a_damaged_step_and_those_after_it_are_repeated(finished, monkeypatch):
    folder, source, summary = finished
    done = []
    for name in ("_solve", "_publish"):
        step = getattr(glacier, name)

        def counted(*arguments, step=step, name=name):
            done.append(name)
            step(*arguments)

        monkeypatch.setattr(glacier, name, counted)
    chunk = next(f for f in (folder / "data" / "masks.zarr").rglob("c/**/*") if f.is_file())
    chunk.unlink()
    assert compute("mer-de-glace", source, folder) == summary
    assert done == ["_solve", "_publish"]


@pytest.mark.parametrize("is_recorded", [True, False])
def test_the_results_of_an_earlier_release_are_kept(is_recorded, finished, tmp_path):
    """Its glaciers were mosaics of pairs, whose records may lack the measures of their results."""
    _, source, summary = finished
    study = open_study("mer-de-glace", "smoke", source, tmp_path)
    names = ["data/scenes.csv", "data/cube.zarr/zarr.json", "data/mosaic-raft.zarr/zarr.json"]
    names += ["products/v.tif", "summary.json"]
    for name in names:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"earlier {name}", encoding="utf-8")
    results = [name.removesuffix("/zarr.json") for name in names if is_recorded]
    measures = {name: measure_size(tmp_path / name) for name in results}
    write_run(study.folder, {"recipe": "of pairs", "mosaic-raft": {"measures": measures}})
    assert compute("mer-de-glace", source, tmp_path) == summary
    contents = {path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert {f"earlier {name}".encode() for name in names} <= contents


def test_a_glacier_without_scenes_raises_an_error_with_the_reason(twin_folder, tmp_path):
    with pytest.raises(SceneError, match="none within"):
        compute("aletsch", str(twin_folder / "items.json"), tmp_path)


def test_products_follow_a_repeated_stack_even_after_an_interruption(finished, monkeypatch):
    folder, source, summary = finished

    def interrupt(*_):
        raise KeyboardInterrupt

    (folder / "data" / "scenes.csv").unlink()
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(glacier, "_publish", interrupt)
        compute("mer-de-glace", source, folder)
    assert not (folder / "summary.json").exists()
    monkeypatch.setattr(glacier, "_solve", None)  # it is stored
    assert compute("mer-de-glace", source, folder) == summary
