"""Extracts the payment id and reference of a statement's transaction, and limits their size.

The camt.053 reader and the table reader share this. Of a bank's free text, only the payment id is
sent to the venue.
"""

from __future__ import annotations

import re

TRANSACTIONS_MAX = 5000
REFERENCE_BYTES_MAX = 100
"""With these two limits, a statement fits into a request of 1 MiB."""

_ID = re.compile(r"(?<![0-9a-z])[dw][0-9a-f]{24}(?![0-9a-z])")
# A deposit's id is not searched for in joined text, because D is a digit of transaction hashes.
_WRAPPED_ID = re.compile(r"w[0-9a-f]{24}")


def quoted_id(text: str) -> str:
    """The only payment id in a text, or "". Banks change its case, and wrap it across lines."""
    text = text.lower()
    ids: set[str] = set(_ID.findall(text))
    if not ids:
        without_spaces = "".join(text.split())
        ids = set(_WRAPPED_ID.findall(without_spaces))
    return ids.pop().capitalize() if len(ids) == 1 else ""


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
