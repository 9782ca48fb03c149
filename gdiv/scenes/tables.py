"""Read the cells of a table as people keep it, with the same rules for a file and a DataFrame.

A `Table` names the columns of a `Sheet`, leaves out totals and remarks, and converts cell by cell,
so that an error can name its cell.
"""

import math
import re
import warnings
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from string import ascii_uppercase
from typing import Any

import pandas as pd
import shapely

from gdiv.base.errors import InputError, listed
from gdiv.scenes.dates import DateError, day_comes_first, parse_date, plain_text
from gdiv.scenes.sheets import Headings, Sheet, find_columns, unit_in

#: Cell in a row of units below the headings.
UNIT_CELL = re.compile(r"[(\[].*[)\]]|[cdkm]?m([ /].*)?|°.?|deg\w*|y{4}.*|dd\W.*|units?")
#: First word of a row that summarises the others.
TOTAL = re.compile(
    r"(grand |sub)?totale?s?|sum(me|s)?|sommes?|gesamt\w*|mean|average|avg|median|mittelwert"
    r"|durchschnitt|moyenne|std|min|max"
)
#: Cells that stand for a missing number or date.
MISSING = re.compile(r"[-–—−?./]*|#?n[./]? ?[ad]\.?|nan|nat|null|none|k\. ?a\.|lost|-9999+(\.0*)?")
#: A number with marks between its digits, and the text after it.
NUMBER = re.compile(r"([+-]?[.,]?\d(?:[\d.,]|['’ ]\d{3}(?!\d))*(?:e[+-]?\d+)?) ?(.*)")
#: A number with points or commas between thousands; one whose only mark may also be decimal.
GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}([.,])\d{3}(?:\1\d{3})*(?:(?!\1)[.,]\d*)?")
EITHER_MARK = re.compile(r"[+-]?[1-9]\d{0,2}([.,])\d{3}")


class Table:
    """Cells of a sheet under the names of `columns`; other columns keep their heading.

    `noun`, such as "stake", is the thing that a row describes.
    """

    def __init__(self, sheet: Sheet, columns: Headings, noun: str) -> None:
        self.sheet, self.name, self.noun = sheet, sheet.name, noun
        self.key = next(iter(columns))

        # 1. Name the columns. Two of one meaning are a fault only if they are read.
        self.candidates = find_columns(sheet.header, columns)
        taken = {places[0] for places in self.candidates.values()}
        for place, heading in enumerate(sheet.header):
            if heading and place not in taken:
                self.candidates.setdefault(heading.lower(), [place])
        names = sorted(self.candidates, key=self.candidates.__getitem__)
        places = [self.candidates[name][0] for name in names]

        # 2. Take the cells of these columns, without the headings of further pages.
        rows = {}
        for number, row in sheet.rows:
            if sheet.separator and any(row[len(sheet.header) :]) and not row[0].startswith("#"):
                raise InputError(
                    f"{self.name}, row {number} has {len(row)} cells for {len(sheet.header)} "
                    f"columns; decimals need a point, or semicolons between columns"
                )
            if row != sheet.header:
                rows[number] = [row[place] if place < len(row) else "" for place in places]

        # 3. Read the unit in or below each heading.
        below = rows.pop(min(rows)) if rows and _are_units(rows[min(rows)]) else [""] * len(names)
        self.units = {
            name: unit_in(self.heading(name)) or str(cell).lower().strip("()[]-")
            for name, cell in zip(names, below, strict=True)
        }

        # 4. Leave out totals and remarks. An empty cell is an empty text.
        rows = _without_remarks(rows, self.name)
        self.cells = pd.DataFrame(list(rows.values()), list(rows), names, object)

    def heading(self, column: str) -> str:
        """Return the heading of a column as it was written."""
        return self.sheet.header[self.candidates[column][0]]

    def list_headings(self) -> str:
        """List the headings for a message."""
        return "its column names are: " + ", ".join(filter(None, self.sheet.header))

    def rename(self, names: Mapping[str, str]) -> None:
        """Rename columns, given the new names by the old ones."""
        self.cells = self.cells.rename(columns=names)
        self.units = {names.get(name, name): unit for name, unit in self.units.items()}
        self.candidates = {names.get(name, name): each for name, each in self.candidates.items()}

    def fault(self, row: int, column: str, problem: str) -> InputError:
        """Make an error that names a cell; `problem` follows "which" and states the fix."""
        rounds, last = divmod(self.candidates[column][0], len(ascii_uppercase))
        letter = ["", *ascii_uppercase][rounds] + ascii_uppercase[last]
        cell = f"cell {letter}{row}" if self.sheet.has_letters else f"row {row}"
        subject = f"the {self.noun} {self.cells.loc[row].get(self.key, '')}".strip()
        content = f"{subject} has the {self.heading(column)} '{self.cells[column][row]}'"
        return InputError(f"{self.name}, {cell}: {content}, which {problem}")

    def column(self, name: str) -> pd.Series:
        """Return the cells of a column as they were written."""
        first, *others = self.candidates[name]
        if others:
            raise InputError(
                f"{self.name} has two columns for {name}, '{self.heading(name)}' (column "
                f"{first + 1}) and '{self.sheet.header[others[0]]}' (column {others[0] + 1}); "
                f"rename or remove one"
            )
        return self.cells[name]

    def parse(self, column: str, read: Callable[[Any], Any]) -> pd.Series:
        """Convert a column with `read`, whose ValueError states a `fault`; None for `MISSING`."""
        values = []
        for row, cell in self.column(column).items():
            try:
                values.append(None if MISSING.fullmatch(str(cell).lower()) else read(cell))
            except ValueError as error:
                raise self.fault(row, column, str(error)) from None
        return pd.Series(values, self.cells.index, object)

    def dates(self, column: str) -> pd.Series:
        """Read dates in UTC; NaT where one is missing."""
        day_first = day_comes_first(self.cells.to_numpy().ravel())
        return self.parse(column, partial(_read_date, day_first=day_first)).astype("datetime64[ns]")

    def numbers(self, column: str, factor: Callable[[str], float] | None = None) -> pd.Series:
        """Read floats with a decimal point or comma, and marks between thousands; NaN if missing.

        `factor` converts a unit or raises a ValueError. Without it, units are rejected.
        """
        # The comma of 1,234 is a decimal mark if it is one in this column, or else in others.
        decimals, thousands = _find_marks(self.cells[column])
        others = self.cells.head(1000).drop(columns=self.key, errors="ignore").to_numpy().ravel()
        usual = {".", ","} if self.sheet.separator == ";" else {"."}
        decimals = decimals or _find_marks(others)[0] or usual

        def read(cell: object) -> float:
            number, unit = _read_number(cell, decimals, thousands)
            if unit and not factor:
                raise ValueError("is not a number")
            return number * factor(unit or self.units[column]) if factor else number

        return self.parse(column, read).astype(float)

    def infer(self, column: str) -> pd.Series:
        """Read a column of unknown meaning: as numbers if all cells are; NaN for empty ones."""
        with suppress(InputError):
            numbers = self.numbers(column)
            return numbers.astype(int) if (numbers % 1 == 0).all() else numbers
        return self.cells[column].where(self.cells[column] != "").infer_objects()


