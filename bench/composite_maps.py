"""Score the velocity from composites at GPS and on ice that hardly moves, and time it.

Each score is of three crops. Times are processor seconds over those of the stack, in this run.
"""

import time
import warnings
from functools import partial
from itertools import product

import numpy as np
import pandas as pd
from question import ROOT, parse
from real_chain import error_at_sites

import gdiv
from gdiv.base.files import write_json

TARGET = ROOT / "results" / "published" / "bench-composites.json"
MATCHERS = ("learned-solver", "raft-alone", "horn-schunck")
CROPS = (0, 1, 2)
#: Folders beside that of the Swiss scenes: a glacier of at most 7 m/yr, and wooded hills.
STILL = ("more-ice/silvretta", "unmasked/slovenia")


def main() -> None:
    """Run the command line."""
    swiss = parse(__doc__).swiss
    warnings.simplefilter("ignore")
    folders = [swiss / "rhone", *(swiss.parent / name for name in STILL)]
    cubes = [gdiv.open_stack(each, outline=each / "outline.geojson").load() for each in folders]
    survey = pd.read_csv(swiss / "rhone-gps.csv")
    methods = {name: partial(gdiv.velocity_from_composites, matcher=name) for name in MATCHERS}
    methods["stack"] = partial(gdiv.velocity_from_stack)
    rows = []
    for crop, (name, method) in product(CROPS, methods.items()):
        rhone, *still = (each.isel(y=slice(crop, None), x=slice(crop, None)) for each in cubes)
        # These come first, so that nothing is compiled in the timed call.
        invented = sum(
            int(((each["flags"] == 0) & (each.v > 3 * each.v_error)).sum())
            for each in map(method, still)
        )
        begun = time.process_time()
        velocity = method(rhone)
        scores = {
            "seconds": time.process_time() - begun,
            "gps": error_at_sites(velocity, survey),
            "flagged": float(np.mean(velocity["flags"].values[rhone.glacier.values] != 0)),
            "invented": invented,
        }
        rows.append({"name": name, "crop": crop} | scores)
        print(rows[-1], flush=True)
    write_json(TARGET, {"rows": rows})


if __name__ == "__main__":
    main()
