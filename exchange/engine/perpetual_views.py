"""What an engine shows of perpetual futures (R18). Amounts are cash units."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

import msgspec

from exchange.model.money.perpetual import RATE_SCALE, MarginMode, PerpetualTerms
from exchange.model.units import PRICE_MAX


class PerpetualView(msgspec.Struct, frozen=True, gc=False):
    """The engine's view of one perpetual future: terms, mark, index, funding and insurance.

    Attributes:
        mark, index_price: the last ones, also while the index is stale; 0 before the first.
        valid_until_ns: when the index goes stale; 0 = it is stale.
        funding_rate: what the next funding would be with the premiums so far.
        insurance_fund: the balance of the fund's account in the perpetual's currency.
        liquidating: how many margin pools, in any perpetual, are below their maintenance margin.
    """

    terms: PerpetualTerms
    mark: int
    index_price: int
    valid_until_ns: int
    funding_rate: int
    last_funding_rate: int
    next_funding_ns: int
    open_interest: int
    insurance_fund: int
    liquidating: int


class WalletView(msgspec.Struct, frozen=True, gc=False):
    """An account's perpetuals wallet in one currency, with the margin of its cross positions.

    Attributes:
        balance: without `isolated_margin`.
        order_margin: what open orders add to `initial_margin`, with their fees and open losses.
        available: what new orders can use.
        transferable: what can move back to the account's other cash.
    """

    balance: int
    isolated_margin: int
    unrealised: int
    initial_margin: int
    order_margin: int
    maintenance_margin: int
    available: int
    transferable: int
    currency: str


class PerpetualPositionView(msgspec.Struct, frozen=True, gc=False):
    """An account's position in one perpetual; `qty` and `cost` are signed and may be 0.

    Attributes:
        surplus: its margin pool's equity less maintenance margin.
        funding_due: funding that is fixed but not booked yet; positive = the account receives.
        adl_rank, adl_count: its place, from 1, among the positions of its side; 0 if not asked.
        position_side: in hedge mode, the account has a row for each `PositionSide`; else 0.
    """

    instrument_id: int
    leverage: int
    mode: int
    qty: int
    cost: int
    mark: int
    unrealised: int
    isolated_margin: int
    initial_margin: int
    order_margin: int
    maintenance_margin: int
    surplus: int
    funding_due: int
    adl_rank: int
    adl_count: int
    position_side: int = 0

    def entry_price(self, scale: int) -> int:
        """The average price of the position, given the instrument's `cash_scale`."""
        return self.cost // (self.qty * scale) if self.qty else 0

    def liquidation_price(
        self, terms: PerpetualTerms, scale: int, other: PerpetualPositionView | None = None
    ) -> int:
        """The mark beyond which it is liquidated if no other mark moves; 0 = there is none.

        `other` is the other side of a hedge in the same pool. Their maintenance margin grows with
        the mark, so they can have such a price on both sides of it. This is the nearer one.
        """
        if not self.qty:
            return 0
        rows = [self, other] if other and other.qty else [self]
        size = sum(x.qty for x in rows) * scale
        rest = self.surplus + sum(x.maintenance_margin for x in rows) - size * self.mark
        lows, highs = [], []
        # Maintenance is convex, so the strictest of the tiers' lines decides.
        for lines in product(_lines(terms), repeat=len(rows)):
            level = rest * RATE_SCALE + sum(relief for relief, _ in lines)
            needed = (abs(x.qty) * scale * rate for x, (_, rate) in zip(rows, lines, strict=True))
            if (slope := size * RATE_SCALE - sum(needed)) > 0:
                lows.append(-(level // slope))
            elif slope:
                highs.append(max(level // -slope, 1))
        prices = [x for x in (max(lows, default=0), min(highs, default=0)) if 0 < x <= PRICE_MAX]
        return min(prices, key=lambda x: abs(x - self.mark), default=0)


def _lines(terms: PerpetualTerms) -> Iterator[tuple[int, int]]:
    """Each tier's rate, after what the lower tiers take off that rate on the whole value."""
    relief = floor = rate = 0
    for tier in terms.tiers:
        relief += floor * (tier.maintenance_rate - rate)
        floor, rate = tier.notional_cap, tier.maintenance_rate
        yield relief, rate


class PerpetualAccountView(NamedTuple):
    """An account's perpetuals wallets by currency, and its positions by instrument id.

    It lists every perpetual that the account has used.
    """

    wallets: list[WalletView]
    positions: list[PerpetualPositionView]

    def pooled_with(self, row: PerpetualPositionView) -> PerpetualPositionView | None:
        """The other side of a hedge, if the two share a pool."""
        if not row.position_side or row.mode != MarginMode.CROSS:
            return None
        return next(x for x in self.positions if x.instrument_id == row.instrument_id and x != row)
