"""Deliver the shares of a merger or spin-off that trade on another shard than the former ones.

Margin is per shard. So that neither shard is left with an unsecured debt, a margin account's new
position takes along its part of the equity: a long one its loan, and a short one its collateral.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from fractions import Fraction

from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import AccountType
from exchange.model.money.transfer import LEGS_MAX
from exchange.services.clearing.amounts import unit_of
from exchange.services.clearing.books import shard_cash
from exchange.services.clearing.books.engine_model import EngineModel
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg

_ACCOUNTS_PER_COMMAND = LEGS_MAX // 4
_USUAL_RATE_BP = 2500
"""For an instrument without margin terms. The books do not know an account's own rates."""


def deliver(
    books: ClearingBooks,
    label: tuple[str, str],
    legs: Sequence[Leg],
    new: Instrument,
    *,
    is_priced_in: bool = False,
    cash_due: Mapping[int, Fraction] | None = None,
    at_cost: bool = False,
) -> None:
    """Book and queue legs, some of which deliver `new`. `label` is their kind and detail.

    `is_priced_in` says that the price of the former shares still includes the new ones.
    `cash_due` is the cash part of a merger, whose receivables are declared only afterwards.
    """
    booked, reason = books.book(*label, legs, at_cost=at_cost), " ".join(label)
    is_in_event = books.sequence and books.settles_by_shard
    if not is_in_event or books.shard_of(new.instrument_id) == books.event_shard:
        books.transfer(reason, booked)
        return
    unit, types = unit_of(new), books.market.account_types
    arriving = [leg for leg in booked if leg.unit == unit]
    on_margin = {
        x.account: x.amount for x in arriving if types.get(x.account) == AccountType.MARGIN
    }
    funds = _funds(books, new, on_margin, cash_due or {}, is_priced_in=is_priced_in)
    leaving = [leg for leg in booked if leg.unit != unit]
    leaving += [Leg(account, new.currency, -amount) for account, amount in funds.items()]
    books.transfer(reason, leaving, is_funded=True)
    for start in range(0, len(arriving), _ACCOUNTS_PER_COMMAND):
        shares = arriving[start : start + _ACCOUNTS_PER_COMMAND]
        cash = [
            Leg(x.account, new.currency, funds[x.account]) for x in shares if x.account in funds
        ]
        books.queue_transfer(reason, shares + cash, {"is_funded": True})


def _funds(
    books: ClearingBooks,
    new: Instrument,
    delivered: Mapping[int, int],
    cash_due: Mapping[int, Fraction],
    *,
    is_priced_in: bool,
) -> dict[int, int]:
    """The cash that goes with each new position, which divides equity in proportion to margin.

    What stays keeps no more equity than would pay for it in full. A long position gets no more
    equity than its value, and a short one no more than twice that.
    """
    held = _positions(books, new.currency, list(delivered))
    model = EngineModel(books, {new.instrument_id}.union(*held.values()))
    found = {}
    for account, qty in delivered.items():
        value = qty * model.unit_value(new)
        needed = _margin(books, model, account, {new.instrument_id: qty})
        equity = _equity(books, model, (account, new.currency), held[account])
        equity += max(int(cash_due.get(account, 0)), 0)
        all_needed = _margin(books, model, account, held[account])
        staying = _paid_in_full(books, model, account, held[account])
        if is_priced_in:
            staying -= max(value, 0)
        else:
            equity, all_needed = equity + value, all_needed + needed
        part = max(max(equity, 0) * needed // max(all_needed, needed, 1), equity - staying)
        most = value if value > 0 else -2 * value
        if amount := books.rounded(new.currency, min(part, most) - value):
            found[account] = amount
    return found


def _positions(
    books: ClearingBooks, currency: str, accounts: list[int]
) -> dict[int, dict[int, int]]:
    """What stays on the event's shard, by account and instrument. Perpetuals stand apart."""
    found: dict[int, dict[int, int]] = {account: {} for account in accounts}
    for (account, unit), qty in books.totals(accounts).items() if accounts else ():
        held = books.market.security(unit)
        if not (held and qty) or held.instrument_id in books.market.perpetuals:
            continue
        if (books.shard_of(held.instrument_id), held.currency) == (books.event_shard, currency):
            found[account][held.instrument_id] = qty
    return found


def _equity(
    books: ClearingBooks, model: EngineModel, balance: tuple[int, str], held: dict[int, int]
) -> int:
    (account, currency), shard = balance, books.event_shard
    equity = shard_cash.free_on(books, shard, account, currency)
    for owed in books.owed.values():
        if (owed.shard, owed.currency) == (shard, currency):
            equity += owed.amounts.get(account, 0)
    for key, qty in held.items():
        if (instrument := books.market.instruments[key]).asset_class != AssetClass.FUTURE:
            equity += qty * model.unit_value(instrument)
    return equity


def _paid_in_full(
    books: ClearingBooks, model: EngineModel, account: int, held: dict[int, int]
) -> int:
    """The value of long positions. Others count what their margin would carry at the usual rate."""
    value, others = 0, {}
    for key, qty in held.items():
        instrument = books.market.instruments[key]
        if qty > 0 and instrument.asset_class != AssetClass.FUTURE:
            value += qty * model.unit_value(instrument)
        else:
            others[key] = qty
    return value + _margin(books, model, account, others) * 10_000 // _USUAL_RATE_BP


def _margin(books: ClearingBooks, model: EngineModel, account: int, held: dict[int, int]) -> int:
    groups: defaultdict[int, dict[int, int]] = defaultdict(dict)
    for key, qty in held.items():
        groups[model.group(key)][key] = qty
    member = books.market.accounts[account].member_id
    return sum(model.margin(member, group, _USUAL_RATE_BP) for group in groups.values())
