"""Judge a whole map: it shows motion, or ice that is still, or it is no result."""

import numpy as np
import xarray as xr

from gdiv.maps.flags import FLAGS, HALF, has_flag, is_trusted
from gdiv.maps.headline import STILL_KEY
from gdiv.maps.years import each_year
from gdiv.stack.assessment import USABLE

MORE_SCENES = "add clear scenes of late summer: more years for slow ice, days apart for fast ice"
OTHER_PAIR = (
    "add clear scenes for a stack, or choose two under a similar sun: years apart for slow ice, "
    "days apart for fast ice"
)
NO_DATA_REMEDY = (
    "check that no mask of cloud or snow removes the ice, and check the no-data value, the band "
    "and the place of the outline"
)
#: Cause and remedy where a flag takes most of the confirmed motion.
LATER_DOUBTS = {
    "against_slope": (
        "the ice moves, but uphill",
        "check the order of the dates, and the elevation model",
    ),
    "uncertain": (
        "the ice moves, but by too few pixels for its errors",
        "use scenes that are further apart in time, or have finer pixels",
    ),
}
#: Maps that only trusted ice has, and those that a filled vector lacks if it is left out.
RATES = ("v_trend", "v_trend_error", "v_seasonal", "v_seasonal_error")
VECTORS = ("vx", "vy", "v", "vx_error", "vy_error", "v_error", "v_change_error")


def shows_motion(velocity: xr.Dataset) -> bool:
    """Check that enough of the ice has a motion without a doubt."""
    ice = ~has_flag(velocity["flags"], "outside_outline")
    ice &= velocity.vx.notnull() | has_flag(velocity["flags"], "filled")  # also with fill=False
    return int(is_trusted(velocity["flags"]).sum()) >= USABLE * max(int(ice.sum()), 1)


def give_verdict(velocity: xr.Dataset, limit: float | None, hidden: float = 0.0) -> str:
    """Say why a map is no result, and its remedy; empty if it shows motion or still ice.

    `hidden` is the part of the ice that fewer than two scenes show, if that is known.
    """
    if shows_motion(velocity) or velocity.attrs.get(STILL_KEY):
        return ""
    cause, remedy = _find_cause(velocity, limit, hidden)
    return f"{cause}, so do not use the speeds; {remedy}"


def name_lack_of_data(share: float) -> str:
    """State a part of the ice without data."""
    return f"{100 * share:.0f} % of the ice has no data in any pair of scenes"


def _find_cause(velocity: xr.Dataset, limit: float | None, hidden: float) -> tuple[str, str]:
    """Name the first step at which the ice is lost, and its remedy."""
    flags = velocity["flags"]
    ice = ~has_flag(flags, "outside_outline")

    # 1. The scenes must show the ice.
    unseen = ice & has_flag(flags, "no_vector") & ~has_flag(flags, "filled")
    if (share := max(hidden, int(unseen.sum()) / max(int(ice.sum()), 1))) > HALF:
        return name_lack_of_data(share), NO_DATA_REMEDY

    # 2. A motion that the check confirms may have been doubted afterwards.
    confirmed = ice & velocity.vx.notnull()
    confirmed &= ~has_flag(flags, "filled") & ~has_flag(flags, "stationary")
    if confirmed.sum() >= USABLE * ice.sum():
        for name, finding in LATER_DOUBTS.items():
            if (confirmed & has_flag(flags, name)).sum() > HALF * confirmed.sum():
                return finding

    # 3. Else the scenes do not show the motion.
    remedy = MORE_SCENES
    if len(velocity.attrs.get("scene_dates", "").split()) == 2:
        remedy = OTHER_PAIR
    if limit is not None:
        remedy = f"leave out max_speed= or --max-speed, or {remedy}"
    return "these scenes show no motion that a check confirms", remedy


def state_stillness(velocity: xr.Dataset) -> dict[str, str | float]:
    """Make the attributes of ice that is measured as still, with the speed that it stays below."""
    still = has_flag(velocity["flags"], "stationary") & velocity.v.notnull()
    if shows_motion(velocity) or not still.any():
        return {}
    limit = (velocity.v + 2 * velocity.v_error).where(still).mean()
    return {STILL_KEY: float(limit), "change": "still ice shows no change", "seasons": ""}


def withhold_motion(velocity: xr.Dataset, fill: bool = True) -> xr.Dataset:
    """Flag every trusted vector of a map in memory as ``filled``, in the mean and in each year."""
    for period in (velocity, *each_year(velocity)):  # the years share their arrays with it
        trusted = is_trusted(period["flags"])
        period["flags"].values[trusted] |= FLAGS["filled"] + FLAGS["no_vector"] * (not fill)
        for name in filter(period.__contains__, RATES if fill else RATES + VECTORS):
            period[name].values[trusted] = np.nan
    return velocity
