"""Tables of the pages of the site, from published claims and costs."""

from collections.abc import Mapping, Sequence
from typing import Any

from published_values import (
    MISSING,
    PEER_NAMES,
    STUDY_MATCHERS,
    Claims,
    check_values,
    compression_note,
    format_claim,
    format_estimate,
    format_interval,
    format_table,
)

from gdiv.catalog import load_catalog
from gdiv.flow.registry import matcher_label
from gdiv.pretraining.sources import GLACIERS as TRAINED_ON
from gdiv.study.published import CHAIN

__all__ = [
    "cost_table",
    "demo_table",
    "glacier_table",
    "real_sites_table",
    "real_table",
]

#: Matchers of the demo, in the order of its table.
DEMO_MATCHERS = (*STUDY_MATCHERS, "raft-alone", "learned-solver")
#: Matchers that the table of glaciers compares.
GLACIER_MATCHERS = ("horn-schunck", "raft", "correlation", "dis")


def _mosaic_rows(claims: Claims) -> dict[str, str]:
    """Labels of the published mosaics by name: the matchers, then the paper's method."""
    labels = {name: matcher_label(name) for name in DEMO_MATCHERS}
    labels |= {name: f"{matcher_label(name)} (plain mean, unfiltered)" for name in CHAIN}
    return {name: label for name, label in labels.items() if f"mosaic.{name}.rmse" in claims}


def _perfect_row(length: int) -> tuple[str, ...]:
    """Row of the error that no matcher can avoid, padded to a length."""
    cells = ("perfect matching", "100", format_interval(check_values("perfect_matching")["rmse"]))
    return cells + (MISSING,) * (length - len(cells))


def _difference_from_raft(name: str) -> str:
    """RMSE of a matcher minus that of RAFT hybrid, with its interval."""
    differences = check_values("difference_from_raft")
    return format_interval(differences[name], "+.2f") if name in differences else MISSING


def _valid_percent(claims: Claims, name: str) -> str:
    """Percentage of the ice where the mosaic of a matcher has a value."""
    return f"{100 * claims[f'mosaic.{name}.valid']['value']:.0f}"


def demo_table(claims: Claims) -> str:
    """Errors of the demo's annual mosaics against the twin's truth, one row per matcher."""
    count = format_claim(claims, "pairs.validation", "{:.0f}")
    introduction = (
        "Annual velocity of the synthetic Mer de Glace (twin, not satellite data), demo run: "
        f"robust mosaic of {count} pairs against the exact motion, in m/yr. *Bias* is along the "
        "flow, *coverage* the fraction of true errors within one stated sigma (0.68 if well "
        "calibrated), and *stakes* the mean absolute difference from three stakes, too few to rank "
        "the matchers. Vectors with a quality below 0.3 or a stated error above 0.5 px are "
        "excluded, so a matcher with a smaller valid fraction is scored on easier ice. "
        "*RMSE on all ice* keeps every vector. *Difference from RAFT hybrid* is the RMSE "
        "minus that of RAFT hybrid where both have a velocity. Brackets are 95 % bootstrap "
        "intervals from blocks of 1 km of this one twin; they do not cover other scenes or "
        "glaciers. *Zero motion* is the baseline; its bias is not exactly -100 %, because the "
        "registration shift of each pair is subtracted. *Perfect matching* uses the exact "
        "displacement of the images: its error comes from the geolocation of the scenes, and no "
        "matcher can avoid it."
    )
    heads = (
        "matcher",
        "valid, % of the ice",
        "RMSE",
        "difference from RAFT hybrid",
        "RMSE on all ice",
        "RMSE, tuned",
        "bias, %",
        "coverage",
        "NMAD of stable ground",
        "stakes",
    )
    tuned = check_values("tuned_rmse")
    rows = []
    for name, label in _mosaic_rows(claims).items():
        rows.append(
            (
                label,
                _valid_percent(claims, name),
                # Without a line break in the interval.
                format_estimate(claims, f"mosaic.{name}.rmse", "{:.2f}").replace(" ", "\u00a0"),
                _difference_from_raft(name).replace(" ", "\u00a0"),
                format_claim(claims, f"mosaic.{name}.rmse_all"),
                f"{tuned[name][0]:.2f}" if name in tuned else MISSING,
                format_claim(claims, f"mosaic.{name}.along", "{:+.1f}"),
                format_claim(claims, f"mosaic.{name}.covered"),
                format_claim(claims, f"mosaic.{name}.nmad"),
                format_claim(claims, f"mosaic.{name}.stakes"),
            )
        )
    rows.append(_perfect_row(len(heads)))
    note = (
        "Default settings are a compromise between cases. Tuned settings were chosen on the dev "
        "split of [the benchmark](benchmark.md), which uses other glaciers. They equal the "
        "default settings of Horn-Schunck, DIS and ILK; RAFT hybrid has no user settings."
    )
    speed = check_values("true_speed")["median"]
    one_pair = format_claim(claims, "choices.one_pair", "{:.1f}")
    scale = (
        f"The true median speed of the ice is {speed:.0f} m/yr. With one pair instead of {count}, "
        f"RAFT hybrid has an RMSE of {one_pair} m/yr."
    )
    notes = ("", scale, "", note)
    return "\n".join([introduction, "", *format_table(heads, rows), *notes])


