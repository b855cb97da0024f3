"""What both formats of a transaction list share. Of a bank's free text, only the id is sent."""

from __future__ import annotations

import re

TRANSACTIONS_MAX = 5000
REFERENCE_BYTES_MAX = 100
"""With these two, a statement fits into a request of 1 MiB."""

_ID = re.compile(r"(?<![0-9a-z])[dw][0-9a-f]{24}(?![0-9a-z])")
_WRAPPED_ID = re.compile(r"w[0-9a-f]{24}")  # not D, which is a digit of transaction hashes


def quoted_id(text: str) -> str:
    """The one payment id in a text, or "". Banks change its case, and wrap it across lines."""
    text = text.lower()
    found: set[str] = set(_ID.findall(text) or _WRAPPED_ID.findall("".join(text.split())))
    return found.pop().capitalize() if len(found) == 1 else ""


def short_reference(text: str) -> str:
    """A bank's id of a transaction, or "" for what can only be a description."""
    return text if text.isprintable() and len(text.encode()) <= REFERENCE_BYTES_MAX else ""


def size_problem(count: int) -> str:
    """Why a statement is too long, or ""."""
    if count <= TRANSACTIONS_MAX:
        return ""
    return (
        f"has {count:,} transactions; at most {TRANSACTIONS_MAX:,} are allowed, so use fewer days"
    )
