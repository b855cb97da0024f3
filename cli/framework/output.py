"""Results on stdout as a table, CSV, JSON or JSON Lines; messages on stderr.

JSON is the proto-JSON of the API's messages and is stable: a list is an object with one list, and
`jsonl` has one item per line. CSV has the columns and displayed units of the table. Control
characters in users' text are escaped.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Protocol

import click

from exchange.files.safe_text import cell_text, csv_line, printable

if TYPE_CHECKING:
    from exchange.client.messages import Message

TABLE, JSON, JSONL, CSV = "table", "json", "jsonl", "csv"
FORMATS = (TABLE, JSON, JSONL, CSV)

ROWS_AS_LINES = 5
"""So many rows that are too wide for the terminal are shown as lines `heading  cell`; more of them
as a table whose lines the terminal breaks."""

WIDTH_MAX = 10_000


class CancelResponse(Protocol):
    """Any API response to a command that cancels orders, with the number that it canceled."""

    @property
    def canceled_count(self) -> int:
        """Orders canceled now."""

    @property
    def poss_dup(self) -> bool:
        """Whether the command was known already."""


type Columns[Row: Message] = Mapping[str, Callable[[Row], object]]
"""Heading -> what stands in the column."""


class Output:
    """Prints the results of an `exctl` command as a table, CSV, JSON or JSON Lines."""

    def __init__(self, form: str) -> None:
        if form not in FORMATS:
            raise click.UsageError(f"output {form!r} must be one of {', '.join(FORMATS)}")
        self.form = form

    @property
    def is_table(self) -> bool:
        """Whether the output has columns in displayed units: a table or CSV."""
        return self.form in {TABLE, CSV}

    def note(self, line: str) -> None:
        """Print a line beside a table; it goes to stderr if a program reads stdout."""
        click.echo(printable(line), err=self.form != TABLE)

    def rows[Row: "Message"](self, name: str, rows: Sequence[Row], columns: Columns[Row]) -> None:
        """Print a list of messages; `name` is the key of the list in JSON."""
        if self.is_table:
            self.table(list(columns), [[cell(row) for cell in columns.values()] for row in rows])
        elif self.form == JSON:
            self._write({name: [_plain(row) for row in rows]})
        else:
            for row in rows:
                self._write(_plain(row))

    def items(self, name: str, rows: Sequence[Mapping[str, Any]], *, noun: str = "") -> None:
        """Print a list of plain objects that all have the same keys.

        `name` is its key in JSON. An empty table says "no NOUN", by default with that name.
        """
        if self.is_table and rows:
            self.table(list(rows[0]), [list(row.values()) for row in rows])
        elif self.is_table:
            warn(f"no {noun or name}")  # its headings are not known either
        elif self.form == JSON:
            self._write({name: rows})
        else:
            for row in rows:
                self._write(row)

    def record(self, message: Message | Mapping[str, Any], cells: Mapping[str, object]) -> None:
        """Print one record: `message` as JSON, or `cells` for people."""
        if self.form == CSV:
            self.table(list(cells), [list(cells.values())])
        elif self.is_table:
            width = max(map(len, cells), default=0)
            for name, value in cells.items():
                click.echo(f"{printable(name):<{width}}  {_text(value)}")
        else:
            self._write(_plain(message))

    def item(self, message: Message | Mapping[str, Any], line: str) -> None:
        """Print one item of a stream, as one line in every format."""
        if self.form == CSV:
            raise click.UsageError("this stream has no fixed columns for CSV; use -o jsonl")
        if self.is_table:
            click.echo(printable(line))
        else:
            click.echo(json.dumps(_plain(message)))
        sys.stdout.flush()

    def table(self, headings: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
        """Print a table for people. Numbers are aligned right, and None is an empty cell."""
        texts = [[_text(cell) for cell in row] for row in rows]
        if self.form == CSV:
            lines = texts if sys.stdout.isatty() else rows
            click.echo("\n".join(map(csv_line, [headings, *lines])), color=True)
            return
        headings = [printable(heading) for heading in headings]
        kinds = [{type(row[i]) for row in rows} - {type(None)} for i in range(len(headings))]
        right = [bool(kind) and kind <= {int, float, Decimal} for kind in kinds]
        if is_fancy():
            _rich_table(headings, texts, right)
            return
        widths = [max(map(len, column)) for column in zip(headings, *texts, strict=True)]
        for row in ([*headings], *texts):
            cells = zip(row, widths, right, strict=True)
            line = "  ".join(c.rjust(w) if r else c.ljust(w) for c, w, r in cells)
            click.echo(line.rstrip())

    def _write(self, value: Any) -> None:
        click.echo(json.dumps(value, indent=None if self.form == JSONL else 2))


def is_fancy() -> bool:
    """Whether stdout is a terminal that may be coloured."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR")


def warn(text: str) -> None:
    """Print a message for a person, on stderr."""
    click.echo(f"exctl: {printable(text)}", err=True)


def canceled_by(answer: CancelResponse) -> object:
    """The number of orders that a command canceled. A retry does not learn the first count."""
    return "already done (poss_dup)" if answer.poss_dup else answer.canceled_count


def enum_name(message: Message, field: str) -> str:
    """The name of an enum field's value without its prefix, in lower case; "" = not given.

    Of a repeated field the names, with commas.
    """
    kind = message.DESCRIPTOR.fields_by_name[field].enum_type
    told = getattr(message, field)
    if not isinstance(told, int):
        return ", ".join(_enum_name(kind, number) for number in told)
    return _enum_name(kind, told)


def _enum_name(kind: Any, number: int) -> str:
    value = kind.values_by_number.get(number) if kind is not None else None
    if number == 0 or kind is None or value is None:
        return str(number) if number else ""
    zero: str = kind.values_by_number[0].name
    name: str = value.name
    return name.removeprefix(zero.removesuffix("UNSPECIFIED")).lower()


def _plain(value: Message | Mapping[str, Any]) -> Any:
    if isinstance(value, Mapping):
        return value
    from exchange.client import as_dict

    return as_dict(value)


def _text(value: object) -> str:
    return printable(cell_text(value))


# No cell is ever cut: a pid, an id or an endpoint is there to be copied.
def _rich_table(
    headings: Sequence[str], rows: Sequence[Sequence[str]], right: Sequence[bool]
) -> None:
    from rich import box
    from rich.console import Console
    from rich.measure import Measurement
    from rich.table import Table
    from rich.text import Text

    table = Table(box=box.SIMPLE_HEAD, pad_edge=False, show_edge=False, collapse_padding=True)
    for heading, to_right in zip(headings, right, strict=True):
        table.add_column(Text(heading), justify="right" if to_right else "left", no_wrap=True)
    for row in rows:
        table.add_row(*map(Text, row))
    console = Console()
    options = console.options.update(max_width=WIDTH_MAX)
    width = Measurement.get(console, options, table).maximum
    if width <= console.width:
        console.print(table)
    elif len(rows) <= ROWS_AS_LINES:
        _as_lines(headings, rows)
    else:
        Console(width=width).print(table)  # the terminal breaks its lines


def _as_lines(headings: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    width = max(map(len, headings))
    for row in rows:
        click.echo()
        for heading, text in zip(headings, row, strict=True):
            if text:
                click.echo(f"{heading:<{width}}  {text}")