def real_sites_table(
    claims_by_place: Mapping[str, Claims], scores: Mapping[str, Mapping[str, Any]]
) -> str:
    """Format the studies of Yahtse and Zmutt, with one row per site and matcher.

    Parameters
    ----------
    claims_by_place : mapping
        Published claims by glacier.
    scores : mapping
        Scores of the benchmark on real pairs, by folder of scenes.
    """
    introduction = (
        "The true motion of both sites is unknown.\n\n"
        "**Guyot and Yahtse**: one Landsat 8 pair of 16 days. *CARST* is the median difference "
        "from the velocity field that CARST (Cryosphere And Remote Sensing Toolkit) published for "
        "this pair, where the displacement exceeds one pixel. Both fields are relative to the "
        "median on rock, and the wrong sign of the published east component is corrected.\n\n"
        "**Zmutt**: Sentinel-2, 2017 to 2018. The scenes show no stable ground, so a constant "
        "shift between the two summers may remain in all speeds, and Zmutt has no rows in the "
        "table."
    )
    heads = (
        "place",
        "matcher",
        "stable ground, NMAD, px",
        "stable ground of the mosaic, NMAD, m/yr",
        "CARST, px",
    )
    published = scores.get("yahtse-2016-west", {}).get("scores", {})
    rows = []
    for place, claims in claims_by_place.items():
        for name in STUDY_MATCHERS:
            field = published.get(PEER_NAMES.get(name, name), {}) if place == "yahtse" else {}
            values = (
                format_claim(claims, f"pairs.{name}.stable_ground"),
                format_claim(claims, f"mosaic.{name}.nmad"),
                f"{field['field'][0]:.2f}" if "field" in field else MISSING,
            )
            if set(values) != {MISSING}:  # Zmutt has no stable ground
                rows.append((place.capitalize(), matcher_label(name), *values))
    return "\n".join([introduction, "", *format_table(heads, rows)])


def real_table(claims: Claims) -> str:
    """Self-consistency of single pairs of real scenes, one row per matcher."""
    pairs = format_claim(claims, "pairs.validation", "{:.0f}")
    scenes = format_claim(claims, "scenes.found", "{:.0f}")
    introduction = (
        f"{pairs} pairs of 10 to 20 days, selected automatically from {scenes} dates. The true "
        "motion is unknown. Pixels are nominally 6.08 m wide, so values in metres are only orders "
        "of magnitude. The bias of *zero motion* is the registration shift of the scenes, which is "
        "subtracted from every displacement."
    )
    heads = (
        "matcher",
        "stable ground: bias (px)",
        "stable ground: NMAD (px)",
        "triplet closure (px)",
    )
    rows = []
    for name in STUDY_MATCHERS:
        columns = ("bias", "stable_ground", "closure")
        cells = [format_claim(claims, f"pairs.{name}.{column}") for column in columns]
        rows.append((matcher_label(name), *cells))
    displacement = format_claim(claims, "motion.px_per_day", "{:.3f}")
    speed = format_claim(claims, "mosaic.speed", "{:.0f}")
    conclusion = (
        "Zero motion has the lowest closure and no spread, so no single column ranks the matchers. "
        f"The median displacement from Horn-Schunck is {displacement} px/day, and the median speed "
        f"of the mosaic of RAFT hybrid is {speed} m/yr. Speed is highest in the south-west, where "
        "the ice enters the scene, and along the centreline. DIS and TV-L1 fail in patches of the "
        "fastest, heavily crevassed ice."
    )
    texts = (introduction, "", compression_note(), "")
    return "\n".join([*texts, *format_table(heads, rows), "", conclusion])


