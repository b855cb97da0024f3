"""The rows of statements and trade confirmations, and their CSV form."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from decimal import Decimal, localcontext
from heapq import merge
from itertools import islice
from operator import itemgetter
from typing import Any

from exchange.api.v1.clearing_service_pb2 import ClearedTrade
from exchange.client.away_fill import AwayFill
from exchange.files.safe_text import csv_line
from exchange.model.enums import AssetClass, OrderFlag, OrdType, PositionSide
from exchange.model.notation.decimals import trimmed_text
from exchange.services.clearing import fields
from exchange.services.clearing.accounts.forced_trades import stored_cause
from exchange.services.clearing.accounts.report import AccountReport
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import views
from exchange.services.clearing.books.lot_sides import trade_side
from exchange.services.clearing.books.open_state import AWAY_TRADE
from exchange.services.clearing.books.records import AccountJournalRow
from exchange.services.clearing.calendars import time_text

ROWS_MAX = {"pdf": 5_000, "csv": 50_000}
Rows = list[dict[str, str | Decimal]]

_TRADES = (
    "trade_id trade_date settlement_date symbol side #qty #price $fee $commission "
    "$accrued_interest $net_amount currency status"
)
_RESULTS = "currency $value $net_deposits $realised $unrealised $income #return_percent"
_LOTS = "lot_id asset open_date close_date #qty $cost $value $pnl currency"
_LAST_COLUMNS = (
    *(
        "opening_value",
        "unrealised_change",
        "unrealised_transferred",
        "accruals",
        "accruals_change",
        "other_changes",
        "isin",
        "closing_price",
    ),
    *("price_currency", "trade_time", "venue", "order_type", "capacity", "gross_amount"),
)
"""Newer than release 0.2.0, whose columns keep their places in the CSV."""

_EXPLAINED = (
    "opening_value",
    "net_deposits",
    "realised",
    "unrealised_change",
    "income",
    "accruals_change",
)
_CAPACITIES = (OrderFlag.AGENCY, OrderFlag.PRINCIPAL, OrderFlag.RISKLESS_PRINCIPAL)
_DIGITS = 80


def tabulate(report: AccountReport, form: str, capacity: str) -> dict[str, Rows]:
    """The sections; only the trades unless the report is for a statement. Raises ClientFault.

    `capacity` stands in where an order stated none.
    """
    most = ROWS_MAX[form]

    def table(messages: Iterable[object], columns: str) -> Rows:
        return [_row(report, message, columns) for message in islice(messages, most + 1)]

    trades = merge(
        _trades(report, capacity), _away_trades(report, capacity), key=itemgetter("trade_time")
    )
    sections = {"Trades": list(islice(trades, most + 1))}
    if any("position_side" in row for row in sections["Trades"]):
        for row in sections["Trades"]:
            row.setdefault("position_side", "")
    if report.is_statement and len(sections["Trades"]) <= most:
        moved = (
            e
            for e in report.entries
            if e.amount and e.date >= report.start and e.kind not in {"commission", AWAY_TRADE}
        )
        balances = _balances(report)
        sections = {
            "Summary": _summary(report, balances),
            "Balances": balances,
            **({"Position sides": sides} if (sides := _sides(report)) else {}),
            **sections,
            "Other activity": [_activity(report, entry) for entry in moved],
            "Closed lots": table(map(report.lot_view, report.lots(closed=True)), _LOTS),
            "Payment fees": _payment_fees(report),
        }
    if sum(map(len, sections.values())) > most:
        raise fields.refused(
            f"a {form} document holds {most:,} rows; choose a shorter period or list the trades"
        )
    return sections


def _trades(report: AccountReport, capacity: str) -> Iterator[dict[str, str | Decimal]]:
    for trade in report.trades(report.start):
        instrument = report.market.traded(trade)
        gross = _padded(report, instrument.currency, text(trade.value))
        for side in views.confirmations(report.market, trade, [report.account]):
            is_buy = side.side == "buy"
            flags = (trade.buy_flags if is_buy else trade.sell_flags) or 0
            kind = trade.buy_type if is_buy else trade.sell_type
            stated = (str(flag.name).lower() for flag in _CAPACITIES if flags & flag.value)
            held = trade_side(trade, 1 if is_buy else -1)
            yield _row(report, side, _TRADES) | {
                "trade_time": side.trade_time,
                "isin": instrument.isin,
                "venue": instrument.mic,
                "order_type": OrdType(kind).name.lower() if kind else "",
                "capacity": next(stated, capacity),
                "gross_amount": gross,
                "forced": stored_cause(flags),
                **({"position_side": PositionSide(held).name.lower()} if held else {}),
            }


def _away_trades(report: AccountReport, capacity: str) -> Iterator[dict[str, str | Decimal]]:
    """One for each journal row that moved the traded asset."""
    for entry in report.entries:
        is_wanted = entry.kind == AWAY_TRADE and entry.date >= report.start
        fill = AwayFill.of(entry.detail) if is_wanted else None
        if fill is None or entry.unit == fill.currency:
            continue
        security, sign = report.market.security_of(entry, entry.unit), 1 if entry.amount > 0 else -1
        is_future = security and security.asset_class == AssetClass.FUTURE
        with localcontext(prec=_DIGITS):
            net = 0 - Decimal(fill.fee) - (0 if is_future else sign * Decimal(fill.gross))
        side = ClearedTrade(
            trade_date=entry.date,
            settlement_date=entry.date,
            symbol=fill.symbol,
            side="buy" if sign > 0 else "sell",
            qty=fill.qty,
            price=fill.price(security.contract_multiplier if security else 1),
            fee=fill.fee,
            commission="0",
            accrued_interest="0",
            net_amount=trimmed_text(net),
            currency=fill.currency,
            status="routed",
        )
        yield {
            **_row(report, side, _TRADES),
            "trade_id": f"J{entry.id}",
            "trade_time": time_text(fill.time_ns),
            "isin": security.isin if security else "",
            "venue": fill.venue,
            "order_type": "limit",
            "capacity": capacity,
            "gross_amount": _padded(report, fill.currency, fill.gross),
            "forced": "",
        }


def _balances(report: AccountReport) -> Rows:
    return [_balance(report, unit, *ends) for unit, ends in report.balances().items()]


def _sides(report: AccountReport) -> Rows:
    """The longs and shorts of a hedge. Their sum is among the balances."""
    rows: Rows = []
    for unit, side, qty, cost in report.held_sides():
        if listed := report.market.security(unit):
            gain = report.value(unit, qty) - report.value(listed.currency, cost)
            currency, entry = report.market.rate(unit)[0], cost // (qty * listed.cash_scale)
            rows.append(
                {
                    "asset": listed.symbol,
                    "side": side.name.lower(),
                    "qty": Decimal(report.market.text(unit, qty)),
                    "price": Decimal(text(entry, listed.price_decimals)),
                    "pnl": _padded(report, currency, report.money(currency, gain)),
                    "currency": currency,
                }
            )
    return rows


def _results(report: AccountReport, balances: list[Any]) -> dict[str, Any]:
    """By currency. `accruals` is the part of the value that no balance shows."""
    results: dict[str, Any] = {r.currency: _row(report, r, _RESULTS) for r in report.performance()}
    for currency, row in results.items():
        held = sum(one["value"] for one in balances if one["currency"] == currency)
        row["accruals"] = row["value"] - held
    return results


def _summary(report: AccountReport, balances: Rows) -> Rows:
    """The results, with the columns that lead from the opening value to the closing one."""
    with localcontext(prec=_DIGITS):
        opening, results = report.opening(), _results(report, balances)
        before = _results(opening, _balances(opening)) if opening else {}
        gains, unpaid = report.transferred_gains(), report.unpaid_proceeds()
        unpaid.subtract(opening.unpaid_proceeds() if opening else ())
        for currency, row in results.items():
            zeros = dict.fromkeys(row, _padded(report, currency, "0"))
            then = before.get(currency, zeros)
            row["opening_value"] = then["value"]
            brought, realised = (
                _padded(report, currency, report.money(currency, amounts[currency]))
                for amounts in (gains, unpaid)
            )
            row["unrealised_change"] = row["unrealised"] - then["unrealised"] - brought
            row["unrealised_transferred"] = brought
            row["accruals_change"] = row["accruals"] - then["accruals"] - realised
            row["other_changes"] = row["value"] - sum(row[name] for name in _EXPLAINED)
    return list(results.values())


def _row(report: AccountReport, message: object, columns: str) -> dict[str, str | Decimal]:
    """The named fields: # marks a number, $ an amount in the message's currency."""
    row: dict[str, str | Decimal] = {}
    for column in columns.split():
        name = column.lstrip("#$")
        value = str(getattr(message, name))
        if column.startswith("$"):
            row[name] = _padded(report, getattr(message, "currency", ""), value)
        else:
            row[name] = Decimal(value) if value and name != column else value
    return row


