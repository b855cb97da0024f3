"""Write users' text so that terminals, line parsers and spreadsheets take it as text."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterable, Mapping
from decimal import Decimal

FORMULA_STARTS = ("=", "+", "-", "@", "\t", "\r")
_NUMBER = re.compile(r"[+-]?\d+(\.\d+)?")


def cell_text(value: object) -> str:
    """A value as a table shows it: no exponent, yes or no, and nothing for None."""
    if isinstance(value, Decimal):
        return f"{value:f}"
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "" if value is None else str(value)


def printable(text: str) -> str:
    """The text on one line, with control characters as backslash escapes."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


def quoted(text: str) -> str:
    """The text as one field of a line: a JSON string if it could be read as several."""
    is_plain = text.isprintable() and not re.search(r"""[ ="'\\]""", text)
    return text if is_plain else json.dumps(text, ensure_ascii=not text.isprintable())


def key_values(fields: Mapping[str, object]) -> str:
    """`name=value` pairs on one line."""
    return " ".join(f"{name}={quoted(cell_text(value))}" for name, value in fields.items())


def csv_cell(value: object) -> str:
    """A CSV cell; text that a spreadsheet would run as a formula gets a leading apostrophe."""
    text = cell_text(value)
    is_formula = text.lstrip(" \n").startswith(FORMULA_STARTS) and not _NUMBER.fullmatch(text)
    return f"'{text}" if is_formula else text


def csv_line(cells: Iterable[object]) -> str:
    """One RFC 4180 record of safe cells, without its line end."""
    line = io.StringIO()
    csv.writer(line).writerow(map(csv_cell, cells))
    return line.getvalue().removesuffix("\r\n")
