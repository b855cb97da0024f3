"""Errors of a service's database, apart from `store.py` so that they need no SQLAlchemy."""

from __future__ import annotations

from exchange.errors import NotServing, OperatorFault
from exchange.redaction import redact

LOST_AT = "lost_at"
"""A mark: when the store was last found to have gone back, in Unix seconds."""
BEHIND = "behind"
"""A mark: the store went back or is from a backup. A service that acts on that removes it."""


class CannotOpenStore(OperatorFault):
    """A service's database is down, full, damaged or stale at start. Other services run on."""


class StoreUnavailable(NotServing):
    """The database has failed or missed its deadline. A write may or may not have committed."""

    def __init__(self, message: str) -> None:
        super().__init__("STORE_UNAVAILABLE", redact(message))


class StoreWentBack(StoreUnavailable):
    """A service's database lacks commits that its writer made: it was rolled back."""

    def __init__(self, name: str) -> None:
        super().__init__(f"the {name} database has lost commits, or another copy writes to it")
