"""Published results know their sources, and the README agrees with the published notebooks."""

import json
import re
import sys

import pytest
from places import ROOT

sys.path.insert(0, str(ROOT / "results"))
import recipe_inputs
from recipes import RECIPES, Recipe
from refresh import describe_state, find_changes, make

from gdiv.catalog import built_in_catalog
from gdiv.checks import data_sets
from gdiv.scenes import choose

PUBLISHED = ROOT / "results" / "published"
SCRIPT = """
from pathlib import Path
import scorer
def unused():
    from gdiv.scenes.choose import MAX_SCENES
    raise ValueError("a message")
Path("results/published/a").write_text("1")
"""
RECIPE = Recipe(["python a.py"], "a", data="swiss/rhone", catalog="profiles.demo")


@pytest.fixture
def root(tmp_path):
    """A checkout with one result that is current."""
    (tmp_path / "results/published").mkdir(parents=True)
    for name, text in {"constraints.txt": "numpy==2", "a.py": SCRIPT, "scorer.py": ""}.items():
        (tmp_path / name).write_text(text)
    assert find_changes(tmp_path, "a", RECIPE) == ["it has no record"]
    make(tmp_path, "a", RECIPE)
    return tmp_path


@pytest.mark.parametrize(
    ("file", "text", "changes"),
    [
        ("a.py", f'"""Why."""{SCRIPT}# so', []),
        ("a.py", SCRIPT.replace("a message", "other words"), []),
        ("a.py", SCRIPT + "x = 1", ["a.py"]),
        ("scorer.py", "x = 1", ["scorer.py"]),
        ("constraints.txt", "numpy==3", ["libraries"]),
        ("results/published/a", "2", ["a"]),
    ],
    ids=["comment", "message", "script", "import", "library", "output"],
)
def test_a_result_goes_stale_with_its_code_but_not_with_its_words(root, file, text, changes):
    (old := root / "runs/results/a/old score").touch()
    (root / file).write_text(text)
    assert find_changes(root, "a", RECIPE) == changes
    make(root, "a", RECIPE)
    assert describe_state(root, "a", RECIPE) == "current"
    assert not old.exists()


def test_a_result_goes_stale_with_the_constants_data_and_profile_that_it_reads(root, monkeypatch):
    catalog = built_in_catalog()
    short = {"demo": catalog.profiles["demo"].model_copy(update={"train_steps": 10})}
    edited = catalog.model_copy(update={"profiles": short})
    monkeypatch.setattr(recipe_inputs, "built_in_catalog", lambda: edited)
    monkeypatch.setattr(choose, "MAX_SCENES", 5)
    monkeypatch.setattr(data_sets, "VERSION", "next")
    changes = f"{choose.__name__}.MAX_SCENES, swiss/rhone, profiles.demo"
    assert describe_state(root, "a", RECIPE) == f"stale: {changes}"


@pytest.mark.parametrize("name", RECIPES)
def test_a_recipe_names_the_profiles_that_its_scripts_read(name):
    for script in recipe_inputs.list_scripts(ROOT, RECIPES[name]):
        for key in re.findall(r'\.profiles\["(\w+)"\]', script.read_text("utf-8")):
            assert f"profiles.{key}" in RECIPES[name].catalog.split()


def test_each_published_file_has_a_recipe_whose_code_exists():
    outputs = " ".join(recipe.outputs for recipe in RECIPES.values()).split()
    assert {path for each in outputs for path in PUBLISHED.glob(each)} == set(PUBLISHED.iterdir())
    for recipe in RECIPES.values():
        assert all(any(ROOT.glob(pattern)) for pattern in recipe.code.split())


def test_the_readme_and_the_manual_state_the_findings_of_the_published_notebook():
    (path,) = PUBLISHED.glob("notebooks/00*")
    outputs = [
        each for cell in json.loads(path.read_bytes())["cells"] for each in cell.get("outputs", [])
    ]
    shown = "".join("".join(each.get("data", {}).get("text/html", "")) for each in outputs)
    error = r"\d+\.\d \(\d+\.\d to \d+\.\d\)"
    stated = re.findall(error, (ROOT / "README.md").read_text("utf-8"))
    published = list(dict.fromkeys(re.findall(error, shown)))  # its tables share rows
    assert len(stated) >= 5
    assert stated == [each for each in published if each in stated]
    manual = re.findall(error, (ROOT / "docs" / "results.md").read_text("utf-8"))
    assert set(published) <= set(manual)


def test_the_readme_and_the_published_notebooks_quote_one_speed():
    claims = json.loads((PUBLISHED / "rhone-scores.json").read_bytes())
    speed, error = (f"{claims[f'answer.{key}']['value']:.1f}" for key in ("speed", "error"))
    for path in (ROOT / "README.md", *PUBLISHED.glob("notebooks/[01][01]_the_*")):
        assert re.search(rf"{speed} ±\W+n?\W*{error} m/yr", path.read_text("utf-8")), path


def test_every_published_cell_is_valid_python():
    for path in PUBLISHED.glob("notebooks/*"):
        for cell in json.loads(path.read_bytes())["cells"]:
            if "parameters" in cell["metadata"].get("tags", []):
                exec("".join(cell["source"]), {})  # `true` would pass as a name
            elif cell["cell_type"] == "code":
                compile("".join(cell["source"]), path.name, "exec")


def test_published_notebooks_state_the_parameters_of_their_run():
    for path in PUBLISHED.glob("notebooks/[01]*"):
        code = "".join("".join(cell["source"]) for cell in json.loads(path.read_bytes())["cells"])
        assert re.findall(r'glacier: str = "(.*?)"', code) == ["rhone"]


def test_the_links_of_published_notebooks_have_a_target():
    for path in PUBLISHED.glob("notebooks/*"):
        cells = json.loads(path.read_bytes())["cells"]
        text = "".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
        for name in re.findall(r"\]\((?!http)([^)#]+)", text):
            assert (path.parent / name).exists(), f"{path.name}: {name}"
