"""Summarise the main results of a run in words, for the terminal."""

import pandas as pd

from gdiv.flow.matchers.registry import matcher_label
from gdiv.study.claims import Claims
from gdiv.wording import counted

__all__ = ["summarise_run"]

#: Scores of a mosaic by the last part of their key: both lines of the heading, and the format.
SCORES = {
    "valid": ("valid", "ice", "{:.0%}"),
    "rmse": ("RMSE", "(m/yr)", "{:.2f}"),
    "along": ("bias along", "flow (%)", "{:.1f}"),
    "covered": ("errors within", "1 sigma", "{:.0%}"),
    "nmad": ("NMAD of stable", "ground (m/yr)", "{:.2f}"),
}
#: Mosaics that are made only for comparison with the robust ones.
OTHER_MOSAICS = ("-mean", "-median")


def summarise_run(claims: Claims) -> str:
    """State the scenes, the speed and the scores of each matcher, as far as they are recorded.

    Parameters
    ----------
    claims : dict
        Claims of a run, from `gdiv.study.claims.read_claims`.

    Returns
    -------
    str
        A few sentences and a table; empty if no notebook has recorded a claim.

    Examples
    --------
    >>> summarise_run({"scenes.used": {"value": 18}, "scenes.found": {"value": 27}})
    'Scenes: 18 of 27 are usable.'
    """
    values = {key: claim["value"] for key, claim in claims.items()}
    lines = []
    if "scenes.used" in values:
        note = " They are synthetic, not satellite data." if "scenes.synthetic" in values else ""
        used, found = values["scenes.used"], values["scenes.found"]
        lines.append(f"Scenes: {used:.0f} of {found:.0f} are usable.{note}")
    if "mosaic.speed" in values:
        pairs = counted(values.get("pairs.validation", 0), "image pair")
        lines.append(f"Median speed of the ice: {values['mosaic.speed']:.1f} m/yr, from {pairs}.")
    if "product.error" in values:
        lines.append(f"Median stated error (1 sigma): {values['product.error']:.1f} m/yr.")
    if "mosaic.raft.rmse" in values:
        rmse, low, high = (values.get(f"mosaic.raft.rmse{end}") for end in ("", "_low", "_high"))
        interval = f" (95 % interval {low:.1f} to {high:.1f})" if low and high else ""
        lines.append(f"RMSE of RAFT hybrid against the true motion: {rmse:.1f} m/yr{interval}.")
    elif "mosaic.speed" in values:
        lines.append("The true motion is unknown, so treat the stated errors as lower bounds.")
    return "\n\n".join(filter(None, ["\n".join(lines), _format_scores(values)]))


def _format_scores(values: dict[str, float]) -> str:
    """Table with one row per matcher and one column per recorded score."""
    columns: dict[tuple[str, str], dict[str, str]] = {}
    for score, (heading, unit, number_format) in SCORES.items():
        for key, value in values.items():
            name = key.removeprefix("mosaic.").removesuffix(f".{score}")
            if key == f"mosaic.{name}.{score}" and not name.endswith(OTHER_MOSAICS):
                cell = number_format.format(value).replace("%", " %")
                columns.setdefault((heading, unit), {})[matcher_label(name)] = cell
    if not columns:
        return ""
    table = pd.DataFrame(columns).fillna("")
    return table.to_string(col_space=8)
