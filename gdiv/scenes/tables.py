"""Read tables that were typed by hand or saved by a spreadsheet, as text or xlsx, cell by cell."""

import csv
import io
import math
import re
import unicodedata
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from string import ascii_uppercase
from typing import Any

import pandas as pd

from gdiv.base.errors import FixableError, listed
from gdiv.base.files import read_text
from gdiv.scenes.dates import DateError, day_comes_first, parse_date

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
#: Cells that stand for a missing number or date.
MISSING = re.compile(r"[-–—−?./]*|#?n[./]? ?[ad]\.?|nan|nat|null|none|k\. ?a\.|lost|-9999+(\.0*)?")
#: A number with marks between its digits, and the text after it.
NUMBER = re.compile(r"([+-]?[.,]?\d(?:[\d.,]|['’ ]\d{3}(?!\d))*(?:e[+-]?\d+)?) ?(.*)")
#: A number whose only mark may separate decimals or thousands.
EITHER_MARK = re.compile(r"[+-]?[1-9]\d{0,2}([.,])\d{3}")
#: A number with points or commas between thousands.
GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}([.,])\d{3}(?:\1\d{3})*(?:(?!\1)[.,]\d*)?")
#: First cell of a row that summarises the others.
TOTAL = re.compile(
    r"(grand |sub)?totale?s?|sum(me|s)?|sommes?|gesamt\w*|mean|average|avg|median|mittelwert"
    r"|durchschnitt|moyenne|std|min|max"
)
#: Unit in a heading: in brackets, or at its end.
UNIT = re.compile(r"[(\[](.*)[)\]]|(?:,|[ _]in)?[ _]([cdkm]?m(?:[ _/].*|a|yr?|d)?|deg\w*|dd|utc)$")
#: Cell in a row of units below the column names.
UNIT_CELL = re.compile(r"[(\[].*[)\]]|[cdkm]?m([ /].*)?|°.?|deg\w*|y{4}.*|dd\W.*|-|units?")


class TableError(FixableError, ValueError):
    """A table cannot be used; the message names the cell and the fix."""


@dataclass
class Table:
    """Cells of a table, and their places for messages."""

    name: str
    #: Cells as they were written, by number of the row; empty text for an empty cell.
    cells: pd.DataFrame
    #: Heading of each column as it was written, and the unit in or below it.
    headings: dict[str, str]
    units: dict[str, str]
    #: Letter of each column in a spreadsheet; none for other sources.
    letters: dict[str, str] = field(default_factory=dict)
    separator: str = ""
    #: Words for the thing that a row describes, from the number of the row.
    subject: Callable[[int], str] = lambda _: "the row"

    def fault(self, row: int, column: str, problem: str) -> TableError:
        """Make an error that names a cell; `problem` follows "which" and states the fix."""
        cell = f"cell {self.letters[column]}{row}" if self.letters else f"row {row}"
        content = f"{self.subject(row)} has the {self.headings[column]} '{self.cells[column][row]}'"
        return TableError(f"{self.name}, {cell}: {content}, which {problem}")

    def rename(self, names: Mapping[str, str]) -> None:
        """Rename columns, given the new names by the old ones."""
        self.cells = self.cells.rename(columns=names)
        self.headings, self.units, self.letters = (
            {names.get(name, name): value for name, value in values.items()}
            for values in (self.headings, self.units, self.letters)
        )

    def parse(self, column: str, read: Callable[[Any], Any]) -> pd.Series:
        """Convert a column with `read`, whose ValueError states a `fault`; None for `MISSING`."""
        values = []
        for row, cell in self.cells[column].items():
            try:
                values.append(None if MISSING.fullmatch(str(cell).lower()) else read(cell))
            except ValueError as error:
                raise self.fault(row, column, str(error)) from None
        return pd.Series(values, self.cells.index, object)

    def numbers(self, column: str, factor: Callable[[str], float] | None = None) -> pd.Series:
        """Read floats with a decimal point or comma, and marks between thousands; NaN if missing.

        `factor` converts a unit or raises a ValueError. Without it, units are rejected.
        """
        # The comma of 1,234 is a decimal mark if it is one in this column, or else in others.
        others = self.cells.drop(columns="name", errors="ignore").head(1000).to_numpy().ravel()
        decimals = _decimal_marks(self.cells[column]) or _decimal_marks(others)
        decimals = decimals or {".", "," if self.separator == ";" else "."}
        grouped = [GROUPED.fullmatch(_split_number(cell)[0]) for cell in self.cells[column]]
        groups = {match[1] for match in grouped if match and not EITHER_MARK.fullmatch(match[0])}

        def read(cell: object) -> float:
            number, unit = _read_number(cell, decimals - groups, groups)
            if factor:
                return number * factor(unit or self.units[column])
            if unit:
                raise ValueError("is not a number")
            return number

        return self.parse(column, read).astype(float)

    def dates(self, column: str) -> pd.Series:
        """Read a column of dates in UTC, as `parse_date` does; NaT where one is missing."""
        day_first = day_comes_first(self.cells.to_numpy().ravel())

        def read(cell: object) -> object:
            try:
                return parse_date(str(cell).removesuffix(".0"), day_first)
            except DateError as error:
                raise ValueError(f"{error}; write it as YYYY-MM-DD") from None

        return self.parse(column, read).astype("datetime64[ns]")

    def infer(self, column: str) -> pd.Series:
        """Read a column of unknown meaning: as numbers if all cells are; NaN for empty ones."""
        with suppress(TableError):
            numbers = self.numbers(column)
            return numbers.astype(int) if (numbers % 1 == 0).all() else numbers
        return self.cells[column].where(self.cells[column] != "").infer_objects()


