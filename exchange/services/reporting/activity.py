"""Messages per trade over a whole period, and large positions."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from decimal import Decimal
from typing import TYPE_CHECKING

from exchange.engine.port import Engine
from exchange.model import event as e
from exchange.model.enums import CancelReason
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.units import CASH_DECIMALS
from exchange.services.reporting.job import Listing, ReportJob
from exchange.services.runtime.lookups import member_name

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

LARGE_PERCENT = 5
COUNTED_CANCELS = {
    CancelReason.REQUESTED,
    CancelReason.MASS_CANCEL,
    CancelReason.QUOTE_REPLACED,
    CancelReason.UNFILLED_REMAINDER,
    CancelReason.FOK_NOT_FILLABLE,
}


def order_to_trade(job: ReportJob, archive: HistoryArchive) -> None:
    """Per member and instrument: messages over trades less one, by count and by volume."""
    totals: dict[tuple[int, Listing], Counter[str]] = defaultdict(Counter)
    for seq, _, event in job.events(archive, e.Accepted, e.Replaced, e.Canceled, e.Trade):
        for order in job.orders_in(event):
            if order.source in FORCED_SOURCES:
                continue
            sums = totals[order.member_id, job.listing(order.instrument_id, seq)]
            if isinstance(event, e.Trade):
                sums.update(trades=1, traded=event.qty)
            elif not isinstance(event, e.Canceled):
                weight = 2 if isinstance(event, e.Replaced) else 1
                sums.update(messages=weight, volume=weight * order.leaves_qty)
            elif event.reason in COUNTED_CANCELS:
                sums.update(messages=1, volume=event.canceled_qty)
    rows = []
    for (member, instrument), sums in sorted(totals.items()):
        messages, trades = sums["messages"], sums["trades"]
        ratio = round(Decimal(messages) / max(trades, 1) - 1, 2)
        if job.threshold is None or ratio >= job.threshold:
            names = member_name(job.directory, member), instrument.symbol
            volumes = (instrument.qty(sums[n]) for n in ("volume", "traded"))
            by_volume = round(Decimal(sums["volume"]) / sums["traded"] - 1, 2) if trades else None
            rows.append((*names, messages, trades, ratio, *volumes, by_volume))
    job.write_csv(
        "member symbol messages trades ratio order_volume traded_volume volume_ratio", rows
    )


def large_positions(job: ReportJob, engine: Engine) -> None:
    """Members whose long or short accounts reach the threshold, or 5% of the open interest."""
    held: dict[int, dict[int, list[int]]] = defaultdict(lambda: defaultdict(lambda: [0, 0]))
    members = {account.account_id: account.member_id for account in engine.accounts()}
    for account, instrument, amount in _holdings(engine):
        held[instrument][members[account]][amount < 0] += abs(amount)
    rows, shown = [], PriceScale(CASH_DECIMALS).decimal
    for instrument, by_member in sorted(held.items()):
        interest = max(map(sum, zip(*by_member.values(), strict=True)))
        for number, (long, short) in sorted(by_member.items()):
            size, member = max(long, short), job.directory.member(number)
            percent = Decimal(100 * size) / interest
            is_large = (
                percent >= LARGE_PERCENT if job.threshold is None else shown(size) >= job.threshold
            )
            if is_large and member and job.covers(number, instrument):
                names = member.name, member.lei, job.directory.symbol(instrument)
                rows.append((*names, *map(shown, (long, short, long - short)), round(percent, 2)))
    job.write_csv("member lei symbol long short net percent_of_open_interest", rows)


def _holdings(engine: Engine) -> Iterator[tuple[int, int, int]]:
    """Account, instrument and amount at 18 decimals. For a spot pair it is the base balance."""
    listed = {view.instrument.instrument_id: view.instrument for view in engine.instruments()}
    sides = [
        (owner.account_id, row.instrument_id, row.qty)
        for owner in engine.accounts()
        if owner.hedge_mode
        for row in engine.perpetual_account(owner.account_id).positions
        if row.qty
    ]
    hedged = {(account, number) for account, number, _ in sides}
    nets = [row for row in engine.positions(0) if row[:2] not in hedged]
    for account, number, qty in [*nets, *sides]:
        yield account, number, qty * listed[number].base_scale
    pairs = defaultdict(list)
    for number, instrument in listed.items():
        pairs[instrument.base_asset].append(number)
    for owner in engine.accounts() if any(pairs) else ():
        portfolio = engine.portfolio(owner.account_id)
        for balance in portfolio.balances if portfolio else ():
            if balance.cash:
                yield from ((owner.account_id, n, balance.cash) for n in pairs[balance.currency])
