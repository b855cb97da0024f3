"""Check digits of ISINs (ISO 6166) and LEIs (ISO 17442)."""

from __future__ import annotations

import re


def is_isin(text: str) -> bool:
    """Two letters, nine letters or digits, and a matching Luhn digit."""
    if not re.fullmatch(r"[A-Z]{2}[A-Z0-9]{9}[0-9]", text):
        return False
    weighted = (int(digit) << place % 2 for place, digit in enumerate(reversed(_digits(text))))
    return sum(sum(divmod(number, 10)) for number in weighted) % 10 == 0


def is_lei(text: str) -> bool:
    """Eighteen letters or digits, and two matching MOD 97-10 digits."""
    return bool(re.fullmatch(r"[A-Z0-9]{18}[0-9]{2}", text)) and int(_digits(text)) % 97 == 1


def _digits(text: str) -> str:
    return "".join(str(int(character, 36)) for character in text)