def open_table(path: Path, columns: Mapping[str, str]) -> Table:
    """Open a table, without the titles above it and the totals and remarks within it.

    `columns` gives patterns of the usual headings of each, best first and separated by spaces.
    They match letters and digits in lower case. Other columns keep their heading, in lower case.
    """

    def score(row: list[object]) -> int:
        filled = [str(cell) for cell in row if cell != ""]
        if columns:
            return len(_recognise(filled, columns))
        return min(sum(not re.fullmatch(r"[\d.,]+", text) for text in filled), 2)

    rows, separator = read_rows(path, score)
    header = rows.pop(min(rows))
    table, places = _name_columns(path.name, [str(cell) for cell in header], columns)
    table.separator = separator
    table.letters = {name: _column_letters(place) for name, place in places.items()}
    for number, row in rows.items():
        if separator and any(row[len(header) :]) and not str(row[0]).startswith("#"):
            raise TableError(
                f"{path.name}, row {number} has {len(row)} cells for {len(header)} columns; "
                f"decimals need a point, or semicolons between columns"
            )
        row += [""] * (len(header) - len(row))
    cells = {
        n: [row[place] for place in places.values()] for n, row in rows.items() if row != header
    }
    if cells and _are_units(cells[min(cells)]):
        for name, unit in zip(places, cells.pop(min(cells)), strict=True):
            table.units[name] = table.units[name] or str(unit).lower().strip("()[]-")
    cells = _without_remarks(cells, path.name)
    table.cells = pd.DataFrame(list(cells.values()), list(cells), list(places), object)
    return table


def _column_letters(place: int) -> str:
    """Name a column as a spreadsheet does.

    >>> [_column_letters(place) for place in (0, 25, 26, 701, 702)]
    ['A', 'Z', 'AA', 'ZZ', 'AAA']
    """
    rounds, last = divmod(place, len(ascii_uppercase))
    return (_column_letters(rounds - 1) if rounds else "") + ascii_uppercase[last]


def table_of_frame(frame: pd.DataFrame, name: str, columns: Mapping[str, str]) -> Table:
    """Treat a DataFrame, such as the attributes of a vector file, as a table with rows from 1."""
    table, places = _name_columns(name, [str(heading) for heading in frame], columns)
    cells = frame.iloc[:, list(places.values())].astype(object)
    values = [list(map(clean_cell, row)) for row in cells.where(cells.notna(), "").to_numpy()]
    table.cells = pd.DataFrame(values, range(1, len(frame) + 1), list(places), object)
    return table


