"""Run a recording as one of the engine's perpetuals, with margin, funding and liquidation."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from decimal import Decimal
from itertools import count
from math import gcd

from exchange.backtest import messages as m
from exchange.backtest.mirror import MAKER, TAKER, UNLIMITED
from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.bar_market import BarMarket
from exchange.backtest.replay.bookless import TradeOnlyFills
from exchange.backtest.replay.recorded_orders import RecordedOrders
from exchange.backtest.simulated import MEMBER, SimulatedVenue
from exchange.model.money.margin import MARK_VALID_MAX_NS
from exchange.model.money.perpetual import RATE_DECIMALS, RATE_MAX, PerpetualTerms
from exchange.model.notation.decimals import decimal_of
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.sim.results import CASH

_WIDEST = decimal_of(RATE_MAX, RATE_DECIMALS)


class MarginedPerpetual:
    """Runs a recorded perpetual in a backtest with the engine's margin and funding.

    Supplies the engine with prices and recorded rates. The recorded traders never lack margin.

    Attributes:
        bookless: the counterparty of a liquidation where the data has no book.
    """

    def __init__(
        self,
        venue: SimulatedVenue,
        recording: Recording,
        orders: RecordedOrders,
        terms: PerpetualTerms,
        price: Callable[[], Decimal],
    ) -> None:
        self._venue, self._contract, self._price = venue, recording.contract, price
        self._recorded: dict[int, Decimal] = {}
        self._first_price = recording.first_price
        self.bookless: TradeOnlyFills | BarMarket | None = None
        market, symbol, numbers = venue.market, self._contract.symbol, count(1)
        tiers = [
            (
                CASH.decimal(x.notional_cap),
                x.max_leverage,
                decimal_of(x.maintenance_rate, RATE_DECIMALS),
            )
            for x in terms.tiers
        ]
        tiers += [(UNLIMITED, 1, tiers[-1][2])] * (tiers[-1][0] < UNLIMITED)
        market.set_perpetual(symbol, tiers=tiers, price_band=_WIDEST)
        if recording.funding_step_ns:  # the rate is 0, except when a recorded one is due
            market.set_perpetual(
                symbol,
                funding_interval=max(gcd(recording.funding_step_ns, DAY_NS), NS_PER_S),
                interest_rate=0,
                interest_clamp=_WIDEST,
                funding_cap=_WIDEST,
            )
        market.deposit("insurance", UNLIMITED, self._contract.currency)
        for member in (MAKER, TAKER):
            self.fund(member)
        orders.new_account = lambda: self.fund(MAKER, f"book{terms.instrument_id}.{next(numbers)}")
        orders.followers.append(self._follow)
        venue.allow_terms()

    def fund(self, member: str, account: str = "") -> str:
        """Give an account more margin than it can use, and return its name."""
        market, symbol = self._venue.market, self._contract.symbol
        market.deposit(member, UNLIMITED, self._contract.currency, account=account)
        market.move_margin(member, symbol, UNLIMITED, account=account)
        market.set_leverage(member, symbol, 1, account=account)
        return account

    def supply(self, price: Decimal | None = None) -> None:
        """Set the index and the mark, and let the engine liquidate by them."""
        venue, market, symbol = self._venue, self._venue.market, self._contract.symbol
        is_bar = price is not None
        price = price or self._price() or self._first_price
        mark = self._recorded.get(m.MARK, price)
        venue.advance(before=is_bar)  # a funding rate of this instant may be still to come
        held = Decimal(market.position(MEMBER, symbol)) / self._contract.unit
        offer = "sell" if held > 0 else "buy", price, abs(held)
        with self.bookless.counterparty(*offer) if self.bookless and held else nullcontext():
            index = self._recorded.get(m.INDEX, mark)
            venue.route_orders(market.set_mark(symbol, mark, index=index, valid=MARK_VALID_MAX_NS))
            venue.route(market.apply())

    def liquidation_price(self) -> Decimal | None:
        """Of the strategy's position, if it has one."""
        position = self._venue.market.perpetual_position(MEMBER, self._contract.symbol)
        return position.liquidation_price if position else None

    def _follow(self, kind: int, price: Decimal, _: Decimal) -> None:
        market, symbol = self._venue.market, self._contract.symbol
        if kind in {m.INDEX, m.MARK}:
            self._recorded[kind] = price
        elif kind == m.FUNDING:
            market.set_perpetual(symbol, interest_rate=round(price, RATE_DECIMALS))
            self._venue.clock.at(self._venue.clock.now_ns, self._pay)

    def _pay(self) -> None:
        self._venue.advance()
        self._venue.route(self._venue.market.set_perpetual(self._contract.symbol, interest_rate=0))
