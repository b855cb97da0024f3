"""Open incidents from the log, record each trade's outcome, and archive the finished ones."""

from __future__ import annotations

import sqlalchemy as sa

from exchange.api.v1 import incident_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.versions.stored_format import decode_stored
from exchange.services.clearing import fields
from exchange.services.clearing.accounts.charges import orders_of
from exchange.services.clearing.accounts.forced_trades import forced_sides
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import Incident, PendingBust, TradeRow
from exchange.services.clearing.books.stored import json_text
from exchange.services.clearing.books.tables import INCIDENTS
from exchange.services.clearing.incidents.preview import BustPreview

ID_CHARS = 8
REASON_BYTES_MAX = 150


def checked(books: ClearingBooks, record: pb.ClearingIncident) -> BustPreview:
    """The preview that a request confirms. Raises ClientFault."""
    request = record.request
    size = len(request.reason.encode())
    if not (request.reason.strip() and request.reason.isprintable() and size <= REASON_BYTES_MAX):
        problem = f"must be one line of 1 to {REASON_BYTES_MAX} bytes"
        raise invalid("reason", f"{request.reason[:40]!r} {problem}")
    if not request.preview_id:
        raise invalid("preview_id", "is required; take it from a preview that has trades to bust")
    preview = BustPreview(books, request.selection, record.last_late_trade_ids)
    if preview.id != request.preview_id:
        raise fields.refused(
            f"the trades differ from preview {request.preview_id[:40]!r}, so this request busts "
            f"nothing; {len(preview.to_bust):,} can be busted now: preview them again"
        )
    return preview


def open_incident(books: ClearingBooks, record: pb.ClearingIncident) -> Plan:
    """Check a request. Its plan returns the incident's id."""
    preview, key = checked(books, record), record.request_id[:ID_CHARS]
    if key in ids(books):
        raise ClientFault("ALREADY_EXISTS", f"incident {key} exists; use another request_id")

    def plan() -> str:
        books.head.last_incident += 1
        incident = Incident(
            id=key,
            number=books.head.last_incident,
            date=books.head.date,
            reason=record.request.reason,
            summary=preview.summary,
            preview_id=preview.id,
            refusals=preview.refusals,
        )
        orders = orders_of(books, preview.to_bust)
        for trade in _in_bust_order(preview.to_bust):
            is_late = trade.id in preview.late
            incident.pending[trade.id] = PendingBust(
                trade.price, trade.qty, orders[trade.id], is_late
            )
        books.incidents.put(key, incident)
        return key

    return plan


def _in_bust_order(newest_first: list[TradeRow]) -> list[TradeRow]:
    """Newest first, so that positions retrace their path and liquidations precede their cause.

    Each instrument's newest ordinary trade goes last. Otherwise the last price would step back
    through every erroneous price, and each step would search all the trades busted so far.
    """
    newest = {x.instrument: x.id for x in reversed(newest_first) if not forced_sides(x)}
    return sorted(newest_first, key=lambda trade: newest.get(trade.instrument) == trade.id)


def note_refusals(books: ClearingBooks, record: pb.ClearingIncidentRefusals) -> Plan:
    """Give up on some pending trades."""

    def plan() -> str:
        for row in record.trades:
            incident = waiting_for(books, row.trade_id)
            if incident and incident.id == record.incident_id:
                resolve(books, row.trade_id, refusal=row.refusal)
        return ""

    return plan


def waiting_for(books: ClearingBooks, trade_id: int) -> Incident | None:
    """The incident in which a trade is pending. There is at most one."""
    return next((one for one in books.incidents.values() if trade_id in one.pending), None)


def resolve(
    books: ClearingBooks, trade_id: int, *, refusal: str = "", is_late: bool = False
) -> None:
    """Record that a trade was busted or refused, if an incident waits for it."""
    incident = waiting_for(books, trade_id)
    if incident is None:
        return
    del incident.pending[trade_id]
    if refusal:
        incident.refusals[trade_id] = refusal
    else:
        incident.busted[trade_id] = is_late
    if incident.pending:
        books.incidents.put(incident.id, incident)
    else:
        books.incidents.drop(incident.id)
        books.history.add(INCIDENTS, incident.id, incident.number, json_text(incident))


def ids(books: ClearingBooks) -> list[str]:
    """Of all incidents, oldest first."""
    books.history.flush()
    finished = books.history.db.execute(sa.select(INCIDENTS.c.id, INCIDENTS.c.number))
    numbers = {one.id: one.number for one in books.incidents.values()}
    numbers |= {row.id: row.number for row in finished}
    return sorted(numbers, key=numbers.__getitem__)


def find(books: ClearingBooks, key: str) -> Incident:
    """An open or finished incident. Raises ClientFault."""
    if key in books.incidents:
        return books.incidents[key]
    query = sa.select(INCIDENTS.c.body).where(INCIDENTS.c.id == key)
    body = books.history.db.scalar(query) if key.isalnum() else None
    if body is None:
        raise ClientFault("NOT_FOUND", f"no incident {key[:40]!r}; see `exctl incident list`")
    return decode_stored(f"a row of {INCIDENTS.name}", body, Incident)
