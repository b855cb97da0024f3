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
"""How many notices are kept for each member."""
LOGGED_PER_S = 20
"""How many liquidations are logged a second. A line for each would delay orders in a crash."""
ALARM_NS = 60 * NS_PER_S
"""How long a runaway warning keeps the operators' alarm raised."""

WARNING = "runaway_warning"
TRIP = "runaway_trip"
LIQUIDATION = "liquidation"
MARGIN_WARNING = "margin_warning"
DELEVERAGING = "deleveraging"

_NOTICED = kinds_of(RunawayAlert, LiquidationOrdered, MarginWarning)
_WITH_TRADES = kinds_of(RunawayAlert, LiquidationOrdered, MarginWarning, Trade)


class RiskNotice(NamedTuple):
    """A runaway alert, margin warning or forced trade, worded for people.

    `account_id` is 0 if it concerns the whole member.
    """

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
    if isinstance(event, RunawayAlert):
        member, account_name = directory.target_names(event.scope, event.target_id)
        account_id = event.target_id if event.scope == KillScope.ACCOUNT else 0
        kind = TRIP if event.tripped else WARNING
        text = _alert_text(event)
        return RiskNotice(seq, ts_ns, kind, event.member_id, account_id, member, account_name, text)
    account = directory.account(event.account_id)
    listed = directory.instrument(event.instrument_id)
    member, account_name = directory.target_names(KillScope.ACCOUNT, event.account_id)
    symbol = directory.symbol(event.instrument_id)
    qty = decimal_text(abs(event.qty), listed.qty_decimals if listed else 0)
    equity, requirement, target = map(_cash, (event.equity, event.requirement, event.target))
    text = (
        f"the venue {'buys' if event.qty > 0 else 'sells'} {qty} {symbol}"
        f"{' as one leg of a hedged position' if event.is_strategy else ''}: equity of {equity} "
        f"{event.currency} is below the target of {target} (requirement {requirement})"
    )
    return RiskNotice(
        seq=seq,
        ts_ns=ts_ns,
        kind=LIQUIDATION,
        member_id=account.member_id if account else 0,
        account_id=event.account_id,
        member=member,
        account=account_name,
        text=text,
        symbol=symbol,
        order_id=event.order_id,
    )


def _warning_notice(event: MarginWarning, seq: int, ts_ns: int, directory: Directory) -> RiskNotice:
    alert = margin_alert(event, directory)
    account = directory.account(event.account_id)
    return RiskNotice(
        seq=seq,
        ts_ns=ts_ns,
        kind=MARGIN_WARNING,
        member_id=account.member_id if account else 0,
        account_id=event.account_id,
        member=alert.member,
        account=alert.account,
        text=alert.text,
        symbol=alert.data["symbol"],
    )


