"""The product and the maps of one of the other matchers: notebooks 07 and 11."""

import xarray as xr

from gdiv import figures
from gdiv.study.annual import map_stack
from gdiv.study.published import CHAIN
from gdiv.study.study import Study
from gdiv.validation import profiles
from gdiv.velocity.flags import GCOS_GOAL, GCOS_THRESHOLD, share_flagged, share_within
from gdiv.velocity.mosaic import speed, to_velocity
from gdiv.velocity.products import pair_cube


def publish_matcher(study: Study, matcher: str, packed: bool) -> None:
    """Write the mosaic of a matcher to ``products``, with its pairs and its interactive map."""
    product, provenance = study.product(matcher), study.product_provenance(matcher)
    ice, crs = study.open("masks").glacier.load(), study.glacier.crs
    stakes = study.open("stakes").query(f"matcher == {matcher!r}")
    velocity = to_velocity(study.open(f"displacement-{matcher}"))
    points = None
    if (line := profiles.centreline(study.glacier)) is not None:
        along = profiles.sample_along(study.open(f"mosaic-{matcher}"), line)
        points = profiles.to_points(along, line)
    study.publish(product, pair_cube(velocity, ice.values, crs, provenance), stakes, points, packed)
    study.publish_years(matcher, packed)

    on_ice, limit = product.where(ice), study.speed_limit()
    _draw_with_hvplot(study, on_ice.v, limit)
    names = [name for name in (*study.profile.matchers, CHAIN[1]) if name != matcher]
    others = {name: speed(study.open(f"mosaic-{name}")).where(ice) for name in names}
    series = {name: study.open(f"series-{name}") for name in (matcher, *names)}
    surveyed = study.stakes(study.glacier.years.validation[-1])
    layers = on_ice, others, stakes, surveyed, crs, limit, series
    study.publish_map(figures.interactive_map(*layers, study.hillshade()), show=False)

    study.record("product.pairs", (study.open("pairs").set == "validation").sum())
    study.record("product.valid", on_ice.v.notnull().values[ice.values].mean())
    study.record_range("product.error", *on_ice.v_error.quantile([0.5, 0.05, 0.95]).values)
    study.record("product.gcos_goal", share_within(on_ice.v_error, GCOS_GOAL))
    study.record("product.gcos_threshold", share_within(on_ice.v_error, GCOS_THRESHOLD))
    for name, share in share_flagged(product).items():
        study.record(f"product.{name}", share)
    study.record("product.unknown_orbits", provenance["relative_orbits"].count("unknown"))


def map_with_stack(study: Study, stack: xr.Dataset) -> None:
    """Save the interactive map of the stack and every matcher."""
    study.publish_map(map_stack(study, stack), "stack/map.html", show=False)


def _draw_with_hvplot(study: Study, speeds: xr.DataArray, limit: float) -> None:
    import holoviews as hv
    import holoviews.plotting.mpl
    from hvplot import hvPlot

    hv.Store.set_current_backend("matplotlib")
    every = slice(None, None, max(speeds.shape) // 1000 + 1)  # thins large scenes
    layer = speeds.assign_coords(x=speeds.x / 1000, y=speeds.y / 1000)
    terrain = layer.copy(data=study.hillshade()).rename("terrain").drop_attrs()
    axes = {"x": "x", "y": "y", "xlabel": "easting (km)", "ylabel": "northing (km)"}
    colours = {"cmap": "viridis", "clim": (0, limit), "clabel": "speed (m/yr)"}
    below = hvPlot(terrain[every, every]).image(**axes, cmap="gray", alpha=0.5, colorbar=False)
    above = hvPlot(layer[every, every]).image(**axes, **colours)
    overlay = (below * above).opts(aspect="equal", fig_inches=6, fig_size=100, title="", xticks=4)
    study.figure("hvplot", hv.render(overlay))
