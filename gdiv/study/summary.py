"""Summarise a run in words from its claims, and state whether the stakes contradict its map."""

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pandas as pd
from scipy.special import bdtr

from gdiv.base.errors import counted
from gdiv.base.files import ZARR_ROOT
from gdiv.base.methods import method_label
from gdiv.study.claims import Claims, read_claims
from gdiv.study.stored.results import result_path
from gdiv.velocity.flags import DOUBTS, describe_doubts

#: Scores of a mosaic by the last part of their key: both lines of the heading, and the format.
SCORES = {
    "valid": ("valid", "ice", "{:.0%}"),
    "rmse": ("RMSE", "(m/yr)", "{:.2f}"),
    "rmse_all": ("RMSE of all", "ice (m/yr)", "{:.2f}"),
    "along": ("bias along", "flow (%)", "{:.1f}"),
    "covered": ("errors within", "1 sigma", "{:.0%}"),
    "nmad": ("NMAD of stable", "ground (m/yr)", "{:.2f}"),
}
STAKE_SCORES = {
    "surveys": ("all", "surveys", "{:.0f}"),
    "compared": ("surveys with", "a velocity", "{:.0f}"),
    "misfit": ("speed error", "(m/yr)", "{:.1f}"),
    "vector_misfit": ("vector error", "(m/yr)", "{:.1f}"),
    "speed_bias": ("bias", "(%)", "{:+z.0f}"),
    "within": ("within", "1 sigma", "{:.0f}"),
}
MEAN_SCORES = {
    "rmse": ("RMSE", "(m/yr)", "{:.1f}"),
    "at_stakes": ("error at stakes", "(m/yr)", "{:.1f}"),
    "tongue": ("lower", "sites", "{:.1f}"),
    "firn": ("upper", "sites", "{:.1f}"),
    "test": ("test", "sites", "{:.1f}"),
    "unflagged": ("ice without", "a flag", "{:.0%}"),
}
#: Those of the validation year, which are all that a study of release 0.6.0 has.
RECIPE_SCORES = {
    "rmse": ("RMSE", "(m/yr)", "{:.1f}"),
    "misfit": ("speed error at", "stakes (m/yr)", "{:.1f}"),
    "vector_misfit": ("vector error", "(m/yr)", "{:.1f}"),
    "unflagged": ("ice without", "a flag", "{:.0%}"),
}
#: Mosaics that are made only for comparison with the robust ones.
OTHER_MOSAICS = ("-mean", "-median", "-unfiltered", "zero", "paper-horn-schunck")
#: First rows of each table: the recommended method, and that of the paper.
LEADING = ("stack", "paper-raft")
#: Rows of a run without other matchers, in the order of its notebooks.
RECIPES = ("zero", "paper-horn-schunck", "paper-raft", "joint-labels", "joint-raft", "stack")
#: Share of doubted vectors that needs no line where the table has the true errors.
MINOR = 0.05
#: Share of the ice on which two maps must disagree for a note: twice that of chance.
DISPUTED = 0.01
#: Sentences share a line up to this number of characters.
WIDTH = 88
#: Fraction of normal errors within one sigma.
COVERAGE = 0.68
#: Probability of so few speeds within one sigma below which the stated errors count as refuted.
SIGNIFICANCE = 0.05


def summarise_run(claims: Claims) -> str:
    """State the scenes and the scores of each method, as far as they are recorded."""
    values = {key: claim["value"] for key, claim in claims.items()}
    if "joint.speed" in values and "motion.speed" not in values and "mosaic.speed" not in values:
        return _summarise_recipes(values)
    sentences = [*_describe_data(values), *_describe_stack(values), *_describe_chain(values)]
    sentences += _describe_velocity(values)
    of_stack = {f"mosaic.{key}": value for key, value in values.items() if key.startswith("stack.")}
    if "mosaic.raft.valid" not in values:  # no other row would have this column
        of_stack.pop("mosaic.stack.valid", None)
    tables = [_format_scores(values | of_stack, "mosaic", SCORES)]
    if "mosaic.raft.rmse" not in values:  # the truth is a far better check than a few stakes
        sentences += describe_stakes(claims, "raft")
        tables.append(_format_scores(values, "stakes", STAKE_SCORES))
    lines: list[str] = []
    for sentence in sentences:
        fits = lines and len(lines[-1]) + len(sentence) < WIDTH
        lines.append(f"{lines.pop()} {sentence}" if fits else sentence)
    return "\n\n".join(filter(None, ["\n".join(lines), *tables]))


