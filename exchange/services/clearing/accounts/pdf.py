"""Lay out titled tables as a PDF."""

from __future__ import annotations

import io
import textwrap
from collections.abc import Mapping, Sequence
from decimal import Decimal
from html import escape
from typing import Any

from reportlab.lib.pagesizes import A4, landscape
from reportlab.lib.styles import ParagraphStyle
from reportlab.pdfbase.pdfmetrics import stringWidth
from reportlab.platypus import CondPageBreak, LongTable, Paragraph, SimpleDocTemplate

from exchange.files.safe_text import printable

_PAGE, _MARGIN, _PADDING, _SIZE = landscape(A4), 36, 6, 8
_WIDTH = _PAGE[0] - 2 * (_MARGIN + _PADDING)
_INK, _STRIPE, _BOLD = "#1b2a41", "#f1f4f8", "Helvetica-Bold"
_TITLE = ParagraphStyle("title", fontName=_BOLD, fontSize=18, leading=26, textColor=_INK)
_HEADING = ParagraphStyle("heading", _TITLE, fontSize=11, leading=17, spaceBefore=12)
_TEXT = ParagraphStyle("text", fontSize=9)
_HEADINGS = {"pnl": "P&L", "return_percent": "Time-weighted return, %", "qty": "Quantity"}


def document(
    title: str, subject: str, sections: Mapping[str, Sequence[Mapping[str, object]]]
) -> bytes:
    """The same input gives the same bytes."""
    story = [Paragraph(title, _TITLE), Paragraph(escape(subject), _TEXT)]
    for heading, rows in sections.items():
        body = _table(rows) if rows else Paragraph("None in this period.", _TEXT)
        story += [CondPageBreak(70), Paragraph(heading, _HEADING), body]

    def footer(canvas: Any, template: Any) -> None:
        canvas.setFont("Helvetica", _SIZE)
        canvas.drawString(_MARGIN + _PADDING, 22, f"{title}. {subject}")
        canvas.drawRightString(_MARGIN + _PADDING + _WIDTH, 22, f"Page {template.page}")

    out = io.BytesIO()
    margins = {f"{side}Margin": _MARGIN for side in ("left", "right", "top", "bottom")}
    template = SimpleDocTemplate(
        out, pagesize=_PAGE, title=title, author="Lockstep", invariant=True, **margins
    )
    template.build(story, onFirstPage=footer, onLaterPages=footer)
    return out.getvalue()


def _cell(value: object) -> str:
    if isinstance(value, Decimal):
        return f"{value:,f}"
    # The standard fonts cover Windows-1252 only.
    shown = printable(str(value)).encode("cp1252", "backslashreplace").decode("cp1252")
    return textwrap.fill(shown, 80)


def _table(rows: Sequence[Mapping[str, object]]) -> Any:
    cells = [[_HEADINGS.get(name, name.replace("_", " ").capitalize()) for name in rows[0]]]
    cells += [[_cell(value) for value in row.values()] for row in rows]
    widths = [
        max(stringWidth(line, _BOLD, _SIZE) for cell in set(column) for line in cell.split("\n"))
        for column in zip(*cells, strict=True)
    ]
    scale = (_WIDTH - 2 * _PADDING * len(widths)) / sum(widths)
    style: list[tuple[object, ...]] = [
        ("FONT", (0, 0), (-1, -1), "Helvetica", _SIZE * min(scale, 1)),
        ("VALIGN", (0, 0), (-1, -1), "TOP"),
        ("FONTNAME", (0, 0), (-1, 0), _BOLD),
        ("TEXTCOLOR", (0, 0), (-1, 0), "white"),
        ("BACKGROUND", (0, 0), (-1, 0), _INK),
        ("ROWBACKGROUNDS", (0, 1), (-1, -1), ["white", _STRIPE]),
    ]
    style += [
        ("ALIGN", (index, 0), (index, -1), "RIGHT")
        for index, value in enumerate(rows[0].values())
        if isinstance(value, Decimal)
    ]
    return LongTable(cells, [w * scale + 2 * _PADDING for w in widths], style=style, repeatRows=1)
