"""The files of ``gdiv pair`` are checked, repaired and kept."""

import numpy as np
import pytest
import rasterio
from damage import DAMAGES, damaged, flip_bit

from gdiv.command import main
from gdiv.jobs.output_folder import check_outputs
from gdiv.pixels.textures import fractal_texture

pytestmark = [pytest.mark.push, pytest.mark.usefixtures("blank_pictures")]


@pytest.fixture
def pair(tmp_path):
    """Run the command with options, and return its folder."""
    texture = 1000 + 100 * fractal_texture(101, 1.2, seed=1).astype(np.float32)
    grid = {"crs": 32632, "transform": rasterio.Affine(10, 0, 340000, 0, -10, 5090000)}
    files = [str(tmp_path / name) for name in ("a_20200801.tif", "b_20210801.tif")]
    for name, image in zip(files, (texture[:96, 5:], texture[:96, :96]), strict=True):
        with rasterio.open(name, "w", "GTiff", 96, 96, 1, dtype="float32", **grid) as file:
            file.write(image, 1)

    def run(*options):
        assert main(["pair", *files, "-o", str(tmp_path / "out"), *options]) == 0
        return tmp_path / "out"

    return run


@pytest.mark.slow
def test_damage_to_any_file_is_found_and_repaired(pair, capsys):
    folder = pair()
    files = [path for path in folder.rglob("*") if path.is_file()]
    assert len(files) > 30 and main(["check", str(folder)]) == 0
    for path in files:
        for damage in DAMAGES[:2] if path.name == "checksums.json" else DAMAGES:
            with damaged(path, damage):
                assert any(check_outputs(folder).values()), (path, damage.__name__)
    flip_bit(folder / "v.tif")
    assert main(["check", str(folder)]) == 1 and "v.tif: its content" in capsys.readouterr().err
    assert main(["check", str(pair())]) == 0
    assert [path.name for path in folder.glob("replaced/*/*")] == ["v.tif"], "the rest is the same"
    assert main(["clean", str(folder)]) == 1, "it may be any folder of the user"


@pytest.mark.slow
def test_other_results_are_kept_unless_the_user_says_otherwise(pair):
    first = (pair() / "vx.tif").read_bytes()
    folder = pair("--dates", "2020-08-01", "2022-08-01")
    pair("--overwrite")
    assert [path.read_bytes() for path in folder.glob("replaced/*/vx.tif")] == [first]
