"""Judge a whole map: it shows motion, or ice that is still, or it is no result."""

import numpy as np
import xarray as xr

from gdiv.velocity.derived.headline import STILL_KEY
from gdiv.velocity.flags import FLAGS, has_flag, is_trusted

#: Part of the ice without a flag below which a map shows no usable motion. Chance confirms less.
USABLE = 0.1
MORE_SCENES = "add clear scenes of late summer: more years for slow ice, days apart for fast ice"
#: Maps that only trusted ice has, and those that a filled vector lacks if it is left out.
RATES = ("v_trend", "v_trend_error", "v_seasonal", "v_seasonal_error")
VECTORS = ("vx", "vy", "v", "vx_error", "vy_error", "v_error", "v_change_error")


def shows_motion(velocity: xr.Dataset) -> bool:
    """Check that enough of the ice has a motion without a doubt."""
    ice = ~has_flag(velocity["flags"], "outside_outline")
    ice &= velocity.vx.notnull() | has_flag(velocity["flags"], "filled")  # also with fill=False
    return int(is_trusted(velocity["flags"]).sum()) >= USABLE * max(int(ice.sum()), 1)


def give_verdict(velocity: xr.Dataset, limit: float | None) -> str:
    """Say that a map is no result; empty if it shows motion or still ice."""
    if shows_motion(velocity) or velocity.attrs.get(STILL_KEY):
        return ""
    fix = MORE_SCENES
    if limit is not None:
        fix = f"leave out max_speed= or --max-speed, or {fix}"
    return f"these scenes show no motion that a check confirms, so do not use the speeds; {fix}"


def state_stillness(velocity: xr.Dataset) -> dict[str, str | float]:
    """Make the attributes of ice that is measured as still, with the speed that it stays below."""
    still = has_flag(velocity["flags"], "stationary") & velocity.v.notnull()
    if shows_motion(velocity) or not still.any():
        return {}
    limit = (velocity.v + 2 * velocity.v_error).where(still).mean()
    return {STILL_KEY: float(limit), "change": "still ice shows no change", "seasons": ""}


def withhold_motion(velocity: xr.Dataset, fill: bool = True) -> xr.Dataset:
    """Flag every trusted vector of a map in memory as ``filled``, in the mean and in each year."""
    for prefix in ("", "annual_"):
        flags = velocity[f"{prefix}flags"]
        trusted = is_trusted(flags)
        flags.values[trusted] |= FLAGS["filled"] + FLAGS["no_vector"] * (not fill)
        names = {*RATES} if not prefix else set()
        names |= set() if fill else {prefix + name for name in VECTORS}
        for name in names & {*velocity}:
            velocity[name].values[trusted] = np.nan
    return velocity
