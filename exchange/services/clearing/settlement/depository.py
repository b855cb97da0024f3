"""The settlement batch, and the built-in depository's delivery versus payment."""

from __future__ import annotations

import re
from collections import defaultdict

from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import AccountType
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Obligation
from exchange.services.clearing.calendars import is_business_day
from exchange.services.clearing.settlement.netting import allocate, held, settle, settle_part

LACKS_SECURITIES = "lacks securities"
LACKS_CASH = "lacks cash"
AWAITS_DELIVERY = "awaits delivery"
UNCONFIRMED = "not confirmed"
ISO_DECIMALS_MAX = 5


def run_batch(books: ClearingBooks, through: str = "") -> None:
    """Instruct provisional obligations, and settle those due today or, early, by `through`."""
    today, instruments = books.head.date, books.market.instruments
    limits: dict[int, str] = {}
    due: defaultdict[int, list[Obligation]] = defaultdict(list)
    for one in sorted(books.obligations.values(), key=lambda o: (o.date, o.id)):
        instrument = instruments[one.instrument]
        if one.instrument not in limits:
            regular = today if is_business_day(books.rules, instrument, today) else ""
            # A bond's settlement date decides its accrued interest and who gets the coupon.
            limits[one.instrument] = regular if instrument.bond.coupon_ppm else through or regular
        _instruct(books, instrument, one)
        if not one.is_external and one.date <= limits[one.instrument]:
            due[one.instrument].append(one)
    groups = [(instruments[key], due[key]) for key in sorted(due)]
    while sum(_settle_instrument(books, *group) for group in groups):
        pass  # proceeds and receipts may fund further obligations


def _instruct(books: ClearingBooks, instrument: Instrument, one: Obligation) -> None:
    if one.status == "provisional":
        books.obligations.put(one.id, one).status = "instructed"
    if (
        books.rules.depository == "external"
        and not one.is_external
        and instrument.asset_class in {AssetClass.EQUITY, AssetClass.BOND}
        and re.fullmatch(r"[A-Z]{3}", instrument.currency)
        and books.decimals_of(instrument.currency) <= ISO_DECIMALS_MAX
        and (one.qty or one.amount)
    ):
        books.obligations.put(one.id, one).is_external = True
        del books.netting[one.key]


def _settle_instrument(books: ClearingBooks, instrument: Instrument, due: list[Obligation]) -> bool:
    """One pass: deliveries to the clearing house, then from it. Returns whether any settled."""
    due[:] = [one for one in due if one.parts]
    before = [(one.settled_qty, bool(one.parts)) for one in due]
    _pair_off(books, due)
    for one in due:
        if one.parts and one.qty <= 0:
            _attempt(
                books, one, min(one.qty + _shortfall(books, instrument, one), 0), LACKS_SECURITIES
            )
    pool = sum(one.qty for one in due)  # each day nets to zero, so this is what the house holds
    for one in due:
        if (wanted := one.qty) > 0:
            affordable = _affordable(books, instrument, one)
            qty = max(min(affordable, pool), 0)
            _attempt(books, one, qty, LACKS_CASH if affordable < wanted else AWAITS_DELIVERY)
            pool -= qty
    return before != [(one.settled_qty, bool(one.parts)) for one in due]


def _pair_off(books: ClearingBooks, due: list[Obligation]) -> None:
    """Offset a member's deliveries and receipts of different days, which would block each other."""
    earlier: defaultdict[int, list[Obligation]] = defaultdict(list)
    for one in due:
        for other in earlier[one.member]:
            if one.qty * other.qty < 0:
                size = min(abs(one.qty), abs(other.qty))
                for side in (other, one):
                    settle_part(books, side, allocate(books, side, size if side.qty > 0 else -size))
        earlier[one.member].append(one)


def _attempt(books: ClearingBooks, one: Obligation, qty: int, reason: str) -> None:
    if qty == one.qty:
        settle(books, one)
        return
    if qty:
        settle_part(books, one, allocate(books, one, qty))
    one.status, one.reason = "failing", reason
    books.obligations.put(one.id, one)


def _shortfall(books: ClearingBooks, instrument: Instrument, one: Obligation) -> int:
    if books.rules.securities_lending or instrument.asset_class == AssetClass.OPTION:
        return 0
    return sum(max(-qty - held(books, instrument, a), 0) for a, (qty, _) in one.parts.items())


def _affordable(books: ClearingBooks, instrument: Instrument, one: Obligation) -> int:
    """Only cash accounts need settled cash; the others borrow."""
    lacking = sum(
        max(-amount - max(books.free_settled(account, instrument.currency), 0), 0)
        for account, (_, amount) in one.parts.items()
        if books.market.account_types.get(account) == AccountType.CASH
    )
    cost = -one.amount
    return one.qty * max(cost - lacking, 0) // cost if cost > 0 else one.qty