def glacier_table(glaciers: Mapping[str, Claims]) -> str:
    """Errors of the mosaic on each glacier's twin in the smoke profile, one row per glacier."""
    introduction = (
        "RMSE on ice in m/yr on the synthetic twin of each glacier (not satellite data), profile "
        "`smoke`: a small scene and few pairs. Each matcher is scored only where it has a "
        "velocity, so one that leaves gaps, such as Correlation, is scored on easier ice. Coverage "
        "is the fraction of the true errors of RAFT hybrid within one stated sigma (0.68 if well "
        "calibrated). Except on the Mer de Glace, Horn-Schunck had its thorough start."
    )
    names = [matcher_label(name) for name in GLACIER_MATCHERS]
    speed_head = "median speed by RAFT hybrid"
    heads = ("synthetic twin of", "pairs", speed_head, *names, "coverage of RAFT hybrid")
    rows = []
    for key, claims in glaciers.items():
        pairs = format_claim(claims, "pairs.validation", "{:.0f}")
        speed = format_claim(claims, "mosaic.speed", "{:.0f}")
        errors = [_rmse_with_valid(claims, name) for name in GLACIER_MATCHERS]
        coverage = format_claim(claims, "mosaic.raft.covered")
        mark = " †" if key in TRAINED_ON else ""
        label = load_catalog().glaciers[key].label
        rows.append((f"{label}{mark}", pairs, speed, *errors, coverage))
    notes = (
        "",
        "† RAFT hybrid was trained on the twin of this glacier, with the same velocity field but "
        "other random draws of the scenes, so this is not an independent test. No other matcher is "
        "trained.",
    )
    return "\n".join([introduction, "", *format_table(heads, rows), *notes])


def _rmse_with_valid(claims: Claims, name: str) -> str:
    """RMSE of a mosaic, with the part of the ice that it covers if that is published."""
    rmse = format_claim(claims, f"mosaic.{name}.rmse", "{:.1f}")
    if f"mosaic.{name}.valid" not in claims:
        return rmse
    return f"{rmse} (on {_valid_percent(claims, name)}\u00a0%)"


def cost_table(costs: Sequence[Mapping[str, Any]]) -> str:
    """Time, memory and disk space, one row per measured run."""
    heads = (
        "profile",
        "cores",
        "minutes",
        "processor minutes",
        "peak memory of a notebook",
        "disk",
    )
    rows = [
        (
            f"`{run['profile']}`" + (f" at {run['commit']}" if run["commit"] else ""),
            str(run["cores"]),
            f"{run['minutes']:.1f}",
            f"{run['processor_minutes']:.1f}",
            f"{run['memory']:.2f} GB",
            f"{run['disk']:.1f} GB",
        )
        for run in costs
    ]
    pairs = check_values("annual_pairs")
    notes = (
        "",
        "`full` reads a real archive and needs a GPU, or days on a CPU with `--train-on-cpu`. It "
        "has not been run end to end. `gdiv search GLACIER` estimates its scenes, pairs, data "
        "volume and time without reading pixels.",
        "",
        f"`full` keeps {pairs['least']} to {pairs['most']} of the paper's 170 pairs ([notebook "
        "02](../notebooks/02_from_scenes_to_pairs.ipynb) explains why). The profile `paper` "
        "keeps all of them, and follows [the paper in every step](results/paper.md): `gdiv run "
        "mer-de-glace --profile paper`. In the catalog, `pairing: {rule: paper}` pairs every scene "
        "of one season with every scene of the next for a glacier.",
    )
    return "\n".join([*format_table(heads, rows), *notes])
