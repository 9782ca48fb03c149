"""Keep users' text as text in CSV files, Markdown, figures and file names."""

import re
from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from gdiv.base.files import hash_parts

#: Place where a spreadsheet would begin a formula: at the start of a cell, or after a semicolon,
#: which separates cells in many languages. Apostrophes count, so that the escape can be reversed.
FORMULA = r"^{0}(?='*[\s=+@-])|(?<=;){0}(?='*[=+@-])"
#: Line breaks and other control characters, which are not valid in SVG.
CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]+")
#: Names that Windows reserves for devices.
DEVICES = re.compile(r"con|prn|aux|nul|com\d|lpt\d")
#: Maximum length of a name in bytes. File systems allow 255, and gdiv appends to names.
MAX_NAME = 120


def write_csv(table: pd.DataFrame, path: Path) -> None:
    """Write a table without its index; text that a spreadsheet would run gets an apostrophe."""
    path.write_bytes(encode_csv(table))


def encode_csv(table: pd.DataFrame) -> bytes:
    """Make the content of the file of `write_csv`."""
    return _replace_in_text(table, FORMULA.format(""), "'").to_csv(index=False).encode()


def read_csv(path: Path, text_columns: Sequence[str] = ()) -> pd.DataFrame:
    """Read a table from `write_csv`. Only empty cells are missing, so that NA can be a name.

    `text_columns` stay text even if they contain only numbers.
    """
    types = dict.fromkeys(text_columns, str)
    table = pd.read_csv(path, dtype=types, keep_default_na=False, na_values=[""])
    return _replace_in_text(table, FORMULA.format("'"), "")


def _replace_in_text(table: pd.DataFrame, pattern: str, replacement: str) -> pd.DataFrame:
    def replace(cell: object) -> object:
        return re.sub(pattern, replacement, cell) if isinstance(cell, str) else cell

    replaced = table.copy()
    for name, column in table.select_dtypes(["object", "string", "category"]).items():
        replaced[name] = pd.Series(map(replace, column), table.index, object)
    return replaced.rename(columns=replace)


def escape_figure(text: object) -> str:
    """Escape text to one line for Matplotlib, which reads mathematics between dollar signs."""
    return CONTROLS.sub(" ", str(text)).replace("$", r"\$")


def escape_file_name(text: str) -> str:
    """Reduce text to lower-case letters, digits and hyphens, which every file system accepts.

    A long or reserved name ends with a hash. Text without letters or digits gives an empty name.
    """
    name = re.sub(r"\W+", "-", text.lower()).strip("-")
    encoded = name.encode()
    if len(encoded) <= MAX_NAME and not DEVICES.fullmatch(name):
        return name
    return f"{encoded[:MAX_NAME].decode(errors='ignore')}-{hash_parts(encoded)[:8]}"


def key_of(name: str) -> str:
    """Turn a name into a key of the catalog: lower-case letters, digits and hyphens."""
    return escape_file_name(name) or "glacier"
