"""Claims: the quotable numbers of a run, their declarations, and the file ``claims.json``.

A ``*`` in a key stands for a row, such as a matcher; ``{row}`` in the meaning is its name.
"""

import json
import os
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple, TypeAlias, TypedDict

from gdiv.base.errors import StudyError
from gdiv.base.files import write_json
from gdiv.study.stored.run_record import CLAIMS, SHARED, read_run, write_shared
from gdiv.study.stored.workspace import JOURNAL


class Claim(TypedDict):
    """One quotable number."""

    value: float
    unit: str
    meaning: str


Claims: TypeAlias = dict[str, Claim]


class DeclaredClaim(NamedTuple):
    """One claim, or one per row where the key holds a ``*``."""

    key: str
    unit: str
    meaning: str


#: Key, unit and meaning of each claim.
_ROWS = (
    # 01, usable scenes
    ("scenes.found", "scenes", "found in the study's seasons"),
    ("scenes.used", "scenes", "that pass all checks"),
    ("scenes.synthetic", "1", "fraction of scenes that are synthetic: rendered, not acquired"),
    ("scenes.clear", "1", "median clear fraction of the glacier in the scenes used"),
    ("scenes.clear_low", "1", "lowest clear fraction of a scene used"),
    ("scenes.clear_high", "1", "highest clear fraction of a scene used"),
    # 02, from scenes to pairs
    ("pairs.train", "pairs", "for training"),
    ("pairs.validation", "pairs", "of the validation seasons"),
    ("pairs.further", "pairs", "of the other years that are measured"),
    ("pairs.years", "1", "number of years that have a velocity"),
    ("pairs.years_lost", "1", "number of years asked for that have no usable pair"),
    ("pairs.dropped", "pairs", "of the validation seasons that were dropped"),
    ("pairs.without_ground", "pairs", "of the validation seasons with too little stable ground"),
    ("pairs.shift", "px", "median absolute shift in x or y, whichever is larger"),
    ("pairs.before", "px", "median spread of the blocks before registration"),
    ("pairs.after", "px", "median spread of the pairs after registration"),
    ("pairs.after_low", "px", "lowest spread of a pair after registration"),
    ("pairs.after_high", "px", "highest spread of a pair after registration"),
    # 03, Horn-Schunck labels
    ("labels.error", "px", "mean error of Horn-Schunck labels against the truth, on ice"),
    ("labels.error_low", "px", "lowest mean error of the labels of a pair"),
    ("labels.error_high", "px", "highest mean error of the labels of a pair"),
    ("labels.along", "%", "bias of Horn-Schunck labels along the flow"),
    ("labels.bias", "px", "bias of Horn-Schunck pairs on stable ground (median)"),
    ("labels.stable_ground", "px", "spread of Horn-Schunck pairs on stable ground (NMAD)"),
    ("labels.back", "px", "mean forward-backward error of one pair, on ice"),
    ("labels.trusted", "1", "fraction of the glacier with a reliable label"),
    ("labels.motion", "px", "median displacement on the glacier, over pairs"),
    ("labels.*.error", "px", "mean error against the truth, every fourth pair: {row}"),
    # 04, training RAFT
    ("training.*.labels", "px", "{row}: distance to the labels, on test tiles"),
    ("training.*.truth", "px", "{row}: mean error against the truth, on test tiles"),
    ("training.*.truth_low", "px", "{row}: lowest mean error of a test tile"),
    ("training.*.truth_high", "px", "{row}: highest mean error of a test tile"),
    ("training.validation", "px", "final distance to the labels, on validation tiles"),
    (
        "training.figure_2",
        "m/yr",
        "RMS difference of network and label, three tiles (paper: 2.45)",
    ),
    # 05, velocity from every matcher
    ("pairs.*.error", "px", "{row}: mean error of a single pair against the truth, on ice"),
    ("pairs.*.error_low", "px", "{row}: lowest mean error of a pair"),
    ("pairs.*.error_high", "px", "{row}: highest mean error of a pair"),
    ("pairs.*.along", "%", "{row}: bias along the flow, single pairs"),
    ("pairs.*.bias", "px", "{row}: bias on stable ground (median), single pairs"),
    ("pairs.*.stable_ground", "px", "{row}: spread on stable ground, single pairs"),
    ("pairs.*.closure", "px", "{row}: closure of triplets of scenes"),
    ("motion.px_per_day", "px/day", "median speed of the ice, Horn-Schunck"),
    # 06, a year of motion
    ("mosaic.*.stakes", "m/yr", "{row}: mean absolute difference from the stakes"),
    ("mosaic.*.rmse", "m/yr", "{row}: root mean square error against truth, on ice"),
    ("mosaic.*.rmse_low", "m/yr", "{row}: lower end of its 95 % interval"),
    ("mosaic.*.rmse_high", "m/yr", "{row}: upper end of its 95 % interval"),
    ("mosaic.*.rmse_all", "m/yr", "{row}: RMSE on all ice, with no vector removed"),
    ("mosaic.*.rmse_all_low", "m/yr", "{row}: lower end of its 95 % interval"),
    ("mosaic.*.rmse_all_high", "m/yr", "{row}: upper end of its 95 % interval"),
    ("mosaic.*.valid_all", "1", "{row}: fraction of the ice in that RMSE"),
    ("mosaic.*.along_low", "%", "{row}: lower end of the 95 % interval of the bias"),
    ("mosaic.*.along_high", "%", "{row}: upper end of the 95 % interval of the bias"),
    ("mosaic.*.covered_low", "1", "{row}: lower end of the 95 % interval"),
    ("mosaic.*.covered_high", "1", "{row}: upper end of the 95 % interval"),
    ("mosaic.*.median", "m/yr", "{row}: median error against the truth, on ice"),
    ("mosaic.*.along", "%", "{row}: bias along the flow (negative: motion lost)"),
    ("mosaic.*.valid", "1", "{row}: fraction of the ice that has a value"),
    ("mosaic.*.nmad", "m/yr", "{row}: spread on stable ground"),
    ("mosaic.*.glaft", "m/yr", "{row}: GLAFT's measure of stable ground, two sigma"),
    (
        "mosaic.*.covered",
        "1",
        "{row}: true errors within the stated sigma (0.68 if well calibrated)",
    ),
    ("mosaic.speed", "m/yr", "median speed on the glacier, RAFT hybrid mosaic"),
    ("mosaic.px_per_day", "px/day", "median speed on the glacier in pixels per day"),
    ("mosaic.correlation_length", "m", "correlation length of the errors on ice"),
    ("mosaic.mean_error", "m/yr", "error of the mean speed, RAFT hybrid mosaic"),
    (
        "mosaic.mean_error_systematic",
        "m/yr",
        "systematic part of the error of the mean speed, RAFT hybrid mosaic",
    ),
    (
        "mosaic.season_change",
        "%",
        "change of speed from the other season pair, RAFT hybrid against DIS",
    ),
    (
        "mosaic.pair_coverage",
        "1",
        "fraction of true errors of single pairs within one stated sigma, RAFT hybrid",
    ),
    (
        "mosaic.block_ratio",
        "1",
        "ratio of true to stated error of means over 400 to 1200 m blocks, RAFT hybrid mosaic",
    ),
    ("series.smooth", "1", "regularisation weight of the series, chosen by cross-validation"),
    ("series.closure", "m/yr", "median residual of pairs from the series, on ice"),
    ("stakes.*.sites", "1", "{row}: number of stakes in the measured years"),
    ("stakes.*.surveys", "1", "{row}: number of their surveys in these years"),
    ("stakes.*.compared", "1", "{row}: number of surveys with a velocity"),
    ("stakes.*.within", "1", "{row}: number of speeds within one stated sigma"),
    *(
        (f"stakes.*.{name}{end}", unit, f"{{row}}: {part}{meaning}")
        for name, unit, meaning in (
            ("misfit", "m/yr", "mean absolute difference from the surveyed speeds"),
            ("vector_misfit", "m/yr", "mean length of the difference from the surveyed vectors"),
            ("speed_bias", "%", "bias of the speed at the stakes"),
        )
        for end, part in (
            ("", ""),
            ("_low", "lower end of the 95 % interval of the "),
            ("_high", "upper end of the 95 % interval of the "),
        )
    ),
    # 07, maps and products
    ("product.pairs", "pairs", "in the exported mosaic"),
    ("product.valid", "1", "fraction of the ice that has a velocity in the product"),
    ("product.unregistered", "1", "fraction of vectors on ice from an unregistered pair"),
    ("product.other_orbit", "1", "fraction of vectors on ice from two orbits"),
    ("product.uncertain", "1", "fraction of vectors on ice flagged as uncertain"),
    ("product.stationary", "1", "fraction of vectors on ice that seem still"),
    ("product.filled", "1", "fraction of vectors on ice that come from a prior"),
    ("product.unknown_orbits", "scenes", "of the product whose orbit is unknown"),
    ("product.error", "m/yr", "median stated error of the exported speed on ice"),
    ("product.error_low", "m/yr", "5th percentile of the stated error on ice"),
    ("product.error_high", "m/yr", "95th percentile of the stated error on ice"),
    ("product.gcos_goal", "1", "fraction of vectors on ice with two sigma of at most 10 m/yr"),
    (
        "product.gcos_threshold",
        "1",
        "fraction of vectors on ice with two sigma of at most 100 m/yr",
    ),
    # 08, effect of the choices
    ("choices.one_pair", "m/yr", "RAFT hybrid, a single pair: RMS difference from {against}"),
    (
        "choices.all_pairs",
        "m/yr",
        "RAFT hybrid, all pairs ({count}): RMS difference from {against}",
    ),
    ("choices.default", "m/yr", "RAFT hybrid mosaic, default: RMS difference from {against}"),
    (
        "choices.unregistered",
        "m/yr",
        "RAFT hybrid mosaic, shifts not subtracted: RMS difference from {against}",
    ),
    ("choices.registration", "m/yr", "reduction of the RMSE by registration"),
    ("choices.registration_low", "m/yr", "lower end of its 95 % interval"),
    ("choices.registration_high", "m/yr", "upper end of its 95 % interval"),
    # 11, the whole stack
    ("stack.rmse", "m/yr", "stack: root mean square error against truth, on all ice"),
    ("stack.rmse_low", "m/yr", "stack: lower end of its 95 % interval"),
    ("stack.rmse_high", "m/yr", "stack: upper end of its 95 % interval"),
    ("stack.covered", "1", "stack: true errors within the stated sigma"),
    ("stack.nmad", "m/yr", "stack: spread on stable ground"),
    ("stack.stakes", "m/yr", "stack: mean absolute difference from the stakes"),
    ("stack.speed", "m/yr", "stack: median speed on the glacier"),
    ("stack.better", "1", "1 if the product of the stack is the one to use, else 0"),
)
DECLARED = tuple(DeclaredClaim(*row) for row in _ROWS)


