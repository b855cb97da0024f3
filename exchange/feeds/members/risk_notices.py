"""Runaway alerts, margin warnings and forced trades in words, for the member and for operators."""

from __future__ import annotations

import heapq
import logging
from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from exchange.feeds.members.margin_alerts import margin_alert
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import KillScope
from exchange.model.event import Trade
from exchange.model.market.runaway import RunawayAlert, RunawayMeasure
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.money.perpetual import MarginWarning
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders import forced
from exchange.model.units import CASH_DECIMALS, NS_PER_S

log = logging.getLogger("lockstep.node")

KEPT = 1000
"""Notices of one member."""
LOGGED_PER_S = 20
"""Liquidations in the node's log. A line for each would hold up orders during a crash."""
ALARM_NS = 60 * NS_PER_S
"""How long a runaway warning keeps the operators' alarm raised."""

WARNING, TRIP, LIQUIDATION = "runaway_warning", "runaway_trip", "liquidation"
MARGIN_WARNING, DELEVERAGING = "margin_warning", "deleveraging"

_NOTICED = kinds_of(RunawayAlert, LiquidationOrdered, MarginWarning)
_WITH_TRADES = kinds_of(RunawayAlert, LiquidationOrdered, MarginWarning, Trade)


class RiskNotice(NamedTuple):
    """One event, by name. `account_id` is 0 if it concerns the whole member."""

    seq: int
    ts_ns: int
    kind: str
    member_id: int
    account_id: int
    member: str
    account: str
    text: str
    symbol: str = ""
    order_id: int = 0


def risk_notice(
    event: RunawayAlert | LiquidationOrdered, seq: int, ts_ns: int, directory: Directory
) -> RiskNotice:
    """The notice of an event."""
    if isinstance(event, RunawayAlert):
        names = directory.target_names(event.scope, event.target_id)
        account_id = event.target_id if event.scope == KillScope.ACCOUNT else 0
        kind, text = TRIP if event.tripped else WARNING, _alert_text(event)
        return RiskNotice(seq, ts_ns, kind, event.member_id, account_id, *names, text)
    account, listed = directory.account(event.account_id), directory.instrument(event.instrument_id)
    names = directory.target_names(KillScope.ACCOUNT, event.account_id)
    symbol = directory.symbol(event.instrument_id)
    qty = decimal_text(abs(event.qty), listed.qty_decimals if listed else 0)
    equity, requirement, target = map(_cash, (event.equity, event.requirement, event.target))
    text = (
        f"the venue {'buys' if event.qty > 0 else 'sells'} {qty} {symbol}"
        f"{' as one leg of a hedged position' if event.is_strategy else ''}: equity of {equity} "
        f"{event.currency} is below the target of {target} (requirement {requirement})"
    )
    ids = (account.member_id if account else 0, event.account_id)
    return RiskNotice(seq, ts_ns, LIQUIDATION, *ids, *names, text, symbol, event.order_id)


def _warning_notice(event: MarginWarning, seq: int, ts_ns: int, directory: Directory) -> RiskNotice:
    alert, account = margin_alert(event, directory), directory.account(event.account_id)
    whose = (account.member_id if account else 0, event.account_id, alert.member, alert.account)
    return RiskNotice(seq, ts_ns, MARGIN_WARNING, *whose, alert.text, alert.data["symbol"])


def _deleveraging_notice(
    trade: Trade, seq: int, ts_ns: int, directory: Directory
) -> RiskNotice | None:
    buys = trade.buy.source == forced.DELEVERAGING
    order, listed = trade.buy if buys else trade.sell, directory.instrument(trade.instrument_id)
    if order.source != forced.DELEVERAGING or listed is None:
        return None
    text = (
        f"the venue {'bought' if buys else 'sold'} {decimal_text(trade.qty, listed.qty_decimals)} "
        f"{listed.symbol} at {PriceScale.of(listed).text(trade.price)}: the market could not take "
        "another account's bankrupt position"
    )
    names = directory.target_names(KillScope.ACCOUNT, order.account_id)
    whose = (order.member_id, order.account_id, *names)
    return RiskNotice(seq, ts_ns, DELEVERAGING, *whose, text, listed.symbol, order.order_id)


