"""Errors that the user can fix, such as a misspelt name or a missing result."""

__all__ = ["FixableError"]


class FixableError(Exception):
    """An error whose message states the problem and the fix, so that no traceback is shown."""

    def _render_traceback_(self) -> list[str]:
        """Return the lines that IPython and Jupyter show instead of the traceback."""
        return [f"{type(self).__name__}: {self}"]
