"""What identifies the method of each notebook: a declared version, and the code of its cells.

The code of the package is not hashed, so an upgrade keeps every result whose numbers it does not
change.
"""

import ast
from typing import Any

from gdiv.twin.inputs import VERSION as TWIN_VERSION

__all__ = ["VERSIONS", "outline_code"]

#: Version of the method of each notebook. Raise it when a change in the package changes the
#: notebook's numbers; tests/study/test_steps.py fails until then. Later notebooks follow by
#: themselves.
VERSIONS = {
    "00": "1",
    "01": f"1.{TWIN_VERSION}",
    "02": "1",
    "03": "2",
    "04": "1",
    "05": "2",
    "06": "2",
    "07": "2",
    "08": "1",
    "09": "1",
    "10": "2",
    "11": "1",
}


def outline_code(source: str) -> Any:
    """Reduce the code of a cell to what it does.

    Parameters
    ----------
    source : str
        Code of a cell.

    Returns
    -------
    list or str
        Its syntax without comments, layout and the locations of gdiv's names, equal in all versions
        of Python. A cell with commands of IPython is returned unchanged.

    Examples
    --------
    >>> outline_code("x = f( 1 )  # one") == outline_code("from gdiv.a import f; x = f(1)")
    True
    >>> outline_code("x = f(1)") == outline_code("x = f(2)")
    False
    """
    try:
        statements = ast.parse(source).body
    except SyntaxError:
        return source
    return [_outline(each) for each in statements if not _imports_gdiv(each)]


def _imports_gdiv(statement: ast.stmt) -> bool:
    """Check whether a statement only imports names of gdiv, without renaming them."""
    return (
        isinstance(statement, ast.ImportFrom)
        and (statement.module or "").partition(".")[0] == "gdiv"
        and not any(name.asname for name in statement.names)
    )


def _outline(node: Any) -> Any:
    """Nested lists of a syntax tree, without the empty fields that new versions of Python add."""
    if isinstance(node, list):
        return [_outline(each) for each in node]
    if not isinstance(node, ast.AST):
        return repr(node)
    fields = [(name, value) for name, value in ast.iter_fields(node) if value not in (None, [])]
    return [type(node).__name__, {name: _outline(value) for name, value in fields}]
