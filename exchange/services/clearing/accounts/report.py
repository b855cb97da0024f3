"""One account over a period: lots, results, balances and activity."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from fractions import Fraction
from functools import cached_property
from itertools import starmap

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.services.clearing.accounts import hedges, valuation
from exchange.services.clearing.accounts.currencies import ExchangeRates
from exchange.services.clearing.amounts import ONE, text, unit_of, unit_size
from exchange.services.clearing.assets.perpetuals import PAYMENTS
from exchange.services.clearing.books import views
from exchange.services.clearing.books.history import ClearingHistory, HistoryFilter
from exchange.services.clearing.books.lot_sides import trade_side
from exchange.services.clearing.books.lots import TaxLot, TaxLots, replay, sources
from exchange.services.clearing.books.open_state import FLOWS, ClearingBooks
from exchange.services.clearing.books.records import AccountJournalRow, DailyValuation, TradeRow
from exchange.services.clearing.calendars import add_days

_INCOME = frozenset(
    {
        "dividend",
        "coupon",
        "interest",
        "rebate",
        "penalty",
        "brokerage",
        "equalisation",
        "withholding tax",
        *PAYMENTS.values(),
    }
)
_LOT_DECIMALS = 6


class AccountReport:
    """One account's tax lots, P&L, balances and activity over a period.

    Created on the writer thread. The slow part, reading history, then runs beside it.
    """

    history: ClearingHistory

    def __init__(
        self,
        books: ClearingBooks,
        account: int,
        start: str = "",
        end: str = "",
        *,
        is_statement: bool = False,
    ) -> None:
        self.account, today = account, books.head.date
        self.is_statement, self.zone = is_statement, books.rules.zone
        eve = add_days(start, -1) if start > "1970" else ""
        self._opening = (
            AccountReport(books, account, min(eve, today), eve) if is_statement and eve else None
        )
        self.start, self.end = start, min(end or today, today)
        self.market = books.market.as_of(self.end)
        self.opening_market = books.market.as_of(eve)
        self.currency = books.reporting_currencies.get(account, "")
        self._rates = ExchangeRates(
            lambda day: self._prices if day == self.end else self.history.prices(day)
        )
        self.decimals_of, self._rounded = books.decimals_of, books.rounded
        self._last_trade, self._last_entry = books.head.last_trade, books.head.last_entry
        is_live = self.end == today
        self._today = valuation.valuations(books, account) if is_live else []
        self._today += valuation.open_results(books, account) if is_live else []
        self._today += hedges.as_valuations(books, account) if is_live else []
        self._prices = valuation.prices(books) if is_live else books.history.prices(self.end)

    def trades(self, start: str = "") -> Iterator[TradeRow]:
        """The account's trades from `start` to the end of the period."""
        return self._trades([self.account], start)

    def _trades(self, accounts: list[int], start: str = "") -> Iterator[TradeRow]:
        rows = self.history.trades(HistoryFilter(accounts, start, self.end))
        return (row for row in rows if row.number <= self._last_trade)

    @cached_property
    def entries(self) -> list[AccountJournalRow]:
        """Its journal up to the end of the period, and lot selections made since."""
        return self._entries([self.account])

    def _entries(self, accounts: list[int]) -> list[AccountJournalRow]:
        return [
            row
            for row in self.history.entries(HistoryFilter(accounts))
            if row.id <= self._last_entry and (row.date <= self.end or row.kind == "lot selection")
        ]

    @cached_property
    def _related(self) -> tuple[list[int], list[AccountJournalRow]]:
        """The accounts through which its lots have passed, and their journals."""
        accounts, entries = [self.account], list(self.entries)
        while more := sorted(sources(entries).difference(accounts)):
            accounts += more
            entries += self._entries(more)
        return accounts, entries

    @cached_property
    def _lots(self) -> TaxLots:
        accounts, entries = self._related
        return replay(self.market, self.account, self._trades(accounts), entries)

    def lots(self, *, closed: bool) -> list[TaxLot]:
        """The lots closed in the period, or open at its end."""
        if closed:
            return [lot for lot in self._lots.closed if lot.close_date >= self.start]
        return [lot for lots in self._lots.open.values() for lot in lots.values()]

    def closable(self, trade_id: int) -> set[str]:
        """The lots that were open just before a trade, on its other side."""
        known, (accounts, related) = self.history.trade(trade_id), self._related
        trades = [row for row in self._trades(accounts) if known and row.number <= known.number]
        if not trades or (trade := trades.pop()).id != trade_id:
            return set()
        if self.account not in {trade.buyer, trade.seller}:
            return set()
        entries = [e for e in related if e.after_trade < trade.number or e.kind == "lot selection"]
        unit = unit_of(self.market.traded(trade))
        sign = -1 if trade.seller == self.account else 1
        lots = replay(self.market, self.account, trades, entries)
        return {x.id for x in lots.held(unit, trade_side(trade, sign)).values() if x.qty * sign < 0}

    def value(self, unit: str, qty: Fraction | int) -> int:
        """A holding's value at the end of the period."""
        return round(qty * Fraction(*self._prices.get(unit, (1, 1))))

    def price(self, unit: str) -> str:
        """The displayed price behind `value`; "" for money."""
        if security := self.market.security(unit):
            return text(self.value(unit, Fraction(1, security.cash_scale)), security.price_decimals)
        return text(self.value(unit, ONE)) if self.market.is_coin(unit) else ""

    def reported(self, amount: int, currency: str, day: str) -> tuple[str, int]:
        """An amount in the reporting currency; in its own if there is none, or no rate that day."""
        converted = self._rates.convert(amount, currency, self.currency or currency, day)
        return (currency, amount) if converted is None else (self.currency or currency, converted)

    def money(self, currency: str, amount: int) -> str:
        """An amount rounded for display."""
        return text(self._rounded(currency, amount))

    def lot_view(self, lot: TaxLot) -> pb.TaxLot:
        """A lot with its result."""
        security = lot.terms or self.market.security(lot.unit)
        qty = text(round(lot.qty))
        if security:
            qty = text(round(lot.qty * 10**_LOT_DECIMALS), security.qty_decimals + _LOT_DECIMALS)
        currency, cost, value = self._result(lot)
        return pb.TaxLot(
            lot_id=lot.id,
            asset=security.symbol if security else lot.unit,
            open_date=lot.open_date,
            close_date=lot.close_date,
            qty=qty,
            cost=self.money(currency, cost),
            value="" if value is None else self.money(currency, value),
            pnl="" if value is None else self.money(currency, value - cost),
            currency=currency,
        )

    def balances(self) -> dict[str, tuple[int, int]]:
        """The opening and closing trade-date balance of each unit."""
        opening: Counter[str] = Counter()
        closing: Counter[str] = Counter()
        for day, unit, amount in self._movements():
            closing[unit] += amount
            opening[unit] += amount if day < self.start else 0
        shown = {unit for unit in closing if opening[unit] or closing[unit]}
        shown.update(side.unit for side in self.held_sides())  # they may add up to 0
        return {unit: (opening[unit], closing[unit]) for unit in sorted(shown)}

    def held_sides(self) -> list[hedges.HedgeSide]:
        """In hedge mode, the longs and shorts at the end of the period."""
        rows = (row for row in self._valuations.values() if row.date == self.end)
        return list(hedges.held_sides(rows))

    @cached_property
    def _valuations(self) -> dict[tuple[str, str], DailyValuation]:
        stored = (row for row in self.history.valuations(self.account) if row.date <= self.end)
        return {(row.date, row.currency): row for row in (*stored, *self._today)}

    @cached_property
    def _days(self) -> dict[tuple[str, str], DailyValuation]:
        return {k: row for k, row in self._valuations.items() if "#" not in k[1]}

    def open_result(self, unit: str) -> int:
        """A perpetual's unrealised P&L at the end of the period; 0 for any other future."""
        row = self._valuations.get((self.end, unit))
        return row.value if row else 0

    def transferred_gains(self) -> Counter[str]:
        """By currency, the unrealised gain that the period's deposits brought, less withdrawals'.

        They count at market value, while their lots keep their cost.
        """
        values = Counter({key: row.inflow - row.outflow for key, row in self._days.items()})
        for entry in self.entries:
            if entry.kind in FLOWS and entry.value is None:
                values[entry.date, entry.unit] -= entry.amount
        gains: Counter[str] = Counter()
        for (day, currency), lots in self._lots.transferred.items():
            if day < self.start:
                continue
            parts = [(values[day, currency], currency, day)]
            parts += [(-lot.cost, lot.currency, lot.open_date) for lot in lots]
            for target in filter(None, (self.currency, currency)):
                amounts = [self._rates.convert(n, own, target, then) for n, own, then in parts]
                if None not in amounts:
                    gains[target] += sum(filter(None, amounts))
                    break
        return gains

    def unpaid_proceeds(self) -> Counter[str]:
        """By currency, the merger cash that has been realised but not paid."""
        owed: Counter[str] = Counter()
        for entry in self.entries:
            security = self.market.security(entry.unit)
            if security and entry.kind == "lot conversion":
                owed[security.currency] += entry.value or 0
            elif not security and entry.kind == "merger":
                owed[entry.unit] -= entry.amount
        found: Counter[str] = Counter()
        for unit, amount in owed.items():
            own = self.market.rate(unit)[0]
            currency, value = self.reported(self.value(unit, amount), own, self.end)
            found[currency] += value
        return found

    def performance(self) -> list[pb.AccountPerformance]:
        """The period's results in each currency."""
        days = list(self._days.values())
        if self.currency:
            days = self._rates.valuations(days, self.currency)
            current = {row.currency for row in days if row.date >= self.start}
            days = [row for row in days if row.currency in current]
        sums: Counter[tuple[str, str]] = Counter()
        for name, closed in (("realised", True), ("unrealised", False)):
            for currency, cost, value in map(self._result, self.lots(closed=closed)):
                sums[name, currency] += 0 if value is None else value - cost
        for currency, amount in starmap(self.reported, self._income()):
            sums["income", currency] += amount
        results = []
        for currency in sorted({row.currency for row in days} | {currency for _, currency in sums}):
            own = [row for row in days if row.currency == currency]
            amounts = {name: sums[name, currency] for name in ("realised", "unrealised", "income")}
            amounts["value"] = sum(row.value for row in own if row.date == self.end)
            amounts["net_deposits"] = sum(r.inflow - r.outflow for r in own if r.date >= self.start)
            gain = valuation.time_weighted_return(own, self.start)
            results.append(
                pb.AccountPerformance(
                    currency=currency,
                    return_percent="" if gain is None else text(round(gain * 10**6), 4),
                    **{name: self.money(currency, amount) for name, amount in amounts.items()},
                )
            )
        return results

    def opening(self) -> AccountReport | None:
        """For a statement with a start: the report of the day before."""
        if self._opening:
            self._opening.history = self.history
        return self._opening

    def _income(self) -> Iterator[tuple[int, str, str]]:
        market = self.market
        for entry in self.entries:
            if entry.kind in _INCOME and entry.date >= self.start:
                amount = entry.amount if entry.value is None else entry.value
                yield amount, entry.currency or market.rate(entry.unit)[0], entry.date
        for trade in self.trades(self.start):
            if trade.accrued and trade.status != "busted":
                sign = (trade.seller == self.account) - (trade.buyer == self.account)
                unit = market.traded(trade).currency
                yield self.value(unit, sign * trade.accrued), market.rate(unit)[0], trade.date

    def _result(self, lot: TaxLot) -> tuple[str, int, int | None]:
        """A lot's currency, cost, and proceeds or value; None if no rate links the two."""
        end = lot.proceeds, lot.proceeds_currency
        if not lot.close_date:
            end = self.value(lot.unit, lot.qty), self.market.rate(lot.unit)[0]
        for target in filter(None, (self.currency, lot.currency)):
            cost = self._rates.convert(lot.cost, lot.currency, target, lot.open_date)
            value = self._rates.convert(*end, target, lot.close_date or self.end)
            if cost is not None and value is not None:
                return target, cost, value
        return lot.currency, lot.cost, None

    def _movements(self) -> Iterator[tuple[str, str, int]]:
        """Commissions count with their trades, not when they are collected."""
        yield from ((e.date, e.unit, e.amount) for e in self.entries if e.kind != "commission")
        for trade in self.trades():
            instrument = self.market.traded(trade)
            for account, sign, _, _, cash in views.sides(self.market, trade):
                if account == self.account and trade.status != "busted":
                    yield trade.date, unit_of(instrument), sign * trade.qty * unit_size(instrument)
                    yield trade.date, instrument.currency, cash
