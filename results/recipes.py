"""What each published result is made from, and by which commands; in the order of making."""

from typing import NamedTuple

from gdiv.checks import data_sets

__all__ = ["PUBLISHED", "RECIPES", "Recipe"]


class Recipe(NamedTuple):
    """One result. Each text holds names or patterns, separated by spaces.

    The scripts of its commands count too, with all scripts and constants that they import.
    """

    commands: list[str]
    outputs: str  # below results/published
    methods: str = ""  # of bench/method_versions.py
    data: str = ""  # sets of real data
    catalog: str = ""  # entries, such as profiles.demo
    code: str = ""  # further files below the checkout, also other results
    text: str = ""  # files whose prose counts too
    reads: str = ""  # results whose folders in runs/ it reads


PUBLISHED = "results/published"
RHONE = f"swiss/rhone {data_sets.RHONE_GPS}"
SWISS = " ".join(data_sets.SETS)

RECIPES = {
    "comparison": Recipe(
        ["make .venv/autorift", "python bench/comparison.py"],
        "bench-comparison.json",
        "stack dis autorift loading",
        SWISS,
    ),
    "stack": Recipe(
        ["python bench/stack.py"], "bench-stack.json", "stack tongues stakes loading", SWISS
    ),
    "change": Recipe(["python bench/change.py"], "bench-change.json", "stack tongues"),
    "pictures": Recipe(
        ["python results/stack_maps.py", "python results/first_sight.py"],
        "stack-maps.png moving-ice.* report.png guide-*.png",
        "stack joint loading",
        SWISS,
        code="gdiv/figures gdiv/maps",
    ),
    "demo": Recipe(
        ["python results/demo.py"],
        "costs.json",
        "study",
        catalog="profiles.demo glaciers.synthetic sources.twin",
        code="notebooks/0[1-8]*.ipynb notebooks/11*.ipynb",
        text="binder/demo",
    ),
    "runs": Recipe(
        ["python results/real_runs.py"],
        "rhone-scores.json joint-rhone.png",
        "study",
        f"{RHONE} {data_sets.RHONE_TEST_GPS} swiss/zmutt",
        catalog="profiles.demo glaciers sources.earth-search-l1c",
        code=f"""gdiv/figures notebooks/*.ipynb notebooks/tutorials/glaciology.ipynb
        gdiv/study/published.py
        archive/real.py archive/scenes.py {PUBLISHED}/stack-maps.png
        {PUBLISHED}/moving-ice.*""",
    ),
    "notebooks": Recipe(
        ["python results/executed_notebooks.py"],
        "notebooks",
        text="notebooks/*.ipynb notebooks/tutorials/glaciology.ipynb",
        reads="runs",
    ),
}
