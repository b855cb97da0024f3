"""A statement or confirmations as the client reads them: parties, headings, totals and notes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from decimal import Decimal
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

from exchange.api.v1.party_service_pb2 import Party
from exchange.feeds.refdata.brand import Brand
from exchange.services.clearing.accounts.pdf import Cell, PdfDocument, PdfTable
from exchange.services.clearing.accounts.report import AccountReport
from exchange.services.clearing.accounts.statements import Rows
from exchange.services.clearing.books import views

_NO_MIC = ("XLOC", "XXXX")
_SUMMARY = {
    "currency": "Currency",
    "opening_value": "Opening value",
    "net_deposits": "+ Net deposits",
    "realised": "+ Realised P&L",
    "unrealised_change": "+ Change in unrealised P&L",
    "income": "+ Income",
    "accruals_change": "+ Change in accrued income",
    "other_changes": "+ Other changes",
    "value": "= Closing value",
    "return_percent": "Return, %",
}
_HOLDINGS = {
    "asset": "Asset",
    "isin": "ISIN",
    "opening": "Opening balance",
    "closing": "Closing balance",
    "closing_price": "Price",
    "price_currency": "Price currency",
    "value": "Value",
    "currency": "Currency",
}
_AMOUNTS = {
    "qty": "Quantity",
    "price": "Price",
    "gross_amount": "Gross amount",
    "accrued_interest": "Accrued interest",
    "fee": "Fee",
    "commission": "Commission",
    "net_amount": "Net amount",
    "currency": "Currency",
    "settlement_date": "Settlement date",
}
_ACTIVITY = {name: name.capitalize() for name in ("date", "kind", "detail", "amount", "asset")}
_SIDES = {
    "asset": "Perpetual",
    "side": "Side",
    "qty": "Quantity",
    "price": "Entry price",
    "pnl": "Unrealised P&L",
    "currency": "Currency",
}
_LOTS = {
    "lot_id": "Lot",
    "asset": "Asset",
    "open_date": "Opened",
    "close_date": "Closed",
    "qty": "Quantity",
    "cost": "Cost",
    "value": "Proceeds",
    "pnl": "P&L",
    "currency": "Currency",
}
_STATEMENT_NOTES = (
    "Balances include trades that have not settled. The return is time-weighted.",
    "Prices are the venue's last trade, closing or reference prices. Bonds are priced in percent.",
    "Accruals are unpaid interest and dividends (accrued income), and unpaid merger cash.",
    "Assets deposited or withdrawn count at market value, which is neither a gain nor a loss.",
    "Other changes: exchange rates, rounding, variation margin not yet paid, and default losses.",
)


class Letterhead(NamedTuple):
    """The issuer, broker and account holder at the top of a statement or confirmation.

    `broker` is the holder itself for a member's own account.
    """

    issuer: Party
    broker: Party
    holder: Party
    note: str
    brand: Brand = Brand()


def issuer_of(venue: Party, brand: Brand) -> Party:
    """The venue's party data, or else the issuer that its brand names."""
    name, *address = map(str.strip, (brand.issuer or brand.name).split(";"))
    if venue.name or not name:
        return venue
    lines = venue.address or "; ".join(address)
    return Party(party=venue.party, name=name, address=lines, lei=venue.lei)


