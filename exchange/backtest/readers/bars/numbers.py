"""Numbers as people and spreadsheets write them: $1,234.50, 1.234,5 or 1.2M."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from exchange.backtest.events.blocks import Column
from exchange.backtest.readers.cells import TableChunk
from exchange.backtest.readers.conventions import BarFileOptions, ReaderNotes, option

_EMPTY = r"(?i)^(|null|nan|n/?a|#n/a|none|nat|[-–—.]+)$"  # noqa: RUF001 - dashes of other widths
_CURRENCY = r"(?:[A-Z]{0,2}\p{Sc}|\x{FFFD}|USDT?|EUR|GBP|GBp|JPY|CHF|CAD|AUD|HKD|CNY|INR|Rs\.?)"
_DECORATION = rf"^\s*{_CURRENCY}|{_CURRENCY}\s*$|[\s\x{{A0}}\x{{202F}}'’]"  # noqa: RUF001
_POWERS = {"k": 3, "m": 6, "b": 9, "t": 12}
_GROUPED = r"[1-9]\d{0,2}(?:G\d{2,3})*G\d{3}"
_NUMBER = rf"^[-+]?(?:(?:\d+|{_GROUPED})(?:D\d*)?|D\d+)(?:[eE][-+]?\d+)?$"
_WITH_POINT = _NUMBER.replace("G", ",").replace("D", r"\.")
_WITH_COMMA = _NUMBER.replace("G", r"\.").replace("D", ",")


class NumberColumn(NamedTuple):
    """A parsed numeric column of a bar file.

    A value is NaN where its cell is empty or, as `is_bad` says, holds other text.
    """

    values: Column
    is_bad: Column


class _NumberText(NamedTuple):
    """A numeric column as text, and the rows that fit a decimal point or a decimal comma."""

    text: pa.Array
    exponents: pa.Array
    is_empty: Column
    fits_point: Column
    fits_comma: Column


def read_numbers(
    cells: TableChunk,
    names: Iterable[str],
    given: BarFileOptions,
    delimiter: str,
    findings: ReaderNotes,
) -> dict[str, NumberColumn]:
    """The columns that exist of some. All of them together decide what "1,234" is."""
    names = [name for name in names if name in cells.columns]
    texts = [name for name in names if cells.columns[name].type != pa.float64()]
    found = {x: _plain(cells.columns[x]) for x in names if x not in texts}
    if given.decimal != "comma":
        try:
            return found | {name: _plain(cells.text(name).cast(pa.float64())) for name in texts}
        except pa.ArrowInvalid:
            pass  # some cell needs the rules below
    spelled = {name: _spelled(cells.text(name), has_units="volume" in name) for name in texts}
    mark = given.decimal or _decimal_mark(cells, spelled, delimiter, findings)
    for name, one in spelled.items():
        is_comma = one.fits_comma & ((mark == "comma") | ~one.fits_point)
        is_number = one.fits_point | one.fits_comma
        if given.decimal:
            is_number = one.fits_comma if mark == "comma" else one.fits_point
        with_comma = pc.replace_substring(pc.replace_substring(one.text, ".", ""), ",", ".")
        digits = pc.if_else(is_comma, with_comma, pc.replace_substring(one.text, ",", ""))
        digits = pc.if_else(is_number, pc.binary_join_element_wise(digits, one.exponents, ""), None)
        found[name] = NumberColumn(
            np.asarray(digits.cast(pa.float64())), ~(is_number | one.is_empty)
        )
    return found


def matches(text: pa.Array, pattern: str) -> Column:
    """Which cells have a pattern."""
    return np.asarray(pc.match_substring_regex(text, pattern).fill_null(fill_value=False))


def _plain(column: pa.Array) -> NumberColumn:
    return NumberColumn(np.asarray(column), np.zeros(len(column), bool))


def _spelled(text: pa.Array, *, has_units: bool) -> _NumberText:
    text = pc.replace_substring_regex(text.fill_null(""), _DECORATION, "")
    exponents = pa.repeat("", len(text))
    if has_units:
        for letter, power in _POWERS.items():
            has_unit = matches(text, rf"(?i)^[\d.,]+{letter}$")
            exponents = pc.if_else(has_unit, f"e{power}", exponents)
            text = pc.if_else(has_unit, pc.utf8_slice_codeunits(text, 0, -1), text)
    fits = matches(text, _WITH_POINT), matches(text, _WITH_COMMA)
    return _NumberText(text, exponents, matches(text, _EMPTY), *fits)


def _decimal_mark(
    cells: TableChunk, spelled: dict[str, _NumberText], delimiter: str, findings: ReaderNotes
) -> str:
    """The mark of the cells that fit only one. It settles those that fit both."""
    has_point = any((one.fits_point & ~one.fits_comma).any() for one in spelled.values())
    has_comma = any((one.fits_comma & ~one.fits_point).any() for one in spelled.values())
    if has_point != has_comma:
        findings.assumptions += ["the decimal mark is a comma"] * has_comma
        return "comma" if has_comma else "point"
    unclear = {
        mark: {k: x.fits_point & x.fits_comma & matches(x.text, mark) for k, x in spelled.items()}
        for mark in (",", r"\.")
    }
    commas, points = (any(rows.any() for rows in one.values()) for one in unclear.values())
    if not (commas or has_comma):
        return "point"
    fix = option("decimal", "point", "comma")
    if delimiter in {";", "\t"} and not (points or has_point):
        doubt = f"a comma is taken for the decimal mark, but may separate thousands; state {fix}"
        findings.warnings += [doubt] * commas
        return "comma"
    for columns in unclear.values():
        for name, rows in columns.items():
            cells.refuse(rows, name, f"may have a decimal or a thousands mark; state {fix}")
    return "point"
