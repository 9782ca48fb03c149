"""The mosaics of the other matchers against stakes and the truth, and their series: notebook 06."""

import pandas as pd
import xarray as xr

from gdiv import figures
from gdiv.study.annual import combine_years, compare_years_with_stakes
from gdiv.study.published import CHAIN, paper_stakes, with_chain_on_all_ice
from gdiv.study.story.recipes import list_mosaics
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth
from gdiv.validation import comparison, profiles, reliability
from gdiv.validation.stakes import sample_series, score_matchers
from gdiv.velocity.mosaic import speed, to_velocity
from gdiv.velocity.standard_errors import add_errors
from gdiv.velocity.time_series import invert_network

#: The matchers that figures show.
SHOWN = ("horn-schunck", "raft")


def check_mosaics(study: Study) -> None:
    """Draw, score and combine the saved mosaics."""
    mosaics = _Mosaics(study)
    mosaics.draw_maps()
    mosaics.draw_stakes()
    mosaics.combine_years()
    mosaics.validate()
    mosaics.check_errors()
    mosaics.invert_series()


class _Mosaics:
    """The mosaics of a study, and what they are compared with."""

    def __init__(self, study: Study) -> None:
        self.study = study
        self.masks = study.open("masks").load()
        self.ice, self.stable = self.masks.glacier.values, self.masks.stable.values
        self.truth = read_truth(study.companions, self.masks)
        titles = list_mosaics(study)
        self.maps = {each: study.open(f"mosaic-{each.replace(', ', '-')}") for each in titles}
        self.stakes, self.year = study.stakes(), study.glacier.years.validation[-1]
        self.at_stakes = comparison.compare_all_with_stakes(
            self.maps, self.stakes, self.year, study.glacier.crs
        )
        study.save("stakes", self.at_stakes)
        self.background, self.limit = study.background(), study.speed_limit()
        self.scene = self.stakes, study.outline(), self.background, self.limit

    def _speed(self, mosaic: xr.Dataset) -> xr.DataArray:
        return speed(mosaic).where(self.masks.glacier).compute()

    def draw_maps(self) -> None:
        study = self.study
        shown = comparison.with_truth({name: self.maps[name] for name in SHOWN}, self.truth)
        speeds = {name: self._speed(each) for name, each in shown.items()}
        best = self.maps["raft"].assign(v=speeds["raft"]).where(self.masks.glacier)
        study.figure("mosaic", figures.plot_mosaics(speeds, *self.scene))
        study.figure("speed", figures.plot_velocity(best, self.limit, self.background))
        study.figure("differences", figures.plot_differences(speeds, "raft", self.background))
        for name, value in comparison.summarise_mosaic(best).items():
            study.record(f"mosaic.{name}", value)
        if (line := profiles.centreline(study.glacier)) is not None:
            along = {name: profiles.sample_along(each, line) for name, each in shown.items()}
            near = profiles.stakes_along(self.stakes, line, self.year)
            study.figure("profile", figures.plot_profile(along, near, "raft"))

    def draw_stakes(self) -> None:
        rows = self.at_stakes[self.at_stakes.matcher.isin([*CHAIN, *SHOWN])]
        misfits = rows.difference.abs().groupby(rows.matcher).agg(["mean", "count", "size"])
        note = "misfit {mean:.2f} m/yr\nat {count:.0f} of {size:.0f} stakes"
        notes = {name: note.format(**misfits.loc[name]) for name in CHAIN if len(rows)}
        speeds = {name: self._speed(self.maps[name]) for name in CHAIN}
        self.study.figure("figure-3", figures.plot_mosaics(speeds, *self.scene, notes))
        if len(rows):
            self.study.figure("stakes", figures.plot_stakes(rows, paper_stakes()))

    def combine_years(self) -> None:
        study = self.study
        for name in study.profile.matchers:
            study.save(f"annual-{name}", combine_years(study, name))
        annual = study.open("annual-raft").where(self.masks.glacier)
        if annual.sizes["year"] > 1:
            figure = figures.plot_years(annual, self.stakes, study.outline(), self.limit)
            study.figure("years", figure)
        surveys = compare_years_with_stakes(study)
        study.save("surveys", surveys)
        of_paper = self.at_stakes[self.at_stakes.matcher.isin(CHAIN)]
        study.record_rows("stakes", pd.concat(map(score_matchers, [of_paper, surveys])))

    def validate(self) -> None:
        study = self.study
        checks = comparison.check_all(self.maps, self.truth, self.ice, self.stable, self.at_stakes)
        closure = study.open("scores").set_index("matcher").closure
        checks["closure"] = [closure[title.partition(",")[0]] for title in checks.index]
        names = "zero", *study.profile.matchers
        matched = {name: study.open(f"displacement-{name}") for name in names}
        checks = checks.join(comparison.score_all_ice(matched, self.truth, self.ice))
        checks = with_chain_on_all_ice(checks).loc[[*CHAIN, *checks.index.drop(list(CHAIN))]]
        if self.truth is None:
            pairs = study.open("pairs").query("set == 'validation'")
            compare = comparison.compare_all_with_itslive
            checks = checks.join(
                compare(self.maps, study.glacier, pairs, self.ice, **study.itslive)
            )
        study.save("validation", checks.reset_index(names="matcher"))
        study.record_rows("mosaic", checks)

    def check_errors(self) -> None:
        study, against = self.study, (self.truth, self.ice)
        judged = {name: self.maps[name] for name in study.profile.matchers}
        if self.truth is not None:
            alone = self.maps["raft"].drop_vars(["sigma_x", "sigma_y"]).compute()
            judged["raft, spread alone"] = add_errors(alone, self.ice, self.stable)
        coverage = reliability.coverage_of_all(judged, *against)
        single = reliability.coverage_of_pairs(study.open("displacement-raft"), *against)
        blocks = reliability.block_ratios(self.maps["raft"], *against)
        study.save("reliability", coverage)
        study.save("blocks", blocks)
        for name, value in reliability.summarise_reliability(single, blocks).items():
            study.record(f"mosaic.{name}", value)
        if len(coverage):
            raft = coverage[coverage.matcher == "raft"]
            study.figure("reliability", figures.plot_reliability(single, raft, blocks))

    def invert_series(self) -> None:
        study = self.study
        for name in (CHAIN[1], *study.profile.matchers):
            pairs = to_velocity(study.all_pairs(name))
            study.save(f"series-{name}", invert_network(pairs.where(self.masks.glacier)))
        series = study.open("series-horn-schunck")
        if len(speeds := sample_series(series, self.stakes, study.glacier.crs)):
            study.figure("series", figures.plot_series(speeds, self.stakes, study.glacier.season))
        if pairs.sizes["pair"] > 1:
            study.record("series.closure", float(series.closure.load().median()))
            study.record("series.smooth", series.attrs["smooth"])
