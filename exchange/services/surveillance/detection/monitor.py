"""Feeds events to the detectors. The result does not depend on how they are paged.

The native extension mirrors `_order`, `_trade` and `_bbo` on the same objects, and calls the same
detectors, but only where they can have an effect. Change its watch.hpp along with these methods,
and when a detector's first conditions change.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from math import exp, log
from operator import itemgetter
from types import SimpleNamespace
from typing import Any

import msgspec

from exchange.feeds.members.forced_orders import forced_orders
from exchange.feeds.refdata.directory import Directory
from exchange.model import event as e
from exchange.model.batches.batch import EventBatch, raws_of, runs_of
from exchange.model.batches.event_columns import rows
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import AssetClass, CancelReason, OrderFlag, OrdType, Phase, Side
from exchange.model.layout import CodecError
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.market.instrument import Account, Instrument
from exchange.model.money.margin import LiquidationOrdered, MarkChanged
from exchange.model.money.perpetual import FundingFixed, PaymentCause
from exchange.model.money.risk_event import TradeBusted, TradeCorrected, VariationSettled
from exchange.model.store.namespaces import OWNERS, SUB_ACCOUNTS
from exchange.model.store.record_store import RecordChanged
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.model.versions.stored_format import decode_stored
from exchange.services.runtime.native import FOLD
from exchange.services.surveillance.detection import (
    anomaly,
    closing,
    front_running,
    ignition,
    outliers,
    perpetuals,
    resting,
    spoofing,
    stuffing,
    wash,
)
from exchange.services.surveillance.detection.relatives import Relative, Relatives, direction_of
from exchange.services.surveillance.detection.state import (
    BUY,
    HORIZON_NS,
    KEPT,
    MOST,
    Act,
    Alert,
    Finding,
    Market,
    Order,
    Run,
    Trader,
    since,
)
from exchange.services.surveillance.thresholds import Thresholds
from exchange.services.surveillance.watch_lists import family, owner_groups

ITEMS_MAX = 500_000
"""Orders, fills and baseline minutes in memory. Beyond it the longest idle owners are dropped."""

SWEEP_EVENTS = 100_000
TAPE_MAX = 2048
TYPICAL_ORDERS = 500
MINUTE_NS = 60 * NS_PER_S
MATCHED_NS = 10 * NS_PER_S

_HEAD = ("seq", "ts_ns", "kind")
_ORDER = [
    f"order.{name}"
    for name in (
        "instrument_id",
        "account_id",
        "order_id",
        "side",
        "price",
        "leaves_qty",
        "flags",
        "ord_type",
    )
]
_PARTY = ("account_id", "order_id", "member_id", "flags", "leaves_qty")
_TRADE = ["instrument_id", "trade_id", "price", "qty", "aggressor"]
_TRADE += [f"{side}.{name}" for side in ("buy", "sell") for name in _PARTY]
_CHANGES = e.PhaseChanged, e.InstrumentChanged, e.AccountChanged, InstrumentSplit, RecordChanged
_MARGIN = MarkChanged, FundingFixed, LiquidationOrdered, TradeBusted, TradeCorrected
_RARE, _NOT_NATIVE = kinds_of(*_CHANGES), kinds_of(*_CHANGES, *_MARGIN)
_OF_PERPETUALS = kinds_of(*_MARGIN, VariationSettled)
_UNSEEN = (OrderFlag.HIDDEN | OrderFlag.DARK_BOOK).value
_SHOWN_TYPES = {OrdType.LIMIT, OrdType.PEGGED, OrdType.MARKET_TO_LIMIT}
_AGENCY, _PRINCIPAL = OrderFlag.AGENCY.value, OrderFlag.PRINCIPAL.value
_ACCEPTED, _REPLACED = e.EventKind.ACCEPTED.value, e.EventKind.REPLACED.value
_ONE_BY_ONE = {CancelReason.REQUESTED, CancelReason.QUOTE_REPLACED}
_BY_OWNER = _ONE_BY_ONE | {
    CancelReason.MASS_CANCEL,
    CancelReason.SELF_TRADE_PREVENTION,
    CancelReason.CANCEL_ON_DISCONNECT,
    CancelReason.LINKED_ORDER_EXECUTED,
    CancelReason.REPLACED_TO_CUM_QTY,
    CancelReason.GOOD_TILL_DATE,
}
_TERMS = (
    "instrument_id",
    "qty_decimals",
    "price_offset",
    "symbol",
    "underlying_id",
    "direction",
    "multiplier",
)
_CLOSING = {Phase.CLOSING_AUCTION, Phase.POST_CLOSE, Phase.CLOSED}


class State(msgspec.Struct):
    """Everything that a checkpoint holds.

    Attributes:
        main_accounts: each member's first account.
        shared: the main account of each further account that is not independent.
        undated: the futures that are or may become perpetuals.
        member_ids, account_ids: by name; the accounts under their member's id.
        families: under MEMBER/ACCOUNT, the names of a customer's account and its sub-accounts.
    """

    markets: dict[int, Market] = {}
    owners: dict[str, bytes] = {}
    minute_end_ns: int = 0
    sweep_seq: int = 0
    evicted: int = 0
    main_accounts: dict[int, int] = {}
    shared: dict[int, int] = {}
    undated: dict[int, perpetuals.Perpetual] = {}
    member_ids: dict[str, int] = {}
    account_ids: dict[int, dict[str, int]] = {}
    families: dict[str, list[str]] = {}


class Monitor:
    """All streaming detectors. `on_minute` gets the time and features of each active minute."""

    def __init__(
        self, limits: Thresholds, saved: bytes = b"{}", model: outliers.Model | None = None
    ) -> None:
        self.limits, self.model = limits, model
        self.on_minute: Callable[[int, list[float]], None] | None = None
        self.state = decode_stored("the surveillance checkpoint", saved, State, "it is discarded")
        self._groups: dict[int, int] | None = None
        self._listed: set[int] = set()
        self._alerts: list[Alert] = []
        self._forced: dict[int, str] = {}
        self._relatives = Relatives(self.state.markets, limits.underlyings)

    def load(self, directory: Directory) -> None:
        """Take over reference data, to start in the middle of the log."""
        for instrument in directory.instruments():
            self._list(instrument)
        for account in directory.accounts(0):
            self._enrol(account)
        lists = directory.records.items(SUB_ACCOUNTS)
        self.state.families = {key: family(key, one.value) for key, one in lists}
        self._groups = None
        self.relate(directory)

    def relate(self, directory: Directory) -> None:
        """Take over the list of related accounts."""
        owners = {key: one.value for key, one in directory.records.items(OWNERS)}
        if owners != self.state.owners:
            self.state.owners, self._groups = owners, None

    def inherit(self, instrument_id: int, source: Market) -> None:
        """Begin a new instrument with the baselines that it has on another shard."""
        if instrument_id not in self.state.markets:
            market = Market(instrument_id, order_count=source.order_count, log_size=source.log_size)
            for owner, one in source.traders.items():
                market.traders[owner] = Trader(
                    owner, one.active_ns, usual_cancels=one.usual_cancels, baseline=[*one.baseline]
                )
            self.state.markets[instrument_id] = market

    def save(self) -> bytes:
        """The state, for the constructor."""
        return msgspec.json.encode(self.state)

    def feed(self, batches: Sequence[EventBatch]) -> list[Alert]:
        """The alerts that the next batches raise."""
        undated = self.state.undated
        for is_rare, run in runs_of(batches, _NOT_NATIVE):
            if is_rare or FOLD is None or any(one.suspects for one in undated.values()):
                self._feed_plain(run)
            elif FOLD.watch(raws_of(run), self._parts()) is None:
                raise CodecError("an event batch is damaged")
            elif undated:
                names = "instrument_id", "buy.account_id", "sell.account_id", "qty"
                for number, buyer, seller, qty in rows(run, e.Trade, *names):
                    if number in undated:
                        undated[number].count(buyer, seller, qty)
        alerts, self._alerts = self._alerts, []
        return alerts

    def _parts(self) -> SimpleNamespace:
        """What the native extension works with."""
        masks: dict[str, set[Any]] = {
            "SHOWN_TYPES": _SHOWN_TYPES,
            "BY_OWNER": _BY_OWNER,
            "ONE_BY_ONE": _ONE_BY_ONE,
        }
        return SimpleNamespace(
            state=self.state,
            limits=self.limits,
            groups=self._owner_groups(),
            related_fill=self._related_fill,
            close_minute=self._close_minute,
            sweep=self._sweep,
            report=self._raise,
            add_trader=self._trader,
            **{one.__name__: one for one in (Act, Order, Run, Trader, Market)},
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

    def _feed_plain(self, batches: Sequence[EventBatch]) -> None:
        orders = e.Accepted, e.Canceled, e.Replaced, e.Expired
        events = [
            *rows(batches, orders, *_HEAD, *_ORDER, "reason", "canceled_qty"),
            *rows(batches, e.Trade, *_HEAD, *_TRADE),
            *rows(batches, e.BboChanged, *_HEAD, "instrument_id", "bid_price", "ask_price"),
            *((r.seq, b.head.ts_ns, 0, r.event) for b in batches for r in b.of_kinds(_RARE)),
        ]
        for batch in batches if self.state.undated else ():
            ts_ns = batch.head.ts_ns
            events += ((r.seq, ts_ns, None, r.event) for r in batch.of_kinds(_OF_PERPETUALS))
        self._forced = forced_orders(batches)
        events.sort(key=itemgetter(0))
        handlers = {
            0: self._rare,
            e.EventKind.TRADE: self._trade,
            e.EventKind.BBO_CHANGED: self._bbo,
        }
        state, on_order = self.state, self._order
        for row in events:
            if row[2] is None:  # it ends no minute, since the native extension would not see it
                self._perpetual(row)
                continue
            if row[1] >= state.minute_end_ns:
                self._close_minute(row[0], row[1])
            if row[0] >= state.sweep_seq:
                self._sweep(row[0], row[1])
            handlers.get(row[2], on_order)(row)

    def _raise(self, market: Market, finding: Finding | None) -> None:
        if finding is None or finding.pattern in self.limits.disabled:
            return
        alert = Alert.of(finding, market.instrument_id)
        now_ns, limits = alert.ts_ns, self.limits
        quiet = self._trader(market, alert.accounts[0], now_ns).quiet_until_ns
        kind = "spoofing" if alert.pattern == "layering" else alert.pattern
        if now_ns >= quiet.get(kind, 0):
            quiet[kind] = now_ns + int(limits.cooldown_s * NS_PER_S)
            self._alerts.append(alert)
        episode_end_ns = now_ns + int(limits.episode_gap_s * NS_PER_S)
        quiet[kind] = max(quiet[kind], min(episode_end_ns, (now_ns // DAY_NS + 1) * DAY_NS))

    def _owner_groups(self) -> dict[int, int]:
        if self._groups is None:
            rows = self.state.owners.values()
            self._groups = groups = owner_groups(rows, self._families())
            self._listed = {groups[account] for account in owner_groups(rows)}
        return self._groups

    def _families(self) -> Iterator[list[int]]:
        state = self.state
        for key, names in state.families.items():
            ids = state.account_ids.get(state.member_ids.get(key.partition("/")[0], 0), {})
            yield [ids[name] for name in names if name in ids]

    def _trader(self, market: Market, account: int, ts_ns: int) -> Trader:
        owner = self._owner_groups().get(account, account)
        if (trader := market.traders.get(owner)) is None:
            trader = market.traders[owner] = Trader(owner)
            self._relatives.note(market, trader, self._party(owner))
        trader.active_ns = ts_ns
        return trader

    def _party(self, owner: int) -> int:
        """The owner, or its member's main account unless a list or setting keeps them apart."""
        if self._owner_groups().get(owner) in self._listed or not self.limits.wash_same_member:
            return owner
        main = self.state.shared.get(owner, owner)
        return self._owner_groups().get(main, main)

    def _relatives_of(self, market: Market, trader: Trader) -> list[Relative]:
        if not trader.has_relatives:
            return []
        return list(self._relatives.of(market, trader, self._party(trader.owner)))

    def _related_fill(self, market: Market, trader: Trader, fill: Act) -> None:
        spoofing.on_related_fill(self.limits, market, fill, self._relatives_of(market, trader))

    def _bbo(self, row: Any) -> None:
        market = self.state.markets[row[3]]
        market.bid, market.ask = row[4:]

    def _order(self, row: Any) -> None:
        seq, ts_ns, kind, instrument, account, order_id, side, price, qty = row[:9]
        flags, ord_type, why, canceled = row[9:]
        if order_id in self._forced:
            return
        market, limits = self.state.markets[instrument], self.limits
        trader = self._trader(market, account, ts_ns)
        old, is_near = trader.orders.pop(order_id, None), False
        if qty and kind in {_ACCEPTED, _REPLACED}:
            best = (market.bid if side == BUY else market.ask) or price
            is_shown = not flags & _UNSEEN and ord_type in _SHOWN_TYPES
            is_near = is_shown and market.move_bp(side, price, best) <= limits.bait_distance_bp
            entry = Act("order", seq, ts_ns, account, order_id, side, price, qty)
            _enter(market, trader, entry, is_near=is_near, is_agency=bool(flags & _AGENCY))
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
        listed = self._groups or {}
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
            return
        buy.is_wash = sell.is_wash = is_wash
        if not buy_flags & OrderFlag.DARK_BOOK.value:
            market.tape.append((buy, sell))
        bid = self._fill(market, buyer, buy, row[10:13])
        ask = self._fill(market, seller, sell, row[15:])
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
        is_related = self._party_of(forced.account) == self._party_of(taken.account)
        if own and is_related and not party[1] & _AGENCY:
            self._raise(market, perpetuals.on_related_fill(self.limits, market, own, forced, taken))

    def _perpetual(self, row: Any) -> None:
        seq, ts_ns, _, event = row
        number = (event.mark if isinstance(event, MarkChanged) else event).instrument_id
        if (own := self.state.undated.get(number)) is None:
            return
        market = self.state.markets[number]
        match event:
            case MarkChanged():
                perpetuals.on_mark(market, own, event, ts_ns, self._party)
            case FundingFixed():
                perpetuals.on_funding(self.limits, own, event, ts_ns)
            case VariationSettled(cause=PaymentCause.FUNDING) if own.suspects:
                party = self._party_of(event.account_id)
                self._raise(market, perpetuals.on_payment(self.limits, own, party, event))
            case LiquidationOrdered(account_id=account, qty=qty) if event.equity < 0:
                side = BUY if qty > 0 else Side.SELL.value
                order = Act("order", seq, ts_ns, account, event.order_id, side, 0, abs(qty))
                related = sorted(self._related_to(account) & own.positions.keys())
                self._raise(market, perpetuals.on_bankruptcy(market, own, order, related))
            case TradeBusted():
                own.count(event.buy.account_id, event.sell.account_id, -event.qty)
            case TradeCorrected():
                own.count(event.buy.account_id, event.sell.account_id, event.qty - event.former_qty)

    def _party_of(self, account: int) -> int:
        return self._party(self._owner_groups().get(account, account))

    def _related_to(self, account: int) -> set[int]:
        party = self._party_of(account)
        linked = {party, *self._owner_groups(), *self.state.shared} - {account}
        return {other for other in linked if self._party_of(other) == party}

    def _fill(self, market: Market, trader: Trader, fill: Act, party: Any) -> Order | None:
        member, flags, leaves = party
        if order := trader.orders.get(fill.order_id):
            order.leaves = leaves
            if not leaves:
                del trader.orders[fill.order_id]
        trader.fills.append(fill)
        del trader.fills[:-KEPT]
        trader.minute[anomaly.FILLS] += 1
        self._raise(market, spoofing.on_fill(self.limits, market, trader, fill))
        if trader.has_relatives and not flags & _AGENCY:
            self._related_fill(market, trader, fill)
        self._raise(market, ignition.on_fill(self.limits, market, trader, fill))
        if flags & _PRINCIPAL:
            market.principal[member] = [*market.principal.get(member, ())[-KEPT:], fill]
        elif flags & _AGENCY and order and (own := market.principal.get(member)):
            self._raise(market, front_running.on_client_fill(self.limits, market, own, order, fill))
        return order

    def _rare(self, row: Any) -> None:
        seq, ts_ns, _, event = row
        markets = self.state.markets
        if isinstance(event, e.InstrumentChanged):
            self._list(event.instrument)
        elif isinstance(event, e.AccountChanged):
            self._enrol(event.account)
        elif isinstance(event, RecordChanged):
            if event.record.namespace == OWNERS:
                self.state.owners[event.record.key], self._groups = event.record.value, None
                if event.deleted:
                    del self.state.owners[event.record.key]
            elif event.record.namespace == SUB_ACCOUNTS:
                key, self._groups = event.record.key, None
                self.state.families[key] = [] if event.deleted else family(key, event.record.value)
        elif isinstance(event, InstrumentSplit):  # earlier prices and sizes no longer compare
            old = markets[event.instrument_id]
            kept = {name: getattr(old, name) for name in _TERMS}
            markets[old.instrument_id] = Market(**kept)
        elif (market := markets.get(event.instrument_id)) and event.phase in _CLOSING:
            for finding in closing.on_close(self.limits, market, ts_ns):
                self._raise(market, finding)
            market.phase_seq = seq

    def _list(self, instrument: Instrument) -> None:
        number = instrument.instrument_id
        market = self.state.markets.setdefault(number, Market(number))
        market.qty_decimals, market.price_offset = instrument.qty_decimals, instrument.price_offset
        market.symbol, market.multiplier = instrument.symbol, instrument.contract_multiplier or 1
        market.underlying_id = instrument.option.underlying_id
        market.direction = direction_of(instrument)
        self._relatives.forget()
        if instrument.asset_class == AssetClass.FUTURE and not instrument.expiry_ts_ns:
            own = self.state.undated.setdefault(number, perpetuals.Perpetual())
            own.scale = instrument.cash_scale

    def _enrol(self, account: Account) -> None:
        main = self.state.main_accounts.setdefault(account.member_id, account.account_id)
        if account.account_id == main:  # it is named after its member
            self.state.member_ids[account.name] = account.member_id
        self.state.account_ids.setdefault(account.member_id, {})[account.name] = account.account_id
        if "." in account.name:  # a shard may get the list of sub-accounts before the accounts
            self._groups = None
        self.state.shared.pop(account.account_id, None)
        if account.account_id != main and not account.independent:
            self.state.shared[account.account_id] = main

    def _close_minute(self, seq: int, ts_ns: int) -> None:
        limits, start_ns = self.limits, self.state.minute_end_ns - MINUTE_NS
        self.state.minute_end_ns = (ts_ns // MINUTE_NS + 1) * MINUTE_NS
        for market in self.state.markets.values():
            for trader in [one for one in market.traders.values() if any(one.minute)]:
                self._relatives.note(market, trader, self._party(trader.owner))
                relatives = self._relatives_of(market, trader)
                self._raise(
                    market, resting.close_minute(limits, market, trader, relatives, seq - 1)
                )
                self._score(market, trader, start_ns)
                self._raise(market, anomaly.close_minute(limits, trader))

    def _score(self, market: Market, trader: Trader, start_ns: int) -> None:
        if trader.largest and (self.model or self.on_minute):
            values = outliers.features(market, trader, trader.largest, start_ns)
            if self.on_minute:
                self.on_minute(start_ns, values)
            if self.model:
                evidence = [trader.largest, *since(trader.fills, start_ns)]
                self._raise(market, outliers.finding(self.model, values, evidence))

    def _sweep(self, seq: int, ts_ns: int) -> None:
        state, start_ns = self.state, ts_ns - HORIZON_NS
        state.sweep_seq = seq + SWEEP_EVENTS
        markets, items = state.markets.values(), 0
        tape_max = min(TAPE_MAX, ITEMS_MAX // 4 // (1 + sum(bool(one.tape) for one in markets)))
        for market in markets:
            del market.tape[: -tape_max - 1]
            recent = ((member, since(own, start_ns)) for member, own in market.principal.items())
            market.principal = {member: own for member, own in recent if own}
            items += 2 * len(market.tape) + sum(map(len, market.principal.values()))
        everyone = [(one.active_ns, one, m) for m in markets for one in m.traders.values()]
        for active_ns, trader, market in sorted(everyone, key=itemgetter(0), reverse=True):
            if active_ns < start_ns:
                trader.fills, trader.flipped, trader.bait, trader.run = [], [], None, None
            items += (
                5
                + len(trader.orders)
                + len(trader.fills)
                + len(trader.baseline)
                + len(trader.burst)
            )
            if items > ITEMS_MAX:
                del market.traders[trader.owner]
                state.evicted += active_ns >= start_ns
        for market in markets if items > ITEMS_MAX else ():
            self._relatives.prune(market)


def _enter(market: Market, trader: Trader, entry: Act, *, is_near: bool, is_agency: bool) -> None:
    qty, orders = entry.qty, trader.orders
    before = trader.volume * exp((trader.volume_ns - entry.ts_ns) / MINUTE_NS)
    trader.volume, trader.volume_ns = before + qty, entry.ts_ns
    orders[entry.order_id] = Order(entry, qty, is_near, exp(market.log_size), before, is_agency)
    if len(orders) > KEPT:
        del orders[next(iter(orders))]
    market.order_count += market.order_count < TYPICAL_ORDERS
    market.log_size += (log(qty) - market.log_size) / market.order_count
    trader.minute[anomaly.ORDERS] += 1
    trader.minute[anomaly.VOLUME] += qty
    if trader.largest is None or qty > trader.largest.qty:
        trader.largest = entry
