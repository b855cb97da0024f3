"""Finished records: buffered writes, and the queries that read them back."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa

from exchange.model.money.payments import PaymentPosting
from exchange.model.versions.stored_format import decode_stored
from exchange.services.clearing.books import cold, tables
from exchange.services.clearing.books.records import (
    AccountJournalRow,
    DailyValuation,
    Obligation,
    TradeRow,
)
from exchange.services.clearing.books.tables import (
    CLOSED,
    JOURNAL,
    PAYMENTS,
    PRICES,
    REQUESTS,
    TRADES,
    VALUATIONS,
)
from exchange.services.runtime.cold.lists import ColdRange, GroupedColdList, RankedColdList, Row

_BUFFERED_MAX = 500
_READ_MAX = 4096
_CASH, _NUMBER = map(TradeRow._fields.index, ("value", "number"))
ORDER_COLUMNS = TradeRow._fields[-4:]


class HistoryFilter(NamedTuple):
    """A filter and page for clearing's stored trades or journal rows.

    `accounts` None = all; `after` is an id; dates are inclusive.
    """

    accounts: Sequence[int] | None = None
    start: str = ""
    end: str = ""
    after: int = 0
    limit: int | None = None
    newest_first: bool = False


class ClearingHistory:
    """Writes and reads clearing's past trades, journal rows and values in one SQL transaction."""

    def __init__(self, db: sa.Connection) -> None:
        self.db = db
        self._added: defaultdict[sa.TableClause, list[tuple[Any, ...]]] = defaultdict(list)

    def add(self, table: sa.TableClause, *row: Any) -> None:
        """Queue a row."""
        self._added[table].append(row)

    def add_trade(self, trade: tuple[Any, ...]) -> None:
        """Queue a trade, given as the fields of a TradeRow."""
        rows = self._added[TRADES]
        trade_id, number = trade[0], trade[_NUMBER]
        cash = [f"{cash}" if cash else "0" for cash in trade[_CASH:_NUMBER]]
        own_id = None if trade_id == number else trade_id
        rows.append((number, *trade[1:_CASH], *cash, own_id, *trade[_NUMBER + 1 :]))
        if len(rows) >= _BUFFERED_MAX:
            self.flush()

    def add_plain_trades(
        self, date: str, ids: list[int], columns: dict[str, Any], cash: Sequence[Sequence[int]]
    ) -> None:
        """Store confirmed trades without interest or charges. `cash` is values and both fees."""
        self.flush()
        values, buy_fees, sell_fees = (
            list(map(str, one)) if any(one) else ["0"] * len(ids) for one in cash
        )
        columns |= {"value": values, "worth": values, "buy_fee": buy_fees, "sell_fee": sell_fees}
        if ids != columns["id"]:
            pairs = zip(ids, columns["id"], strict=True)
            columns["trade_id"] = [None if own == number else own for own, number in pairs]
        same: dict[str, Any] = dict.fromkeys(("accrued", "buy_commission", "sell_commission"), "0")
        same |= {"date": date, "status": "confirmed", "currency": ""}
        for name in (
            "settlement_date",
            "is_deferred",
            "instrument",
            "buy_fee",
            "sell_fee",
            *ORDER_COLUMNS,
        ):
            if columns[name].count(columns[name][0]) == len(ids):
                same[name] = columns.pop(name)[0]
        tables.insert_columns(self.db, TRADES, columns, same)

    def replace_trade(self, trade: TradeRow) -> None:
        """Store a bust or correction."""
        self._execute(TRADES.delete().where(TRADES.c.id == trade.number))
        self.add_trade(trade)

    def add_value(self, account: int, day: str, currency: str, amount: int) -> None:
        """Change the value that was stored for a day."""
        key, columns = (account, day, currency), VALUATIONS.c
        wanted = sa.and_(*(column == part for column, part in zip(columns, key, strict=False)))
        row = self._execute(VALUATIONS.select().where(wanted)).first()
        value, *flows = (row.value, row.inflow, row.outflow) if row else ("0", "0", "0")
        self._execute(VALUATIONS.delete().where(wanted))
        self.add(VALUATIONS, *key, str(int(value) + amount), *flows)

    def flush(self) -> None:
        """Write the queued rows."""
        while self._added:
            tables.insert(self.db, *self._added.popitem())

    def trade(self, trade_id: int) -> TradeRow | None:
        key, columns = _id(trade_id), TRADES.c
        for wanted in (
            sa.and_(columns.id == key, columns.trade_id.is_(None)),
            columns.trade_id == key,
        ):
            if row := self._execute(TRADES.select().where(wanted)).first():
                return _trade(row)
        _, number = cold.TRADE_NUMBERS.load(self.db, [key]).get(key, (key, key))
        moved = map(_trade, cold.ALL_TRADES.load(self.db, [number]).values())
        return next((trade for trade in moved if trade.id == key), None)

    def trades(self, selection: HistoryFilter) -> Iterator[TradeRow]:
        """Trades by number."""
        local = self._select(TRADES, selection, "buyer", "seller")
        rows = self._with_moved(local, selection, cold.ALL_TRADES, cold.ACCOUNT_TRADES)
        yield from map(_trade, islice(rows, selection.limit))

    def trades_during(
        self, period: tuple[int, int], first_day: str, instruments: Collection[int]
    ) -> Iterator[TradeRow]:
        """The trades of some instruments, or of all, by number. None precedes `first_day`."""
        c, (start_ns, end_ns) = TRADES.c, period
        earlier = sa.select(c.id).where(c.date < first_day).order_by(c.id.desc()).limit(1)
        wanted = HistoryFilter(start=first_day, after=self._execute(earlier).scalar() or 0)
        only = [
            c.ts_ns.between(sa.literal(start_ns, sa.BigInteger), sa.literal(end_ns, sa.BigInteger))
        ]
        if instruments:
            only.append(c.instrument.in_([sa.literal(key, sa.BigInteger) for key in instruments]))
        for trade in self._narrowed(wanted, only):
            is_named = not instruments or trade.instrument in instruments
            if is_named and start_ns <= trade.ts_ns <= end_ns:
                yield trade

    def flagged_trades(self, after: int, least: int) -> Iterator[TradeRow]:
        """The trades after a number in which the flags of a side are `least` or more."""
        only = [sa.or_(TRADES.c.buy_flags >= least, TRADES.c.sell_flags >= least)]
        found = self._narrowed(HistoryFilter(after=after), only)
        return (one for one in found if max(one.buy_flags or 0, one.sell_flags or 0) >= least)

    def _narrowed(self, wanted: HistoryFilter, only: Sequence[Any]) -> Iterator[TradeRow]:
        """`only` filters the local rows. The caller filters those from cold storage."""

        def local() -> Iterator[Row]:
            page = wanted._replace(limit=_READ_MAX)
            while rows := self._select(TRADES, page, only=only).all():
                yield from map(tuple, rows)
                page = page._replace(after=rows[-1].id)

        return map(_trade, self._with_moved(local(), wanted, cold.ALL_TRADES, cold.ACCOUNT_TRADES))

    def last_price(self, instrument: int, after: int, through: int, *, at: int = 0) -> int:
        """Price of the last unbusted trade in a range of trade numbers, or 0. `at` filters it."""
        return next((price for price, _ in self._standing(instrument, after, through, at)), 0)

    def last_trades(
        self, instrument: int, after: int, through: int, limit: int
    ) -> Iterator[tuple[int, int]]:
        """Price and quantity of the unbusted trades in a range of trade numbers, newest first.

        Take only those that are needed: older ones may be in cold storage.
        """
        return islice(self._standing(instrument, after, through), limit)

    def _standing(
        self, instrument: int, after: int, through: int, at: int = 0
    ) -> Iterator[tuple[int, int]]:
        """Revised trades are filtered last, since each may replace a moved one."""
        c = TRADES.c
        query = sa.select(c.id, c.price, c.qty, c.status).where(c.instrument == instrument)
        query = query.where(sa.or_(c.price == at, c.status != "confirmed")) if at else query

        def local() -> Iterator[Row]:
            last, count = through, 1
            while True:
                page = query.where(c.id.between(after + 1, last)).order_by(c.id.desc())
                rows = self._execute(page.limit(count)).all()
                yield from map(tuple, rows)
                if len(rows) < count:
                    return
                last, count = rows[-1].id - 1, min(16 * count, _READ_MAX)

        span = ColdRange(after + 1, through, backwards=True)
        rows = cold.INSTRUMENT_TRADES.scan(self.db, [(instrument,)], span, local())
        return ((px, qty) for _, px, qty, status in rows if status != "busted" and at in {0, px})

    def last_outdated_trade(self, instrument: int, day: str) -> int:
        """The number of the last trade before a day, or before a later split of an instrument."""
        queries = (
            sa.select(TRADES.c.id).where(TRADES.c.date < day).order_by(TRADES.c.id.desc()).limit(1),
            sa.select(sa.func.max(JOURNAL.c.after_trade)).where(
                JOURNAL.c.kind == "split", JOURNAL.c.unit == f"#{instrument}"
            ),
        )
        number: int = max(self._execute(query).scalar() or 0 for query in queries)
        moved = cold.ALL_TRADES.scan(self.db, ColdRange(number + 1, backwards=True, last_day=day))
        return next((row.number for row in map(_trade, moved) if row.date < day), number)

    def entries(
        self, selection: HistoryFilter, *, movements: bool = False
    ) -> Iterator[AccountJournalRow]:
        """Journal rows by id; with `movements`, only those that change a balance."""
        only = [JOURNAL.c.amount != "0"] if movements else []
        local = self._select(JOURNAL, selection, "account", only=only)
        rows = map(
            _entry, self._with_moved(local, selection, cold.ALL_ENTRIES, cold.ACCOUNT_ENTRIES)
        )
        yield from islice((row for row in rows if row.amount or not movements), selection.limit)

    def has_booked(self, instruments: Sequence[int], units: Iterable[str]) -> bool:
        """Whether there is a trade in one of some instruments, or a cost of one of some units."""
        units = sorted(set(units))
        ids: Any = sa.bindparam("ids", list(instruments), expanding=True, literal_execute=True)
        names: Any = sa.bindparam("names", units, expanding=True, literal_execute=True)
        queries = (
            TRADES.select().where(TRADES.c.instrument.in_(ids)),
            JOURNAL.select().where(JOURNAL.c.unit.in_(names), JOURNAL.c.value.is_not(None)),
        )
        moved = chain(
            (cold.INSTRUMENT_TRADES.scan(self.db, [(one,)], ColdRange()) for one in instruments),
            (cold.COSTS.scan(self.db, [(one,)], ColdRange()) for one in units),
        )
        is_local = any(self._execute(query.limit(1)).first() for query in queries)
        return is_local or any(chain.from_iterable(moved))

    def obligations(self, selection: HistoryFilter, **equal: int) -> list[Obligation]:
        """Closed obligations by id. Filters of 0 are ignored."""
        only = [CLOSED.c[name] == _id(value) for name, value in equal.items() if value]
        rows = self._select(CLOSED, selection, only=only)
        return [
            decode_stored("a row of clearing_closed_obligations", row.body, Obligation)
            for row in rows
        ]

    def valuations(self, account: int) -> list[DailyValuation]:
        """An account's valuations by date."""
        rows = self._execute(VALUATIONS.select().where(VALUATIONS.c.account == account))
        return sorted(DailyValuation._make((*row[:3], *map(int, row[3:]))) for row in rows)

    def prices(self, day: str) -> dict[str, tuple[int, int]]:
        """The value of each unit at the end of a day, as a ratio."""
        body = self._execute(sa.select(PRICES.c.body).where(PRICES.c.date == day)).scalar()
        return msgspec.json.decode(body or "{}", type=dict[str, tuple[int, int]])

    def payment(self, key: str) -> PaymentPosting | None:
        """How a deposit or withdrawal is booked."""
        body = self.db.scalar(sa.select(PAYMENTS.c.body).where(PAYMENTS.c.id == key))
        return _posting(body) if body else None

    def put_payment(self, posting: PaymentPosting, day: str) -> None:
        """Add or replace a payment. Without a `day`, it keeps its date."""
        row = {"account": posting.account_id, "body": msgspec.json.encode(posting).decode()}
        row |= {"date": day} if day else {}
        update = PAYMENTS.update().where(PAYMENTS.c.id == posting.id).values(row)
        if not self.db.execute(update).rowcount:
            self.db.execute(PAYMENTS.insert().values(id=posting.id, **row))

    def payments(self, account: int, start: str, end: str) -> list[tuple[str, PaymentPosting]]:
        """An account's payments of some days, with their dates."""
        wanted = PAYMENTS.c.account == account, PAYMENTS.c.date.between(start, end)
        rows = self.db.execute(PAYMENTS.select().where(*wanted).order_by("date", "id"))
        return [(row.date, _posting(row.body)) for row in rows]

    def request(self, request_id: str) -> sa.Row[Any] | None:
        """The outcome of a request that has been applied."""
        return self._execute(REQUESTS.select().where(REQUESTS.c.id == request_id)).first()

    def accepted_requests(self, summary: str) -> set[str]:
        """The ids of those with this outcome."""
        rows = sa.select(REQUESTS.c.id).where(REQUESTS.c.message == summary)
        return set(self._execute(rows).scalars())

    def _execute(self, statement: sa.Executable) -> sa.CursorResult[Any]:
        self.flush()
        return self.db.execute(statement)

    def _with_moved(
        self,
        local: Iterable[Any],
        wanted: HistoryFilter,
        every: RankedColdList,
        by_account: GroupedColdList,
    ) -> Iterator[Row]:
        """Merge a selection's local rows with those in cold storage. It may exceed the limit."""
        span = ColdRange(backwards=wanted.newest_first, first_day=wanted.start, last_day=wanted.end)
        if wanted.after and wanted.newest_first:
            span = span._replace(high=_id(wanted.after) - 1)
        elif wanted.after:
            span = span._replace(low=_id(wanted.after + 1))
        if wanted.accounts is None:
            return every.scan(self.db, span, local)
        return by_account.scan(self.db, ((one,) for one in wanted.accounts), span, local)

    def _select(
        self, table: sa.TableClause, wanted: HistoryFilter, *owners: str, only: Sequence[Any] = ()
    ) -> sa.CursorResult[Any]:
        query, key = table.select().where(*only), table.c.id
        if wanted.after:
            after = _id(wanted.after)
            query = query.where(key < after if wanted.newest_first else key > after)
        if wanted.start or wanted.end:
            query = query.where(table.c.date.between(wanted.start, wanted.end or "9999"))
        order: Any = sa.desc("id") if wanted.newest_first else sa.asc("id")
        if wanted.accounts is None:
            return self._execute(query.order_by(order).limit(wanted.limit))
        ids: Any = sa.bindparam("ids", list(wanted.accounts), expanding=True, literal_execute=True)
        # One ordered index scan per owner column; with OR, every page would sort all matches.
        scans = [
            query.where(table.c[name].in_(ids)).order_by(order).limit(wanted.limit)
            for name in owners
        ]
        both = sa.union(*(scan.subquery().select() for scan in scans))
        return self._execute(both.order_by(order).limit(wanted.limit))


def _entry(row: Sequence[Any]) -> AccountJournalRow:
    amount, value = row[-4:-2]
    return AccountJournalRow._make((*row[:-4], int(amount), value and int(value), *row[-2:]))


def _trade(row: Sequence[Any]) -> TradeRow:
    cash = map(int, row[_CASH:_NUMBER])
    return TradeRow._make(
        (row[_NUMBER] or row[0], *row[1:_CASH], *cash, row[0], *row[_NUMBER + 1 :])
    )


def _posting(body: str) -> PaymentPosting:
    return decode_stored(f"a row of {PAYMENTS.name}", body, PaymentPosting)


def _id(number: int) -> int:
    return min(number, 2**63 - 1)
