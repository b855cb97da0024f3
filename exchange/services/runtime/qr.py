"""QR codes as rows of text, which the console draws."""

from __future__ import annotations


def qr_rows(text: str) -> list[str]:
    """The modules of the code, where 1 is dark; no rows for an empty text."""
    import segno

    return ["".join(map(str, row)) for row in segno.make_qr(text).matrix] if text else []
