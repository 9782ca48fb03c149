"""Find the column names and the rows of a table in a text file or an Excel workbook."""

import csv
import io
import re
import unicodedata
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path

from gdiv.errors import FixableError
from gdiv.files import read_text

__all__ = ["Rows", "TableError", "clean_cell", "read_rows"]

#: Separators of columns, in order of preference.
SEPARATORS = ",;\t| "
#: Number of rows with content among which the column names are searched.
HEADER_ROWS = 100
#: Limits on a table. Daily positions of 50 stakes over ten years take 180,000 rows.
MAX_ROWS = 200_000
MAX_COLUMNS = 256
MAX_BYTES = 50_000_000

#: Cells of each row with content, by the number of the row in a spreadsheet.
Rows = dict[int, list[object]]


class TableError(FixableError, ValueError):
    """A table cannot be used; the message names the cell and the fix."""


def read_rows(path: Path, score: Callable[[list[object]], int]) -> tuple[Rows, str]:
    """Read the rows of a table, beginning with its column names.

    Parameters
    ----------
    path : Path
        Text file in any encoding that `gdiv.files.read_text` reads, or a workbook (``.xlsx``).
    score : callable
        Number of column names in a row. It selects the row of names, the separator and the sheet.

    Returns
    -------
    rows : dict
        Cells by number of the row. Cells are text, or the numbers and dates of a workbook.
    separator : str
        Separator of the columns; empty for a workbook.

    Raises
    ------
    TableError
        If the file cannot be read, is empty or is too large.
    """
    try:
        if path.stat().st_size > MAX_BYTES:
            raise ValueError(f"it is larger than {MAX_BYTES // 10**6} MB")
        is_workbook = path.is_file() and _is_workbook(path)
        sheets = _read_workbook(path) if is_workbook else _split_text(read_text(path))
        tops = {name: dict(islice(rows, HEADER_ROWS)) for name, rows in sheets.items()}
        headers = {
            name: max((score(row), -number) for number, row in top.items())
            for name, top in tops.items()
            if top
        }
        if not headers:
            raise ValueError("it is empty")
        # Among equals, the first sheet wins, or the separator that finds the names sooner.
        rank = {
            name: (n, name != " ", 0 if is_workbook else up) for name, (n, up) in headers.items()
        }
        best = max(rank, key=rank.__getitem__)
        rows = tops[best] | dict(islice(sheets[best], MAX_ROWS))
        if len(rows) > MAX_ROWS:
            raise ValueError(f"it has more than {MAX_ROWS:,} rows")
    except Exception as error:  # openpyxl raises errors of many kinds
        raise TableError(
            f"{path.name} could not be read ({error}); save the table as CSV or xlsx"
        ) from None
    count, header = headers[best]
    others = [name for name in headers if name != best and headers[name][0] > count / 2]
    if is_workbook and others:
        warnings.warn(
            f"{path.name}: the sheet {best} is read, but not {', '.join(others)}; put all rows "
            f"into one sheet",
            stacklevel=2,
        )
    return {n: row for n, row in rows.items() if n >= -header}, "" if is_workbook else best


def clean_cell(cell: object) -> object:
    """Remove the invisible differences between cells.

    Parameters
    ----------
    cell : object
        Content of a cell.

    Returns
    -------
    object
        Text on one line with single spaces and composed accents; other values unchanged.
    """
    if not isinstance(cell, str):
        return "" if cell is None else cell
    visible = re.sub(r"[\x00-\x08\x0e-\x1b\u200b\ufeff]", "", cell)
    return unicodedata.normalize("NFC", " ".join(visible.split()))


def _is_workbook(path: Path) -> bool:
    """Check the content, since the suffix of a file may be wrong."""
    with path.open("rb") as file:
        start = file.read(80)
    if start.startswith(b"\xd0\xcf\x11\xe0") or b"vnd.oasis" in start:
        raise ValueError("it is an xls or ods file, or has a password")
    return start.startswith(b"PK\x03\x04")


def _read_workbook(path: Path) -> dict[str, Iterator[tuple[int, list[object]]]]:
    """Rows of each visible sheet, with the values of formulas."""
    import openpyxl  # takes a moment, and most tables are text

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # of styles and extensions that it does not support
        book = openpyxl.load_workbook(io.BytesIO(path.read_bytes()), read_only=True, data_only=True)
        sheets = {}
        for sheet in book.worksheets:
            if sheet.sheet_state == "visible":
                sheet.reset_dimensions()  # some programs write wrong ones
                rows = _with_content(row[:MAX_COLUMNS] for row in sheet.values)
                sheets[sheet.title] = iter(list(islice(rows, MAX_ROWS + 1)))
    return dict(sheets)


def _split_text(text: str) -> dict[str, Iterator[tuple[int, list[object]]]]:
    """Rows of a text for each separator."""
    # UTF-16 without a byte order mark has a zero beside each letter.
    text = re.sub(r"\r\n?", "\n", text.replace("\0", ""))
    text = re.sub(r"\A(\s*)sep=.*", r"\1", text, flags=re.IGNORECASE)  # a line for Excel
    return {
        separator: _with_content(
            csv.reader(io.StringIO(text), delimiter=separator, skipinitialspace=True)
        )
        for separator in SEPARATORS
    }


def _with_content(rows: Iterable[Sequence[object]]) -> Iterator[tuple[int, list[object]]]:
    """Number and cells of each row that has more than separators and rules."""
    for number, row in enumerate(rows, 1):
        cells = [clean_cell(cell) for cell in row]
        if any(str(cell).strip("-=:") for cell in cells):
            yield number, cells