def find_claim(key: str) -> DeclaredClaim:
    """Look up the declaration of a claim; a ``*`` matches a single part of the key."""
    for claim in DECLARED:
        if fnmatchcase(key, claim.key) and key.count(".") == claim.key.count("."):
            return claim
    raise StudyError(f"no claim {key!r} is declared in gdiv/study/claims.py")


def row_claims(prefix: str) -> dict[str, DeclaredClaim]:
    """Collect the declarations ``PREFIX.*.COLUMN`` by their column."""
    return {
        claim.key.rpartition(".")[2]: claim
        for claim in DECLARED
        if claim.key.startswith(f"{prefix}.*.")
    }


def read_claims(folder: Path) -> Claims:
    """Read the claims of a run, if it has any; raise a StudyError if their file is damaged."""
    file = folder / CLAIMS
    if not file.exists():
        return {}
    try:
        return json.loads(file.read_text(encoding="utf-8"))
    except ValueError as error:
        raise StudyError(
            f"{file} is damaged ({error}); repeat the command that made it. If that fails too, "
            f"remove it and run.json in the same folder"
        ) from None


def write_claims(folder: Path, claims: Claims) -> None:
    """Write all claims of a run."""
    claims = dict(sorted(claims.items()))
    if JOURNAL in os.environ:  # the run adopts them when the notebook has succeeded
        write_json(folder / CLAIMS, claims)
    else:
        write_shared(folder, CLAIMS, claims)


def forget_claims(folder: Path, keys: Iterable[str]) -> None:
    """Remove the claims of a notebook before it runs, since it may no longer record them."""
    claims = read_claims(folder)
    if claims:
        forgotten = set(keys)
        write_claims(folder, {key: claim for key, claim in claims.items() if key not in forgotten})


def adopt_claims(folder: Path) -> list[str]:
    """Add the claims of a notebook that has just succeeded to the record; return the new keys."""
    claims = read_claims(folder)
    before = read_run(folder).get(SHARED, {}).get(CLAIMS, {})
    write_shared(folder, CLAIMS, claims)
    return sorted(claims.keys() - before.keys())
