"""Keep the variation of a defaulter's dated futures as if the engine had moved them at once.

The books take the P&L at the declaration, ahead of the engine. If a trading day ends before the
engine has the transfer, its variation is passed on to the successor, and the transfer takes place
at that settlement price.
"""

from __future__ import annotations

from collections import Counter

from exchange.engine.reference.accounts.average_cost import close_out
from exchange.engine.reference.risk.risk_state import PositionCost
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import VariationSettled
from exchange.services.clearing.accounts import interest
from exchange.services.clearing.amounts import unit_of
from exchange.services.clearing.books import future_costs
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase, Leg, QueuedCommand
from exchange.services.clearing.defaults.parties import (
    holdings,
    house_accounts,
    reason_of,
    unported,
)
from exchange.services.clearing.defaults.prices import CloseOutPrices


def book_ahead(books: ClearingBooks, member: int) -> None:
    """Book the P&L at the close-out prices, also the successor's on what the close-out offsets."""
    case, successor = (
        books.default_cases.put(member, books.default_cases[member]),
        books.defaulted[member][1],
    )
    own, prices, gains = (
        house_accounts(books, member),
        CloseOutPrices(books, case),
        Counter[tuple[int, int]](),
    )
    bought: dict[int, tuple[PositionCost, int]] = {}
    for (account, unit), qty in holdings(books, own + unported(books, member)).items():
        if not (future := _dated(books, unit)):
            continue
        key, value = future.instrument_id, qty * prices.value(future)
        gains[account, key] = value - future_costs.after_queue(books, future, account)
        if account not in own:
            continue
        if key not in bought:
            cost = future_costs.after_queue(books, future, successor)
            bought[key] = PositionCost(cost=cost), books.total(successor, unit)
        held, position = bought[key]
        gains[successor, key] += close_out(held, position, qty, value)
        bought[key] = held, position + qty
    for (account, key), gain in gains.items():
        book_gain(books, case, books.market.instruments[key], account, gain)


def book_gain(
    books: ClearingBooks, case: DefaultCase, future: Instrument, account: int, gain: int
) -> None:
    """Book P&L that the engine will report with a transfer."""
    case.booked_ahead.setdefault(account, {})[future.instrument_id] = gain
    _record(books, future, account, gain)


def follow_variation(books: ClearingBooks, event: VariationSettled, *, is_transfer: bool) -> int:
    """Apply an event that has the books' ids, and return how much of it is booked already."""
    account, future = event.account_id, books.market.instruments[event.instrument_id]
    if event.cause or not (event.qty or is_transfer):  # a trade or bust leaves the P&L to come
        return 0
    member = books.market.accounts[account].member_id
    if event.qty and member in books.default_cases:
        _follow_settlement(books, member, future, event.price)
    booked = 0
    for member, case in books.default_cases.items():
        if future.instrument_id in case.booked_ahead.get(account, ()):
            books.default_cases.put(member, case)
            booked += case.booked_ahead[account].pop(future.instrument_id)
    return booked


def follow_transfer(books: ClearingBooks, effect: QueuedCommand, price: int) -> None:
    """The engine has applied a command at a price. It may have been sent before a settlement."""
    for member, case in books.default_cases.items():
        if case.is_fenced and _is_close_out(books, member, effect):
            _reprice(books, member, effect, price)


def catch_up(books: ClearingBooks, member: int) -> None:
    """Take back the P&L that the engine has not confirmed, as after a bust."""
    case = books.default_cases.put(member, books.default_cases[member])
    for account, gains in sorted(case.booked_ahead.items()):
        for key, gain in sorted(gains.items()):
            _record(books, books.market.instruments[key], account, -gain)
    case.booked_ahead = {}


def _follow_settlement(books: ClearingBooks, member: int, future: Instrument, price: int) -> None:
    case, key = books.default_cases[member], future.instrument_id
    if key not in case.fixed:
        return
    books.default_cases.put(member, case)
    case.prices.pop(key, None)
    case.fixed[key] = price
    for name, effect in sorted(books.effects.items(), key=lambda item: item[1].number):
        if _is_close_out(books, member, effect) and effect.legs[0].unit == unit_of(future):
            _reprice(books, member, books.effects.put(name, effect), price)
        elif effect.action == "port_balances" and effect.reason == reason_of(books, member):
            prices = [(x, price if x == key else old) for x, old in effect.arguments["prices"]]
            books.effects.put(name, effect).arguments = effect.arguments | {"prices": prices}


def _is_close_out(books: ClearingBooks, member: int, effect: QueuedCommand) -> bool:
    return bool(effect.legs) and effect.reason == f"close-out {books.market.members[member]}"


def _reprice(books: ClearingBooks, member: int, effect: QueuedCommand, price: int) -> None:
    """The buyer is paid what the new price adds to its cost."""
    if not (future := _dated(books, effect.legs[0].unit)):
        return
    payments = [
        Leg(leg.account, future.currency, leg.amount * (price - leg.price) * future.cash_scale)
        for leg in effect.legs
        if leg.price != price
    ]
    effect.legs = [leg._replace(price=price) for leg in effect.legs]
    for payment in payments:
        _record(books, future, payment.account, payment.amount)
        if interest.back_value(books, interest.future_cause(future.instrument_id), payment):
            interest.declare(books)
    shard = books.shard_of(future.instrument_id)
    books.transfer(reason_of(books, member), payments, shard=shard, is_funded=True)


def _record(books: ClearingBooks, future: Instrument, account: int, amount: int) -> None:
    if amount:
        leg = Leg(account, future.currency, amount)
        books.record("variation", future.symbol, leg, books.market.cost(*leg[1:]))


def _dated(books: ClearingBooks, unit: str) -> Instrument | None:
    found = books.market.security(unit)
    return found if found and future_costs.is_dated(books, found) else None
