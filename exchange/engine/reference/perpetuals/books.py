"""The state of perpetual futures.

Quantities and costs are kept with all other positions. In hedge mode those are the sums of the long
and the short, which are kept here.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec
from sortedcontainers import SortedSet

from exchange.model.enums import PositionSide
from exchange.model.money.perpetual import MarginMode, PerpetualTerms

ONE_WAY = (0,)
HEDGED = (PositionSide.LONG.value, PositionSide.SHORT.value)
"""The sides of an account's positions in a perpetual."""


class Contract(msgspec.Struct, gc=False):
    """The engine's state of one perpetual future: terms, mark, premium and funding index.

    Attributes:
        wallet_id: the first perpetual of its currency, whose id stands for that currency.
        basis: the smoothed premium.
        premium_sum, premium_ns: premiums times their durations in this interval, and that time.
        funding_index: what one long unit has had to pay since the listing.
        paying_from: the next account whose funding is booked; 0 = all are.
        overdraft: of a currency's first perpetual: what the fund paid beyond its means.
    """

    terms: PerpetualTerms
    wallet_id: int
    mark: int = 0
    index_price: int = 0
    basis: int = 0
    sampled_ns: int = 0
    premium_sum: int = 0
    premium_ns: int = 0
    next_funding_ns: int = 0
    last_funding_rate: int = 0
    funding_index: int = 0
    paying_from: int = 0
    open_interest: int = 0
    overdraft: int = 0


class Backstop(msgspec.Struct, gc=False):
    """The insurance fund's spending and the wait before deleveraging, in one perpetual.

    Attributes:
        spent, spent_until_ns: what counts against the budget, and until when.
        carried: the deficits that this round has left for the book to take.
        until_ns: when deleveraging starts; 0 = nothing waits.
        back_ns: when members are expected back from the last failover.
    """

    instrument_id: int
    spent: int = 0
    spent_until_ns: int = 0
    carried: int = 0
    until_ns: int = 0
    back_ns: int = 0


class PoolId(NamedTuple):
    """The key of a perpetuals margin pool: an isolated position, or (instrument 0) a wallet."""

    account_id: int
    wallet_id: int
    instrument_id: int = 0

    @property
    def side(self) -> int:
        """It backs no side of a hedge on its own."""
        return 0


class SidePoolId(NamedTuple):
    """The margin pool of an isolated long or short in hedge mode. It sorts among `PoolId`s."""

    account_id: int
    wallet_id: int
    instrument_id: int
    side: int


Pool = PoolId | SidePoolId


def pool_id(account_id: int, wallet_id: int, instrument_id: int, side: int) -> Pool:
    """The id of a pool; `side` may be 0."""
    if side:
        return SidePoolId(account_id, wallet_id, instrument_id, side)
    return PoolId(account_id, wallet_id, instrument_id)


class PerpetualPosition(msgspec.Struct, gc=False):
    """An account's leverage and margin mode in a perpetual, and its last `funding_index` paid.

    `forced_trade_id` is its last liquidation or deleveraging. In hedge mode there is one for each
    `side`, with the same settings and its own signed `side_qty` and `side_cost`.
    """

    account_id: int
    instrument_id: int
    wallet_id: int
    leverage: int
    mode: int = MarginMode.CROSS.value
    funding_index: int = 0
    forced_trade_id: int = 0
    side: int = 0
    side_qty: int = 0
    side_cost: int = 0

    @property
    def is_isolated(self) -> bool:
        """Whether it has its own margin."""
        return self.mode == MarginMode.ISOLATED

    @property
    def wallet(self) -> PoolId:
        """The account's wallet in its currency."""
        return PoolId(self.account_id, self.wallet_id)

    @property
    def pool(self) -> Pool:
        return self.isolated_pool if self.is_isolated else self.wallet

    @property
    def isolated_pool(self) -> Pool:
        """The pool that backs it while it is isolated."""
        return pool_id(self.account_id, self.wallet_id, self.instrument_id, self.side)


class LiquidationRound(msgspec.Struct, gc=False):
    """The progress of a round of perpetual liquidations, which runs in slices.

    It has when the next slice runs, how many pools are still to be visited, and from which on.
    """

    due_ns: int = 0
    visits: int = 0
    account_id: int = 0
    wallet_id: int = 0
    instrument_id: int = 0
    side: int = 0


class PerpetualBooks:
    """The engine's whole state of perpetual futures: contracts, positions and margin pools.

    Attributes:
        balances: the money of pools, by account. It is not in `RiskState.cash`; zero is not kept.
        endangered: the pools below maintenance margin; it follows from the rest.
        warned: when each pool that was warned can be warned again.
        unwarned: the pools that are due a warning; it follows from the rest.
        touched: pools that the running command has changed.
        liquidated: the pool whose forced order is trading.
        refusal: the detail of the rejection that is about to be reported.
    """

    def __init__(self) -> None:
        self.contracts: dict[int, Contract] = {}
        self.positions: dict[int, dict[tuple[int, int], PerpetualPosition]] = {}
        self.balances: dict[int, dict[Pool, int]] = {}
        self.round = LiquidationRound()
        self.endangered: SortedSet = SortedSet()
        self.backstops: dict[int, Backstop] = {}
        self.warned: dict[Pool, int] = {}
        self.unwarned: SortedSet = SortedSet()
        self.touched: set[Pool] = set()
        self.liquidated: Pool | None = None
        self.refusal = ""

    def position(self, account_id: int, instrument_id: int, side: int = 0) -> PerpetualPosition:
        """An account's settings, or defaults that are not kept yet."""
        contract = self.contracts[instrument_id]
        return self.positions.get(account_id, {}).get((instrument_id, side)) or PerpetualPosition(
            account_id,
            instrument_id,
            contract.wallet_id,
            contract.terms.default_leverage,
            side=side,
        )

    def keep(self, position: PerpetualPosition) -> PerpetualPosition:
        """Store an account's settings. The two sides of a hedge are always kept together."""
        account_id, number = position.account_id, position.instrument_id
        kept = self.positions.setdefault(account_id, {})
        for side in HEDGED if position.side else ():
            kept[number, side] = self.position(account_id, number, side)
        kept[number, position.side] = position
        return position

    def of_account(self, account_id: int) -> list[PerpetualPosition]:
        """An account's settings, by instrument and side."""
        return [one for _, one in sorted(self.positions.get(account_id, {}).items())]

    def pools(self) -> list[Pool]:
        """All pools that have money or settings, in order."""
        used = {one.pool for some in self.positions.values() for one in some.values()}
        return sorted(used.union(*self.balances.values()))

    def balance(self, pool: Pool) -> int:
        """A pool's money."""
        return self.balances.get(pool.account_id, {}).get(pool, 0)

    def add(self, pool: Pool, amount: int) -> None:
        """Add a signed amount to a pool."""
        if amount:
            self.touched.add(pool)
            balances = self.balances.setdefault(pool.account_id, {})
            if now := balances.pop(pool, 0) + amount:
                balances[pool] = now

    def move(self, source: Pool, target: Pool, amount: int) -> None:
        """Move a signed amount between two pools of an account."""
        self.add(source, -amount)
        self.add(target, amount)
