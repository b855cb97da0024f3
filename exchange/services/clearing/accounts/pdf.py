"""Lay out addresses and titled tables as a PDF, in any script."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import unicodedata
from collections.abc import Mapping, Sequence
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

from exchange.services.clearing import fields

TIMEOUT_S = 50
_WIDTH_PT, _PADDING_PT, _SIZE_PT, _CHARACTER_EM = 770, 8, 8, 0.66
_LINE_MAX = 60
_JOINERS = "\u200c\u200d"

Cell = str | Decimal | tuple[str, ...]
"""Text, a number, or lines of text."""


class PdfTable(NamedTuple):
    """A titled table in a PDF document.

    The keys of a row are its headings, and `totals` follow in bold.
    """

    title: str
    rows: Sequence[Mapping[str, Cell]]
    totals: Sequence[Mapping[str, Cell]] = ()


class PdfDocument(NamedTuple):
    """The content of a PDF statement or confirmation: title, addresses, tables and notes.

    Each address is a label, a name and further lines.
    """

    title: str
    subject: str
    author: str
    addresses: Sequence[Sequence[str]]
    sections: Sequence[PdfTable]
    notes: Sequence[str]


def render(document: PdfDocument, font: str, folders: Sequence[Path]) -> tuple[bytes, list[str]]:
    """The PDF, and the characters that no font has. Equal input and fonts give equal bytes."""
    data = {
        **{name: _text(getattr(document, name)) for name in ("title", "subject", "author")},
        "addresses": [list(map(_text, lines)) for lines in document.addresses],
        "sections": list(map(_table, document.sections)),
        "notes": list(map(_text, document.notes)),
        "fonts": [font] if font else [],
    }
    command: list[str | Path] = [sys.executable, "-P", Path(__file__).with_name("typeset.py")]
    try:
        done = subprocess.run(  # noqa: S603 - our own program
            [*command, *folders],
            input=json.dumps(data).encode(),
            capture_output=True,
            timeout=TIMEOUT_S,
            check=True,
        )
    except subprocess.TimeoutExpired:
        raise fields.refused(f"the PDF took over {TIMEOUT_S} s; choose a shorter period") from None
    except subprocess.CalledProcessError as error:
        why = error.stderr.decode(errors="replace").strip().rpartition("\n")[2][:200]
        raise fields.refused(f"typesetting ended with status {error.returncode}: {why}") from None
    missing, _, content = done.stdout.partition(b"\n")
    return content, json.loads(missing)


def _text(text: str) -> str:
    """One line without control characters. Right-to-left text is isolated from its neighbours."""
    if text.isascii() and text.isprintable():
        return text
    text = "".join(
        one
        if one.isprintable() or one in _JOINERS or unicodedata.category(one) == "Zs"
        else ascii(one)[1:-1]
        for one in text
    )
    is_rtl = any(unicodedata.bidirectional(one) in {"R", "AL"} for one in text)
    return f"\u2068{text}\u2069" if is_rtl else text


def _cell(value: Cell) -> str:
    if isinstance(value, Decimal):
        return f"{value:,f}"
    lines = (value,) if isinstance(value, str) else value
    # A word that is wider than its column would run into the next.
    return re.sub(
        rf"[!-~]{{{_LINE_MAX // 2}}}(?=[!-~]{{10}})", "\\g<0>\n", "\n".join(map(_text, lines))
    )


def _table(section: PdfTable) -> dict[str, object]:
    """Widths come from the lengths of the cells, which is far cheaper than measuring them."""
    headings = list(section.rows[0]) if section.rows else []
    rows, totals = (
        [[_cell(row.get(name, "")) for name in headings] for row in part]
        for part in (section.rows, section.totals)
    )
    lengths = [
        max(
            *(len(word) + 1 for word in name.split()),
            *(min(len(line), _LINE_MAX) for row in rows + totals for line in row[at].split("\n")),
        )
        for at, name in enumerate(headings)
    ]
    room = _WIDTH_PT - _PADDING_PT * len(headings)
    size = min(_SIZE_PT, room / _CHARACTER_EM / max(sum(lengths), 1))
    return {
        "title": section.title,
        "headings": headings,
        "rows": rows,
        "totals": totals,
        "size": size,
        "widths": [length * size * _CHARACTER_EM + _PADDING_PT for length in lengths],
        "numeric": [any(isinstance(row[n], Decimal) for row in section.rows) for n in headings],
    }
