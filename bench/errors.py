"""Check the stated errors and the flags of the stack, against GPS and on synthetic tongues.

``python bench/errors.py`` takes about a minute.
"""

import warnings
from typing import Any

import numpy as np
import pandas as pd
from scoring import open_glacier, print_table
from tongues import draw_tongue

import gdiv
from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS, fetch_set

#: Seeds of the drawn tongues; no setting was chosen on them.
SEEDS = range(1000, 1024)


def measure_coverage(errors: Any, sigmas: Any) -> dict[str, float]:
    """Shares of the components within one and two sigma, and the median sigma."""
    ratios = np.abs(np.asarray(errors)) / np.asarray(sigmas)
    ratios = ratios[np.isfinite(ratios)]
    shares = {f"within {limit} sigma": np.mean(ratios <= limit) for limit in (1, 2)}
    return shares | {"sigma": np.nanmedian(sigmas)}


def check_at_gps() -> None:
    """Compare each year of the Rhone Glacier with its surveys."""
    velocity = gdiv.velocity_from_stack(open_glacier("rhone"))
    halves = {"development": RHONE_GPS, "test": RHONE_TEST_GPS}
    tables = {
        half: gdiv.compare_with_stakes(velocity, fetch_set(name)) for half, name in halves.items()
    }
    tables["all"] = pd.concat(tables.values())
    rows = []
    for half, table in tables.items():
        errors = [table.vx - table.measured_vx, table.vy - table.measured_vy]
        coverage = measure_coverage(errors, [table.vx_error, table.vy_error])
        rows.append({"sites": half, "surveys": len(table)} | coverage)
    print_table("Annual surveys of the Rhone Glacier", pd.DataFrame(rows).set_index("sites"))
    years = tables["development"].set_index(["name", "year"])[["measured", "estimated"]]
    print_table(f"Each year, m/yr; {velocity.change}", years)


def score_tongue(seed: int) -> dict[str, Any]:
    """Score a drawn tongue on all its ice; a gap counts as no motion."""
    tongue = draw_tongue(seed)
    cube = tongue.render()
    velocity, ice = gdiv.velocity_from_stack(cube), cube.glacier.values
    true = tongue.truth(velocity.travel_years)[:, ice]
    found = np.nan_to_num(velocity[["vx", "vy"]].to_dataarray().values[:, ice])
    sigmas = velocity[["vx_error", "vy_error"]].to_dataarray().values[:, ice]
    is_flagged = velocity["flags"].values[ice] != 0
    is_wrong = (abs(found - true) > 3 * sigmas).any(0)
    return measure_coverage(found - true, sigmas) | {
        "kind": "outlet" if tongue.speed > 20 else "icefall" if tongue.icefall else "plain",
        "relative RMSE": np.linalg.norm(found - true) / np.linalg.norm(true),
        "bias": np.hypot(*found).mean() / np.hypot(*true).mean() - 1,
        "flagged": is_flagged.mean(),
        "wrong without a flag": (is_wrong & ~is_flagged).mean(),
    }


def main() -> None:
    """Print all tables."""
    warnings.simplefilter("ignore")  # of scenes without stable ground
    check_at_gps()
    kinds = pd.DataFrame(map(score_tongue, SEEDS)).groupby("kind")
    for statistic in ("mean", "min", "max"):
        print_table(f"Synthetic tongues, {statistic}", kinds.agg(statistic).assign(n=kinds.size()))


if __name__ == "__main__":
    main()
