"""Run a parent order against `exchange.sim` markets."""

from __future__ import annotations

from collections.abc import Mapping

from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import shown_price
from exchange.services.algos.execution.parent import ChildOrder, ChildOutcome, Parent
from exchange.services.algos.execution.router import DARK, LIT, MarketView, VenueBook
from exchange.services.algos.units import SIDE_NAMES, fee_of, qty_text, qty_units, value_units
from exchange.sim import Market

DEPTH = 20


class Simulation:
    """Runs one parent order against simulated markets that list its instrument alike.

    The market named "lit" is the home market. It needs `record=True`, and `step` drains it.
    `fees_ppm` is by venue; `dark_min_qty` says that the home market's dark book is open.
    """

    def __init__(
        self,
        parent: Parent,
        symbol: str,
        markets: Mapping[str, Market],
        *,
        member: str = "algo",
        fees_ppm: Mapping[str, int] | None = None,
        dark_min_qty: int = 0,
    ) -> None:
        self.parent, self._markets, self._member = parent, markets, member
        self._fees, self._dark_min_qty = fees_ppm or {}, dark_min_qty
        self.instrument: Instrument = markets[LIT].instrument(symbol)
        self.children: list[ChildOrder] = []
        markets[LIT].drain()

    def step(self) -> None:
        """Let the parent do everything that is due at the home market's time."""
        parent, home, instrument = self.parent, self._markets[LIT], self.instrument
        while not parent.is_done:
            for trade in home.drain().trades:
                if trade.symbol == instrument.symbol:
                    qty = qty_units(instrument, trade.qty)
                    parent.market_qty += qty
                    parent.market_value += value_units(instrument, trade.price, qty)
            for child in list(parent.children.values()):
                parent.report(child, self._outcome(child), home.now_ns)
            if home.now_ns < parent.next_ns:
                return
            for child in parent.step(home.now_ns, self.view()):
                self._send(child)

    def view(self) -> MarketView:
        """The markets that are in continuous trading."""
        symbol, books = self.instrument.symbol, []
        for name, market in self._markets.items():
            if market.phase(symbol) == "continuous":
                sides = market.engine.depth(market.instrument(symbol).instrument_id, DEPTH) or (
                    (),
                    (),
                )
                bids, asks = ([(price, qty) for price, qty, _ in side] for side in sides)
                books.append(VenueBook(name, bids, asks, self._fees.get(name, 0)))
        closed = "" if any(book.venue == LIT for book in books) else f"{symbol} is not trading"
        return MarketView(self.instrument, books, closed, self._dark_min_qty)

    def _send(self, child: ChildOrder) -> None:
        market, instrument = self._markets[_host(child)], self.instrument
        flags = ["dark_book"] * (child.venue == DARK) + ["short_sell"] * child.is_short
        result = market.submit(
            self._member,
            instrument.symbol,
            SIDE_NAMES[child.sign],
            qty_text(instrument, child.qty),
            shown_price(instrument, child.price),
            "gtc" if child.expire_ns else "ioc",
            " ".join(flags) or None,
            child.id,
        )
        self.children.append(child)
        if result.reason:
            self.parent.report(child, ChildOutcome(reject=result.reason), child.sent_ns)

    def _outcome(self, child: ChildOrder) -> ChildOutcome:
        market = self._markets[_host(child)]
        if child.withdraw:
            market.cancel(self._member, child.id)
        found = market.engine.order_by_cl_ord_id(market.member_id(self._member), child.id)
        if found is None:
            raise LookupError(f"{child.id} is forgotten; call step before ending the day")
        qty, value = found.order.cum_qty, found.order.cum_notional
        fee = fee_of(self.instrument, qty, value, self._fees.get(_host(child), 0))
        return ChildOutcome(qty, value, fee, not found.order.leaves_qty)


def _host(child: ChildOrder) -> str:
    return LIT if child.venue == DARK else child.venue