def _padded(report: AccountReport, currency: str, amount: str) -> Decimal:
    whole, _, part = amount.partition(".")
    return Decimal(f"{whole}.{part.ljust(report.decimals_of(currency), '0')}")


def _activity(report: AccountReport, entry: AccountJournalRow) -> dict[str, str | Decimal]:
    asset, shown = report.market.shown(entry)
    amount = _amount(report, entry.unit, shown)
    return {
        "date": entry.date,
        "kind": entry.kind,
        "detail": entry.detail,
        "amount": amount,
        "asset": asset,
    }


def _payment_fees(report: AccountReport) -> Rows:
    """They are part of the deposits and withdrawals under "Other activity"."""
    return [
        {
            "date": day,
            "kind": one.kind,
            "detail": one.id,
            "amount": _padded(report, one.asset, text(-one.fee)),
            "asset": one.asset,
        }
        for day, one in report.history.payments(report.account, report.start, report.end)
        if one.fee
    ]


def _amount(report: AccountReport, unit: str, shown: str) -> Decimal:
    return Decimal(shown) if report.market.security(unit) else _padded(report, unit, shown)


def _balance(
    report: AccountReport, unit: str, opening: int, closing: int
) -> dict[str, str | Decimal]:
    currency, security = report.market.rate(unit)[0], report.market.security(unit)
    is_future = security and security.asset_class == AssetClass.FUTURE
    value = report.open_result(unit) if is_future else report.value(unit, closing)
    price = report.price(unit)
    priced: dict[str, str | Decimal] = {
        "isin": security.isin if security else "",
        "closing_price": price and _padded(report, currency, price),
        "price_currency": price and currency,
    }
    currency, value = report.reported(value, currency, report.end)
    return {
        "asset": report.market.name(unit),
        "opening": _amount(report, unit, report.opening_market.text(unit, opening)),
        "closing": _amount(report, unit, report.market.text(unit, closing)),
        "value": _padded(report, currency, report.money(currency, value)),
        "currency": currency,
        **priced,
    }


def as_csv(sections: dict[str, Rows]) -> bytes:
    """One rectangular table, whose first column names the section."""
    columns = list(dict.fromkeys(name for rows in sections.values() if rows for name in rows[0]))
    columns.sort(
        key=lambda name: (name == "position_side", name == "forced", name in _LAST_COLUMNS)
    )
    lines = [csv_line(["section", *columns])]
    lines += [
        csv_line([title, *map(row.get, columns)])
        for title, rows in sections.items()
        for row in rows
    ]
    return "".join(f"{line}\r\n" for line in lines).encode()
