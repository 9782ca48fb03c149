"""What each published result is made from, and by which commands; in the order of making."""

from typing import NamedTuple

from gdiv.validation.real_data import sets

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
    is_experiment: bool = False  # a long training: it keeps its date, and is repeated on request


PUBLISHED = "results/published"
COMPARED = "stack composites pairs learned-solver raft-alone horn-schunck dis autorift loading"
RHONE = f"swiss/rhone {sets.RHONE_GPS}"
SWISS = " ".join(name for name in sets.SETS if name not in sets.TEXTURES)

RECIPES = {
    "transfer": Recipe(
        [
            "python bench/transfer.py",
            "python bench/transfer_controls.py",
            "python bench/transfer_time.py",
            "python bench/transfer_figures.py",
        ],
        "bench-transfer.json transfer-*.png",
        "pretrained stack twin loading",
        f"{RHONE} {sets.RHONE_TEST_GPS} swiss/zmutt more-ice/ischmeer",
        catalog="glaciers.mer-de-glace profiles.demo",
        code="bench/second-seed.safetensors",
        is_experiment=True,
    ),
    "comparison": Recipe(
        ["make .venv/autorift", "python bench/comparison.py"],
        "bench-comparison.json",
        COMPARED,
        SWISS,
    ),
    "stack": Recipe(
        ["python bench/stack.py"], "bench-stack.json", "stack tongues stakes loading", SWISS
    ),
    "change": Recipe(
        ["make .venv/ticoi", "python bench/change.py"],
        "bench-change.json",
        "stack tongues series learned-solver ticoi",
    ),
    "pictures": Recipe(
        [
            "make .venv/autorift",
            "python results/stack_maps.py",
            "python results/first_sight.py",
        ],
        "stack-*.png moving-ice.* report.png guide-*.png",
        "stack composites raft-alone loading",
        SWISS,
        code=f"gdiv/figures gdiv/velocity/derived {PUBLISHED}/bench-comparison.json",
    ),
    "demo": Recipe(
        ["python results/demo.py"],
        "claims.json costs.json",
        "study",
        catalog="profiles.demo glaciers.mer-de-glace sources.twin",
        code="notebooks/0[1-8]*.ipynb notebooks/11*.ipynb",
        text="binder/demo",
    ),
    "runs": Recipe(
        ["python results/real_runs.py"],
        "rhone-scores.json joint-rhone.png",
        "study",
        f"{RHONE} {sets.RHONE_TEST_GPS} swiss/zmutt",
        catalog="profiles.demo glaciers sources.earth-search-l1c",
        code=f"""gdiv/figures notebooks/*.ipynb notebooks/tutorials/glaciology.ipynb
        gdiv/study/published.py {PUBLISHED}/bench-comparison.json
        archive/real.py archive/scenes.py {PUBLISHED}/stack-*.png
        {PUBLISHED}/moving-ice.*""",
    ),
    "notebooks": Recipe(
        ["python results/executed_notebooks.py"],
        "notebooks",
        text="notebooks/*.ipynb notebooks/tutorials/glaciology.ipynb",
        reads="runs",
    ),
}
