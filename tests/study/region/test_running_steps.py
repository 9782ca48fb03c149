"""One glacier of a region: steps that resume, products, a summary."""

import json

import pytest
import xarray as xr

from gdiv.command import main
from gdiv.imagery.stac.archive import SceneError
from gdiv.study.opening import open_study
from gdiv.study.region import from_pairs, glacier, together
from gdiv.study.region.glacier import compute_glacier
from gdiv.study.region.ledger import Ledger
from gdiv.velocity.stack import blocks

pytestmark = [pytest.mark.run, pytest.mark.usefixtures("blank_pictures")]


@pytest.fixture(scope="module")
def finished(twin_folder, tmp_path_factory):
    """Folder and summary of a glacier, computed with DIS from the scenes of the small twin."""
    folder = tmp_path_factory.mktemp("glacier")
    source = str(twin_folder / "items.json")
    summary = compute_glacier("mer-de-glace", "smoke", source, "dis", folder)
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


def test_a_glacier_is_solved_as_a_stack_only_once(finished, tmp_path, monkeypatch):
    folder, source, pairs = finished

    def interrupt(*_):
        raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(together, "with_background", interrupt)  # before any result is saved
        compute_glacier("mer-de-glace", "smoke", source, "stack", tmp_path)
    monkeypatch.setattr(blocks, "solve_block", lambda *_: pytest.fail("solved twice"))
    summary = compute_glacier("mer-de-glace", "smoke", source, "stack", tmp_path)
    assert summary["scenes"] > pairs["scenes"] and summary["covered"] >= pairs["covered"]
    assert summary["speed"] == pytest.approx(pairs["speed"], rel=0.2)
    assert main(["check", str(tmp_path)]) == 0
    cube, of_pairs = (
        xr.open_zarr(f / "data/cube.zarr", consolidated=False) for f in (tmp_path, folder)
    )
    # Of two versions of an acquisition, pairs choose by their pixels, and a stack by their items.
    cube, of_pairs = xr.align(cube, of_pairs, exclude=["y", "x"])
    assert cube.sizes["scene"] >= pairs["scenes"] - 1
    xr.testing.assert_equal(cube, of_pairs)
    assert cube.attrs.keys() == of_pairs.attrs.keys() and cube.snow.any()


def test_lost_products_are_written_again(finished):
    folder, source, summary = finished
    (folder / "products" / "v.tif.aux.xml").touch()  # GDAL writes one when a product is opened
    assert main(["check", str(folder)]) == 0
    (folder / "products" / "vx.tif").unlink()
    assert main(["check", str(folder)]) == 1
    assert compute_glacier("mer-de-glace", "smoke", source, "dis", folder) == summary
    assert main(["check", str(folder)]) == 0
    assert (folder / "products" / "vx.tif").exists()


def test_a_finished_glacier_is_not_computed_again(finished, monkeypatch):
    folder, source, summary = finished
    monkeypatch.setattr(glacier, "_publish", None)
    assert compute_glacier("mer-de-glace", "smoke", source, "dis", folder) == summary


def test_a_damaged_step_and_those_after_it_are_repeated(finished, monkeypatch):
    folder, source, summary = finished
    done = []
    for name in ("_find", "_judge", "_load", "_mask", "_pair", "_match", "_combine"):
        step = getattr(from_pairs, name)

        def counted(*arguments, step=step, name=name):
            done.append(name)
            step(*arguments)

        monkeypatch.setattr(from_pairs, name, counted)
    chunk = next(f for f in (folder / "data" / "masks.zarr").rglob("c/**/*") if f.is_file())
    chunk.unlink()
    assert compute_glacier("mer-de-glace", "smoke", source, "dis", folder) == summary
    assert done == ["_mask", "_pair", "_match", "_combine"]


def test_a_glacier_without_scenes_raises_an_error_with_the_reason(twin_folder, tmp_path):
    with pytest.raises(SceneError, match="none within"):
        compute_glacier("aletsch", "smoke", str(twin_folder / "items.json"), "dis", tmp_path)


def test_steps_after_a_repeated_one_are_repeated_even_after_an_interruption(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path))
    done = []

    def run(interrupted=False):
        done.clear()
        steps = Ledger(study, "recipe")
        for name in ("items", "scenes", "pairs"):

            def step(name=name):
                if interrupted and name == "scenes":
                    raise KeyboardInterrupt
                done.append(name)
                study.path(name).write_text("content", encoding="utf-8")

            steps.run(name, step)

    run()
    assert done == ["items", "scenes", "pairs"]
    run()
    assert done == []
    study.path("items").unlink()
    with pytest.raises(KeyboardInterrupt):
        run(interrupted=True)
    run()
    assert done == ["scenes", "pairs"]