def as_text(cell: object) -> str:
    """Write a cell as text, and a whole number without decimals."""
    return f"{cell:.15g}" if isinstance(cell, float) else str(cell)


def _are_units(row: list[Any]) -> bool:
    texts = [str(cell).lower() for cell in row]
    has_values = any(re.match(r"[+-]?\d", text) for text in texts)
    return not has_values and any(UNIT_CELL.fullmatch(text) for text in texts)


def _without_remarks(rows: dict[int, list[Any]], name: str) -> dict[int, list[Any]]:
    """Rows other than totals and lines of text, which are named in a warning."""
    kept: dict[int, list[Any]] = {}
    remarks = []
    for number, row in reversed(rows.items()):
        filled = [str(cell) for cell in row if cell != ""] or [""]
        is_short = len(filled) < len(row)
        words = next((text.lower().strip(":") for text in filled if text[:1].isalpha()), "")
        label = words.partition(" ")[0] if is_short else words
        is_total = (TOTAL.fullmatch(label) and not kept) or (label.endswith("total") and is_short)
        is_text = is_short and len(filled) == 1 and not re.search(r"(?i)\.[a-z]\w\w+$", filled[0])
        has_shape = any(isinstance(cell, shapely.Geometry) for cell in row)
        if (is_total or is_text or filled[0].startswith("# ")) and not has_shape:
            remarks.append(f"{number} ({filled[0][:40]})")
        else:
            kept[number] = row
    if remarks:
        message = f"{name}: left out as a total or a remark: row {listed(remarks[::-1])}"
        warnings.warn(message, stacklevel=3)
    return dict(reversed(kept.items()))


def _read_date(cell: object, day_first: bool | None) -> pd.Timestamp:
    try:
        return parse_date(str(cell).removesuffix(".0"), day_first)
    except DateError as error:
        raise ValueError(f"{error}; write it as YYYY-MM-DD") from None


def _split_number(cell: object) -> tuple[str, str]:
    """Digits with their points and commas, and the text after them."""
    text = plain_text(str(cell))
    match = NUMBER.fullmatch(text)
    return (re.sub(r"['’ ]", "", match[1]), match[2]) if match else ("", text)


def _find_marks(cells: Iterable[object]) -> tuple[set[str], set[str]]:
    """Marks of decimals and of thousands, in the numbers that can be read in one way only."""
    decimals, thousands = set(), set()
    for digits, unit in (_split_number(cell) for cell in cells if isinstance(cell, str)):
        if EITHER_MARK.fullmatch(digits):
            continue
        if grouped := GROUPED.fullmatch(digits):
            thousands.add(grouped[1])
        marks = re.findall(r"[.,]", digits)
        if marks and marks.count(marks[-1]) == 1 and not unit:
            decimals.add(marks[-1])
    return decimals, thousands


def _read_number(cell: object, decimals: set[str], thousands: set[str]) -> tuple[float, str]:
    """Number of a cell and its unit, given the marks that the table uses."""
    digits, unit = _split_number(cell)
    grouped = GROUPED.fullmatch(digits) if isinstance(cell, str) else None
    if grouped and grouped[1] in thousands:
        digits = digits.replace(grouped[1], "")
    elif grouped and grouped[1] not in decimals:
        whole, decimal = digits.replace(grouped[1], ""), digits.replace(",", ".")
        raise ValueError(f"may be {whole} or {decimal}; write it like the other numbers")
    with suppress(ValueError):
        if math.isfinite(number := float(digits.replace(",", "."))):
            return number, unit
    raise ValueError("is not a number")
