"""The table of a pair of scenes."""

import pandas as pd


def make_pair_table(shift_x, shift_y):
    """Make the table of an annual pair of the scenes "a" and "b" with a given shift."""
    row = {"reference": "a", "secondary": "b", "days": 365.0, "years": 1.0}
    row |= {"reference_date": pd.Timestamp("2020-08-01"), "shift_x": shift_x}
    row |= {"secondary_date": pd.Timestamp("2021-08-01"), "shift_y": shift_y}
    return pd.DataFrame([row])
