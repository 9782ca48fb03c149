"""Estimate the time that the remaining notebooks of a run will take."""

from collections.abc import Iterable

__all__ = ["TimeLeft"]

#: Seconds per notebook, from the demo on two cores; only their ratios are used.
USUAL_SECONDS = {
    "00": 5, "01": 60, "02": 22, "03": 109, "04": 150, "05": 325, "06": 155, "07": 30, "08": 20,
    "09": 9, "10": 13, "11": 45,
}  # fmt: skip
#: Seconds assumed for any other notebook.
OTHER_SECONDS = 10
#: Usual seconds of finished notebooks below which no time is estimated: most of it is imports.
MIN_SECONDS = 30


class TimeLeft:
    """Time spent on the finished notebooks of a run, and left for the others.

    Parameters
    ----------
    numbers : iterable of str
        Numbers of the notebooks to run.

    Examples
    --------
    >>> time_left = TimeLeft(["01", "02", "03"])
    >>> time_left.finish("01", 70.0)
    'about 3 min left'
    >>> time_left.finish("02", 20.0), time_left.finish("03", 90.0)
    ('about 2 min left', '')
    """

    def __init__(self, numbers: Iterable[str]) -> None:
        self._waiting = dict.fromkeys(numbers)
        self._spent: dict[str, float] = {}
        self._apart: dict[str, float | None] = {}

    def set_apart(self, number: str, seconds: float | None) -> None:
        """Give a notebook a time of its own, which does not follow the pace of the others.

        Parameters
        ----------
        number : str
            Number of the notebook.
        seconds : float or None
            Its estimated time. If None, no time left is stated until it has finished.
        """
        self._apart[number] = seconds

    def skip(self, number: str) -> None:
        """Count a notebook that is up to date as finished.

        Parameters
        ----------
        number : str
            Number of the notebook.
        """
        self._waiting.pop(number, None)

    def finish(self, number: str, seconds: float) -> str:
        """Count a notebook as finished, and estimate the time left.

        Parameters
        ----------
        number : str
            Number of the notebook.
        seconds : float
            Seconds it took.

        Returns
        -------
        str
            Time left at the pace of the notebooks so far, in words; empty after the last notebook,
            and as long as the pace is not known.
        """
        self.skip(number)
        if number not in self._apart:
            self._spent[number] = seconds
        own = [time for other, time in self._apart.items() if other in self._waiting]
        if not self._waiting or None in own or _usual(self._spent) < MIN_SECONDS:
            return ""
        pace = sum(self._spent.values()) / _usual(self._spent)
        left = pace * _usual(self._waiting.keys() - self._apart) + sum(filter(None, own))
        if left >= 3 * 3600:
            return f"about {left / 3600:.0f} h left"
        return "under a minute left" if left < 60 else f"about {left / 60:.0f} min left"


def _usual(numbers: Iterable[str]) -> int:
    """Seconds that some notebooks usually take."""
    return sum(USUAL_SECONDS.get(number, OTHER_SECONDS) for number in numbers)
