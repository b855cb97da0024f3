"""Alerts on structured deposits, and on money that leaves soon after it came. Uses log time."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from decimal import Decimal
from functools import partial
from itertools import dropwhile, groupby
from typing import Any, NamedTuple

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.client import SeqNotAvailableError
from exchange.client.away_fill import AwayFill, bookings
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.money.payments import FUNDING_OPERATOR, REFUND, REVERSAL
from exchange.model.money.perpetual import MarginWarning
from exchange.model.money.risk import FEE_OPERATOR
from exchange.model.money.risk_event import CashAdjusted, MarginCall
from exchange.model.store.record_store import RecordChanged
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.model.units import NS_PER_S
from exchange.rpc.access.accounts.ported_accounts import lineage_ids
from exchange.rpc.translate.money import cash_text
from exchange.services.identity.access_changes import changes_in, store_changes
from exchange.services.identity.batches import chunks, insert_all
from exchange.services.identity.config import AmlConfig, Config
from exchange.services.identity.notices.margin_calls import report_margin_calls
from exchange.services.identity.notices.outbox import Outbox
from exchange.services.identity.notices.staff_debits import report_debits
from exchange.services.identity.owners import claim
from exchange.services.identity.schema import ALERTS, TRANSFERS
from exchange.services.identity.sign_in.changes import CredentialChanges
from exchange.services.runtime import Context, Page, Position, Shard
from exchange.services.runtime.cluster.consumer import STEP_EVENTS
from exchange.services.runtime.cluster.reference_data import QUIET_MS
from exchange.services.runtime.state.store import Store

CASH = kinds_of(CashAdjusted)
_UNDOING = (REFUND, REVERSAL)
LINGER_MS = 200
SAVE_S = 10.0
"""The least time between two writes that only move the position."""

TRANSFERS_MAX = 1000
"""The newest of one account and asset that the rules consider."""


async def monitor_transfers(ctx: Context[Config], store: Store, outbox: Outbox) -> None:
    """Follow cash, margin calls and access changes. Sign-in goes on despite a gap."""
    for shard in ctx.shards[1:]:
        ctx.spawn(_monitor(ctx, shard, store, outbox))
    await _monitor(ctx, ctx.home, store, outbox)


async def _monitor(ctx: Context[Config], shard: Shard, store: Store, outbox: Outbox) -> None:
    number, stored = shard.number, store.positions
    credentials, own_name = CredentialChanges(ctx, store, outbox), (await ctx.client.whoami()).name
    kinds = kinds_of(
        CashAdjusted,
        MarginCall,
        MarginWarning,
        LiquidationOrdered,
        *([] if number else [RecordChanged]),
    )

    def save(page: Page, changes: list[dict[str, Any]], db: sa.Connection) -> None:
        _record(ctx.config.aml, ctx.directory, number, page, db)
        store_changes(db, ctx.directory, changes)

    save_at = 0.0
    while True:
        shard.stored(stored[number])
        try:
            pages = shard.events(
                stored[number], kinds=kinds, linger_ms=LINGER_MS, quiet_ms=QUIET_MS
            )
            async for page in pages:
                for batch in page.batches:
                    await report_margin_calls(ctx, shard, outbox, batch)
                    await report_debits(ctx, outbox, batch, own_name)
                    if not number:
                        await credentials.report_logged(batch)
                changes = [] if number else changes_in(page.batches)
                has_cash = any(batch.kinds & CASH.mask for batch in page.batches)
                is_far_behind = page.position.seq >= stored[number].seq + STEP_EVENTS
                if changes or has_cash or (is_far_behind and time.monotonic() >= save_at):
                    save_at = time.monotonic() + SAVE_S
                    await store.write(
                        partial(save, page, changes), position={number: page.position}
                    )
        except SeqNotAvailableError:
            await store.skip(number, Position((await shard.client.status()).first_seq - 1))


def finding(rules: AmlConfig, threshold: Decimal, amounts: Sequence[Decimal]) -> tuple[str, str]:
    """Kind and evidence of the pattern that the last transfer completes; empty if none."""
    deposits = [amount for amount in amounts if amount > 0]
    if 0 < amounts[-1] < threshold:
        small = [amount for amount in deposits if amount < threshold]
        if len(small) >= rules.structuring_deposits and sum(small) >= threshold:
            return "structuring", f"{len(small)} deposits below {threshold:,} total {sum(small):,}"
    elif amounts[-1] < 0:
        came = sum(deposits)
        went = came - sum(dropwhile(lambda amount: amount < 0, amounts))
        if came >= threshold and went * 100 >= came * rules.in_and_out_percent:
            return "in-and-out", f"deposited {came:,} and withdrew {went:,}"
    return "", ""


class _Transfer(NamedTuple):
    """A customer's deposit or withdrawal, as anti-money-laundering monitoring sees it."""

    seq: int
    customer: int
    asset: str
    amount: int
    undoes: bool


