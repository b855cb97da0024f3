"""What the wealth judge is given. An account is MEMBER or MEMBER/ACCOUNT; prices are in dollars."""

from __future__ import annotations

from datetime import datetime
from fractions import Fraction
from typing import NamedTuple


class Request(NamedTuple):
    """An accepted step of a schedule, with the trades that it busted."""

    at: datetime
    verb: str
    args: tuple[str, ...]
    busted: tuple[int, ...] = ()


class Party(NamedTuple):
    """One side of a trade. It `is_forced` if its order is a liquidation."""

    account: str
    order_id: int
    is_taker: bool
    is_forced: bool


class Trade(NamedTuple):
    """An execution. In an auction neither party is the taker."""

    at: datetime
    trade_id: int
    symbol: str
    qty: int
    price: Fraction
    buyer: Party
    seller: Party

    @property
    def sides(self) -> tuple[tuple[Party, int], ...]:
        """Each party, with the quantity that it gains."""
        return (self.buyer, self.qty), (self.seller, -self.qty)


class SuppliedMark(NamedTuple):
    """The supplied mark of an instrument from now on; 0 = none."""

    at: datetime
    symbol: str
    price: Fraction


class GuardRange(NamedTuple):
    """The range in which the guard price holds a valuation price from now on; 0 to 0 = none."""

    at: datetime
    symbol: str
    low: Fraction
    high: Fraction


class Closed(NamedTuple):
    """An instrument's trading has ended for the day."""

    at: datetime
    symbol: str


Published = Trade | SuppliedMark | GuardRange | Closed
