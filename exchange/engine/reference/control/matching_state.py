"""What an instrument remembers for its matching rules and its valuation price."""

from __future__ import annotations

import msgspec

from exchange.model.enums import Side
from exchange.model.market.matching_rules import MatchingRules, PriceBandChanged
from exchange.model.market.trading_rules import SessionStep
from exchange.model.money.margin import ScenarioPrice
from exchange.model.money.valuation import ValuationChanged


class TopOrder(msgspec.Struct, gc=False):
    """The order that has top priority in pro-rata matching for setting a side's best price.

    `order_id` 0 = none. `allowance` is what it may still get first.
    """

    order_id: int = 0
    allowance: int = 0


class MatchingState(msgspec.Struct, gc=False):
    """An instrument's matching rules and their state.

    Attributes:
        band: the limit up-limit down bands, as last published.
        reference_ns: when their reference was set; 0 = it must be set again.
        review_ns: when the band timer is due; 0 = it is not set.
        is_ipo: 1 = its opening call runs until an operator releases it.
    """

    rules: MatchingRules
    band: PriceBandChanged
    top_bid: TopOrder
    top_ask: TopOrder
    reference_ns: int = 0
    review_ns: int = 0
    is_ipo: int = 0

    def top(self, side: int) -> TopOrder:
        return self.top_bid if side == Side.BUY else self.top_ask

    def within_band(self, side: int, price: int) -> int:
        """A limit (0 = none), moved so that it does not reach beyond the band."""
        if not self.band.high:
            return price
        if side == Side.BUY:
            return min(price or self.band.high, self.band.high)
        return max(price, self.band.low)


def no_matching_state(instrument_id: int) -> MatchingState:
    """The state of an instrument without matching rules."""
    band = PriceBandChanged(instrument_id)
    return MatchingState(MatchingRules(instrument_id), band, TopOrder(), TopOrder())


class BandSample(msgspec.Struct, gc=False):
    """The sum and number of one second's trade prices, for the limit up-limit down reference."""

    instrument_id: int
    second: int
    total: int
    count: int


class OptionState(msgspec.Struct, gc=False):
    """What an option's mark depends on besides its terms.

    Attributes:
        kept_quote: where quotes had moved the mark when continuous trading ended; 0 = nowhere.
        split_num, split_den: splits of the underlying since the option's terms were last adjusted.
    """

    instrument_id: int
    kept_quote: int = 0
    split_num: int = 1
    split_den: int = 1


class PriceGuard(msgspec.Struct, gc=False):
    """An instrument's guard price, which keeps one trade from moving its valuation price (R19).

    Attributes:
        valuation: as last published.
        review_ns: when the guard's timer is due; 0 = it is not set.
        supplied_ns: when prices were last supplied.
        strays: trades in a row outside the guard's range, counted up to 2.
        is_stated: 1 = an operator has named the day's settlement price.
        scenarios: an option's lapsed scenario prices.
    """

    valuation: ValuationChanged
    review_ns: int = 0
    supplied_ns: int = 0
    strays: int = 0
    is_stated: int = 0
    scenarios: tuple[ScenarioPrice, ...] = ()


class PriceDiscovery(msgspec.Struct, gc=False):
    """An instrument's unconfirmed price moves, as valuation tracks them; 0 = none.

    It exists from rules version 12 on.

    Attributes:
        low, high: the furthest trades below and above the valuation price that it has not reached.
        doubt_qty: the volume that must trade at the valuation price to disprove them.
        traded_ns: the time of the last of them.
        run_price, run_qty: the mean price and the volume of a run of such trades near one price.
        former_price: the valuation price before a far auction.
        former_until_ns: until when that counts for credit; 0 = continuous trading has not begun.
        pause_price: the end of the limit up-limit down band at which trading paused.
        collar_price: a price that a call's collar also covers: that of the last thin auction, or
            the reference before a pause.
        widenings: how often the collar of the running call has widened.
        has_followers: 1 = orders may be following the band (R4.7).
        follow_ns: when their timer is due.
        is_unbanded: 1 = the static band is lifted for an IPO.
        next_call_ns: the earliest time at which price protection starts another call.
        called_id, called_price: the newest order's id and the last price when an order that
            follows the band started a call, unless it traded or was cut short.
        thin_step_ns: when thin quotes will have stood long enough to move the guard price.
        lending_price, lending_ns: the lending price (R19.8) and the time at which it stood there.
            Without one, it is the guard price.
    """

    instrument_id: int
    low: int = 0
    high: int = 0
    doubt_qty: int = 0
    traded_ns: int = 0
    run_price: int = 0
    run_qty: int = 0
    former_price: int = 0
    former_until_ns: int = 0
    pause_price: int = 0
    collar_price: int = 0
    widenings: int = 0
    has_followers: int = 0
    follow_ns: int = 0
    is_unbanded: int = 0
    next_call_ns: int = 0
    called_id: int = 0
    called_price: int = 0
    thin_step_ns: int = 0
    lending_price: int = 0
    lending_ns: int = 0


class TradingHours(msgspec.Struct, gc=False):
    """An instrument's present session and those to come (R2).

    Attributes:
        extended_from: in an extended session, the lowest id that its trades can have; else 0.
    """

    instrument_id: int
    extended_from: int = 0
    current: SessionStep = SessionStep()
    planned: tuple[SessionStep, ...] = ()
