"""Turn a text file, a workbook or a DataFrame into the same headings and numbered rows."""

import csv
import io
import re
import unicodedata
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd
import shapely

from gdiv.base.errors import InputError
from gdiv.base.files import decode_text
from gdiv.scenes.dates import plain_text

#: Separators of columns, in order of preference.
SEPARATORS = ",;\t| "
#: Number of rows with content among which the headings are searched.
HEADER_ROWS = 100
#: Limits on a table. Daily positions of 50 stakes over ten years take 180,000 rows.
MAX_ROWS = 200_000
MAX_COLUMNS = 256
MAX_BYTES = 50_000_000
#: Last row of a spreadsheet, up to which an export may have empty rows.
LAST_ROW = 2**20
#: Unit in a heading: in brackets, or at its end.
UNIT = re.compile(r"[(\[](.*)[)\]]|(?:,|[ _]in)?[ _]([cdkm]?m(?:[ _/].*|a|yr?|d)?|deg\w*|dd|utc)$")
#: For each column, patterns of its usual headings, best first and separated by spaces. They match
#: the letters and digits of a heading, in lower case. The first column identifies a row.
Headings = Mapping[str, str]
#: Number of a row, as in a spreadsheet, and its cells.
NumberedRow = tuple[int, list[Any]]


class Sheet(NamedTuple):
    """Headings of a table, and the rows below them that have content."""

    name: str
    header: list[str]
    rows: list[NumberedRow]
    separator: str = ""  # only in text
    has_letters: bool = True  # whether a spreadsheet would show the cells


def read_sheet(source: Path | pd.DataFrame, columns: Headings, name: str = "the table") -> Sheet:
    """Read a file, or a DataFrame with some `name`, from the row of its headings on.

    That row has the most headings of `columns`; it also selects the separator or the worksheet.
    """
    if isinstance(source, pd.DataFrame):
        if len(source) > MAX_ROWS:
            raise InputError(f"{name} has more than {MAX_ROWS:,} rows; keep those that you need")
        # The headings have the number 0, so that the rows count from 1.
        parts = {"": _with_content(_frame_rows(source), start=1 - source.columns.nlevels)}
        return _choose_part(parts, columns, name)._replace(has_letters=False)
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", module="openpyxl")  # of styles and extensions
            parts, is_text = _split_file(source)
            return _choose_part(parts, columns, source.name, is_text)
    except InputError:
        raise
    except Exception as error:  # openpyxl raises errors of many kinds
        raise InputError(
            f"{source.name} could not be read ({error}); save the table as CSV or xlsx"
        ) from None


def _frame_rows(frame: pd.DataFrame) -> Iterator[Sequence[Any]]:
    """Rows of a DataFrame as in its file: the headings, and then the named index and the cells."""
    levels = [name for name in frame.index.names if name is not None and name not in frame.columns]
    frame = pd.DataFrame(frame).reset_index(levels) if levels else pd.DataFrame(frame)
    headings = frame.columns.to_frame().astype(str).replace(r"^Unnamed: \d.*", "", regex=True)
    cells = frame.astype(object).where(frame.notna(), "")
    return chain(headings.to_numpy().T, cells.to_numpy())


def _split_file(path: Path) -> tuple[dict[str, Iterator[NumberedRow]], bool]:
    """Rows of each worksheet, or of a text for each separator; and whether the file is text."""
    if path.stat().st_size > MAX_BYTES:
        raise ValueError(f"it is larger than {MAX_BYTES // 10**6} MB")
    if not path.is_file():  # reading a pipe would block forever
        raise ValueError("it is not a regular file")
    content = path.read_bytes()

    # The content shows the format, since the suffix may be wrong.
    if content.startswith(b"\xd0\xcf\x11\xe0") or b"vnd.oasis" in content[:80]:
        raise ValueError("it is an xls or ods file, or has a password")
    if content.startswith(b"PK\x03\x04"):
        import openpyxl  # takes a moment, and most tables are text

        book = openpyxl.load_workbook(io.BytesIO(content), read_only=True, data_only=True)
        visible = [sheet for sheet in book.worksheets if sheet.sheet_state == "visible"]
        for sheet in visible:
            sheet.reset_dimensions()  # some programs write wrong ones
        return {sheet.title: _with_content(sheet.values) for sheet in visible}, False

    text = decode_text(content).replace("\0", "")
    text = re.sub(r"(?i)\A(\s*)sep=[^\r\n]*", r"\1", text)  # a line for Excel
    return {each: _with_content(_split_text(text, each)) for each in SEPARATORS}, True


