"""Read CSV and xlsx tables as spreadsheets save them.

The separator, the encoding and the header row are detected. So is the decimal mark: a number such
as `1,250` is read the way the file's other numbers are written, and refused if they do not decide.
"""

from __future__ import annotations

import csv
import io
import re
import zipfile
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from functools import lru_cache
from itertools import islice
from pathlib import Path

from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.files.safe_text import FORMULA_STARTS, cell_text
from exchange.files.text import FILE_BYTES_MAX, decode, read_bytes
from exchange.model.notation.spelling import folded, suggestion

ROWS_MAX = 200_000
COLUMNS_MAX = 256
TITLE_ROWS_MAX = 50
ERRORS_SHOWN = 20
UNPACKED_BYTES_MAX = 4 * FILE_BYTES_MAX

Cell = str | Decimal
Grid = list[list[Cell]]

_NUMBERS = {
    mark: re.compile(
        rf"[+-]?(?=[{mark}]?\d)(\d*|[1-9]\d{{0,2}}([{group}' ]\d{{2,3}})*[{group}' ]\d{{3}})"
        rf"([{mark}]\d*)?([eE][+-]?\d{{1,2}})?",
        re.ASCII,
    )
    for mark, group in (".,", ",.")
}
_TOTALS = frozenset({"total", "totals", "grandtotal", "sum", "summe", "gesamt"})
_TRAILER = re.compile(r"File Creation Time: *\d")
_NEGATIVE = re.compile(r"\(([^+-]+)\)|([^+-]+)-")
"""As accountants write it: in brackets, or with the sign behind."""
_TYPOGRAPHY = str.maketrans("\u00a0\u202f\u2009\u2019\u2212", "   '-")


@dataclass(frozen=True, slots=True)
class Row:
    """One row of a CSV or xlsx table: its non-empty cells by column name.

    `number` is the row that a spreadsheet shows.
    """

    number: int
    cells: dict[str, str]


@dataclass(frozen=True, slots=True)
class Table:
    """A parsed CSV or xlsx table: its rows, and an error for each unreadable cell."""

    rows: list[Row]
    errors: list[str]
    columns: list[str] = field(default_factory=list)


def read_table(
    path: Path | str,
    columns: Collection[str],
    *,
    required: Collection[str] = (),
    numbers: Collection[str] = (),
    aliases: Mapping[str, str] | None = None,
    ignored: Collection[str] = (),
    mapped: Iterable[str] = (),
    defaults: Iterable[str] = (),
    layouts: Iterable[Mapping[str, str]] = (),
    decimal_mark: str | None = None,
    sheet: str | None = None,
    raw: bytes | None = None,
    rows_max: int = ROWS_MAX,
) -> Table:
    """Read a table. Add your own errors to its `errors`, then pass them to `refuse`.

    Args:
        columns: the known column names; headers match in any case and punctuation.
        required: columns that every row must fill.
        numbers: columns whose cells are returned as plain decimals, such as `1250.50`.
        aliases: other headers, mapped to column names.
        ignored: headers to skip. Any other unknown header is an error.
        mapped: `HEADER=COLUMN` from the user; it overrides the rest, and `HEADER=` skips one.
        defaults: `COLUMN=VALUE` from the user, for empty and missing cells.
        layouts: headers of published files, mapped to a column or "". One applies to a file that
            has all its headers.
        decimal_mark: `.` or `,`; detected by default.
        sheet: the worksheet, if several have a header.
        raw: the file's content, if it has been read already.
        rows_max: more rows are refused.

    Raises:
        OperatorFault: the file cannot be read, or its header is missing or wrong.
    """
    names = {folded(name): name for name in columns}
    names |= {folded(alias): name for alias, name in (aliases or {}).items()}
    given, chosen = _default_cells(defaults, names, numbers), _chosen(ignored, mapped, names)
    names |= chosen
    raw = read_bytes(path) if raw is None else raw
    try:
        if raw.startswith(b"PK\x03\x04"):
            grid, separator = _worksheet(raw, names, sheet, rows_max), ""
        else:
            grid, separator = _csv(raw, names, rows_max)
        if len(grid) > rows_max:
            raise ValueError(f"has more than {rows_max:,} rows; split it")
        start = _header_row(grid, names)[1]
        titles = grid[start] if grid else []
        names |= _layout_of(titles, layouts) | chosen
        header = _header(titles, start + 1, names, [n for n in required if n not in given])
    except ValueError as error:
        raise OperatorFault(f"{path}: {error}") from error
    body = grid[start + 1 :]
    numeric = (c for row in body for i, c in enumerate(row) if header.get(i) in numbers)
    marks = decimal_mark or _decimal_marks(numeric)
    table = Table([], [], [name for name in header.values() if name])
    for number, cells in enumerate(body, start + 2):
        filled = {i: cell for i, cell in enumerate(cells) if cell != "" and header.get(i) != ""}
        if not filled or cells == titles or _TRAILER.match(str(cells[0])):
            continue
        row = Row(number, dict(given))
        problems = {name: "is empty" for name in required if name not in given}
        for index, cell in filled.items():
            name = header.get(index, str(index + 1))
            try:
                if index not in header:
                    raise ValueError(f"'{cell}' has no header; quote cells that hold a separator")
                is_number = name in numbers and isinstance(cell, str)
                value = _number(str(cell), marks, separator) if is_number else cell
                row.cells[name] = cell_text(value)
                problems.pop(name, None)
            except ValueError as error:
                problems[name] = str(error)
        table.errors.extend(f"row {number}, column {name}: {why}" for name, why in problems.items())
        if problems.keys().isdisjoint(required):
            table.rows.append(row)
    if _ends_with_totals(table.rows, numbers):
        table.errors.append(f"row {table.rows.pop().number}: is a row of totals; remove it")
    return table


