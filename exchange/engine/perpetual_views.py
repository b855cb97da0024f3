"""What an engine shows of perpetual futures (R18). Amounts are cash units."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from exchange.model.money.perpetual import RATE_SCALE, PerpetualTerms
from exchange.model.units import PRICE_MAX


class PerpetualView(msgspec.Struct, frozen=True, gc=False):
    """One perpetual.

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
    """An account's wallet in one currency, with its cross positions.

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
    """An account in one perpetual; `qty` and `cost` are signed and may be 0.

    Attributes:
        surplus: its margin pool's equity less maintenance margin.
        funding_due: funding that is fixed but not booked yet; positive = the account receives.
        adl_rank, adl_count: its place, from 1, among the positions of its side; 0 if not asked.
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

    def entry_price(self, scale: int) -> int:
        """The average price of the position, given the instrument's `cash_scale`."""
        return self.cost // (self.qty * scale) if self.qty else 0

    def liquidation_price(self, terms: PerpetualTerms, scale: int) -> int:
        """The mark beyond which it is liquidated if no other mark moves; 0 = there is none."""
        if not self.qty:
            return 0
        size = self.qty * scale
        rest = (self.surplus + self.maintenance_margin - size * self.mark) * RATE_SCALE
        prices, floor, rate = [], 0, 0
        for tier in terms.tiers:  # maintenance is convex, so the strictest tier's line decides
            rest += floor * (tier.maintenance_rate - rate)
            floor, rate = tier.notional_cap, tier.maintenance_rate
            slope = size * RATE_SCALE - abs(size) * rate
            prices.append(-(rest // slope) if size > 0 else rest // -slope)
        price = max(prices) if size > 0 else max(min(prices), 1)
        return price if 0 < price <= PRICE_MAX else 0


class PerpetualAccountView(NamedTuple):
    """Wallets by currency, and the perpetuals that the account has used, by instrument id."""

    wallets: list[WalletView]
    positions: list[PerpetualPositionView]
