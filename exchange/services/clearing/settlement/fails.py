"""Ageing, penalties, buy-ins and cash compensation."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.model.market.instrument import Instrument
from exchange.model.units import PRICE_MAX
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import BP, text, unit_of, unit_size, value_at
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import HouseAccount, Leg, Obligation
from exchange.services.clearing.calendars import is_business_day
from exchange.services.clearing.settlement.depository import (
    LACKS_CASH,
    LACKS_SECURITIES,
    UNCONFIRMED,
    run_batch,
)
from exchange.services.clearing.settlement.netting import allocate, held, open_in, settle_part


def end_day(books: ClearingBooks) -> None:
    """Age and penalise today's fails, and resolve those that have run out of time."""
    rules, market, today = books.rules, books.market, books.head.date
    failing: defaultdict[int, list[Obligation]] = defaultdict(list)
    for one in books.obligations.ordered():
        if one.date <= today and is_business_day(rules, market.instruments[one.instrument], today):
            one.age, one.status, one.reason = one.age + 1, "failing", one.reason or UNCONFIRMED
            failing[one.instrument].append(books.obligations.put(one.id, one))
    for key, group in failing.items():
        _penalise(books, market.instruments[key], group)
    late = [one for group in failing.values() for one in group if one.reason == LACKS_SECURITIES]
    books.price_waits.drop(*(key for key in books.price_waits if key[0] == "fail"))
    if rules.buy_in_agent and late:
        agent = market.account(rules.buy_in_agent)
        for one in late:
            is_due = one.age > rules.buy_in_days and one.member != market.accounts[agent].member_id
            if is_due and _has_price(books, one):
                _buy_in(books, one, agent, 0)
        run_batch(books)
    for one in late:
        if one.qty < 0 < rules.compensation_days < one.age and _has_price(books, one):
            _compensate(books, one, 0)


def buy_in(books: ClearingBooks, request: pb.BuyInRequest) -> Plan:
    """Check an operator's buy-in."""
    one, instrument = _failing_delivery(books, request.obligation_id)
    seller = books.market.account(request.seller)
    price = _stated_price(books, one, request.price)
    if not _spare(books, instrument, seller):
        raise fields.refused(f"{request.seller} has no settled, unsold {instrument.symbol}")

    def apply() -> str:
        qty = _buy_in(books, one, seller, price)
        run_batch(books, max(one.date, books.head.date))
        return f"bought in {text(qty, instrument.qty_decimals)} {instrument.symbol}"

    return apply


def compensate(books: ClearingBooks, request: pb.CompensateFailRequest) -> Plan:
    """Check an operator's cash compensation."""
    one, instrument = _failing_delivery(books, request.obligation_id)
    price = _stated_price(books, one, request.price)

    def apply() -> str:
        qty = _compensate(books, one, price)
        return f"compensated {text(qty, instrument.qty_decimals)} {instrument.symbol} in cash"

    return apply


def purchase(instrument: Instrument, quantities: Mapping[int, int], price: int) -> list[Leg]:
    """The legs by which accounts buy, or sell if negative, at one price."""
    unit, size, value = unit_of(instrument), unit_size(instrument), value_at(instrument, price)
    legs = []
    for account, qty in quantities.items():
        legs += [
            Leg(account, unit, qty * size, price),
            Leg(account, instrument.currency, -qty * value),
        ]
    return legs


def _has_price(books: ClearingBooks, one: Obligation) -> bool:
    """Whether a fail can be resolved at the valuation price. If not, note why it waits."""
    if why := valuation_price.doubt(books, books.market.instruments[one.instrument], one.qty):
        books.price_waits.put(
            ("fail", one.id),
            f"failing obligation {one.id} waits another day, as {why}; or use "
            "`exctl clearing buy-in` or `compensate` with --price",
        )
    return not why


def _stated_price(books: ClearingBooks, one: Obligation, given: str) -> int:
    """An operator's price; 0 leaves it to the valuation price."""
    instrument = books.market.instruments[one.instrument]
    if given:
        return fields.price(given, instrument)
    if why := valuation_price.doubt(books, instrument, one.qty):
        raise fields.refused(f"{why}; state a price")
    return 0


def _failing_delivery(books: ClearingBooks, number: int) -> tuple[Obligation, Instrument]:
    one = books.obligations.get(number)
    if one is None:
        raise ClientFault("NOT_FOUND", f"there is no open obligation {number}")
    if one.status != "failing" or one.qty >= 0:
        raise fields.refused(f"obligation {number} is not a failing delivery")
    return one, books.market.instruments[one.instrument]


def _penalise(books: ClearingBooks, instrument: Instrument, group: list[Obligation]) -> None:
    """Charge the members at fault, and pass it on to the receivers who wait."""
    rate = Fraction(books.rules.penalty_bp) * BP * valuation_price.unit_value(books, instrument)
    amounts: defaultdict[int, Fraction] = defaultdict(Fraction)
    waiting: Counter[int] = Counter()
    for one in group:
        for account, qty in allocate(books, one, one.qty, short_first=True).items():
            if one.reason in {LACKS_SECURITIES, LACKS_CASH}:
                amounts[account] -= abs(qty) * rate
            elif qty > 0:
                waiting[account] += qty
    charged, total = -sum(amounts.values()), waiting.total()
    for account, qty in waiting.items():
        amounts[account] += min(charged * Fraction(qty, total), qty * rate)
    books.pay("penalty", instrument.symbol, instrument.currency, amounts, HouseAccount.PENALTIES)


def _spare(books: ClearingBooks, instrument: Instrument, account: int) -> int:
    unsold = books.total(account, unit_of(instrument)) // unit_size(instrument)
    return max(min(held(books, instrument, account), unsold), 0)


def _with_premium(books: ClearingBooks, instrument: Instrument, price: int) -> int:
    tick = instrument.tick_size
    return min(round(price * (1 + books.rules.premium_bp * BP) / tick) * tick, PRICE_MAX)


def _buy_in(books: ClearingBooks, one: Obligation, seller: int, price: int) -> int:
    instrument = books.market.instruments[one.instrument]
    price = price or _with_premium(books, instrument, valuation_price.price_of(books, instrument))
    qty = max(min(-one.qty, _spare(books, instrument, seller)), 0)
    if qty:
        shares = allocate(books, one, -qty, short_first=True)
        legs = purchase(instrument, {account: -q for account, q in shares.items()}, price)
        books.post(
            "buy-in", f"obligation {one.id}", legs + purchase(instrument, {seller: -qty}, price)
        )
        settle_part(books, one, shares)
    return qty


def _compensate(books: ClearingBooks, one: Obligation, price: int) -> int:
    """The failing member buys back from the waiting receivers, so nothing needs delivering."""
    instrument, before = books.market.instruments[one.instrument], one.qty
    price = price or _with_premium(books, instrument, valuation_price.price_of(books, instrument))
    for receiver in open_in(books, instrument):
        qty = min(receiver.qty, -one.qty)
        if qty <= 0 or (
            receiver.date > max(one.date, books.head.date) and receiver.status != "failing"
        ):
            continue
        legs = []
        for side, signed in ((one, -qty), (receiver, qty)):
            shares = allocate(books, side, signed, short_first=True)
            legs += purchase(instrument, {account: -q for account, q in shares.items()}, price)
            settle_part(books, side, shares, status="compensated")
        books.post("compensation", f"obligation {one.id}", legs)
    return one.qty - before