def _pairs(texts: Iterable[str], option: str) -> Iterator[tuple[str, str]]:
    for text in texts:
        key, equals, value = text.partition("=")
        if not (equals and key.strip()):
            raise OperatorFault(f"{option} {text[:80]!r} needs a name, = and a value")
        yield key.strip(), value.strip()


def _column(text: str, names: Mapping[str, str], option: str) -> str:
    if name := names.get(folded(text)):
        return name
    known = list(dict.fromkeys(filter(None, names.values())))
    hint = suggestion(text, known) or f"; the columns are {', '.join(known)}"
    raise OperatorFault(f"{option}: there is no column {text[:80]!r}{hint}")


def _chosen(
    ignored: Iterable[str], mapped: Iterable[str], names: Mapping[str, str]
) -> dict[str, str]:
    found = dict.fromkeys(map(folded, ignored), "")
    for title, name in _pairs(mapped, "--column"):
        found[folded(title)] = name and _column(name, names, "--column")
    return found


def _layout_of(titles: Sequence[Cell], layouts: Iterable[Mapping[str, str]]) -> dict[str, str]:
    present = {folded(str(title)) for title in titles}
    known = ({folded(title): name for title, name in one.items()} for one in layouts)
    return next((one for one in known if one.keys() <= present), {})


def _default_cells(
    defaults: Iterable[str], names: Mapping[str, str], numbers: Collection[str]
) -> dict[str, str]:
    """Numbers on a command line have a decimal point, whatever the file's have."""
    values = {_column(key, names, "--default"): text for key, text in _pairs(defaults, "--default")}
    try:
        return {
            name: cell_text(_number(text, ".", "")) if name in numbers else text
            for name, text in values.items()
            if text
        }
    except ValueError as error:
        raise OperatorFault(f"--default: {error}") from None


def _ends_with_totals(rows: Sequence[Row], numbers: Collection[str]) -> bool:
    last = rows[-1].cells if rows[1:] else {}
    return any(folded(text) in _TOTALS for text in last.values()) and any(
        Decimal(text) == sum(Decimal(row.cells.get(name, 0)) for row in rows[:-1])
        for name, text in last.items()
        if name in numbers
    )


def refuse(path: Path | str, errors: Sequence[str]) -> None:
    """Raise one OperatorFault that lists the errors of a file, if there are any."""
    if errors:
        lines = [f"{path}: {error}" for error in errors[:ERRORS_SHOWN]]
        if len(errors) > ERRORS_SHOWN:
            lines.append(f"and {len(errors) - ERRORS_SHOWN} more errors")
        raise OperatorFault("\n".join(lines))


def _csv(raw: bytes, names: Collection[str], rows_max: int) -> tuple[Grid, str]:
    text = decode(raw, "cp1252")
    if "\0" in text:
        raise ValueError("is neither CSV nor xlsx; save it as one of them")

    def rows(separator: str, limit: int, *, strict: bool = False) -> Grid:
        reader = csv.reader(
            io.StringIO(text), delimiter=separator, skipinitialspace=True, strict=strict
        )
        try:
            return [[_cell(cell) for cell in row] for row in islice(reader, limit)]
        except csv.Error as error:
            raise ValueError(f"line {reader.line_num}: {error}; check the quotes") from error

    best = max(",;\t|", key=lambda one: _header_row(rows(one, TITLE_ROWS_MAX), names)[0])
    return rows(best, rows_max + 1, strict=True), best


