"""Publish to each shard what falls due, and what accrues, while clearing may be down (R20)."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from math import ceil
from typing import NamedTuple

from exchange.model.enums import InstrumentStatus
from exchange.model.market.default_fence import DEFAULT_DUE
from exchange.model.market.fences import BY_SHARD, EXPIRY_DELAY, INTEREST_DUE, NEVER, PAYOFF_PREFIX
from exchange.model.market.instrument import Instrument
from exchange.model.money.clearing_holds import number_in
from exchange.model.money.commissions import RATE_SCALE, CommissionTerms
from exchange.model.money.risk import FIXED_FEE_DECIMALS
from exchange.model.store.namespaces import CLEARING_DUE, COMMISSIONS
from exchange.model.units import DAY_NS
from exchange.model.versions.rules_version import RULES_12
from exchange.services.clearing.accounts import interest
from exchange.services.clearing.amounts import BP
from exchange.services.clearing.assets import bonds, options, precedence
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.calendars import add_days, end_ns
from exchange.services.runtime import Shard

RecordName = tuple[str, str]


class DueRecords(NamedTuple):
    """The due times and accrual terms that clearing publishes to the engines.

    They hold once the engines have applied the queued commands.

    None keeps a due time as it is, because the amounts that fell due then are refused or unknown.

    Attributes:
        shards: the numbers of those that have fences.
        common: the records of all of them.
        payments: by symbol, the due times that do not follow from the expiry and its delay.
        payoffs: by symbol, what each option pays per unit at a final price that staff have stated.
    """

    shards: set[int]
    common: dict[RecordName, str | None]
    payments: dict[str, str | None]
    payoffs: dict[str, str]


def due_records(books: ClearingBooks) -> DueRecords:
    """The records that fit the books."""
    shards = {shard for shard, version in books.engine_rules.items() if version >= RULES_12}
    if not shards:
        return DueRecords(shards, {}, {}, {})
    refused = {
        x.arguments["name"]
        for x in books.effects.values()
        if x.error and x.action == "declare_owed"
    }
    common: dict[RecordName, str | None] = {(CLEARING_DUE, DEFAULT_DUE): None}  # not ours to lift
    common[CLEARING_DUE, EXPIRY_DELAY] = str(precedence.delay_ns(books))
    if any(map(interest.is_owed_name, refused)) or interest.awaits_future(books):
        common[CLEARING_DUE, INTEREST_DUE] = None
    elif any(terms.debit_bp for terms in books.rules.interest.values()):
        common[CLEARING_DUE, INTEREST_DUE] = str(_start_ns(books, add_days(books.head.date, 1)))
    if books.shards and books.head.knows_shard_cash:
        common[CLEARING_DUE, BY_SHARD] = "1"
    for name, stated in books.rules.commissions.items():
        member = books.market.member(name)
        terms = CommissionTerms(
            broker_account_id=books.market.accounts_of[member][0],
            rate=ceil(Fraction(stated.bp) * BP * RATE_SCALE),
            minimum=ceil(stated.minimum * 10**FIXED_FEE_DECIMALS),
            is_per_order=int(stated.per == "order"),
            midnight_ns=_start_ns(books, add_days(books.head.date, 1)) % DAY_NS,
        )
        common[COMMISSIONS, str(member)] = terms.text()
    return DueRecords(shards, common, _payments(books, refused), payoffs(books, books.final_prices))


def outdated(shard: Shard, records: DueRecords) -> dict[RecordName, str]:
    """The records of a shard that must change, with their new values; "" deletes one."""
    if shard.number not in records.shards:
        return {}
    wanted = {}
    for prefix, values in ("", records.payments), (PAYOFF_PREFIX, records.payoffs):
        for symbol, value in values.items():
            listed = shard.directory.instrument_by_symbol(symbol)
            if listed and listed.status == InstrumentStatus.ACTIVE:
                wanted[CLEARING_DUE, f"{prefix}{listed.instrument_id}"] = value
    wanted |= records.common
    stored = {
        (namespace, key): record.value
        for namespace in (CLEARING_DUE, COMMISSIONS)
        for key, record in shard.directory.records.items(namespace)
    }
    changed = {
        name: new for name, new in wanted.items() if new and new.encode() != stored.get(name)
    }
    return changed | {name: "" for name in stored if name not in wanted}


async def write(shard: Shard, records: DueRecords) -> None:
    """Bring the records of a shard up to date."""
    changes = outdated(shard, records)
    for name, value in changes.items():
        if value:
            await shard.client.put_record(*name, value.encode())
        else:
            await shard.client.delete_record(*name)
    if changes:
        await shard.sync()


async def raise_payoffs(shard: Shard, wanted: Mapping[str, str]) -> None:
    """Write the higher ones ahead of their cause. One that is too high only cancels orders."""
    for symbol, payoff in wanted.items():
        listed = shard.directory.instrument_by_symbol(symbol)
        if listed and listed.status == InstrumentStatus.ACTIVE:
            name = CLEARING_DUE, f"{PAYOFF_PREFIX}{listed.instrument_id}"
            record = shard.directory.records.get(*name)
            if int(payoff) > (number_in(record.value) if record else 0):
                await shard.client.put_record(*name, payoff.encode())
                await shard.sync()


def _payments(books: ClearingBooks, refused: set[str]) -> dict[str, str | None]:
    retiring = {x.arguments["instrument"] for x in books.effects.values() if x.action == "retire"}
    found: dict[str, str | None] = {}
    for key, instrument in books.market.instruments.items():
        is_dated = instrument.expiry_ts_ns and instrument.status == InstrumentStatus.ACTIVE
        if not is_dated or key in retiring or key in books.engine_views:
            continue
        if bonds.coupon_name(instrument) in refused:
            found[instrument.symbol] = None
        elif (due_ns := _unusual_due_ns(books, instrument)) is not None:
            found[instrument.symbol] = str(due_ns)
    return found


def payoffs(books: ClearingBooks, final_prices: Mapping[int, int]) -> dict[str, str]:
    """`DueRecords.payoffs` at these prices."""
    found = {}
    for key in books.expiries if final_prices else ():
        option = books.market.instruments[key]
        underlying = option.option.underlying_id
        price = final_prices.get(key)
        if books.expiries.get(underlying, 0) <= books.expiries[key] + precedence.delay_ns(books):
            price = price or final_prices.get(underlying)
        if underlying and price and books.has_fences(option):
            spot = options.displayed(books.market.instruments[underlying], price)
            payoff = ceil(options.intrinsic(option, spot) * 10**option.price_decimals)
            found[option.symbol] = str(payoff)
    return found


def _unusual_due_ns(books: ClearingBooks, instrument: Instrument) -> int | None:
    expiry_ns = books.expiries.get(instrument.instrument_id)
    if expiry_ns is None:  # it was listed after its expiry, or staff discarded its retirement
        return NEVER
    settlement_ns = expiry_ns + precedence.delay_ns(books) - books.head.ahead_ns
    if ex_date := bonds.next_ex_date(books, instrument):
        return min(_start_ns(books, ex_date), settlement_ns)
    return None if expiry_ns == instrument.expiry_ts_ns else settlement_ns


def _start_ns(books: ClearingBooks, day: str) -> int:
    return end_ns(add_days(day, -1), books.rules.zone) - books.head.ahead_ns
