"""The balance sheet, the house accounts and the journal, as the API shows them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

import sqlalchemy as sa

from exchange.api.v1 import accounting_service_pb2 as pb
from exchange.errors import invalid
from exchange.ledger.claims import PerpetualPoolClaim
from exchange.rpc.translate.page_token import encode_page_token
from exchange.services.clearing import fields
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.accounting.solvency import CustodyHoldings
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.general_ledger import VALUATION, JournalLine
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.tables import CLOSINGS, LEDGER
from exchange.services.clearing.calendars import add_days


def day_of(books: ClearingBooks, value: str, field: str) -> str:
    """A business date; "" is today."""
    if value.strip().lower() == "yesterday":
        return add_days(books.head.date, -1)
    return fields.day(value, field, books.head.date) or books.head.date


def house_accounts(books: ClearingBooks, request: pb.ListHouseAccountsRequest) -> Any:
    """The balances that need no valuation."""
    past = _past(books, day_of(books, request.date, "date"))
    found = _by_asset(past.balances if past else books.general.balances, request.asset)
    rows = (row for asset in sorted(found) for row in _rows(asset, found[asset]))
    losses = (
        pb.HouseBalance(name=name, asset=asset, amount=text(amount))
        for asset, lost in _by_asset(books.general.losses, request.asset).items()
        for name, amount in lost.items()
    )
    return pb.ListHouseAccountsResponse(
        balances=(
            x
            for x in rows
            if not chart_of_accounts.is_valued(x.name) and x.name != chart_of_accounts.VARIATION
        ),
        losses=losses,
    )


def balance_sheet(
    books: ClearingBooks,
    request: pb.GetBalanceSheetRequest,
    pools: Iterable[PerpetualPoolClaim] | None = None,
    custody: CustodyHoldings | None = None,
) -> pb.GetBalanceSheetResponse:
    """Each asset's sheet. `pools` are the engines', if the books' own do not suffice."""
    day = day_of(books, request.date, "date")
    start = day_of(books, request.start_date or f"{day[:8]}01", "start_date")
    if start > day:
        raise invalid("start_date", f"{start} is after the day of the balance sheet, {day}")
    balances, earned = _past(books, day) or closing.now(books, pools)
    if before := closing.at_end_of(books, add_days(start, -1)):
        earned.subtract(before.earned)
    else:
        start = _first_day(books)
    held, income = _by_asset(balances, request.asset), _by_asset(earned, request.asset)
    answer = pb.GetBalanceSheetResponse(date=day, closed=day < books.head.date, start_date=start)
    for asset in sorted({*held, *income}):
        totals = Counter[str]()
        for name, credit in held[asset].items():
            totals[chart_of_accounts.section(name)] += chart_of_accounts.shown(name, credit)
        sheet = answer.sheets.add(
            asset=asset,
            lines=_rows(asset, held[asset]),
            assets=text(totals[chart_of_accounts.ASSETS]),
            liabilities=text(totals[chart_of_accounts.LIABILITIES]),
            equity=text(totals[chart_of_accounts.EQUITY]),
            customers=text(
                held[asset][chart_of_accounts.CUSTOMERS] + held[asset][chart_of_accounts.UNPAID]
            ),
            income=_rows(asset, income[asset]),
            net_income=text(income[asset].total()),
        )
        if custody and not answer.closed:
            sheet.shortfall = text(custody.missing(books, asset))
            sheet.spare = text(custody.spare(books, asset, totals[chart_of_accounts.EQUITY]))
    return answer


def journal(
    books: ClearingBooks, request: pb.ListJournalLinesRequest, after: int, size: int
) -> Any:
    """A page of the journal. The last one ends with what today would close with."""
    start = request.start_date and day_of(books, request.start_date, "start_date")
    end, asset = day_of(books, request.end_date, "end_date"), request.asset.strip().upper()
    if end < start:
        raise invalid("end_date", f"{end} is before the start, {start}")
    if not asset.isprintable():
        raise invalid("asset", f"{asset[:40]!r} is not a code such as USD")
    columns, db = LEDGER.c, books.history.db
    first = sa.select(columns.id).where(columns.date >= start).order_by("date", "id").limit(1)
    last = sa.select(columns.id).where(columns.date <= end)
    last = last.order_by(sa.desc("date"), sa.desc("id")).limit(1)
    query = LEDGER.select().where(
        columns.id.between(first.scalar_subquery(), last.scalar_subquery()),
        columns.id > sa.literal(min(after, books.general.head.last_line), sa.BigInteger),
        columns.asset == asset if asset else sa.true(),
    )
    lines = list(map(JournalLine._make, db.execute(query.order_by(columns.id).limit(size))))
    token = encode_page_token(lines[-1].id) if len(lines) == size else ""
    if not token and start <= books.head.date <= end:
        totals = Counter(books.general.today)
        totals.update({(VALUATION, *key): x for key, x in closing.valuation(books).items()})
        lines += [x for x in books.general.lines_of(totals, "") if asset in {"", x.asset}]
    return pb.ListJournalLinesResponse(lines=map(_line, lines), next_page_token=token)


def _past(books: ClearingBooks, day: str) -> closing.ClosingBalances | None:
    """None for today. Raises ClientFault for a day without a closing."""
    found = closing.at_end_of(books, day)
    if found is None and day != books.head.date:
        known = f"{_first_day(books)} to {books.head.date}"
        raise invalid("date", f"{day} is outside the general ledger, which runs from {known}")
    return found


def _first_day(books: ClearingBooks) -> str:
    return books.history.db.scalar(sa.select(sa.func.min(CLOSINGS.c.date))) or books.head.date


def _by_asset(amounts: Mapping[tuple[str, str], int], only: str) -> dict[str, Counter[str]]:
    found: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for (name, asset), credit in amounts.items():
        if credit and only.strip().upper() in {"", asset}:
            found[asset][name] = credit
    return found


def _rows(asset: str, amounts: Mapping[str, int]) -> list[pb.HouseBalance]:
    return [
        pb.HouseBalance(
            name=name,
            asset=asset,
            section=chart_of_accounts.section(name),
            amount=text(chart_of_accounts.shown(name, amounts[name])),
        )
        for name in sorted(amounts, key=chart_of_accounts.place)
    ]


def _line(line: JournalLine) -> pb.JournalLine:
    credit = int(line.credit)
    return pb.JournalLine(
        date=line.date,
        entry=line.entry,
        kind=line.kind,
        reference=line.reference,
        name=line.name,
        asset=line.asset,
        debit=text(-credit) if credit < 0 else "",
        credit=text(credit) if credit > 0 else "",
    )
