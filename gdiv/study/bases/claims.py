"""The numbers that the notebooks of a study record and state."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

import numpy as np
import pandas as pd

from gdiv.figures.method_names import method_label
from gdiv.study.bases.inputs import StudyInputs
from gdiv.study.claims import Claim, change_claims, find_claim, read_claims, row_claims
from gdiv.study.published import PLACEHOLDER, fill_in_claims
from gdiv.study.stored.workspace import log_access, wait_for_earlier

if TYPE_CHECKING:
    from IPython.display import Markdown


class StudyClaims(StudyInputs):
    """Recording and stating of claims."""

    def record(self, key: str, value: float, **words: str) -> None:
        """Record a declared claim in ``claims.json``.

        Parameters
        ----------
        key : str
            Key of the claim.
        value : float
            Value in the declared unit, stored with four significant digits. A non-finite value
            removes the claim.
        **words : str
            Words that complete the declared meaning.
        """
        self._record_all([(key, value, words)])

    def _record_all(self, claims: Iterable[tuple[str, float, dict[str, str]]]) -> None:
        recorded: dict[str, Claim | None] = {}
        for key, value, words in claims:
            claim = find_claim(key)
            if np.isfinite(value):
                meaning = claim.meaning.format(**words)
                rounded = float(f"{value:.4g}")
                recorded[key] = {"value": rounded, "unit": claim.unit, "meaning": meaning}
            else:
                recorded[key] = None
        past = read_claims(self.folder)
        is_new = any(past.get(key) != claim for key, claim in recorded.items())
        self._lineage.note_output(self.folder, is_new and self._lineage.is_by_hand)
        change_claims(self.folder, recorded)
        self._retire_page()

    def record_range(self, key: str, value: float, low: float, high: float) -> None:
        """Record a claim with the ends of its range, whose keys end in ``_low`` and ``_high``.

        Parameters
        ----------
        key : str
            Key of the claim.
        value, low, high : float
            Values in the declared unit, as in `record`.
        """
        for ending, number in {"": value, "_low": low, "_high": high}.items():
            self.record(key + ending, number)

    def record_rows(self, prefix: str, table: pd.DataFrame) -> None:
        """Record the declared claims of each row of a table.

        Parameters
        ----------
        prefix : str
            First part of the keys.
        table : pandas.DataFrame
            Values by row and column. Fractions are recorded as percentages if the unit is %.
        """
        claims = []
        for name, row in table.iterrows():
            label = str(name).replace(", ", "-").replace(" ", "-")  # one part of the key
            words = {"row": method_label(str(name))}
            for column, claim in row_claims(prefix).items():
                if column in table:
                    factor = 100 if claim.unit == "%" else 1
                    claims.append((f"{prefix}.{label}.{column}", factor * row[column], words))
        self._record_all(claims)

    def finding(self, text: str) -> "Markdown":
        """State a finding of this run in a notebook.

        Parameters
        ----------
        text : str
            Sentences with placeholders for claims, such as ``{joint.speed:.1f}``. A sentence is
            omitted if the run lacks one of its claims.

        Returns
        -------
        IPython.display.Markdown
            The text with the values of the claims.
        """
        from IPython.display import Markdown

        for key, _ in PLACEHOLDER.findall(text):
            log_access("read", f"claims/{key}")
            if key not in read_claims(self.folder):
                wait_for_earlier()
        return Markdown(fill_in_claims(text, read_claims(self.folder)))