def _worksheet(raw: bytes, names: Collection[str], wanted: str | None, rows_max: int) -> Grid:
    try:
        sheets = dict(_worksheets(raw, rows_max))
    except ModuleNotFoundError:
        raise ValueError(f"reading xlsx needs: {install_hint('xlsx')}") from None
    except (zipfile.BadZipFile, KeyError, SyntaxError, OSError) as error:
        raise ValueError(f"is not a readable xlsx workbook: {error}") from error
    if wanted:
        found = [title for title in sheets if title.casefold() == wanted.casefold()]
    else:
        found = [title for title, grid in sheets.items() if _header_row(grid, names)[0]]
        found = found or list(sheets)
    if len(found) != 1:
        raise ValueError(f"choose one of the sheets {', '.join(found or sheets)} with --sheet")
    return sheets[found[0]]


def _worksheets(raw: bytes, rows_max: int) -> Iterator[tuple[str, Grid]]:
    from openpyxl import load_workbook  # noqa: PLC0415 - an extra

    with zipfile.ZipFile(io.BytesIO(raw)) as archive:
        if sum(part.file_size for part in archive.infolist()) > UNPACKED_BYTES_MAX:
            raise ValueError(f"unpacks to more than {UNPACKED_BYTES_MAX >> 20} MiB; split it")
        sheets = (name for name in archive.namelist() if name.startswith("xl/worksheets/"))
        uncalculated = rb'<c r="(\w+)"(?: s="\d+")?><f>[^<]*</f>(?:<v ?/>|<v></v>)?</c>'
        for name in sheets:
            if found := re.search(uncalculated, archive.read(name)):
                raise ValueError(
                    f"the formula in {found[1].decode()} has no stored value; "
                    "open and save the file in a spreadsheet program"
                )
    with closing(load_workbook(io.BytesIO(raw), read_only=True, data_only=True)) as workbook:
        for sheet in workbook.worksheets:
            sheet.reset_dimensions()  # some writers state a wrong size
            rows = islice(sheet.iter_rows(values_only=True), rows_max + 1)
            yield sheet.title, [[_cell(value) for value in row[:COLUMNS_MAX]] for row in rows]


def _cell(value: object) -> Cell:
    if isinstance(value, float):
        return Decimal(f"{value:.15g}")  # the digits that a spreadsheet shows
    if isinstance(value, datetime):
        return value.isoformat().removesuffix("T00:00:00")
    text = cell_text(value).strip()
    if text.startswith('="') and text.endswith('"'):
        return text[2:-1]
    return text[1:] if text.startswith("'") and text[1:].startswith(FORMULA_STARTS) else text


def _header_row(grid: Grid, names: Collection[str]) -> tuple[int, int]:
    """The most known headers in one row, and the index of the first such row."""
    counts = [sum(folded(str(c)) in names for c in row) for row in grid[:TITLE_ROWS_MAX]] or [0]
    return max(counts), counts.index(max(counts))


def _header(
    cells: Sequence[Cell], number: int, names: Mapping[str, str], required: Collection[str]
) -> dict[int, str]:
    header: dict[int, str] = {}
    known = list(dict.fromkeys(filter(None, names.values())))
    for index, cell in enumerate(map(str, cells)):
        name = names.get(folded(cell))
        where = f"row {number}, column {index + 1}"
        if cell and name is None:
            hint = suggestion(cell, known) or f"; the columns are {', '.join(known)}"
            raise ValueError(f"{where}: unknown header {cell!r} (--ignore-column skips it){hint}")
        if name and name in header.values():
            raise ValueError(f"{where}: {name} appears twice")
        if name is not None:
            header[index] = name
    if missing := [name for name in required if name not in header.values()]:
        raise ValueError(f"has no header row with the column {', '.join(missing)}")
    return header


def _readings(text: str) -> dict[str, Decimal]:
    """The value under each decimal mark with which the text is a number."""
    text = text.translate(_TYPOGRAPHY)
    if negative := _NEGATIVE.fullmatch(text):
        text = f"-{(negative[1] or negative[2]).strip()}"
    return {
        mark: Decimal(re.sub(rf"[^\deE+{mark}\-]", "", text).replace(mark, "."))
        for mark, pattern in _NUMBERS.items()
        if pattern.fullmatch(text)
    }


def _decimal_marks(cells: Iterable[Cell]) -> str:
    """The marks that the unambiguous numbers use."""
    readings = (_readings(cell) for cell in set(cells) if isinstance(cell, str))
    return "".join({mark for found in readings if len(found) == 1 for mark in found})


@lru_cache(maxsize=1024)
def _number(text: str, marks: str, separator: str) -> Decimal:
    readings = _readings(text)
    if not readings:
        raise ValueError(f"{text!r} is not a number")
    if marks in readings:
        return readings[marks]
    if len(values := set(readings.values())) == 1:
        return values.pop()
    if not marks and separator == "," and ("," not in text or text.startswith("(")):
        return readings["."]
    raise ValueError(
        f"{text!r} could be {readings['.']} or {readings[',']}; choose with --decimal-mark"
    )