def compose(report: AccountReport, sections: Mapping[str, Rows], head: Letterhead) -> PdfDocument:
    """Confirmations if there are only trades, else a statement."""
    member, account = views.owner(report.market, report.account).values()
    subject = (
        f"Member {member}, account {account}. From {report.start or 'opening'} to {report.end}."
    )
    name = head.brand.name
    trades = PdfTable("Trades", [_trade(row, report.zone, name) for row in sections["Trades"]])
    if not any(row["accrued_interest"] for row in sections["Trades"]):
        trades = trades._replace(rows=[_without(row, "Accrued interest") for row in trades.rows])
    title, tables = "Trade confirmations", [trades]
    notes = [
        f"Times are in {report.zone}. A negative net amount is paid by the account.",
        "The clearing house is the counterparty of every trade.",
    ]
    if any(row["status"] == "routed" for row in sections["Trades"]):
        notes[-1] = (
            "Routed trades were made at the venue shown, through this exchange. "
            "The clearing house is the counterparty of all others."
        )
    if any(row["forced"] for row in sections["Trades"]):
        notes.append("The venue entered the orders marked liquidation or adl (auto-deleveraging).")
    if any(row.get("position_side") for row in sections["Trades"]):
        notes.append("The position side of a trade in hedge mode is in brackets.")
    if "Summary" in sections:
        title, notes = "Account statement", [*_STATEMENT_NOTES, *notes]
        if report.market.perpetuals:
            notes.append("A perpetual has the mark as its price, and unrealised P&L as its value.")
        subject += f" Reporting currency {report.currency}." if report.currency else ""
        tables = [
            PdfTable("Summary", _titled(sections["Summary"], _SUMMARY)),
            _holdings(sections),
            trades,
            PdfTable("Other activity", _titled(sections["Other activity"], _ACTIVITY)),
            PdfTable("Closed lots", _titled(sections["Closed lots"], _LOTS)),
        ]
        if sides := sections.get("Position sides"):
            tables.insert(2, PdfTable("Position sides", _titled(sides, _SIDES)))
            notes.append("Holdings count a long and a short in one perpetual as their sum.")
        if fees := sections.get("Payment fees"):
            tables.append(PdfTable("Payment fees", _titled(fees, _ACTIVITY)))
            notes.append("Deposits and withdrawals are shown with their fees already charged.")
    addresses = [["Account holder", *_address(head.holder)]]
    if head.broker.party != head.holder.party:
        addresses.append(["Broker", *_address(head.broker)])
    if head.issuer.name:
        addresses.append(["Issued by", *_address(head.issuer)])
    if head.brand.support_email:
        notes.append(f"Write to {head.brand.support_email} if anything here is wrong.")
    title = f"{name}: {title}" if name else title
    author = head.issuer.name or "Lockstep"
    return PdfDocument(title, subject, author, addresses, tables, notes + head.note.splitlines())


def legal_name(party: Party) -> str:
    """The name of a firm or person; "" if it has none."""
    return party.name or f"{party.first_name} {party.surname}".strip()


def _address(party: Party) -> Iterator[str]:
    yield legal_name(party) or party.party
    yield from filter(None, (*party.address.split("; "), party.lei and f"LEI {party.lei}"))


def _titled(rows: Rows, headings: Mapping[str, str]) -> list[dict[str, Cell]]:
    return [{title: row.get(name, "") for name, title in headings.items()} for row in rows]


def _without(row: Mapping[str, Cell], heading: str) -> dict[str, Cell]:
    return {name: cell for name, cell in row.items() if name != heading}


def _trade(row: dict[str, Any], zone: str, venue_name: str) -> dict[str, Cell]:
    venue = venue_name if venue_name and row["venue"] in _NO_MIC else row["venue"]
    time = datetime.fromisoformat(row["trade_time"]).astimezone(ZoneInfo(zone))
    side = f"{row['side']} ({row['position_side']})" if row.get("position_side") else row["side"]
    return {
        "Trade\nStatus": (row["trade_id"], row["status"]),
        "Date\nTime": (row["trade_date"], f"{time:%H:%M:%S}"),
        "Instrument\nISIN": (row["symbol"], row["isin"]),
        "Venue\nOrder": (venue, row["forced"] or row["order_type"].replace("_", " ")),
        "Side\nCapacity": (side, row["capacity"].replace("_", " ") or "not stated"),
        **_titled([row], _AMOUNTS)[0],
    }


def _holdings(sections: Mapping[str, Rows]) -> PdfTable:
    """Balances and accruals, which add up to the closing value."""
    rows, totals = list(sections["Balances"]), list[dict[str, str | Decimal]]()
    for result in sections["Summary"]:
        total = {"asset": "Total", "value": result["value"], "currency": result["currency"]}
        if result["accruals"]:
            rows.append({**total, "asset": "Accruals", "value": result["accruals"]})
        totals.append(total)
    return PdfTable("Holdings", _titled(rows, _HOLDINGS), _titled(totals, _HOLDINGS))
