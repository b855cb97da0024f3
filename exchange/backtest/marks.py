"""The prices at which a backtest values positions. The strategy's own orders do not set them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from decimal import Decimal

from exchange.backtest.messages import displayed
from exchange.backtest.simulated import SimulatedVenue
from exchange.model.notation.price_scale import PriceScale
from exchange.sim.arguments import Memo

_NONE = Decimal(0)


class MarkPrices:
    """The mark prices at which a backtest values positions.

    A mark is the midpoint; without one, the newer of the last midpoint and the last trade.

    Attributes:
        of_bars: the present price of each instrument that has only bars.
    """

    def __init__(
        self, venue: SimulatedVenue, recorded: Mapping[str, Callable[[], tuple[int, int, int]]]
    ) -> None:
        """`recorded` has `Player.prices` by symbol."""
        self._venue, self._recorded, self._displayed = venue, recorded, Memo(displayed)
        self.of_bars: dict[str, Decimal] = {}
        self._before: dict[str, tuple[Decimal, Decimal | None]] = {}

    def of(self, symbol: str) -> Decimal:
        """The engine's mark stands in until others have made a price."""
        return self._of_others(symbol) or self._venue.market.mark(symbol) or _NONE

    def supply(self, symbol: str) -> None:
        """Make the engine settle by these marks, and not by a trade that is old or our own."""
        market = self._venue.market
        derivative = market.instrument(symbol)
        used = derivative.instrument_id, derivative.option.underlying_id
        for one in map(market.instrument, self._venue.contracts):
            if one.instrument_id in used and (mark := self._of_others(one.symbol)):
                market.set_mark(one.symbol, round(mark, PriceScale.of(one).decimals), valid="1ms")

    def _of_others(self, symbol: str) -> Decimal:
        if symbol in self.of_bars:
            return self.of_bars[symbol]
        mark = traded = lone = _NONE
        if prices := self._recorded.get(symbol):
            mark, traded, lone = map(self._displayed.__getitem__, prices())
        else:
            bid, ask = self._best(symbol, "buy"), self._best(symbol, "sell")
            mark = (bid + ask) / 2 if bid and ask else _NONE
        last = traded or self._venue.last_prices.get(symbol)
        before, last_before = self._before.get(symbol, (_NONE, None))
        mark = mark or (last if last and last != last_before else before)
        self._before[symbol] = mark, last
        return mark or lone

    def _best(self, symbol: str, side: str) -> Decimal:
        own = self._venue.own.resting(symbol, side) if self._venue.own else []
        bids, asks = self._venue.market.depth(symbol, len(own) + 1)
        for level in bids if side == "buy" else asks:
            if level.qty > sum(one.left for one in own if one.price == level.price):
                return level.price
        return _NONE
