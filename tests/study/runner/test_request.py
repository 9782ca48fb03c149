"""Another download into a run by name loses nothing, and an equal one is not repeated."""

import shutil

import geopandas as gpd
import pytest
from small_world import write_scenes

from gdiv.base.errors import FixableError, StudyError
from gdiv.command.parser import make_parser
from gdiv.scenes.grid import study_grid
from gdiv.study import story
from gdiv.study.stored import download
from gdiv.study.stored.results import measure_size

pytestmark = [pytest.mark.slow, pytest.mark.push, pytest.mark.filterwarnings("ignore::UserWarning")]
DATES = [f"{year}-{day}" for year in range(2019, 2022) for day in ("06-01", "07-10")]


@pytest.fixture
def begin(small_world, tmp_path):
    """Begin notebook 01 again, in a run that has the scenes of 2019 to 2021; 2017 has snow."""
    world = small_world
    world.items += write_scenes(world.folder, "16-00001", DATES, mistaken=False, ground=5)
    world.items += write_scenes(world.folder, "16-00001", ["2017-07-01", "2018-07-01"])
    given = {"glacier": "Zongo", "years": "2019 2021", "workspace": str(tmp_path / "run")}

    def again(**changes):
        return story.begin_notebook("01", given | changes)

    again()
    return again


def read_ice(study):
    return study.outline(study_grid(study.glacier.bbox, study.glacier.crs))


@pytest.mark.parametrize("name", ["scenes/outline.geojson", "Outline.shp"])
def test_the_outline_and_the_terrain_of_the_user_stay_in_use_for_other_years(begin, name):
    study = begin()
    retreated = read_ice(study).buffer(-50)
    retreated.to_crs(4326).to_file(study.folder / name)
    (study.folder / "scenes" / "dem.tif").write_text("mine")
    study = begin(years="2020 2021")
    assert study.seasons == [2020, 2021]
    assert read_ice(study).area.sum() == pytest.approx(retreated.area.sum(), rel=1e-3)
    assert study.companion("dem.tif").read_text() == "mine"
    assert list(study.folder.glob("replaced/*/scenes/items.json"))


def test_the_scenes_cover_an_outline_that_has_advanced(begin):
    study = begin()
    advanced = read_ice(study).translate(200)
    advanced.to_crs(4326).to_file(study.folder / "outline.geojson")
    further = begin().glacier.bbox[2] - study.glacier.bbox[2]
    assert further == pytest.approx(200 / 107_000, rel=0.1), "degrees at this latitude"


def test_moving_ground_of_the_user_adds_to_the_neighbours(begin):
    study = begin()
    for name in ("unstable.gpkg", "scenes/unstable.geojson"):
        read_ice(study).to_file(study.folder / name)
    assert len(study.moving_ground_on(study_grid(study.glacier.bbox, study.glacier.crs))) == 2


def test_a_refused_download_changes_no_file(begin, small_world):
    folder = begin().folder
    before = measure_size(folder)
    small_world.broken = {"nir": 403}
    with pytest.raises(FixableError):
        begin(years="2017 2018")
    assert measure_size(folder) == before


def test_a_download_that_is_killed_while_it_moves_is_completed(begin, small_world, monkeypatch):
    rename = download.rename

    def stop_at_last(source, target):
        if target.name == "glacier.json":
            raise KeyboardInterrupt
        rename(source, target)

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(download, "rename", stop_at_last)
        begin(years="2020 2021")
    small_world.searches = 0
    assert begin(years="2020 2021").seasons == [2020, 2021]
    assert not small_world.searches


def test_another_spelling_is_the_same_request_and_the_advice_has_its_years(begin, small_world):
    small_world.searches = 0
    with pytest.raises(StudyError, match="--years 2019 2021"):
        begin(glacier="ZONGO", years=[2019, 2020, 2021]).open("cube")
    assert not small_world.searches


def test_another_glacier_keeps_the_scenes_but_a_moved_outline_is_none(begin, small_world, tmp_path):
    folder = begin().folder
    (folder / "scenes" / "stakes.csv").write_text("of the first glacier")
    gpd.read_file(folder / "scenes" / "outline.geojson").to_file(tmp_path / "ice.gpkg")
    assert begin(glacier=str(tmp_path / "ice.gpkg")).stakes().empty
    assert list(folder.glob("replaced/*/scenes/stakes.csv"))
    small_world.searches = 0
    begin(glacier=str(shutil.move(tmp_path / "ice.gpkg", tmp_path / "tongue.gpkg")))
    assert not small_world.searches


@pytest.mark.parametrize("command", ["run", "search", "check", "clean"])
@pytest.mark.parametrize("name", ["Mer de Glace", "Columbia, Canada", "-68.1 -16.2"])
def test_every_command_takes_a_glacier_without_quotes(command, name):
    assert make_parser().parse_args([command, "--profile", "a", *name.split()]).glacier == name


@pytest.mark.parametrize("glacier", ["", " ", None])
def test_an_empty_glacier_is_not_taken_for_the_demo(glacier, tmp_path):
    with pytest.raises(StudyError, match="glacier is empty"):
        story.begin_notebook("01", {"glacier": glacier, "workspace": str(tmp_path)})
