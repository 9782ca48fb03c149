"""The paper in a study: the rows of its method, and its printed numbers.

*Deep Glacier Image Velocimetry* (Tlhomole, Piggott and Hughes, 2023) maps the real Mer de Glace.
"""

import pandas as pd

__all__ = ["CHAIN", "STAKES", "paper_stakes", "with_chain_on_all_ice"]

#: Names under which a study stores and scores the solver and the network of the paper's method.
CHAIN = ("paper-horn-schunck", "paper-raft")
#: Printed speed at three stakes from September 2020 to September 2021, m/yr. The paper does not
#: state their positions.
STAKES = pd.DataFrame(
    {
        "measured": [40.43, 31.46, 31.28],
        "horn-schunck": [35.93, 31.94, 31.14],
        "raft": [29.97, 25.09, 25.05],
    },
    index=["stake 1", "stake 3", "stake 4"],
)


def paper_stakes() -> pd.DataFrame:
    """List the speeds of the paper in the form of a study's table ``stakes``.

    Returns
    -------
    pandas.DataFrame
        One row per stake and method: ``name``, ``matcher``, and the ``measured`` and ``estimated``
        speed in m/yr. ``error`` is NaN, because the paper states none.

    Examples
    --------
    >>> paper_stakes().values[-1].tolist()
    ['stake 4', 31.28, 'RAFT of the paper', 25.05, nan]
    """
    labels = {"horn-schunck": "Horn-Schunck of the paper", "raft": "RAFT of the paper"}
    speeds = STAKES.rename(columns=labels).reset_index(names="name")
    table = speeds.melt(["name", "measured"], var_name="matcher", value_name="estimated")
    return table.assign(error=float("nan"))


def with_chain_on_all_ice(checks: pd.DataFrame) -> pd.DataFrame:
    """Give the paper's method its scores on all ice: its own, since it removes no vector.

    Parameters
    ----------
    checks : pandas.DataFrame
        Scores by mosaic, with those of `gdiv.velocity.comparison.score_all_ice` for the matchers.

    Returns
    -------
    pandas.DataFrame
        The table with these columns filled for `CHAIN`, if the truth is known.
    """
    own = checks.loc[list(CHAIN)]
    columns = [name for name in checks if "_all" in name]
    return checks.fillna({name: own[name.replace("_all", "")] for name in columns})
