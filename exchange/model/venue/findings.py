"""What stands between a venue and production. Services report these; `exctl doctor` lists them."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

NAMES_SHOWN = 8


class Finding(NamedTuple):
    """A production-readiness problem that `exctl doctor` reports, with its fix.

    Scripts rely on `check`. One that is not serious is a warning.
    """

    check: str
    problem: str
    fix: str
    serious: bool = False


def some_of(names: Collection[str]) -> str:
    """The first few names in order, and how many more there are."""
    rest = len(names) - NAMES_SHOWN
    return ", ".join(sorted(names)[:NAMES_SHOWN]) + (f" and {rest:,} more" if rest > 0 else "")
