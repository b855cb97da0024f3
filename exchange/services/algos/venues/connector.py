"""What the router needs of a venue."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from typing import Protocol

from exchange.client import ClientError
from exchange.model.market.instrument import Instrument
from exchange.redaction import describe
from exchange.services.algos.execution.parent import ChildOrder, ChildOutcome
from exchange.services.algos.execution.router import Levels

DEPTH = 20
TERMS_CHECKED_S = 10.0
VENUE_ERRORS = (ClientError, OSError)
"""After one of these from `send`, the outcome is unknown."""


@contextmanager
def well_formed() -> Iterator[None]:
    """Treat an answer that cannot be read as no answer."""
    try:
        yield
    except (LookupError, TypeError, ValueError, ArithmeticError) as error:
        raise ConnectionError(f"the venue sent a malformed message: {describe(error)}") from None


def require_terms(
    instrument: Instrument, symbol: str, currency: str, multiplier: Decimal | int
) -> None:
    """A fill in another currency or contract size would be booked at the wrong value."""
    for name, theirs in (("currency", currency), ("contract_multiplier", multiplier)):
        if theirs != (ours := getattr(instrument, name)):
            raise ConnectionError(
                f"{symbol} has the {name} {theirs} there and {ours} here; correct `symbols`"
            )


class Connector(Protocol):
    """The order router's interface to a venue: read its book, send orders, learn outcomes.

    Prices and quantities are in the units of our own instrument.
    """

    async def book(self, instrument: Instrument) -> tuple[Levels, Levels]:
        """Bids and asks that can be traded now."""

    async def send(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome:
        """Enter a child."""

    async def resolve(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome | None:
        """A child's state, or None if it has not arrived and now never can.

        A cancel request under the child's own id uses that id up. The venue then rejects a late
        copy of the child, even from a process that has lost its lease.
        """

    async def close(self) -> None:
        """Disconnect."""
