"""The table of old names. To move a module or a name, add one row.

Rows may point to names that move later: the hook follows them. ``docs/old_names.py`` writes the
page of old names from this table.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from gdiv.installation import shipped_path
from gdiv.old_names import keys

Arguments = tuple[Any, ...]
Keywords = dict[str, Any]


class Adapted(NamedTuple):
    """Old name whose arguments or result differ from those of its successor."""

    #: The successor; empty if there is none.
    new: str
    #: Name in this package that takes the old arguments and gives the old result.
    adapter: str = ""
    #: Old and new names of arguments, if nothing else differs.
    keywords: dict[str, str] = {}  # noqa: RUF012


class Changed(NamedTuple):
    """Function that has kept its name, with other arguments or another result."""

    #: What a caller should write instead.
    advice: str
    #: As in `Adapted`. An old keyword marks a call in the old form.
    keywords: dict[str, str] = {}  # noqa: RUF012
    adapter: str = ""
    #: Recognises the other calls in the old form.
    when: Callable[[Arguments, Keywords], bool] | None = None
    #: Adds old keys to every result.
    result: Callable[..., Any] | None = None

    def is_old(self, args: Arguments, kwargs: Keywords) -> bool:
        """Check whether a call has the old form."""
        if self.when:
            return self.when(args, kwargs)
        return not self.keywords.keys().isdisjoint(kwargs)


def _with_keywords(new: str, /, **keywords: str) -> Adapted:
    """Row of a function that has moved and renamed its arguments."""
    return Adapted(new, keywords=keywords)


def _renamed(result: Callable[..., Any] | None = None, /, **keywords: str) -> Changed:
    """Row of a function that has only renamed its arguments."""
    advice = ", ".join(f"{old} is now {new}" for old, new in keywords.items())
    return Changed(advice, keywords, result=result)


def _argument(args: Arguments, kwargs: Keywords, position: int, name: str) -> Any:
    """Argument of a call; None if it is not given."""
    return args[position] if len(args) > position else kwargs.get(name)


def _is_old_matching(args: Arguments, kwargs: Keywords) -> bool:
    """Check for old options, or for a network that every matcher once accepted."""
    is_classic = _argument(args, kwargs, 3, "matcher") in ("zero", *CLASSIC_MATCHERS)
    has_old_option = "back" in kwargs or "apart" in kwargs or (is_classic and "network" in kwargs)
    return len(args) > 4 or has_old_option


def _lacks_series(args: Arguments, kwargs: Keywords) -> bool:
    """Check whether a study is asked for the one series that it had, and has none of that name."""
    is_asked = _argument(args, kwargs, 1, "name") == "series"
    return is_asked and not args[0].path("series").exists()


def _is_retired(args: Arguments, kwargs: Keywords) -> bool:
    """Check whether a published result is no longer computed."""
    file = f"{_argument(args, kwargs, 0, 'name') or 'claims'}.json"
    return not (shipped_path("published") / file).exists() and (keys.RETIRED / file).exists()


#: Matchers of version 0.1.0 that have no network.
CLASSIC_MATCHERS = ("horn-schunck", "correlation", "dis", "tv-l1", "ilk")

#: Modules and packages that no longer exist. Names without a row in `NAMES` are in the new module.
MODULES = {
    "gdiv.claims": "gdiv.study.claims",
    "gdiv.flow.checkpoints": "gdiv.flow.raft.checkpoints",
    "gdiv.flow.renderer": "gdiv.flow.training.renderer",
    "gdiv.flow.tiles": "gdiv.flow.training.tiles",
    "gdiv.flow.train": "gdiv.flow.training.loop",
    "gdiv.imagery.twin": "gdiv.twin.scenes",
    "gdiv.maps": "gdiv.figures",
    "gdiv.run": "gdiv.study.run",
    "gdiv.store": "gdiv.study.store",
    "gdiv.velocity.centre_line": "gdiv.velocity.profiles",
}

#: Old names by the module or class that had them. A string is the same thing under another name.
NAMES: dict[str, dict[str, str | Adapted]] = {
    "gdiv": {
        "code_hash": "gdiv.study.provenance.code_hash",
        "interactive_map": "gdiv.figures.interactive.interactive_map",
        "plot_velocity": "gdiv.figures.velocity.plot_velocity",
        "published": Adapted("gdiv.load_published", "study.published"),
        "render_twin": "gdiv.twin.scenes.render_twin",
        "velocity_product": "gdiv.velocity.products.velocity_product",
        "write_geotiffs": "gdiv.velocity.export.write_geotiffs",
        "write_items": "gdiv.imagery.folder_items.write_items",
        "write_zarr": "gdiv.velocity.export.write_zarr",
    },
    "gdiv.catalog": {
        "json_schema": Adapted("gdiv.catalog.Catalog.model_json_schema", "study.json_schema"),
        "read_catalog": Adapted("gdiv.load_catalog", "study.read_catalog"),
    },
    "gdiv.claims": {
        "forget": "gdiv.study.claims.forget_claims",
        "read": Adapted("gdiv.study.claims.read_claims", "study.read"),
        "record": Adapted("gdiv.study.study.Study.record", "study.record"),
        "table": Adapted("gdiv.study.claims.format_claims", "study.table"),
    },
    "gdiv.flow.blocks": {
        "horn_schunck_blocks": Adapted(
            "gdiv.flow.horn_schunck.blocks.solve_in_blocks", "matching.horn_schunck_blocks"
        ),
        "raft_blocks": Adapted("gdiv.predict_flow", "learning.raft_blocks"),
    },
    "gdiv.flow.horn_schunck": {
        "DEFAULT": Adapted("gdiv.flow.horn_schunck.settings.QUADRATIC", "matching.DEFAULT"),
        "PAPER": Adapted("gdiv.flow.horn_schunck.settings.PAPER", "matching.PAPER"),
        "Settings": Adapted("gdiv.flow.horn_schunck.settings.Settings", "matching.Settings"),
        "coarse_to_fine": Adapted(
            "gdiv.flow.horn_schunck.solver.coarse_to_fine", "matching.coarse_to_fine"
        ),
        "horn_schunck": Adapted(
            "gdiv.flow.horn_schunck.solver.solve_horn_schunck", "matching.horn_schunck"
        ),
    },
    "gdiv.flow.horn_schunck.paths": {
        "OUTSIDE_COST": Adapted("gdiv.flow.horn_schunck.paths.OUTSIDE", "matching.OUTSIDE_COST"),
        "choose_displacements": Adapted(
            "gdiv.flow.horn_schunck.paths.cheapest_paths", "matching.choose_displacements"
        ),
    },
    "gdiv.flow.matchers": {
        "MATCHERS": Adapted("gdiv.list_matchers", "matching.MATCHERS"),
        "Match": Adapted("gdiv.flow.matchers.matching.Match", "matching.Match"),
        "agreement": Adapted(
            "gdiv.flow.matchers.measurement.local_correlation", "matching.agreement"
        ),
        "match": Adapted("gdiv.match_images", "matching.match"),
        "shipped_network": "gdiv.flow.matchers.raft.shipped_network",
        "there_and_back": Adapted(
            "gdiv.images.sampling.forward_backward_error", "matching.there_and_back"
        ),
    },
    "gdiv.flow.raft": {
        "PRESETS": "gdiv.flow.raft.config.PRESETS",
        "Raft": "gdiv.flow.raft.network.Raft",
        "RaftConfig": "gdiv.flow.raft.config.RaftConfig",
        "Update": "gdiv.flow.raft.update.Update",
        "Upsampling": Adapted("gdiv.flow.raft.update.Upsampling", "learning.Upsampling"),
        "answer": "gdiv.predict_flow",
    },
    "gdiv.flow.renderer": {
        "invert": Adapted("gdiv.images.sampling.invert_flow", "learning.invert"),
        "pixels": "gdiv.images.tensors.pixel_grid",
        "read_spline": _with_keywords("gdiv.flow.training.splines.read_spline", at="points"),
        "spline_coefficients": "gdiv.flow.training.splines.spline_coefficients",
        "torn": Adapted("", "learning.torn"),
    },
    "gdiv.flow.tiles": {
        "Mixture": "gdiv.flow.training.samples.Mixture",
        "Samples": "gdiv.flow.training.samples.Samples",
        "every_split": Adapted("gdiv.flow.training.tiles.list_tiles", "learning.every_split"),
        "fitting": "gdiv.flow.training.tiles.largest_tile_size",
        "turn": "gdiv.flow.training.samples.rotate",
    },
    "gdiv.flow.train": {
        "score": "gdiv.flow.training.scores.score_network",
        "score_zero": "gdiv.flow.training.scores.score_zero_motion",
        "train": "gdiv.train_network",
    },
    "gdiv.imagery.archive": {"patiently": "gdiv.files.retry"},
    "gdiv.imagery.coregistration": {
        "image_shift": "gdiv.measure_shift",
        "nmad": _with_keywords("gdiv.images.statistics.nmad", middle="centre"),
        "register": Adapted("gdiv.register_pairs", "imagery.register"),
        "stable_ground": Adapted(
            "gdiv.velocity.stable_ground.stable_ground_statistics", "imagery.stable_ground"
        ),
    },
    "gdiv.imagery.cube": {
        "classify": Adapted("gdiv.imagery.classes.classify", "imagery.classify"),
        "load_asset": Adapted("gdiv.imagery.assets.load_asset", "imagery.load_asset"),
    },
    "gdiv.imagery.folder": {"write_items": "gdiv.imagery.folder_items.write_items"},
    "gdiv.imagery.items": {
        "Told": Adapted("gdiv.imagery.offsets.OffsetMetadata", "imagery.Told"),
        "day_of": Adapted("gdiv.imagery.items.read_moment", "imagery.day_of"),
        "epsg_of": "gdiv.imagery.placement.read_epsg",
        "moment_of": Adapted("gdiv.imagery.items.read_moment", "imagery.moment_of"),
        "offset_fields": Adapted("gdiv.imagery.items.parse_item", "imagery.offset_fields"),
        "offset_of": Adapted("gdiv.imagery.offsets.choose_offset", "imagery.offset_of"),
        "orbit_of": Adapted("gdiv.imagery.orbits.read_orbit", "imagery.orbit_of"),
        "plain": "gdiv.files.short_message",
        "sun_of": Adapted("gdiv.imagery.items.parse_item", "imagery.sun_of"),
        "tile_of": Adapted("gdiv.imagery.orbits.read_tile", "imagery.tile_of"),
    },
    "gdiv.imagery.outlines": {"masks": "gdiv.make_masks"},
    "gdiv.imagery.pairs": {"sobel": "gdiv.images.contrast.sobel_gradient"},
    "gdiv.imagery.scenes": {
        "as_stored": "gdiv.imagery.scene_table.mark_unreadable",
        "require_enough": "gdiv.imagery.scene_table.require_enough",
    },
    "gdiv.imagery.twin": {
        "Acquisition": Adapted("gdiv.twin.acquisitions.Acquisition", "imagery.Acquisition"),
        "acquisitions": Adapted("gdiv.twin.acquisitions.plan_acquisitions", "imagery.acquisitions"),
        "displacement": Adapted("gdiv.twin.truth.true_displacement", "imagery.displacement"),
        "render": "gdiv.twin.scenes.render_twin",
    },
    "gdiv.maps": {
        "comparison": Adapted("gdiv.figures.plot_speeds", "figures.comparison"),
        "differences": _with_keywords("gdiv.figures.plot_differences", than="matcher"),
        "displacement": _with_keywords("gdiv.figures.plot_pair", most="max_displacement"),
        "drawn_pairs": "gdiv.figures.plot_drawn_pairs",
        "error_by_displacement": "gdiv.figures.plot_error_by_displacement",
        "fewer_pairs": _with_keywords("gdiv.figures.plot_subsampling", against="reference_name"),
        "glaciers": "gdiv.figures.plot_glaciers",
        "images": "gdiv.figures.plot_images",
        "interactive": Adapted("gdiv.figures.interactive_map", "figures.interactive"),
        "learning": "gdiv.figures.plot_learning",
        "mosaic": _with_keywords("gdiv.figures.plot_mosaics", most="max_speed"),
        "pair_network": "gdiv.figures.plot_pair_network",
        "profile": _with_keywords("gdiv.figures.plot_profile", sure="highlighted"),
        "pyramid": _with_keywords("gdiv.figures.plot_pyramid", most="max_displacement"),
        "reach": "gdiv.figures.colour_limit",
        "reliability": Adapted("gdiv.figures.plot_reliability", "figures.reliability"),
        "series": Adapted("gdiv.figures.plot_series", "figures.series"),
        "site_map": "gdiv.figures.plot_site",
        "speed_and_error": _with_keywords(
            "gdiv.figures.plot_velocity", product="velocity", most="max_speed"
        ),
        "stakes": Adapted("gdiv.figures.plot_stakes", "figures.stakes"),
        "tile_comparison": Adapted("gdiv.figures.plot_tiles", "figures.tile_comparison"),
        "timeline": "gdiv.figures.plot_timeline",
    },
    "gdiv.run": {
        "RunError": "gdiv.study.execution.RunError",
        "notebooks": "gdiv.study.parameters.notebooks",
        "run": "gdiv.run_study",
    },
    "gdiv.store": {
        "find_result": Adapted("gdiv.study.study.Study.path", "study.find_result"),
        "read_result": Adapted("gdiv.study.study.Study.open", "study.read_result"),
        "write_dataset": Adapted("gdiv.study.resumable.write_dataset", "study.write_dataset"),
        "write_json": "gdiv.files.write_json",
        "write_result": Adapted("gdiv.study.study.Study.save", "study.write_result"),
    },
    "gdiv.study": {
        "Study": "gdiv.study.study.Study",
        "StudyError": "gdiv.study.workspace.StudyError",
        "default_workspace": "gdiv.study.workspace.default_workspace",
        "open_study": "gdiv.open_study",
        "recipe_hash": "gdiv.study.dependencies.recipe_hash",
        "resolve_source": "gdiv.study.opening.resolve_source",
        "split_source": "gdiv.study.workspace.split_source",
    },
    "gdiv.study.study.Study": {
        "claims_frame": Adapted("gdiv.study.study.Study.tabulate_claims", "study.claims_frame"),
        "read_published": Adapted("xarray.open_zarr", "study.read_published"),
    },
    "gdiv.velocity.annual": {
        "agreed": _with_keywords(
            "gdiv.velocity.pair_weights.robust_weight", misses="residuals", worth="prior"
        ),
        "fewer_pairs": Adapted("gdiv.velocity.scores.subsample_pairs", "velocity.fewer_pairs"),
        "mosaic": _with_keywords("gdiv.combine_pairs", kind="method"),
        "worth": "gdiv.velocity.pair_weights.prior_weight",
    },
    "gdiv.velocity.centre_line": {
        "along": "gdiv.velocity.profiles.sample_along",
        "line": "gdiv.velocity.profiles.centreline",
        "placed": "gdiv.velocity.profiles.to_points",
    },
    "gdiv.velocity.displacement": {
        "summarise": "gdiv.velocity.matched_pairs.summarise_pairs",
        "training_arrays": Adapted(
            "gdiv.velocity.matched_pairs.training_arrays", "velocity.training_arrays"
        ),
    },
    "gdiv.velocity.inversion": {"network": "gdiv.velocity.series_equations.design_matrix"},
    "gdiv.velocity.itslive": {
        "compare": Adapted("gdiv.velocity.itslive.compare_velocities", "products.compare"),
        "on_cells": Adapted("gdiv.velocity.itslive.compare_velocities", "products.on_cells"),
        "over": "gdiv.velocity.itslive.load_velocity",
    },
    "gdiv.velocity.products": {
        "packing": "gdiv.velocity.export.int16_encoding",
        "provenance": "gdiv.velocity.products.scene_provenance",
        "with_crs": Adapted("gdiv.velocity.grid_mapping.with_crs", "products.with_crs"),
        "write_cogs": Adapted("gdiv.velocity.export.write_geotiffs", "products.write_cogs"),
        "write_item": "gdiv.velocity.stac_item.write_stac_item",
        "write_points": Adapted("gdiv.velocity.export.write_points", "products.write_points"),
        "write_zarr": "gdiv.velocity.export.write_zarr",
    },
    "gdiv.velocity.series_equations": {
        name: Adapted("gdiv.velocity.series_equations.Equations", f"series.{name}")
        for name in ("normal_matrix", "solve_series", "steadiness_matrix")
    },
    "gdiv.velocity.stakes": {
        "PAPER": "gdiv.study.paper.STAKES",
        "at_stakes": Adapted("gdiv.compare_with_stakes", "velocity.at_stakes"),
        "series_at_stakes": Adapted(
            "gdiv.velocity.stakes.sample_series", "velocity.series_at_stakes"
        ),
    },
    "gdiv.velocity.uncertainty": {
        "add_error": Adapted("gdiv.add_errors", "velocity.add_error"),
        "correlation_length": Adapted(
            "gdiv.velocity.mean_error.correlation_length", "velocity.correlation_length"
        ),
        "coverage": "gdiv.velocity.error_checks.coverage",
        "error_of_mean": Adapted(
            "gdiv.velocity.mean_error.error_of_mean", "velocity.error_of_mean"
        ),
        "repeat_error": Adapted("gdiv.add_errors", "velocity.repeat_error"),
    },
    "gdiv.velocity.validation": {
        "CLAIMS": Adapted("gdiv.study.declared_claims.row_claims", "study.CLAIMS"),
        "closure": Adapted("gdiv.velocity.scores.triplet_closure", "velocity.closure"),
        "error_by_displacement": "gdiv.velocity.scores.error_by_displacement",
        "off_ice": Adapted("gdiv.velocity.validation.stable_ground_velocity", "velocity.off_ice"),
        "planted": "gdiv.velocity.scores.with_true_motion",
        "read_truth": "gdiv.twin.truth.read_truth",
        "reliability": Adapted(
            "gdiv.velocity.reliability.observed_coverage", "velocity.reliability"
        ),
        "score_pairs": Adapted("gdiv.velocity.scores.score_pairs", "velocity.score_pairs"),
        "true_motion": _with_keywords("gdiv.twin.truth.true_motion", years="ice_years"),
        "true_pairs": "gdiv.twin.truth.true_pairs",
        "true_velocity": "gdiv.twin.truth.true_velocity",
    },
}

_VALID = "the score coverage is now valid"
_CLAIMS = "claims that were renamed answer to their old keys"

#: Functions and methods that have kept their name.
CHANGED = {
    "gdiv.imagery.cube.load_cube": Changed(
        "pass the scene table of gdiv.judge_scenes; scene_ids is now the coordinate scene",
        adapter="imagery.load_cube",
        when=lambda args, kwargs: not hasattr(_argument(args, kwargs, 1, "scenes"), "parts"),
        result=keys.with_ids,
    ),
    "gdiv.imagery.cube.load_picture": Changed(
        "leave out roles, or use gdiv.imagery.assets.load_asset",
        adapter="imagery.load_picture",
        when=lambda args, kwargs: len(args) > 3 or "roles" in kwargs,
    ),
    "gdiv.imagery.folder_items.write_items": Changed(
        "the asset nir is now image; a GeoTIFF of one band of whole numbers has both names",
        result=keys.with_old_asset,
    ),
    "gdiv.imagery.grid.study_grid": _renamed(epsg="crs"),
    "gdiv.imagery.outlines.read_outline": _renamed(place="path"),
    "gdiv.imagery.pairs.choose_pairs": _renamed(most="max_pairs"),
    "gdiv.imagery.scenes.judge_scenes": _renamed(on_glacier="glacier_mask", beside="beside_mask"),
    "gdiv.study.claims.read_claims": Changed(_CLAIMS, result=keys.with_old_claims),
    "gdiv.study.provenance.load_published": Changed(
        "results and claims that are no longer computed have their last published values",
        adapter="study.load_retired",
        when=_is_retired,
        result=keys.with_published_claims,
    ),
    "gdiv.study.study.Study.open": Changed(
        "the result series is now series-horn-schunck, and ids of scenes are coordinates",
        adapter="study.open_series",
        when=_lacks_series,
        result=keys.with_old_content,
    ),
    "gdiv.study.study.Study.record": Changed(
        "leave out unit and meaning, which gdiv.study.declared_claims states",
        adapter="study.record_in_study",
        when=lambda args, kwargs: len(args) > 3 or {"unit", "meaning"} <= kwargs.keys(),
    ),
    "gdiv.velocity.annual.rows_at_once": Changed(
        "pass the width and the number of pairs",
        adapter="velocity.rows_at_once",
        when=lambda args, kwargs: len(args) + len(kwargs) == 1,
    ),
    "gdiv.velocity.annual.to_velocity": _renamed(least="min_quality"),
    "gdiv.velocity.displacement.match_pairs": Changed(
        "back is now check_consistency, apart is now regions, network is a keyword of raft alone, "
        "and ids of scenes are coordinates",
        adapter="velocity.match_pairs",
        when=_is_old_matching,
        result=keys.with_ids,
    ),
    "gdiv.velocity.itslive.read_map": _renamed(
        keys.with_crs_attribute, address="url", lasting="days"
    ),
    "gdiv.velocity.products.pair_cube": Changed(
        "leave out mosaic; epsg is now crs",
        adapter="products.pair_cube",
        when=lambda args, kwargs: len(args) + len(kwargs) > 4,
    ),
    "gdiv.velocity.products.velocity_product": _renamed(epsg="crs"),
    "gdiv.velocity.validation.check_mosaic": Changed(_VALID, result=keys.with_coverage),
    "gdiv.velocity.validation.compare_with_truth": Changed(_VALID, result=keys.with_coverage),
}
