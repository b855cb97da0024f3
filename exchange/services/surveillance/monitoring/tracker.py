"""Track each trader's orders and fills, and call the detectors that they concern.

The native extension mirrors `_order`, `_trade`, `_pump_trade` and `_bbo` on the same objects, and
calls the same detectors, but only where they can have an effect. Change its watch.hpp along with
these methods, and when a detector's first conditions change.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from math import exp, log
from types import SimpleNamespace
from typing import Any

from exchange.model import event as e
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Side
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.services.surveillance.detection import (
    anomaly,
    front_running,
    ignition,
    perpetuals,
    pump,
    spoofing,
    stuffing,
    wash,
)
from exchange.services.surveillance.detection.bursts import BurstDetector, Second
from exchange.services.surveillance.detection.relatives import RelatedTrader, RelatedTraders
from exchange.services.surveillance.detection.state import (
    BUY,
    HORIZON_NS,
    KEPT,
    MOST,
    Act,
    Alert,
    DayTotals,
    Finding,
    Market,
    Order,
    PumpWatch,
    Run,
    Trader,
)
from exchange.services.surveillance.monitoring.memory import MonitorState, sweep
from exchange.services.surveillance.monitoring.owners import BeneficialOwners
from exchange.services.surveillance.thresholds import PATTERNS, Thresholds

TYPICAL_ORDERS = 500
MINUTE_NS = 60 * NS_PER_S
MATCHED_NS = 10 * NS_PER_S

_UNSEEN = (OrderFlag.HIDDEN | OrderFlag.DARK_BOOK).value
_DARK_BOOK = OrderFlag.DARK_BOOK.value
_SHOWN_TYPES = {OrdType.LIMIT, OrdType.PEGGED, OrdType.MARKET_TO_LIMIT}
_AGENCY, _PRINCIPAL = OrderFlag.AGENCY.value, OrderFlag.PRINCIPAL.value
_ACCEPTED, _REPLACED = e.EventKind.ACCEPTED.value, e.EventKind.REPLACED.value
_EXPIRED = e.EventKind.EXPIRED.value
_ONE_BY_ONE = {CancelReason.REQUESTED, CancelReason.QUOTE_REPLACED}
_BY_OWNER = _ONE_BY_ONE | {
    CancelReason.MASS_CANCEL,
    CancelReason.SELF_TRADE_PREVENTION,
    CancelReason.CANCEL_ON_DISCONNECT,
    CancelReason.LINKED_ORDER_EXECUTED,
    CancelReason.REPLACED_TO_CUM_QTY,
    CancelReason.GOOD_TILL_DATE,
}


class Tracker:
    """Tracks each trader's orders and fills for surveillance, and calls the detectors."""

    def __init__(self, limits: Thresholds, state: MonitorState) -> None:
        self.limits, self.state = limits, state
        self._alerts: list[Alert] = []
        self._forced: dict[int, str] = {}
        self._moved: set[int] = set()
        self._departures: set[tuple[int, int]] = set()
        self._owners = BeneficialOwners(state, joins_members=limits.wash_same_member)
        self._relatives = RelatedTraders(state.markets, limits.underlyings)
        self._select(frozenset(PATTERNS).difference(limits.disabled))

    def _select(self, patterns: frozenset[str]) -> None:
        """Raise only these patterns, and skip the work per fill of the others."""
        self.patterns = patterns
        self._finds_spoofing = "spoofing" in patterns or "layering" in patterns
        self._finds_wash = "wash_trade" in patterns
        self._finds_ignition = "momentum_ignition" in patterns
        self._finds_pumps = "pump" in patterns

    def _parts(self, close_minute: Callable[[int, int], None]) -> SimpleNamespace:
        """What the native extension works with."""
        masks: dict[str, set[Any]] = {
            "SHOWN_TYPES": _SHOWN_TYPES,
            "BY_OWNER": _BY_OWNER,
            "ONE_BY_ONE": _ONE_BY_ONE,
        }
        return SimpleNamespace(
            state=self.state,
            limits=self.limits,
            groups=self._owners.groups(),
            related_fill=self._related_fill,
            pump_trade=self._pump_trade,
            finds_spoofing=self._finds_spoofing,
            finds_wash=self._finds_wash,
            finds_ignition=self._finds_ignition,
            finds_pumps=self._finds_pumps,
            close_minute=close_minute,
            sweep=partial(sweep, self.state, self._relatives, limit=self.limits.memory_items),
            report=self._raise,
            add_trader=self._trader,
            **{one.__name__: one for one in (Act, Order, Run, Trader, Market)},
            **{one.__name__: one for one in (DayTotals, PumpWatch, BurstDetector, Second)},
            front_running=front_running,
            ignition=ignition,
            spoofing=spoofing,
            stuffing=stuffing,
            wash=wash,
            HORIZON_NS=HORIZON_NS,
            KEPT=KEPT,
            MATCHED_NS=MATCHED_NS,
            MOST=MOST,
            TYPICAL_ORDERS=TYPICAL_ORDERS,
            UNSEEN=_UNSEEN,
            **{name: sum(1 << one for one in values) for name, values in masks.items()},
        )

    def _raise(self, market: Market, finding: Finding | None) -> None:
        if finding is None or finding.pattern not in self.patterns:
            return
        alert = Alert.of(finding, market.instrument_id)
        if alert.pattern == "pump":  # its episodes are the instrument's, not an owner's
            self._alerts.append(alert)
            return
        now_ns, limits = alert.ts_ns, self.limits
        quiet = self._trader(market, alert.accounts[0], now_ns).quiet_until_ns
        kind = "spoofing" if alert.pattern == "layering" else alert.pattern
        if now_ns >= quiet.get(kind, 0):
            quiet[kind] = now_ns + int(limits.cooldown_s * NS_PER_S)
            self._alerts.append(alert)
        episode_end_ns = now_ns + int(limits.episode_gap_s * NS_PER_S)
        quiet[kind] = max(quiet[kind], min(episode_end_ns, (now_ns // DAY_NS + 1) * DAY_NS))

    def _trader(self, market: Market, account: int, ts_ns: int) -> Trader:
        owner = self._owners.groups().get(account, account)
        if (trader := market.traders.get(owner)) is None:
            trader = market.traders[owner] = Trader(owner)
            self._relatives.note(market, trader, self._owners.party(owner))
        trader.active_ns = ts_ns
        return trader

    def _relatives_of(self, market: Market, trader: Trader) -> list[RelatedTrader]:
        if not trader.has_relatives:
            return []
        return list(self._relatives.of(market, trader, self._owners.party(trader.owner)))

    def _related_fill(self, market: Market, trader: Trader, fill: Act) -> None:
        spoofing.on_related_fill(self.limits, market, fill, self._relatives_of(market, trader))

    def _pump_trade(  # noqa: PLR0917 - the native extension passes no keywords
        self, market: Market, buyer: Trader, seller: Trader, buy: Act, sell: Act, flags: int
    ) -> None:
        if market.underlying_id:  # an option's price jumps whenever its underlying moves
            return
        pump.note_fill(buyer, buy)
        pump.note_fill(seller, sell)
        if flags & _DARK_BOOK:
            return
        if finding := pump.on_trade(self.limits, self._owners.label, market, buy, sell):
            self._raise(market, finding)

    def _bbo(self, row: Any) -> None:
        market = self.state.markets[row[3]]
        market.bid, market.ask = row[4:]

    def _order(self, row: Any) -> None:
        seq, ts_ns, kind, instrument, account, order_id, side, price, qty = row[:9]
        flags, ord_type, why, canceled = row[9:]
        if order_id in self._forced:
            return
        market, limits = self.state.markets[instrument], self.limits
        if kind == _EXPIRED and self._owners.groups().get(account, account) not in market.traders:
            return  # at a day end, such idle owners would push the active ones out of memory
        trader = self._trader(market, account, ts_ns)
        old, is_near = trader.orders.pop(order_id, None), False
        if qty and kind in {_ACCEPTED, _REPLACED}:
            best = (market.bid if side == BUY else market.ask) or price
            is_shown = not flags & _UNSEEN and ord_type in _SHOWN_TYPES
            is_near = is_shown and market.move_bp(side, price, best) <= limits.bait_distance_bp
            entry = Act("order", seq, ts_ns, account, order_id, side, price, qty)
            enter = _track if kind == _ACCEPTED and order_id in self._moved else _enter
            enter(market, trader, entry, is_near=is_near, is_agency=bool(flags & _AGENCY))
        if not (kind == _REPLACED or why in _BY_OWNER):
            return
        if old is None:  # pushed out by newer orders, as happens in a burst
            if why in _ONE_BY_ONE and ts_ns - trader.volume_ns < NS_PER_S:
                cancel = Act("cancel", seq, ts_ns, account, order_id, side, price, canceled)
                self._raise(market, stuffing.on_cancel(limits, trader, cancel))
            return
        withdrawn = max(old.leaves - qty, 0) if is_near else old.leaves
        cancel = Act("cancel", seq, ts_ns, account, order_id, side, old.entry.price, withdrawn)
        trader.minute[anomaly.CANCELS] += 1
        if trader.bait and withdrawn:
            self._raise(market, spoofing.on_cancel(limits, market, trader, cancel))
        if kind == _REPLACED or why in _ONE_BY_ONE:
            if ts_ns - old.entry.ts_ns < NS_PER_S:
                self._raise(market, stuffing.on_cancel(limits, trader, cancel))
        elif why == CancelReason.SELF_TRADE_PREVENTION and old.entry.ts_ns < ts_ns:
            trader.flipped = [*trader.flipped[-KEPT:], (old, cancel)]

    def _trade(self, row: Any) -> None:
        seq, ts_ns, _, instrument, trade_id, price, qty, aggressor = row[:8]
        buy_account, buy_id, _, buy_flags, _ = row[8:13]
        sell_account, sell_id, _, sell_flags, _ = row[13:]
        market, limits = self.state.markets[instrument], self.limits
        buyer = self._trader(market, buy_account, ts_ns)
        seller = self._trader(market, sell_account, ts_ns)
        listed = self._owners.groups()
        if buy_account != sell_account and buy_account in listed and sell_account in listed:
            is_wash = buyer is seller
        else:
            mains = {self.state.shared.get(one, one) for one in (buy_account, sell_account)}
            is_one = buyer is seller or (len(mains) == 1 and limits.wash_same_member)
            is_wash = is_one and not (buy_flags | sell_flags) & _AGENCY
        terms = price, qty, trade_id
        buy = Act("fill", seq, ts_ns, buy_account, buy_id, BUY, *terms, seller.owner)
        sell = Act("fill", seq, ts_ns, sell_account, sell_id, Side.SELL, *terms, buyer.owner)
        buy.is_passive, sell.is_passive = aggressor == sell.side, aggressor == BUY
        if perpetual := self.state.undated.get(instrument):
            perpetual.count(buy_account, sell_account, qty)
        if buy_id in self._forced or sell_id in self._forced:
            self._forced_trade(market, buy, sell, row)
            if self._finds_pumps:  # it changes positions, but is no part of a burst
                pump.note_fill(buyer, buy)
                pump.note_fill(seller, sell)
            return
        buy.is_wash = sell.is_wash = is_wash
        if not buy_flags & _DARK_BOOK:
            market.tape.append((buy, sell))
        bid = self._fill(market, buyer, buy, row[10:13])
        ask = self._fill(market, seller, sell, row[15:])
        if self._finds_pumps:
            self._pump_trade(market, buyer, seller, buy, sell, buy_flags)
        if not self._finds_wash:
            return
        if is_wash:
            typical = min(bid.typical, ask.typical) if bid and ask else exp(market.log_size)
            self._raise(market, wash.on_self_trade(limits, market, buyer, sell, typical))
        elif (
            buyer is not seller
            and bid
            and ask
            and wash.are_alike(bid.entry.qty, ask.entry.qty)
            and abs(bid.entry.ts_ns - ask.entry.ts_ns) <= MATCHED_NS
        ):
            self._raise(market, wash.on_matched_trade(limits, market, buyer, buy))

    def _forced_trade(self, market: Market, buy: Act, sell: Act, row: Any) -> None:
        """Only the side that chose to trade answers for it."""
        forced, taken, party = (
            (buy, sell, row[15:]) if buy.order_id in self._forced else (sell, buy, row[10:13])
        )
        if taken.order_id in self._forced:
            return
        forced.is_passive = True
        market.tape.append((buy, sell))
        self._fill(market, self._trader(market, taken.account, taken.ts_ns), taken, party)
        own = self.state.undated.get(market.instrument_id)
        is_related = self._owners.party_of(forced.account) == self._owners.party_of(taken.account)
        if own and is_related and not party[1] & _AGENCY:
            self._raise(market, perpetuals.on_related_fill(self.limits, market, own, forced, taken))

    def _fill(self, market: Market, trader: Trader, fill: Act, party: Any) -> Order | None:
        member, flags, leaves = party
        if order := trader.orders.get(fill.order_id):
            order.leaves = leaves
            if not leaves:
                del trader.orders[fill.order_id]
        trader.fills.append(fill)
        del trader.fills[:-KEPT]
        trader.minute[anomaly.FILLS] += 1
        if self._finds_spoofing:
            self._raise(market, spoofing.on_fill(self.limits, market, trader, fill))
            if trader.has_relatives and not flags & _AGENCY:
                self._related_fill(market, trader, fill)
        if self._finds_ignition:
            self._raise(market, ignition.on_fill(self.limits, market, trader, fill))
        if flags & _PRINCIPAL:
            market.principal[member] = [*market.principal.get(member, ())[-KEPT:], fill]
        elif flags & _AGENCY and order and (own := market.principal.get(member)):
            self._raise(market, front_running.on_client_fill(self.limits, market, own, order, fill))
        return order


def _track(market: Market, trader: Trader, entry: Act, *, is_near: bool, is_agency: bool) -> None:
    """Follow an order without counting it in the minute or the typical size."""
    qty, orders = entry.qty, trader.orders
    before = trader.volume * exp((trader.volume_ns - entry.ts_ns) / MINUTE_NS)
    trader.volume, trader.volume_ns = before + qty, entry.ts_ns
    orders[entry.order_id] = Order(entry, qty, is_near, exp(market.log_size), before, is_agency)
    if len(orders) > KEPT:
        del orders[next(iter(orders))]


def _enter(market: Market, trader: Trader, entry: Act, *, is_near: bool, is_agency: bool) -> None:
    _track(market, trader, entry, is_near=is_near, is_agency=is_agency)
    qty = entry.qty
    market.order_count += market.order_count < TYPICAL_ORDERS
    market.log_size += (log(qty) - market.log_size) / market.order_count
    trader.minute[anomaly.ORDERS] += 1
    trader.minute[anomaly.VOLUME] += qty
    if trader.largest is None or qty > trader.largest.qty:
        trader.largest = entry