def read_rows(path: Path, score: Callable[[list[object]], int]) -> tuple[Rows, str]:
    """Read the rows from the column names on, and the separator, which is empty for a workbook.

    `score` counts the column names in a row; it selects that row, the separator and the sheet.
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
    """Remove invisible differences: text gets one line, single spaces and composed accents."""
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
    import openpyxl  # takes a moment, and most tables are text

    with warnings.catch_warnings(action="ignore"):  # of unsupported styles and extensions
        book = openpyxl.load_workbook(io.BytesIO(path.read_bytes()), read_only=True, data_only=True)
        sheets = {}
        for sheet in book.worksheets:
            if sheet.sheet_state == "visible":
                sheet.reset_dimensions()  # some programs write wrong ones
                rows = _with_content(row[:MAX_COLUMNS] for row in sheet.values)
                sheets[sheet.title] = iter(list(islice(rows, MAX_ROWS + 1)))
    return dict(sheets)


def _split_text(text: str) -> dict[str, Iterator[tuple[int, list[object]]]]:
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


def _recognise(headings: Sequence[str], columns: Mapping[str, str]) -> dict[str, list[int]]:
    """Places of the headings that fit each column best."""
    places: dict[str, list[int]] = {}
    # Brackets may hold a unit, as in "x (m)", or part of the name, as in "x (end)".
    plain = [unicodedata.normalize("NFKD", heading.lower()) for heading in headings[:256]]
    for keys in (plain, [UNIT.sub("", heading[:100]) for heading in plain]):
        taken = {place for found in places.values() for place in found}
        letters = {n: re.sub(r"[\W_]", "", key) for n, key in enumerate(keys) if n not in taken}
        for name, patterns in columns.items():
            for pattern in (name.replace("_", ""), *patterns.split()):
                found = [n for n, key in letters.items() if re.fullmatch(pattern, key)]
                if found:
                    places.setdefault(name, found)
    return places


def _name_columns(
    file: str, headings: list[str], columns: Mapping[str, str]
) -> tuple[Table, dict[str, int]]:
    """A table without cells, and the place of each of its columns."""
    places = {}
    for name, (place, *others) in _recognise(headings, columns).items():
        if others:
            raise TableError(
                f"{file} has two columns for {name}, '{headings[place]}' (column {place + 1}) and "
                f"'{headings[others[0]]}' (column {others[0] + 1}); rename or remove one"
            )
        places[name] = place
    for place, heading in enumerate(headings[:256]):
        if heading and place not in places.values():
            places.setdefault(heading.lower(), place)
    places = dict(sorted(places.items(), key=lambda item: item[1]))
    written = {name: headings[place] for name, place in places.items()}
    found = {name: UNIT.search(heading[:100].lower()) for name, heading in written.items()}
    units = {name: unit[1] or unit[2] or "" if unit else "" for name, unit in found.items()}
    return Table(file, pd.DataFrame(), written, units), places


def _are_units(row: list[object]) -> bool:
    texts = [str(cell).lower() for cell in row]
    has_values = any(re.match(r"[+-]?\d", text) for text in texts)
    return not has_values and any(UNIT_CELL.fullmatch(text) for text in texts if text != "-")


def _without_remarks(rows: Rows, file: str) -> Rows:
    """Rows other than totals and lines of text, which are named in a warning."""
    kept: Rows = {}
    remarks = []
    for number, row in reversed(rows.items()):
        filled = [str(cell) for cell in row if cell != ""] or [""]
        is_short = len(filled) < len(row)
        words = [text.lower().strip(":") for text in filled if text[:1].isalpha()] or [""]
        label = words[0].partition(" ")[0] if is_short else words[0]
        is_total = (TOTAL.fullmatch(label) and not kept) or (label.endswith("total") and is_short)
        is_file = re.search(r"\.[a-z]\w\w+$", filled[0], re.IGNORECASE)
        is_text = is_short and len(filled) == 1 and not is_file
        if is_total or is_text or filled[0].startswith("# "):
            remarks.append(f"{number} ({filled[0][:40]})")
        else:
            kept[number] = row
    if remarks:
        message = f"{file}: left out as a total or a remark: row {listed(remarks[::-1])}"
        warnings.warn(message, stacklevel=3)
    return dict(reversed(kept.items()))


def _split_number(cell: object) -> tuple[str, str]:
    """Digits with their points and commas, and the text after them."""
    text = re.sub(r"[−–]", "-", unicodedata.normalize("NFKC", str(cell)).lower())
    match = NUMBER.fullmatch(text)
    return (re.sub(r"['’ ]", "", match[1]), match[2]) if match else ("", text)


def _decimal_marks(cells: Iterable[object]) -> set[str]:
    """Decimal marks of the numbers that can be read in one way only."""
    marks = set()
    for digits, rest in (_split_number(cell) for cell in cells if isinstance(cell, str)):
        last = re.findall(r"[.,]", digits)[-1:]
        if last and digits.count(last[0]) == 1 and not EITHER_MARK.fullmatch(digits) and not rest:
            marks.add(last[0])
    return marks


def _read_number(cell: object, decimals: set[str], groups: set[str]) -> tuple[float, str]:
    """Number of a cell and its unit, given the marks of decimals and of thousands in the table."""
    digits, unit = _split_number(cell)
    grouped = GROUPED.fullmatch(digits) if isinstance(cell, str) else None
    if grouped and (grouped[1] in groups or not EITHER_MARK.fullmatch(digits)):
        digits = digits.replace(grouped[1], "")
    elif grouped and grouped[1] not in decimals:
        whole, decimal = digits.replace(grouped[1], ""), digits.replace(",", ".")
        raise ValueError(f"may be {whole} or {decimal}; write it like the other numbers")
    with suppress(ValueError):
        if math.isfinite(number := float(digits.replace(",", "."))):
            return number, unit
    raise ValueError("is not a number")