def list_warnings(folder: Path) -> list[str]:
    """List the verdicts and the notes of the two final maps of a run, and their dispute."""
    maps_of: dict[str, list[str]] = {}
    for name, label in {"mosaic-joint-raft": "the joint RAFT", "stack": "the stack"}.items():
        with suppress(OSError, ValueError):  # the run may lack that map
            metadata = json.loads((result_path(folder, name) / ZARR_ROOT).read_bytes())
            for key in ("verdict", "notes"):
                for text in metadata["attributes"].get(key, "").splitlines():
                    maps_of.setdefault(text, []).append(label)
    notes = [f"note on {' and '.join(maps)}: {text}" for text, maps in maps_of.items()]
    values = {key: claim["value"] for key, claim in read_claims(folder).items()}
    if values.get("pairs.unsuited"):
        notes.append(
            "note on the paper's recipe: its seasons have no suitable pair, so it has the best "
            "there are; notebook 02 names them"
        )
    if dispute := describe_dispute(values.get("stack.disputed", 0)):
        notes.append(f"note on both maps: {dispute}; notebook 11 shows where")
    return notes


def describe_dispute(share: float) -> str:
    """State the share of their trusted ice on which the final maps disagree, unless it is tiny."""
    if not share >= DISPUTED:
        return ""
    return (
        f"the stack and the joint RAFT differ by more than their errors on {100 * share:.0f} % of "
        "the ice that both trust, so at least one of them is wrong there"
    )


def _summarise_recipes(values: dict[str, float]) -> str:
    """Summarise a run without other matchers."""
    lines = list(_describe_data(values))[:1]
    if not values["joint.unflagged"]:
        lines.append("WARNING: the joint RAFT confirms no motion; notebook 05 gives the reason.")
    table = _format_scores(values, "means", MEAN_SCORES, RECIPES, ())
    table = table or _format_scores(values, "recipes", RECIPE_SCORES, RECIPES, ())
    return "\n".join([*lines, "", table]).strip()


def _describe_data(values: dict[str, float]) -> Iterator[str]:
    if "scenes.used" in values:
        note = " They are synthetic, not satellite data." if "scenes.synthetic" in values else ""
        used, found = values["scenes.used"], values["scenes.found"]
        joint = values.get("joint.scenes", used)
        more = f" (joint recipe: {joint:.0f})" if joint != used else ""
        yield f"Scenes: {used:.0f} of {found:.0f} are usable{more}.{note}"
    if "pairs.validation" in values:
        dropped = values.get("pairs.dropped")
        note = f" Dropped pairs: {dropped:.0f}; notebook 02 gives the reasons." if dropped else ""
        yield f"Each mosaic is from {counted(values['pairs.validation'], 'image pair')}.{note}"
    if count := values.get("pairs.further"):
        years = counted(values["pairs.years"] - 1, "further year")
        yield f"Also measured: {years}, from {counted(count, 'pair')}."
    if count := values.get("pairs.years_lost"):
        yield f"No usable pair for {counted(count, 'year')}; notebook 02 gives the reasons."
    if count := values.get("pairs.without_ground"):
        yield (
            f"Too little stable ground in {counted(count, 'pair')}: a shift between the scenes "
            "may appear as motion."
        )