def _deleveraging_notice(
    trade: Trade, seq: int, ts_ns: int, directory: Directory
) -> RiskNotice | None:
    buys = trade.buy.source == forced.DELEVERAGING
    order = trade.buy if buys else trade.sell
    listed = directory.instrument(trade.instrument_id)
    if order.source != forced.DELEVERAGING or listed is None:
        return None
    text = (
        f"the venue {'bought' if buys else 'sold'} {decimal_text(trade.qty, listed.qty_decimals)} "
        f"{listed.symbol} at {PriceScale.of(listed).text(trade.price)}: the market could not take "
        "another account's bankrupt position"
    )
    member, account = directory.target_names(KillScope.ACCOUNT, order.account_id)
    return RiskNotice(
        seq=seq,
        ts_ns=ts_ns,
        kind=DELEVERAGING,
        member_id=order.member_id,
        account_id=order.account_id,
        member=member,
        account=account,
        text=text,
        symbol=listed.symbol,
        order_id=order.order_id,
    )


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
    """Each member's newest risk notices since this process started. Event loop thread only."""

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self._by_member: dict[int, deque[RiskNotice]] = {}
        self._alarming: dict[tuple[int, int], RiskNotice] = {}
        self._log_second = 0
        self._liquidations_in_second = 0

    def on_batch(self, batch: EventBatch) -> None:
        if not batch.kinds & _NOTICED.mask:
            return
        # Trades are slow to decode, so they are skipped unless the bytes name a deleveraging.
        may_deleverage = forced.DELEVERAGING.encode() in batch.raw
        for seq, _, event in batch.of_kinds(_WITH_TRADES if may_deleverage else _NOTICED):
            if isinstance(event, Trade):  # a deleveraging shares the batch of its liquidation
                if deleveraging := _deleveraging_notice(
                    event, seq, batch.head.ts_ns, self._directory
                ):
                    self._keep(deleveraging)
            elif isinstance(event, MarginWarning):
                self._keep(_warning_notice(event, seq, batch.head.ts_ns, self._directory))
            elif isinstance(event, RunawayAlert | LiquidationOrdered):
                notice = risk_notice(event, seq, batch.head.ts_ns, self._directory)
                self._keep(notice)
                alarming = self._alarming.get(_target(notice))
                is_tripped = alarming and self._is_tripped(alarming)
                if notice.kind == TRIP or (notice.kind == WARNING and not is_tripped):
                    self._alarming[_target(notice)] = notice
                self._log(notice)

    def _keep(self, notice: RiskNotice) -> None:
        self._by_member.setdefault(notice.member_id, deque(maxlen=KEPT)).append(notice)

    def _log(self, notice: RiskNotice) -> None:
        if notice.kind == LIQUIDATION:
            second = notice.ts_ns // NS_PER_S
            if second != self._log_second:
                self._log_second = second
                self._liquidations_in_second = 0
            self._liquidations_in_second += 1
        count = self._liquidations_in_second
        if notice.kind != LIQUIDATION or count <= LOGGED_PER_S:
            log.warning("%s", _sentence(notice))
        elif count == LOGGED_PER_S + 1:
            log.warning("more liquidations follow in this second; the audit trail has them all")

    def newest(self, member_id: int, account_id: int, before: int) -> Iterator[RiskNotice]:
        """The notices of a member and account (0 = all) before an event (0 = any), newest first."""
        queues = (
            [self._by_member.get(member_id, deque())] if member_id else self._by_member.values()
        )
        for notice in heapq.merge(*map(reversed, queues), reverse=True):
            is_too_new = 0 < before <= notice.seq
            if account_id in {0, notice.account_id} and not is_too_new:
                yield notice

    def alarm(self, now_ns: int) -> str:
        """The text of the operators' alarm, or "".

        A trip raises it until its kill switch is released, and a warning for ALARM_NS.
        """
        self._alarming = {
            target: notice
            for target, notice in self._alarming.items()
            if self._still_alarms(notice, now_ns)
        }
        if not self._alarming:
            return ""
        worst = max(self._alarming.values(), key=lambda notice: (notice.kind == TRIP, notice.seq))
        more = f" (and {len(self._alarming) - 1} more)" if len(self._alarming) > 1 else ""
        return f"{_sentence(worst)}{more}; see `exctl runaway notices`"

    def _still_alarms(self, notice: RiskNotice, now_ns: int) -> bool:
        if notice.kind == TRIP:
            return self._is_tripped(notice)
        return now_ns < notice.ts_ns + ALARM_NS

    def _is_tripped(self, notice: RiskNotice) -> bool:
        return notice.kind == TRIP and self._directory.is_killed(*_target(notice))


def _target(notice: RiskNotice) -> tuple[int, int]:
    if notice.account_id:
        return KillScope.ACCOUNT.value, notice.account_id
    return KillScope.MEMBER.value, notice.member_id


def _sentence(notice: RiskNotice) -> str:
    owner = f"{notice.member}/{notice.account}".removesuffix("/")
    return f"{notice.kind.replace('_', ' ')} for {owner}: {notice.text}"
