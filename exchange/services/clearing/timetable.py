"""What happens at the close, at midnight and at deadlines, in the time of the log."""

from __future__ import annotations

from exchange.model.units import DAY_NS
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.accounts import charges, interest, valuation
from exchange.services.clearing.assets import bonds, corporate_actions, expiry, fixing
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.calendars import add_days, date_at, end_ns
from exchange.services.clearing.defaults import procedure
from exchange.services.clearing.risk import margin
from exchange.services.clearing.settlement import depository, fails


def next_due_ns(books: ClearingBooks) -> int:
    """When in the log the passing of time next changes the books."""
    if not books.head.date:
        return 0
    return min([_next_ns(books), *books.close_outs_due.values()]) - books.head.ahead_ns


def _next_ns(books: ClearingBooks) -> int:
    waiting = expiry.fixing_times(books), expiry.due_times(books), margin.deadlines(books)
    midnight = end_ns(books.head.date, books.rules.zone)
    return min([midnight, *(at_ns for times in waiting for at_ns in times.values())])


def skip_day(books: ClearingBooks) -> None:
    """Put the time of a sandbox's books a further day ahead of the log's."""
    log_ns = books.now_ns - books.head.ahead_ns
    books.head.ahead_ns += DAY_NS
    advance(books, log_ns)


def advance(books: ClearingBooks, log_ns: int) -> None:
    """Do everything that is due up to a moment of the log, in order."""
    now_ns = log_ns + books.head.ahead_ns
    books.head.date = books.head.date or date_at(now_ns, books.rules.zone)
    provisional = {key for key, one in books.fixing_sources.items() if one.is_provisional}
    while (due_ns := _next_ns(books)) <= now_ns:
        books.now_ns = due_ns
        for key, at_ns in expiry.fixing_times(books).items():
            if at_ns <= due_ns:
                fixing.fix(books, books.market.instruments[key])
        if due_ns == end_ns(books.head.date, books.rules.zone):
            _end_day(books)
            _begin_day(books)
        for key, at_ns in sorted(expiry.due_times(books).items()):
            if at_ns <= due_ns:
                expiry.fall_due(books, books.market.instruments[key])
        for call, at_ns in sorted(margin.deadlines(books).items()):
            if at_ns <= due_ns:
                margin.mark_overdue(books, call)
    books.now_ns = now_ns
    if any(not one.is_provisional for one in map(books.fixing_sources.get, provisional) if one):
        corporate_actions.advance(books)  # actions have waited for that price


def close(books: ClearingBooks, through: str = "") -> None:
    """Collect commissions, settle and call margin. It may run any number of times a day."""
    charges.collect_commissions(books)
    depository.run_batch(books, through)
    margin.run_calls(books)


def _end_day(books: ClearingBooks) -> None:
    close(books)
    fails.end_day(books)
    corporate_actions.record_holders(books)
    procedure.recover(books, books.default_cases)
    interest.accrue(books)
    charges.review_tiers(books)
    valuation.end_day(books)
    closing.end_day(books)


def _begin_day(books: ClearingBooks) -> None:
    books.head.date = add_days(books.head.date, 1)
    books.causes.drop(*books.causes)
    charges.forget_fills(books)
    corporate_actions.advance(books)
    for key in sorted(books.expiries):
        bonds.pay_coupon(books, books.market.instruments[key])
        bonds.declare_coupon(books, books.market.instruments[key])
