"""What each published result is made from, and by which commands; in the order of making."""

from typing import NamedTuple

__all__ = ["RECIPES", "Recipe"]


class Recipe(NamedTuple):
    """One result. Each text holds paths or patterns, separated by spaces."""

    commands: list[str]
    outputs: str  # below results/published
    code: str  # below the checkout, also other results
    data: str = ""  # below the folder of the real data
    text: str = ""  # files whose prose counts too
    reads: str = ""  # results whose folders in runs/results it reads


#: Kept apart, since most results do not use these weights.
COMPOSITES = "gdiv/flow/raft/weights/composites.safetensors"
MATCHING = """gdiv/images gdiv/flow/*.py gdiv/flow/[!r_]*/ gdiv/flow/raft/*.py
    gdiv/flow/raft/weights/[!c]*.safetensors gdiv/base/conventions.py"""
PEERS = "bench/peers.py bench/chips.py bench/autorift*"
CASES = "gdiv/validation/benchmark gdiv/twin"
#: From files to a velocity, by pairs, composites or the stack.
MAPPING = f"""{MATCHING} bench/method_rows.py gdiv/imagery/local gdiv/imagery/*.py
    gdiv/imagery/files/bands.py gdiv/imagery/files/reprojection.py gdiv/velocity/pair.py
    gdiv/velocity/displacement.py gdiv/velocity/filters.py gdiv/velocity/flags.py
    gdiv/velocity/mosaic.py gdiv/velocity/periods.py gdiv/velocity/standard_errors.py
    gdiv/velocity/stack/*.py gdiv/velocity/stack/[!l_]*/ gdiv/velocity/stack/large/layout.py"""
TONGUES = "gdiv/validation/benchmark/tongues.py"
STUDY = f"""{MAPPING} gdiv/catalog gdiv/imagery gdiv/twin gdiv/validation gdiv/velocity
    gdiv/figures gdiv/study/bases gdiv/study/annual.py gdiv/study/job.py
    data_catalog.yaml {COMPOSITES}"""
PUBLISHED = "results/published"

RECIPES = {
    "leaderboard": Recipe(
        [
            "make .venv/autorift",
            "python bench/leaderboard.py",
            "python results/hard_cases.py --scenes ../shared/real",
        ],
        "benchmark.json leaderboard.png hard-case-*.png",
        f"{MATCHING} {PEERS} {CASES} bench/leaderboard.py results/hard_cases.py",
        "real swiss/zmutt",
    ),
    "errors": Recipe(
        ["python bench/calibration.py"],
        "bench-errors.json",
        f"{MATCHING} {CASES} bench/calibration.py",
        "real",
    ),
    "paper": Recipe(
        ["python bench/real_chain.py"],
        "bench-real-chain.json real-*.png",
        f"{MAPPING} gdiv/velocity/chain.py gdiv/imagery/judging data_catalog.yaml "
        f"{COMPOSITES} bench/real_chain.py bench/comparison.py",
        "swiss",
    ),
    # The networks in runs/learning are kept, since they take hours; delete them to train again.
    "learning": Recipe(
        ["python bench/learning.py"],
        "bench-learning.json learning-*.png",
        """gdiv/images gdiv/flow/horn_schunck gdiv/flow/raft/*.py gdiv/flow/training gdiv/twin
        gdiv/velocity/chain.py bench/learning*.py""",
    ),
    "comparison": Recipe(
        ["make .venv/autorift", "python bench/comparison.py"],
        "bench-comparison.json",
        f"{MAPPING} {COMPOSITES} {PEERS} bench/comparison.py",
        "swiss more-ice",
    ),
    "stack": Recipe(
        ["python bench/stack.py"],
        "bench-stack.json",
        f"{MAPPING} {TONGUES} gdiv/validation/stake*.py bench/stack*.py bench/large/valleys.py",
        "swiss more-ice",
    ),
    "rules": Recipe(
        ["python bench/ablation.py"],
        "bench-rules.json",
        f"{MAPPING} bench/ablation.py bench/stack_cases.py",
        "swiss more-ice far-ice archive",
    ),
    "change": Recipe(
        ["make .venv/ticoi", "python bench/change.py"],
        "bench-change.json",
        f"{MAPPING} {TONGUES} gdiv/velocity/time_series.py bench/change.py bench/ticoi_process.py",
    ),
    "pictures": Recipe(
        [
            "python results/comparison_picture.py",
            "python results/stack_maps.py",
            "python results/first_sight.py",
        ],
        "rhone.png stack-*.png moving-ice.* report.png",
        f"""{MAPPING} gdiv/figures gdiv/velocity/derived results/*_picture.py results/stack_maps.py
        results/first_sight.py {PUBLISHED}/bench-comparison.json {PUBLISHED}/bench-stack.json""",
        "swiss",
        reads="comparison stack",
    ),
    "demo": Recipe(
        ["python results/demo.py"],
        "claims.json costs.json motion.png speed.png differences.png figure-3.png",
        f"{STUDY} notebooks/0[1-8]*.ipynb notebooks/11*.ipynb results/demo.py",
    ),
    "runs": Recipe(
        ["python results/real_runs.py"],
        "",
        f"""{STUDY} notebooks/*.ipynb notebooks/tutorials/glaciology.ipynb gdiv/study/published.py
        results/real_runs.py
        {PUBLISHED}/bench-comparison.json {PUBLISHED}/bench-real-chain.json {PUBLISHED}/claims.json
        {PUBLISHED}/rhone.png {PUBLISHED}/stack-*.png {PUBLISHED}/moving-ice.*""",
        "swiss",
    ),
    "notebooks": Recipe(
        ["python results/executed_notebooks.py"],
        "notebooks",
        "results/executed_notebooks.py results/reading_copy.py",
        text="notebooks/*.ipynb notebooks/tutorials/glaciology.ipynb",
        reads="runs",
    ),
}