def _split_text(text: str, separator: str) -> Iterator[list[str]]:
    lines = (line[0] for line in re.finditer(r"[^\r\n]*(\r\n?|\n|$)", text))
    return csv.reader(lines, delimiter=separator, skipinitialspace=True)


def _with_content(rows: Iterable[Sequence[Any]], start: int = 1) -> Iterator[NumberedRow]:
    """Number and cells of each row that has more than separators and rules."""
    for number, row in enumerate(rows, start):
        if number > LAST_ROW:
            raise ValueError(f"it has more than {LAST_ROW:,} lines")
        cells = list(row[:MAX_COLUMNS])
        if any(cell is not None and str(cell).strip("-=: \t\xa0\x1a") for cell in cells):
            yield number, cells


def _choose_part(
    parts: dict[str, Iterator[NumberedRow]], columns: Headings, name: str, is_text: bool = False
) -> Sheet:
    """Read the worksheet, or the text with the separator, that has the most headings."""
    # 1. Find the best of the first rows of each part.
    tops, counts, starts = {}, {}, {}
    for key, rows in parts.items():
        if top := [(number, _clean(row)) for number, row in islice(rows, HEADER_ROWS)]:
            found = [len(find_columns(list(map(str, row)), columns)) for _, row in top]
            counts[key] = max(found)
            tops[key] = top[found.index(counts[key]) :]
            starts[key] = tops[key][0][0] if is_text else 0
    if not tops:
        raise InputError(f"{name} could not be read (it is empty); add headings and rows")

    # 2. Among equals, the first worksheet wins, or the separator that finds the headings sooner.
    best = max(tops, key=lambda key: (counts[key], key != " ", -starts[key]))
    others = [key for key in tops if key != best and counts[key] > counts[best] / 2]
    if others and not is_text:
        message = f"the sheet {best} is read, but not {', '.join(others)}"
        warnings.warn(f"{name}: {message}; put all rows into one sheet", stacklevel=3)

    # 3. Read the remaining rows of that part.
    (_, header), *first_rows = tops[best]
    later_rows = list(islice(parts[best], MAX_ROWS + 1))
    if len(first_rows) + len(later_rows) > MAX_ROWS:
        raise InputError(f"{name} has more than {MAX_ROWS:,} rows; keep those that you need")
    first_rows += [(number, _clean(row)) for number, row in later_rows]
    return Sheet(name, list(map(str, header)), first_rows, best if is_text else "")


def _clean(row: list[Any]) -> list[Any]:
    """Remove invisible differences: text gets one line, single spaces and composed accents."""
    cells = []
    for cell in row:
        if not (pd.api.types.is_scalar(cell) or isinstance(cell, shapely.Geometry)):
            cell = str(cell)
        if isinstance(cell, str):
            visible = re.sub(r"[\x00-\x08\x0e-\x1b\u200b\ufeff]", "", cell)
            cell = unicodedata.normalize("NFC", " ".join(visible.split()))
        cells.append("" if cell is None else cell)
    return cells


def find_columns(header: list[str], columns: Headings) -> dict[str, list[int]]:
    """Find the places of the headings that fit each column best; its exact name wins a tie."""
    places: dict[str, list[int]] = {}
    whole = {place: plain_text(heading[:100]) for place, heading in enumerate(header)}
    # Brackets may hold part of the name, as in "x (end)", or a unit, as in "x (m)".
    for texts in (whole, {n: UNIT.sub("", text) for n, text in whole.items()}):
        taken = set(chain(*places.values()))
        keys = {n: re.sub(r"[\W_]", "", text) for n, text in texts.items() if n not in taken}
        for name, patterns in columns.items():
            for pattern in map(re.compile, patterns.split()):
                if found := [n for n, key in keys.items() if pattern.fullmatch(key)]:
                    places.setdefault(name, [n for n in found if header[n] == name] or found)
    return places


def unit_in(heading: str) -> str:
    """Return the unit in a heading, in lower case; empty if there is none."""
    match = UNIT.search(heading[:100].lower())
    return match[1] or match[2] or "" if match else ""
