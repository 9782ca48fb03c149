"""`gdiv region`: its plan, its catalog, its errors, and a trial without a network."""

import geopandas as gpd
import pandas as pd
import pytest
import shapely
import yaml

from gdiv.command import main


@pytest.fixture
def outlines(tmp_path, glacier):
    shape = shapely.box(*glacier.bbox)
    path = tmp_path / "rgi.gpkg"
    gpd.GeoDataFrame({"RGIId": [glacier.rgi]}, geometry=[shape], crs=4326).to_file(path)
    return path


def test_a_region_is_planned_before_it_runs(outlines, twin_folder, tmp_path, capsys):
    folder = tmp_path / "region"
    arguments = ["region", str(outlines), "--years", "2020", "2021", "-o", str(folder)]
    source = ["--source", str(twin_folder / "items.json"), "--profile", "smoke"]
    assert main([*arguments, *source]) == 0
    shown = capsys.readouterr().out
    assert "1 glacier, 0 of which cannot run" in shown and "add --run" in shown
    assert (folder / "plan.csv").is_file() and (folder / "glaciers.yaml").is_file()
    assert not (folder / "rgi60-11-03643").exists()


def test_other_options_or_outlines_do_not_silently_reuse_the_old_catalog(
    outlines, twin_folder, tmp_path, capsys
):
    other = tmp_path / "other" / outlines.name
    other.parent.mkdir()
    gpd.read_file(outlines).assign(RGIId="RGI60-11.00001").to_file(other)
    source = ["--source", str(twin_folder / "items.json"), "--profile", "smoke"]
    options = [*source, "-o", str(tmp_path / "region"), "--years"]
    assert main(["region", str(outlines), *options, "2020", "2021"]) == 0
    for changed in (
        [str(outlines), *options, "2021", "2022"],
        [str(other), *options, "2020", "2021"],
    ):
        assert main(["region", *changed]) == 1
        assert "made with other options" in capsys.readouterr().err
    (tmp_path / "region" / "plan.csv").write_text("with my notes")
    for _ in range(2):
        assert main(["region", str(outlines), *options, "2020", "2021"]) == 0
    assert [path.read_text() for path in tmp_path.glob("region/replaced/*/*")] == ["with my notes"]


def test_a_region_without_runnable_glaciers_gives_one_sentence(outlines, tmp_path, capsys):
    region = ["region", str(outlines), "--years", "2020", "2021", "-o", str(tmp_path / "region")]
    assert main([*region, "--source", "twin", "--run"]) == 1
    output = capsys.readouterr()
    assert "no twin description" in output.out and "no glacier can run" in output.err
    assert "add --run" not in output.out


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["none.gpkg"], "none.gpkg does not exist"),
        (["{outlines}"], "--years 2020 2021"),
        (
            ["{outlines}", "--years", "2020", "2021", "--min-area", "900"],
            "no glacier of at least 900 km",
        ),
        (["{outlines}", "--years", "2021", "2020"], "earlier season first"),
        (["{empty}"], "has no glaciers"),
        (["{empty}", "--years", "2020", "2021"], "edit empty.yaml instead"),
        (["{outlines}", "--years", "2020", "2021", "--season", "15-07", "30-09"], "as MM-DD"),
        (["{empty}", "--run", "--cluster", "local"], "must be local:N"),
    ],
)
def test_invalid_regions_give_one_sentence(arguments, message, outlines, tmp_path, capsys):
    empty = tmp_path / "empty.yaml"
    empty.write_text("glaciers: {}\n")
    named = [each.format(outlines=outlines, empty=empty) for each in arguments]
    assert main(["region", *named, "-o", str(tmp_path / "region")]) == 1
    errors = capsys.readouterr().err
    assert message in errors and "Traceback" not in errors


def test_a_region_rejects_a_second_catalog(outlines, tmp_path, capsys):
    own = tmp_path / "mine.yaml"
    own.write_text("sources: {}\n")
    region = ["region", str(outlines), "--years", "2020", "2021", "-o", str(tmp_path / "region")]
    assert main(["--catalog", str(own), *region]) == 1
    assert "cannot be combined with mine.yaml" in capsys.readouterr().err


def test_a_name_is_not_a_formula_and_a_key_is_not_a_path(outlines, tmp_path, capsys):
    gpd.read_file(outlines).assign(name="=1+1").to_file(outlines)
    folder = tmp_path / "region"
    options = ["-o", str(folder), "--source", "twin"]
    main(["region", str(outlines), "--years", "2020", "2021", *options])
    assert ",'=1+1," in (folder / "plan.csv").read_text()
    catalog = folder / "glaciers.yaml"
    catalog.write_text(catalog.read_text("utf-8").replace("rgi60-11-03643:", "../up:"), "utf-8")
    assert main(["region", str(catalog), *options]) == 1
    assert "../up.[key]" in capsys.readouterr().err


@pytest.mark.run
def test_a_region_of_twins_runs_offline(glacier, tmp_path):
    catalog, folder = tmp_path / "twins.yaml", tmp_path / "trial"
    entry = glacier.model_dump(mode="json", exclude_none=True) | {"source": "twin"}
    catalog.write_text(yaml.safe_dump({"glaciers": {"small": entry}}), encoding="utf-8")
    assert main(["region", str(catalog), "--profile", "smoke", "-o", str(folder), "--run"]) == 0
    (row,) = pd.read_csv(folder / "summary.csv").itertuples()
    assert row.synthetic and 30 < row.mean_speed < 70, "its centreline moves at 43 to 78 m/yr"
    assert (folder / "atlas" / "index.html").exists() and main(["check", str(folder)]) == 0