def _describe_velocity(values: dict[str, float]) -> Iterator[str]:
    if "mosaic.speed" not in values:
        return
    has_truth = "mosaic.raft.rmse" in values  # the table then has the coverage and the true errors
    if "product.error" in values and "product.valid" in values and not has_truth:
        yield (
            f"RAFT hybrid covers {100 * values['product.valid']:.0f} % of the ice, with a median "
            f"stated error (1 sigma) of {values['product.error']:.1f} m/yr."
        )
    shares = {name: round(values.get(f"product.{name}", 0), 2) for name in DOUBTS}
    is_minor = has_truth and sum(shares.values()) < MINOR
    if not is_minor and (doubts := describe_doubts(shares)):
        yield f"Vectors in doubt: {', '.join(doubts.values())}."
    if count := values.get("product.unknown_orbits"):
        yield f"Unknown orbit of {counted(count, 'scene')}: pairs from two orbits are not flagged."
    if has_truth:
        rmse, low, high = (values.get(f"mosaic.raft.rmse{end}") for end in ("", "_low", "_high"))
        interval = f" (95 % interval {low:.1f} to {high:.1f})" if low and high else ""
        yield f"RMSE of RAFT hybrid against the true motion: {rmse:.1f} m/yr{interval}."
    else:
        yield "The true motion is unknown, so treat the stated errors as lower bounds."
        if "scenes.synthetic" not in values:
            yield (
                "On snow and firn, moving ice can appear to stand still, with a small stated error "
                "(docs/trust.md)."
            )


def _describe_chain(values: dict[str, float]) -> Iterator[str]:
    misfit = values.get("means.paper-raft.at_stakes", values.get("mosaic.paper-raft.stakes"))
    if misfit and "mosaic.paper-raft.rmse" not in values:
        yield f"The paper's RAFT differs from the stakes by {misfit:.1f} m/yr."
    if rmse := values.get("recipes.joint-raft.rmse"):
        yield f"The joint RAFT has RMSE {rmse:.1f} m/yr."
    elif misfit := values.get(
        "means.joint-raft.at_stakes", values.get("recipes.joint-raft.misfit")
    ):
        yield f"The joint RAFT differs by {misfit:.1f} m/yr."


def _describe_stack(values: dict[str, float]) -> Iterator[str]:
    if rmse := values.get("stack.rmse"):
        yield f"The stack has RMSE {rmse:.1f} m/yr."
    elif misfit := values.get("means.stack.at_stakes", values.get("stack.stakes")):
        yield f"The stack differs from the stakes by {misfit:.1f} m/yr."


def _format_scores(
    values: dict[str, float],
    kind: str,
    scores: dict[str, tuple[str, str, str]],
    leading: tuple[str, ...] = LEADING,
    omitted: tuple[str, ...] = OTHER_MOSAICS,
) -> str:
    columns: dict[tuple[str, str], dict[str, str]] = {}
    for score, (heading, unit, number_format) in scores.items():
        for key, value in values.items():
            name = key.removeprefix(f"{kind}.").removesuffix(f".{score}")
            if key == f"{kind}.{name}.{score}" and not name.endswith(omitted):
                cell = number_format.format(value).replace("%", " %")
                columns.setdefault((heading, unit), {})[name] = cell
    if not columns:
        return ""
    table = pd.DataFrame(columns).fillna("")
    first = [name for name in leading if name in table.index]
    return table.loc[[*first, *table.index.drop(first)]].rename(index=method_label).to_string()


def describe_stakes(claims: Claims, matcher: str) -> Iterator[str]:
    """Describe the agreement of one matcher with the stakes, if any, in sentences."""
    prefix = f"stakes.{matcher}."
    scores = {
        key.removeprefix(prefix): claim["value"]
        for key, claim in claims.items()
        if key.startswith(prefix)
    }
    if not scores.get("surveys"):
        return
    compared, within = int(scores["compared"]), int(scores.get("within", 0))
    yield (
        f"At {counted(scores['sites'], 'stake')}, {method_label(matcher)} has a velocity for "
        f"{compared} of {counted(scores['surveys'], 'survey')}."
    )
    if not compared:
        yield "WARNING: no stake confirms this map."
        return
    bias = f" (bias {scores['speed_bias']:+z.0f} %)" if "speed_bias" in scores else ""
    yield (
        f"Its speeds differ by {scores['misfit']:.1f} m/yr on average{bias}, and {within} of "
        f"{compared} lie within one stated sigma."
    )
    if bdtr(within, compared, COVERAGE) < SIGNIFICANCE:
        yield "WARNING: the stakes contradict this map. Its errors are larger than it states."
