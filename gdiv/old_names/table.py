"""The table of old names. To move a module or a name, add one row.

Rows may point to names that move later: the hook follows them. ``docs/old_names.py`` writes the
page of old names from this table.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from gdiv.base.installation import shipped_path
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


def _is_retired_picture(args: Arguments, kwargs: Keywords) -> bool:
    """Check whether a published figure is no longer drawn."""
    return (keys.RETIRED / f"{_argument(args, kwargs, 0, 'name')}.png").exists()


def _is_retired(args: Arguments, kwargs: Keywords) -> bool:
    """Check whether a published result is no longer computed."""
    file = f"{_argument(args, kwargs, 0, 'name') or 'claims'}.json"
    return not (shipped_path("published") / file).exists() and (keys.RETIRED / file).exists()


#: Matchers of version 0.1.0 that have no network.
CLASSIC_MATCHERS = ("horn-schunck", "correlation", "dis", "tv-l1", "ilk")

#: Modules and packages that no longer exist. Names without a row in `NAMES` are in the new module.
MODULES = {
    "gdiv.benchmark": "gdiv.validation.benchmark",
    "gdiv.benchmark.chips": "gdiv.validation.benchmark.real_scenes",
    "gdiv.benchmark.intervals": "gdiv.validation.benchmark.scores",
    "gdiv.benchmark.kinds": "gdiv.validation.benchmark.cases",
    "gdiv.benchmark.published": "gdiv.validation.benchmark.suite",
    "gdiv.benchmark.ranking": "gdiv.validation.benchmark.results",
    "gdiv.benchmark.real_scores": "gdiv.validation.benchmark.real_scenes",
    "gdiv.benchmark.scenes": "gdiv.validation.benchmark.textures",
    "gdiv.benchmark.twins": "gdiv.validation.benchmark.suite",
    "gdiv.benchmark.weather": "gdiv.validation.benchmark.textures",
    "gdiv.catalog.entries": "gdiv.catalog.glacier",
    "gdiv.catalog.source": "gdiv.catalog.models",
    "gdiv.claims": "gdiv.study.claims",
    "gdiv.command.lists": "gdiv.command.entry",
    "gdiv.command.regions": "gdiv.command.studies",
    "gdiv.command.run_options": "gdiv.command.parser",
    "gdiv.conventions": "gdiv.base.conventions",
    "gdiv.errors": "gdiv.base.errors",
    "gdiv.extras": "gdiv.base.errors",
    "gdiv.figures.benchmark": "gdiv.figures.errors",
    "gdiv.figures.colour_bars": "gdiv.figures.panels",
    "gdiv.figures.comparison": "gdiv.figures.velocity",
    "gdiv.figures.drawing": "gdiv.figures.scenes",
    "gdiv.figures.interactive_layout": "gdiv.figures.interactive_page",
    "gdiv.figures.interactive_series": "gdiv.figures.interactive",
    "gdiv.figures.scale_bar": "gdiv.figures.panels",
    "gdiv.figures.signs": "gdiv.figures.panels",
    "gdiv.figures.style": "gdiv.figures.panels",
    "gdiv.files": "gdiv.base.files",
    "gdiv.flow.checkpoints": "gdiv.flow.raft.checkpoints",
    "gdiv.flow.horn_schunck.blocks": "gdiv.flow.horn_schunck.solver",
    "gdiv.flow.horn_schunck.columns": "gdiv.flow.horn_schunck.robust",
    "gdiv.flow.horn_schunck.diffusion": "gdiv.flow.horn_schunck.robust",
    "gdiv.flow.horn_schunck.features": "gdiv.flow.horn_schunck.pyramid",
    "gdiv.flow.horn_schunck.finest": "gdiv.flow.horn_schunck.start",
    "gdiv.flow.horn_schunck.fusion": "gdiv.flow.horn_schunck.start",
    "gdiv.flow.horn_schunck.levels": "gdiv.flow.horn_schunck.pyramid",
    "gdiv.flow.horn_schunck.median": "gdiv.images.median",
    "gdiv.flow.horn_schunck.paths": "gdiv.flow.horn_schunck.search",
    "gdiv.flow.horn_schunck.relaxation": "gdiv.flow.horn_schunck.quadratic",
    "gdiv.flow.horn_schunck.warping": "gdiv.images.warping",
    "gdiv.flow.horn_schunck.workspace": "gdiv.flow.horn_schunck.quadratic",
    "gdiv.flow.matchers.calibration": "gdiv.flow.calibration",
    "gdiv.flow.matchers.errors": "gdiv.flow.calibration",
    "gdiv.flow.matchers.matching": "gdiv.flow.matching",
    "gdiv.flow.matchers.measurement": "gdiv.flow.matching",
    "gdiv.flow.matchers.protocol": "gdiv.flow.registry",
    "gdiv.flow.matchers.registry": "gdiv.flow.registry",
    "gdiv.flow.matchers.source_code": "gdiv.flow.plugins",
    "gdiv.flow.matchers.trial": "gdiv.flow.plugins",
    "gdiv.flow.matchers.unregistered": "gdiv.flow.plugins",
    "gdiv.flow.raft.blocks": "gdiv.flow.blocks",
    "gdiv.flow.raft.growth": "gdiv.flow.raft.hybrid",
    "gdiv.flow.renderer": "gdiv.flow.training.renderer",
    "gdiv.flow.tiles": "gdiv.flow.training.tiles",
    "gdiv.flow.train": "gdiv.flow.training.loop",
    "gdiv.flow.training.checks": "gdiv.flow.training.loop",
    "gdiv.flow.training.degradation": "gdiv.flow.training.draws",
    "gdiv.flow.training.losses": "gdiv.flow.training.loop",
    "gdiv.flow.training.motion": "gdiv.flow.training.draws",
    "gdiv.flow.training.prewarped": "gdiv.flow.training.samples",
    "gdiv.flow.training.splines": "gdiv.flow.training.renderer",
    "gdiv.flow.training.tongues": "gdiv.flow.training.draws",
    "gdiv.imagery.aligned": "gdiv.imagery.files.reprojection",
    "gdiv.flow.training.variants": "gdiv.old_names.retired_flow",
    "gdiv.imagery.archive": "gdiv.imagery.stac.archive",
    "gdiv.imagery.assets": "gdiv.imagery.stac.assets",
    "gdiv.imagery.bands": "gdiv.imagery.files.bands",
    "gdiv.imagery.classes": "gdiv.imagery.stac.assets",
    "gdiv.imagery.coregistration": "gdiv.imagery.registration",
    "gdiv.imagery.dates": "gdiv.imagery.files.dates",
    "gdiv.imagery.file_source": "gdiv.imagery.stac.collections",
    "gdiv.imagery.folder": "gdiv.imagery.local.folder",
    "gdiv.imagery.folder_items": "gdiv.imagery.local.folder_items",
    "gdiv.imagery.folder_table": "gdiv.imagery.local.folder_items",
    "gdiv.imagery.geotiffs": "gdiv.imagery.local.pair",
    "gdiv.imagery.image_files": "gdiv.imagery.local.names",
    "gdiv.imagery.inspection": "gdiv.imagery.judging.pixels",
    "gdiv.imagery.item_fields": "gdiv.imagery.stac.items",
    "gdiv.imagery.items": "gdiv.imagery.stac.items",
    "gdiv.imagery.links": "gdiv.imagery.stac.collections",
    "gdiv.imagery.mosaics": "gdiv.imagery.judging.tiles",
    "gdiv.imagery.offsets": "gdiv.imagery.stac.items",
    "gdiv.imagery.orbits": "gdiv.imagery.stac.items",
    "gdiv.imagery.pair_dates": "gdiv.imagery.local.pair",
    "gdiv.imagery.pair_network": "gdiv.imagery.registration",
    "gdiv.imagery.pixel_checks": "gdiv.imagery.files.rasters",
    "gdiv.imagery.placement": "gdiv.imagery.grid",
    "gdiv.imagery.projection": "gdiv.imagery.grid",
    "gdiv.imagery.rasters": "gdiv.imagery.files.rasters",
    "gdiv.imagery.resampling": "gdiv.imagery.files.reprojection",
    "gdiv.imagery.scene_table": "gdiv.imagery.judging.verdicts",
    "gdiv.imagery.scenes": "gdiv.imagery.judging.verdicts",
    "gdiv.imagery.screening": "gdiv.imagery.judging.metadata",
    "gdiv.imagery.shift": "gdiv.imagery.registration",
    "gdiv.imagery.single_image": "gdiv.imagery.local.image",
    "gdiv.imagery.tables": "gdiv.imagery.files.tables",
    "gdiv.imagery.twin": "gdiv.twin.scenes",
    "gdiv.installation": "gdiv.base.installation",
    "gdiv.maps": "gdiv.figures",
    "gdiv.memory": "gdiv.base.startup",
    "gdiv.pretraining.textures": "gdiv.pretraining.sources",
    "gdiv.pretraining.twins": "gdiv.pretraining.sources",
    "gdiv.region": "gdiv.study.region",
    "gdiv.region.glaciers": "gdiv.study.region.plan",
    "gdiv.region.one_glacier": "gdiv.study.region.glacier",
    "gdiv.region.summary": "gdiv.study.region.overview",
    "gdiv.run": "gdiv.study.runner.run",
    "gdiv.store": "gdiv.study.stored.writing",
    "gdiv.study.announcement": "gdiv.study.runner.notebook",
    "gdiv.study.cluster": "gdiv.study.stored.cluster",
    "gdiv.study.declared_claims": "gdiv.study.claims",
    "gdiv.study.dependencies": "gdiv.study.runner.freshness",
    "gdiv.study.dry_run": "gdiv.study.runner.plan",
    "gdiv.study.execution": "gdiv.study.runner.execution",
    "gdiv.study.facts": "gdiv.study.study",
    "gdiv.study.findings": "gdiv.study.published",
    "gdiv.study.integrity": "gdiv.study.stored.results",
    "gdiv.study.journal": "gdiv.study.stored.workspace",
    "gdiv.study.jupyter": "gdiv.study.runner.execution",
    "gdiv.study.notebook": "gdiv.study.runner.notebook",
    "gdiv.study.paper": "gdiv.study.published",
    "gdiv.study.parameters": "gdiv.study.runner.run",
    "gdiv.study.parts": "gdiv.study.stored.writing",
    "gdiv.study.provenance": "gdiv.study.published",
    "gdiv.study.publishing": "gdiv.study.study",
    "gdiv.study.results": "gdiv.study.stored.results",
    "gdiv.study.resumable": "gdiv.study.stored.writing",
    "gdiv.study.run": "gdiv.study.runner.run",
    "gdiv.study.saved_results": "gdiv.study.study",
    "gdiv.study.scrubbing": "gdiv.study.runner.execution",
    "gdiv.study.space": "gdiv.study.stored.workspace",
    "gdiv.study.storage": "gdiv.study.stored.run_record",
    "gdiv.study.store": "gdiv.study.stored.writing",
    "gdiv.study.time_left": "gdiv.study.runner.plan",
    "gdiv.study.workspace": "gdiv.study.stored.workspace",
    "gdiv.tasks": "gdiv.base.parallel",
    "gdiv.threads": "gdiv.base.parallel",
    "gdiv.twin.classification": "gdiv.twin.surface",
    "gdiv.twin.clock": "gdiv.twin.acquisitions",
    "gdiv.twin.distortion": "gdiv.twin.acquisitions",
    "gdiv.twin.front": "gdiv.twin.world",
    "gdiv.twin.inputs": "gdiv.twin.acquisitions",
    "gdiv.twin.mass": "gdiv.twin.ice",
    "gdiv.twin.motion": "gdiv.twin.ice",
    "gdiv.twin.rendering": "gdiv.twin.surface",
    "gdiv.twin.streams": "gdiv.twin.ice",
    "gdiv.twin.survey": "gdiv.twin.items",
    "gdiv.twin.terrain": "gdiv.twin.surface",
    "gdiv.velocity.annual": "gdiv.velocity.mosaic",
    "gdiv.velocity.centre_line": "gdiv.validation.profiles",
    "gdiv.velocity.comparison": "gdiv.validation.comparison",
    "gdiv.velocity.error_checks": "gdiv.velocity.standard_errors",
    "gdiv.velocity.grid_mapping": "gdiv.imagery.grid",
    "gdiv.velocity.intervals": "gdiv.validation.mosaics",
    "gdiv.velocity.inversion": "gdiv.velocity.time_series",
    "gdiv.velocity.itslive": "gdiv.validation.itslive",
    "gdiv.velocity.large_pairs": "gdiv.velocity.displacement",
    "gdiv.velocity.matched_pairs": "gdiv.velocity.displacement",
    "gdiv.velocity.mean_error": "gdiv.velocity.standard_errors",
    "gdiv.velocity.pair_summary": "gdiv.velocity.pair",
    "gdiv.velocity.pair_weights": "gdiv.velocity.mosaic",
    "gdiv.velocity.profiles": "gdiv.validation.profiles",
    "gdiv.velocity.reliability": "gdiv.validation.reliability",
    "gdiv.velocity.scores": "gdiv.validation.pairs",
    "gdiv.velocity.series_equations": "gdiv.velocity.time_series",
    "gdiv.velocity.smoothing": "gdiv.velocity.time_series",
    "gdiv.velocity.stable_ground": "gdiv.velocity.filters",
    "gdiv.velocity.stac_item": "gdiv.velocity.export",
    "gdiv.velocity.stacking": "gdiv.velocity.mosaic",
    "gdiv.velocity.stakes": "gdiv.validation.stakes",
    "gdiv.velocity.true_north": "gdiv.velocity.products",
    "gdiv.velocity.uncertainty": "gdiv.velocity.standard_errors",
    "gdiv.velocity.validation": "gdiv.validation.mosaics",
    "gdiv.version": "gdiv.base.installation",
    "gdiv.wording": "gdiv.base.errors",
}

#: Old names by the module or class that had them. A string is the same thing under another name.
NAMES: dict[str, dict[str, str | Adapted]] = {
    "gdiv.study.opening": {"PairingError": "gdiv.study.settings.PairingError"},
    "gdiv": {
        "code_hash": "gdiv.base.installation.code_hash",
        "interactive_map": "gdiv.figures.interactive.interactive_map",
        "plot_velocity": "gdiv.figures.velocity.plot_velocity",
        "published": Adapted("gdiv.load_published", "study.published"),
        "render_twin": "gdiv.twin.scenes.render_twin",
        "velocity_product": "gdiv.velocity.products.velocity_product",
        "write_geotiffs": "gdiv.velocity.export.write_geotiffs",
        "write_items": "gdiv.imagery.local.folder_items.write_items",
        "write_zarr": "gdiv.velocity.export.write_zarr",
    },
    "gdiv.benchmark.twins": {"SIDE": "gdiv.validation.benchmark.suite.TWIN_SIDE"},
    "gdiv.catalog": {
        "json_schema": Adapted("gdiv.catalog.Catalog.model_json_schema", "study.json_schema"),
        "read_catalog": Adapted("gdiv.load_catalog", "study.read_catalog"),
    },
    "gdiv.claims": {
        "forget": "gdiv.study.claims.forget_claims",
        "read": Adapted("gdiv.study.claims.read_claims", "study.read"),
        "record": Adapted("gdiv.study.study.Study.record", "study.record"),
        "table": Adapted("", "study.table"),
    },
    "gdiv.figures": {
        "plot_error_by_displacement": Adapted("", "retired_velocity.plot_error_by_displacement"),
        "plot_drawn_pairs": Adapted("", "retired_velocity.plot_drawn_pairs"),
    },
    "gdiv.figures.benchmark": {"ROW_HEIGHT": "gdiv.figures.errors.MATCHER_HEIGHT"},
    "gdiv.figures.errors": {
        "plot_error_by_displacement": Adapted("", "retired_velocity.plot_error_by_displacement")
    },
    "gdiv.figures.learning": {"plot_drawn_pairs": Adapted("", "retired_velocity.plot_drawn_pairs")},
    "gdiv.flow.blocks": {
        "horn_schunck_blocks": Adapted(
            "gdiv.flow.horn_schunck.solver.solve_in_blocks", "matching.horn_schunck_blocks"
        ),
        "raft_blocks": Adapted("gdiv.predict_flow", "learning.raft_blocks"),
    },
    "gdiv.flow.horn_schunck": {
        "DEFAULT": Adapted("gdiv.flow.horn_schunck.settings.QUADRATIC", "matching.DEFAULT"),
        "PAPER": Adapted("gdiv.flow.horn_schunck.settings.CUSTOMARY", "matching.PAPER"),
        "Settings": Adapted("gdiv.flow.horn_schunck.settings.Settings", "matching.Settings"),
        "coarse_to_fine": Adapted(
            "gdiv.flow.horn_schunck.solver.coarse_to_fine", "matching.coarse_to_fine"
        ),
        "horn_schunck": Adapted(
            "gdiv.flow.horn_schunck.solver.solve_horn_schunck", "matching.horn_schunck"
        ),
    },
    "gdiv.flow.horn_schunck.paths": {
        "OUTSIDE_COST": Adapted("gdiv.flow.horn_schunck.search.OUTSIDE", "matching.OUTSIDE_COST"),
        "choose_displacements": Adapted(
            "gdiv.flow.horn_schunck.search.cheapest_paths", "matching.choose_displacements"
        ),
    },
    "gdiv.flow.horn_schunck.settings": {"PAPER": "gdiv.flow.horn_schunck.settings.CUSTOMARY"},
    "gdiv.flow.horn_schunck.solver": {
        "PAPER": "gdiv.flow.horn_schunck.settings.CUSTOMARY",
    },
    "gdiv.flow.horn_schunck.start": {"PENALTIES": "gdiv.flow.horn_schunck.search.PENALTIES"},
    "gdiv.flow.matchers": {
        "MATCHERS": Adapted("gdiv.list_matchers", "matching.MATCHERS"),
        "Match": Adapted("gdiv.flow.matching.Match", "matching.Match"),
        "agreement": Adapted("gdiv.flow.matching.local_correlation", "matching.agreement"),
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
    "gdiv.flow.raft.costs": {"CostVolume": "gdiv.flow.raft.nearby_costs.CostVolume"},
    "gdiv.flow.raft.growth": {"WARPS": "gdiv.flow.raft.hybrid.GROWTH_WARPS"},
    "gdiv.flow.raft.network": {"predict_flow": "gdiv.predict_flow"},
    "gdiv.flow.renderer": {
        "invert": Adapted("gdiv.images.sampling.invert_flow", "learning.invert"),
        "pixels": "gdiv.images.tensors.pixel_grid",
        "read_spline": _with_keywords("gdiv.flow.training.renderer.read_spline", at="points"),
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
    "gdiv.flow.training.samples": {"split_samples": Adapted("", "retired_flow.split_samples")},
    "gdiv.imagery.archive": {"patiently": "gdiv.base.files.retry"},
    "gdiv.imagery.bands": {"NEAR_INFRARED": Adapted("", "retired_imagery.NEAR_INFRARED")},
    "gdiv.imagery.coregistration": {
        "image_shift": "gdiv.measure_shift",
        "nmad": _with_keywords("gdiv.images.statistics.nmad", middle="centre"),
        "register": Adapted("gdiv.register_pairs", "imagery.register"),
        "stable_ground": Adapted(
            "gdiv.velocity.filters.stable_ground_statistics", "imagery.stable_ground"
        ),
    },
    "gdiv.imagery.cube": {
        "classify": Adapted("gdiv.imagery.stac.assets.classify", "imagery.classify"),
        "load_asset": Adapted("gdiv.imagery.stac.assets.load_asset", "imagery.load_asset"),
    },
    "gdiv.imagery.files.rasters": {
        "GuardedReader": "gdiv.imagery.stac.readers.GuardedReader",
        "SigningReader": "gdiv.imagery.stac.readers.SigningReader",
    },
    "gdiv.imagery.stac.assets": {"GDAL_ENVIRONMENT": "gdiv.imagery.stac.readers.GDAL_ENVIRONMENT"},
    "gdiv.imagery.folder": {"write_items": "gdiv.imagery.local.folder_items.write_items"},
    "gdiv.imagery.geotiffs": {"PairError": "gdiv.imagery.files.rasters.PairError"},
    "gdiv.imagery.image_files": {
        "names_band": Adapted("", "retired_imagery.names_band"),
        "find_classifications": Adapted("", "retired_imagery.find_classifications"),
    },
    "gdiv.imagery.items": {
        "Told": Adapted("gdiv.imagery.stac.items.OffsetMetadata", "imagery.Told"),
        "day_of": Adapted("gdiv.imagery.stac.items.read_moment", "imagery.day_of"),
        "epsg_of": "gdiv.imagery.grid.read_epsg",
        "moment_of": Adapted("gdiv.imagery.stac.items.read_moment", "imagery.moment_of"),
        "offset_fields": Adapted("gdiv.imagery.stac.items.parse_item", "imagery.offset_fields"),
        "offset_of": Adapted("gdiv.imagery.stac.items.choose_offset", "imagery.offset_of"),
        "orbit_of": Adapted("gdiv.imagery.stac.items.read_orbit", "imagery.orbit_of"),
        "plain": "gdiv.base.files.short_message",
        "sun_of": Adapted("gdiv.imagery.stac.items.parse_item", "imagery.sun_of"),
        "tile_of": Adapted("gdiv.imagery.stac.items.read_tile", "imagery.tile_of"),
    },
    "gdiv.imagery.outlines": {
        "polygon_parts": Adapted("", "retired_imagery.polygon_parts"),
        "masks": "gdiv.make_masks",
    },
    "gdiv.imagery.pairs": {"sobel": "gdiv.images.contrast.sobel_gradient"},
    "gdiv.imagery.pixel_checks": {"check_pixels": Adapted("", "retired_imagery.check_pixels")},
    "gdiv.imagery.scenes": {"as_stored": "gdiv.imagery.judging.verdicts.mark_unreadable"},
    "gdiv.imagery.screening": {
        "REMOTE": "gdiv.imagery.stac.collections.REMOTE",
        "TRUST": "gdiv.imagery.stac.collections.TRUST",
        "link_reason": "gdiv.imagery.stac.collections.link_reason",
    },
    "gdiv.imagery.single_image": {
        "open_image": Adapted("", "retired_imagery.open_image"),
        "PairError": "gdiv.imagery.files.rasters.PairError",
    },
    "gdiv.imagery.tables": {"read_table": Adapted("", "retired_imagery.read_table")},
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
        "drawn_pairs": Adapted("", "retired_velocity.plot_drawn_pairs"),
        "error_by_displacement": Adapted("", "retired_velocity.plot_error_by_displacement"),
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
    "gdiv.pretraining.stages": {"device_name": "gdiv.flow.training.device.device_name"},
    "gdiv.run": {
        "RunError": "gdiv.study.runner.execution.RunError",
        "run": "gdiv.run_study",
    },
    "gdiv.store": {
        "find_result": Adapted("gdiv.study.study.Study.path", "study.find_result"),
        "read_result": Adapted("gdiv.study.study.Study.open", "study.read_result"),
        "write_dataset": Adapted("gdiv.study.stored.writing.write_dataset", "study.write_dataset"),
        "write_json": "gdiv.base.files.write_json",
        "write_result": Adapted("gdiv.study.study.Study.save", "study.write_result"),
    },
    "gdiv.study": {
        "Study": "gdiv.study.study.Study",
        "StudyError": "gdiv.base.errors.StudyError",
        "default_workspace": "gdiv.study.stored.workspace.default_workspace",
        "open_study": "gdiv.open_study",
        "recipe_hash": "gdiv.study.runner.freshness.recipe_hash",
        "resolve_source": "gdiv.study.opening.resolve_source",
        "split_source": "gdiv.study.stored.workspace.split_source",
    },
    "gdiv.study.announcement": {"NOTICE": "gdiv.study.runner.notebook.SYNTHETIC_NOTICE"},
    "gdiv.study.claims": {"format_claims": Adapted("", "retired_study.format_claims")},
    "gdiv.study.declared_claims": {"CLAIMS": "gdiv.study.claims.DECLARED"},
    "gdiv.study.dependencies": {"fingerprint": Adapted("", "retired_study.fingerprint")},
    "gdiv.study.execution": {"environment": "gdiv.study.stored.cluster.environment"},
    "gdiv.study.facts": {
        "Facts": "gdiv.study.study.Study",
        "STABLE_FILES": "gdiv.study.bases.inputs.STABLE_FILES",
        "UNSTABLE_FILE": "gdiv.imagery.local.polygons.UNSTABLE_FILE",
    },
    "gdiv.study.integrity": {"RECORD": "gdiv.study.stored.run_record.RECORD"},
    "gdiv.study.provenance": {
        "PACKAGES": "gdiv.base.installation.PACKAGES",
        "PUBLISHED": "gdiv.base.installation.PUBLISHED",
        "SOURCES": "gdiv.base.installation.SOURCES",
        "code_hash": "gdiv.base.installation.code_hash",
        "versions": "gdiv.base.installation.versions",
    },
    "gdiv.study.published": {"list_findings": Adapted("", "retired_study.list_findings")},
    "gdiv.study.publishing": {"Publishing": "gdiv.study.study.Study"},
    "gdiv.study.saved_results": {"SavedResults": "gdiv.study.study.Study"},
    "gdiv.study.scrubbing": {"EMBEDDED_PAGE": "gdiv.study.stored.workspace.EMBEDDED_PAGE"},
    "gdiv.study.stored.workspace": {"estimate_size": "gdiv.study.costs.estimate_size"},
    "gdiv.study.study.Study": {
        "claims_frame": Adapted("gdiv.study.study.Study.tabulate_claims", "study.claims_frame"),
        "read_published": Adapted("xarray.open_zarr", "study.read_published"),
    },
    "gdiv.study.time_left": {"TimeLeft": Adapted("", "retired_study.TimeLeft")},
    "gdiv.study.workspace": {
        "LOCK": "gdiv.base.files.LOCK",
        "LOCKED_BYTE": "gdiv.base.files.LOCKED_BYTE",
        "LOCK_ERRORS": "gdiv.base.files.LOCK_ERRORS",
        "PAUSE": "gdiv.base.files.LOCK_PAUSE",
        "StudyError": "gdiv.base.errors.StudyError",
        "locked": "gdiv.base.files.locked",
    },
    "gdiv.velocity.annual": {
        "agreed": _with_keywords(
            "gdiv.velocity.mosaic.robust_weight", misses="residuals", worth="prior"
        ),
        "fewer_pairs": Adapted("gdiv.validation.pairs.subsample_pairs", "velocity.fewer_pairs"),
        "mosaic": _with_keywords("gdiv.combine_pairs", kind="method"),
        "worth": "gdiv.velocity.mosaic.prior_weight",
    },
    "gdiv.velocity.centre_line": {
        "along": "gdiv.validation.profiles.sample_along",
        "line": "gdiv.validation.profiles.centreline",
        "placed": "gdiv.validation.profiles.to_points",
    },
    "gdiv.velocity.displacement": {
        "summarise": "gdiv.velocity.displacement.summarise_pairs",
        "training_arrays": Adapted(
            "gdiv.velocity.chain.training_arrays", "velocity.training_arrays"
        ),
    },
    "gdiv.velocity.inversion": {"network": "gdiv.velocity.time_series.design_matrix"},
    "gdiv.velocity.itslive": {
        "compare": Adapted("gdiv.validation.itslive.compare_velocities", "products.compare"),
        "on_cells": Adapted("gdiv.validation.itslive.compare_velocities", "products.on_cells"),
        "over": "gdiv.validation.itslive.load_velocity",
    },
    "gdiv.velocity.matched_pairs": {"training_arrays": "gdiv.velocity.chain.training_arrays"},
    "gdiv.velocity.products": {
        "packing": "gdiv.velocity.export.int16_encoding",
        "provenance": "gdiv.velocity.products.scene_provenance",
        "with_crs": Adapted("gdiv.imagery.grid.with_crs", "products.with_crs"),
        "write_cogs": Adapted("gdiv.velocity.export.write_geotiffs", "products.write_cogs"),
        "write_item": "gdiv.velocity.export.write_stac_item",
        "write_points": Adapted("gdiv.velocity.export.write_points", "products.write_points"),
        "write_zarr": "gdiv.velocity.export.write_zarr",
    },
    "gdiv.velocity.scores": {
        "error_by_displacement": Adapted("", "retired_validation.error_by_displacement")
    },
    "gdiv.velocity.series_equations": {
        name: Adapted("gdiv.velocity.time_series.Equations", f"series.{name}")
        for name in ("normal_matrix", "solve_series", "steadiness_matrix")
    },
    "gdiv.velocity.stakes": {
        "PAPER": "gdiv.study.published.STAKES",
        "at_stakes": Adapted("gdiv.compare_with_stakes", "velocity.at_stakes"),
        "series_at_stakes": Adapted(
            "gdiv.validation.stakes.sample_series", "velocity.series_at_stakes"
        ),
    },
    "gdiv.velocity.uncertainty": {
        "add_error": Adapted("gdiv.add_errors", "velocity.add_error"),
        "correlation_length": Adapted(
            "gdiv.velocity.standard_errors.correlation_length", "velocity.correlation_length"
        ),
        "error_of_mean": Adapted(
            "gdiv.velocity.standard_errors.error_of_mean", "velocity.error_of_mean"
        ),
        "repeat_error": Adapted("gdiv.add_errors", "velocity.repeat_error"),
    },
    "gdiv.velocity.validation": {
        "stable_ground_velocity": "gdiv.velocity.filters.stable_ground_velocity",
        "CLAIMS": Adapted("gdiv.study.claims.row_claims", "study.CLAIMS"),
        "closure": Adapted("gdiv.validation.pairs.triplet_closure", "velocity.closure"),
        "error_by_displacement": Adapted("", "retired_validation.error_by_displacement"),
        "off_ice": Adapted("gdiv.velocity.filters.stable_ground_velocity", "velocity.off_ice"),
        "planted": "gdiv.validation.pairs.with_true_motion",
        "read_truth": "gdiv.twin.truth.read_truth",
        "reliability": Adapted(
            "gdiv.validation.reliability.observed_coverage", "velocity.reliability"
        ),
        "score_pairs": Adapted("gdiv.validation.pairs.score_pairs", "velocity.score_pairs"),
        "true_motion": _with_keywords("gdiv.twin.truth.true_motion", years="ice_years"),
        "true_pairs": "gdiv.twin.truth.true_pairs",
        "true_velocity": "gdiv.twin.truth.true_velocity",
    },
}

_VALID = "the score coverage is now valid"
_CLAIMS = "claims that were renamed answer to their old keys"

#: Functions and methods that have kept their name.
CHANGED = {
    "gdiv.flow.matching.match_images": Changed(
        "it takes the images first: match_images(reference, secondary, matcher)",
        adapter="matching.matcher_first",
        when=lambda args, _: bool(args) and (isinstance(args[0], str) or hasattr(args[0], "match")),
    ),
    "gdiv.imagery.cube.load_cube": Changed(
        "pass the scene table of gdiv.judge_scenes; scene_ids is now the coordinate scene",
        adapter="imagery.load_cube",
        when=lambda args, kwargs: not hasattr(_argument(args, kwargs, 1, "scenes"), "parts"),
        result=keys.with_ids,
    ),
    "gdiv.imagery.cube.load_picture": Changed(
        "leave out roles, or use gdiv.imagery.stac.assets.load_asset",
        adapter="imagery.load_picture",
        when=lambda args, kwargs: len(args) > 3 or "roles" in kwargs,
    ),
    "gdiv.imagery.local.folder_items.write_items": Changed(
        "the asset nir is now image; a GeoTIFF of one band of whole numbers has both names",
        result=keys.with_old_asset,
    ),
    "gdiv.imagery.grid.study_grid": _renamed(epsg="crs"),
    "gdiv.imagery.outlines.read_outline": _renamed(place="path"),
    "gdiv.imagery.pairs.choose_pairs": _renamed(most="max_pairs"),
    "gdiv.imagery.judging.verdicts.judge_scenes": _renamed(
        on_glacier="glacier_mask", beside="beside_mask"
    ),
    "gdiv.study.claims.read_claims": Changed(_CLAIMS, result=keys.with_old_claims),
    "gdiv.study.published.published_picture": Changed(
        "figures that are no longer drawn have their last published form",
        adapter="study.retired_picture",
        when=_is_retired_picture,
    ),
    "gdiv.study.published.load_published": Changed(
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
        "leave out unit and meaning, which gdiv.study.claims states",
        adapter="study.record_in_study",
        when=lambda args, kwargs: len(args) > 3 or {"unit", "meaning"} <= kwargs.keys(),
    ),
    "gdiv.velocity.mosaic.rows_at_once": Changed(
        "pass the width and the number of pairs",
        adapter="velocity.rows_at_once",
        when=lambda args, kwargs: len(args) + len(kwargs) == 1,
    ),
    "gdiv.velocity.mosaic.to_velocity": _renamed(least="min_quality"),
    "gdiv.velocity.displacement.match_pairs": Changed(
        "back is now check_consistency, apart is now regions, network is a keyword of raft alone, "
        "and ids of scenes are coordinates",
        adapter="velocity.match_pairs",
        when=_is_old_matching,
        result=keys.with_ids,
    ),
    "gdiv.validation.itslive.read_map": _renamed(
        keys.with_crs_attribute, address="url", lasting="days"
    ),
    "gdiv.velocity.products.pair_cube": Changed(
        "leave out mosaic; epsg is now crs",
        adapter="products.pair_cube",
        when=lambda args, kwargs: len(args) + len(kwargs) > 4,
    ),
    "gdiv.velocity.products.velocity_product": _renamed(epsg="crs"),
    "gdiv.validation.mosaics.check_mosaic": Changed(_VALID, result=keys.with_coverage),
    "gdiv.validation.mosaics.compare_with_truth": Changed(_VALID, result=keys.with_coverage),
}
