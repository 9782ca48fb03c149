"""Let every path of a user begin with ``~``, since no shell expands it in a cell or in a file."""

import os
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any, ParamSpec, TypeVar

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")


def expand_home(value: Any) -> Any:
    """Expand a path or a text, also as a value of a dictionary; anything else stays as it is."""
    if isinstance(value, str | Path):
        # Unlike the method of Path, this keeps URLs, and names such as ~$stakes.xlsx.
        expanded = os.path.expanduser(value)  # noqa: PTH111
        return Path(expanded) if isinstance(value, Path) else expanded
    if type(value) is dict:
        return {key: expand_home(each) for key, each in value.items()}
    return value


def expanding_home(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Expand all arguments of a public function that takes paths."""

    @wraps(function)
    def call(*arguments: Arguments.args, **keywords: Arguments.kwargs) -> Result:
        return function(*map(expand_home, arguments), **expand_home(keywords))

    return call