def _record(
    rules: AmlConfig, directory: Directory, shard: int, page: Page, db: sa.Connection
) -> None:
    thresholds = {asset.upper(): amount for asset, amount in rules.thresholds.items()}
    rules = replace(rules, thresholds=thresholds)
    for batch in page.batches:
        now = batch.head.ts_ns
        db.execute(TRANSFERS.delete().where(TRANSFERS.c.ts_ns < _window_start(rules, now)))
        transfers = list(_transfers(rules, directory, batch))
        claim(db, directory, *(one.customer for one in transfers))
        for undoes, run in groupby(transfers, lambda one: one.undoes):
            for some in chunks(list(run)):
                if undoes:
                    _undo(db, some)
                else:
                    _add(db, rules, shard, now, some)


def _window_start(rules: AmlConfig, now: int) -> int:
    return now - rules.window_hours * 3600 * NS_PER_S


def _transfers(rules: AmlConfig, directory: Directory, batch: EventBatch) -> Iterator[_Transfer]:
    ignored = {SHARD_OPERATOR, FEE_OPERATOR, *rules.ignore_operators}
    for seq, _, event in batch.of_kinds(CASH):
        if not isinstance(event, CashAdjusted) or event.operator in ignored:
            continue
        if AwayFill.of(event.reason) and any(seq in seqs for seqs, _ in bookings(batch)):
            continue
        if event.currency in rules.thresholds:
            customer = lineage_ids(directory, event.account_id)[0]
            undoes = event.operator == FUNDING_OPERATOR and event.reason.startswith(_UNDOING)
            yield _Transfer(seq, customer, event.currency, event.amount, undoes)


def _undo(db: sa.Connection, transfers: Sequence[_Transfer]) -> None:
    for one in transfers:
        undone = sa.select(sa.func.max(TRANSFERS.c.id)).filter_by(
            account_id=one.customer, asset=one.asset, amount=cash_text(-one.amount)
        )
        db.execute(TRANSFERS.delete().filter_by(id=db.scalar(undone)))


def _add(
    db: sa.Connection, rules: AmlConfig, shard: int, now: int, transfers: Sequence[_Transfer]
) -> None:
    earlier, rows = _amounts(db, {(one.customer, one.asset) for one in transfers}), []
    for seq, customer, asset, amount, _ in transfers:
        text, amounts = cash_text(amount), earlier[customer, asset]
        own = {"account_id": customer, "asset": asset}
        rows.append({"ts_ns": now, "amount": text, "shard": shard, **own})
        amounts.append(Decimal(text))
        kind, evidence = finding(rules, rules.thresholds[asset], amounts[-TRANSFERS_MAX:])
        if not kind:
            continue
        alert = {"account_id": customer, "kind": kind, "subject": asset}
        is_open = (ALERTS.c.closed_by == "") & (ALERTS.c.ts_ns >= _window_start(rules, now))
        is_replay = ALERTS.c.ts_ns >= now
        recent = ALERTS.select().filter_by(**alert).where(is_open | is_replay)
        if db.execute(recent).first() is None:
            detail = f"{evidence} {asset} within {rules.window_hours} h, up to event {seq}"
            db.execute(ALERTS.insert().values(ts_ns=now, detail=detail, **alert))
    insert_all(db, TRANSFERS, rows)


def _amounts(
    db: sa.Connection, wanted: set[tuple[int, str]]
) -> dict[tuple[int, str], list[Decimal]]:
    """The newest stored amounts by customer and asset, oldest first."""
    found: dict[tuple[int, str], list[Decimal]] = {key: [] for key in wanted}
    whose = TRANSFERS.c.account_id
    known = set(db.scalars(sa.select(whose).distinct().where(whose.in_([x for x, _ in wanted]))))
    for customer, asset in (key for key in wanted if key[0] in known):
        own = sa.select(TRANSFERS.c.amount).filter_by(account_id=customer, asset=asset)
        newest = db.scalars(own.order_by(TRANSFERS.c.id.desc()).limit(TRANSFERS_MAX))
        found[customer, asset] = [Decimal(text) for text in newest][::-1]
    return found
