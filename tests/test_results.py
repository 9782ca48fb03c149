"""Published results know their sources, and the README agrees with the published notebooks."""

import json
import re
import sys

import pytest
from places import ROOT

sys.path.insert(0, str(ROOT / "results"))
from recipes import RECIPES, Recipe
from refresh import find_changes, make

PUBLISHED = ROOT / "results" / "published"
SCRIPT = "from pathlib import Path\nPath('results/published/a').write_text('1')\n"


def test_a_result_goes_stale_with_code_data_or_output_but_not_with_a_comment(tmp_path):
    root, recipe = tmp_path / "gdiv", Recipe(["python a.py"], "a", "a.py", "scene")
    (root / "results/published").mkdir(parents=True)
    (root / "constraints.txt").write_text("numpy==2")
    (root / "a.py").write_text(SCRIPT)
    with pytest.raises(SystemExit, match="real_ice.md"):
        make(root, "a", recipe)
    (tmp_path / "shared").mkdir()
    (tmp_path / "shared/scene").write_text("1")
    assert find_changes(root, "a", recipe)
    make(root, "a", recipe)
    (root / "a.py").write_text(f'"""Why."""\n{SCRIPT}# so')
    assert not find_changes(root, "a", recipe)
    for file, text in {
        "a.py": SCRIPT + "x = 1",
        "../shared/scene": "2",
        "constraints.txt": "numpy==3",
    }.items():
        (old := root / "runs/results/a/old score").touch()
        (root / file).write_text(text)
        assert len(find_changes(root, "a", recipe)) == 1
        make(root, "a", recipe)
        assert not old.exists()
    (root / "results/published/a").write_text("2")
    assert find_changes(root, "a", recipe) == ["a"]


def test_each_published_file_has_a_recipe_whose_code_exists():
    outputs = " ".join(recipe.outputs for recipe in RECIPES.values()).split()
    assert {path for each in outputs for path in PUBLISHED.glob(each)} == set(PUBLISHED.iterdir())
    for recipe in RECIPES.values():
        assert all(any(ROOT.glob(pattern)) for pattern in recipe.code.split())


def test_the_readme_states_the_findings_of_the_published_notebook():
    (path,) = PUBLISHED.glob("notebooks/00*")
    outputs = [
        each for cell in json.loads(path.read_bytes())["cells"] for each in cell.get("outputs", [])
    ]
    shown = "".join("".join(each.get("data", {}).get("text/markdown", "")) for each in outputs)
    stated = re.findall(r"^(\d\. \*\*.*) See \[", (ROOT / "README.md").read_text("utf-8"), re.M)
    assert stated and stated == shown.splitlines()