def _alert_text(alert: RunawayAlert) -> str:
    measure = RunawayMeasure(alert.measure)
    figures = f"{alert.value} of {alert.limit}"
    if measure in {RunawayMeasure.LOSS, RunawayMeasure.NOTIONAL}:
        figures = f"{_cash(alert.value)} of {_cash(alert.limit)} {alert.currency}"
    if alert.tripped:
        return f"{measure.name.lower()} reached {figures}: the kill switch is engaged"
    return f"{measure.name.lower()} reached {figures}: the kill switch engages at the limit"


def _cash(amount: int) -> str:
    return decimal_text(amount, CASH_DECIMALS)


class RiskNotices:
    """The newest notices since this process started. Event loop thread only."""

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self._by_member: dict[int, deque[RiskNotice]] = {}
        self._alarming: dict[tuple[int, int], RiskNotice] = {}
        self._logged = (0, 0)  # a second, and its liquidations

    def on_batch(self, batch: EventBatch) -> None:
        """Fold one batch."""
        if not batch.kinds & _NOTICED.mask:
            return
        may_deleverage = forced.DELEVERAGING.encode() in batch.raw  # trades are slow to decode
        for seq, _, event in batch.of_kinds(_WITH_TRADES if may_deleverage else _NOTICED):
            if isinstance(event, Trade):  # a deleveraging shares the batch of its liquidation
                if found := _deleveraging_notice(event, seq, batch.head.ts_ns, self._directory):
                    self._keep(found)
            elif isinstance(event, MarginWarning):
                self._keep(_warning_notice(event, seq, batch.head.ts_ns, self._directory))
            elif isinstance(event, RunawayAlert | LiquidationOrdered):
                notice = risk_notice(event, seq, batch.head.ts_ns, self._directory)
                self._keep(notice)
                known = self._alarming.get(_target(notice))
                is_tripped = known and self._is_tripped(known)
                if notice.kind == TRIP or (notice.kind == WARNING and not is_tripped):
                    self._alarming[_target(notice)] = notice
                self._log(notice)

    def _keep(self, notice: RiskNotice) -> None:
        self._by_member.setdefault(notice.member_id, deque(maxlen=KEPT)).append(notice)

    def _log(self, notice: RiskNotice) -> None:
        second, count = self._logged
        if notice.kind == LIQUIDATION:
            count = count + 1 if second == notice.ts_ns // NS_PER_S else 1
            self._logged = (notice.ts_ns // NS_PER_S, count)
        if notice.kind != LIQUIDATION or count <= LOGGED_PER_S:
            log.warning("%s", _sentence(notice))
        elif count == LOGGED_PER_S + 1:
            log.warning("more liquidations follow in this second; the audit trail has them all")

    def newest(self, member_id: int, account_id: int, before: int) -> Iterator[RiskNotice]:
        """Those of a member and account (0 = all) before a sequence number (0 = any)."""
        kept = [self._by_member.get(member_id, deque())] if member_id else self._by_member.values()
        for notice in heapq.merge(*map(reversed, kept), reverse=True):
            if account_id in {0, notice.account_id} and not 0 < before <= notice.seq:
                yield notice

    def alarm(self, now_ns: int) -> str:
        """The operators' alarm: trips until their kill switch is released, warnings a while."""
        self._alarming = {
            target: notice
            for target, notice in self._alarming.items()
            if (
                self._is_tripped(notice)
                if notice.kind == TRIP
                else now_ns < notice.ts_ns + ALARM_NS
            )
        }
        if not self._alarming:
            return ""
        worst = max(self._alarming.values(), key=lambda notice: (notice.kind == TRIP, notice.seq))
        more = f" (and {len(self._alarming) - 1} more)" if len(self._alarming) > 1 else ""
        return f"{_sentence(worst)}{more}; see `exctl runaway notices`"

    def _is_tripped(self, notice: RiskNotice) -> bool:
        return notice.kind == TRIP and self._directory.is_killed(*_target(notice))


def _target(notice: RiskNotice) -> tuple[int, int]:
    if notice.account_id:
        return KillScope.ACCOUNT.value, notice.account_id
    return KillScope.MEMBER.value, notice.member_id


def _sentence(notice: RiskNotice) -> str:
    whose = f"{notice.member}/{notice.account}".removesuffix("/")
    return f"{notice.kind.replace('_', ' ')} for {whose}: {notice.text}"
