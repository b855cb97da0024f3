"""The reference and note of a settlement that waits for a second approver.

They wait in the store, where they can be erased. The held request in the log has only their tag.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence

import sqlalchemy as sa

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.model.store.namespaces import APPROVALS
from exchange.rpc.held_requests import Held
from exchange.services.funding.accounts import refused
from exchange.services.funding.books import Books
from exchange.services.funding.decisions import checked_outcome
from exchange.services.funding.schema import PROPOSALS
from exchange.services.runtime.personal_data import fingerprint

_MARK = "\x01"
"""Starts a note that is a tag. No valid note has it, so release 0.3.0 refuses such a request."""


def tag_of(request: pb.SettlePaymentRequest) -> str:
    """The tag of a concealed request, or ""."""
    tag = request.note.removeprefix(_MARK)
    return tag if tag != request.note and tag.isalnum() else ""


async def conceal(books: Books, request: pb.SettlePaymentRequest) -> pb.SettlePaymentRequest:
    """Store the texts, and return the request without them. Runs inside `Books.exclusively`."""
    _, reference, note = checked_outcome(request)
    one, concealed = await books.get(request.id), copy.deepcopy(request)
    if reference or note:
        tag = fingerprint(books.store, request.SerializeToString(deterministic=True))[:16]
        row = {"tag": tag, "payment": one.id, "reference": reference, "note": note}
        if not await books.store.rows(sa.select(PROPOSALS.c.tag).filter_by(tag=tag)):
            await books.store.execute(PROPOSALS.insert().values(row))
        concealed.reference, concealed.note = "", _MARK + tag
    return concealed


async def reveal(books: Books, request: pb.SettlePaymentRequest) -> pb.SettlePaymentRequest:
    """The request with its texts. Raises ClientFault if they are gone."""
    if not (tag := tag_of(request)):
        return request
    rows = await books.store.rows(PROPOSALS.select().filter_by(tag=tag))
    if not rows or rows[0].payment != request.id:
        raise refused("its reference and note were erased or lost; settle the payment again")
    revealed = copy.deepcopy(request)
    revealed.reference, revealed.note = rows[0].reference, rows[0].note
    return revealed


async def annotate(books: Books, payments: Sequence[pb.Payment]) -> None:
    """Add the undecided proposals to the notes that staff read."""
    listed, records = {one.id: one for one in payments}, books.ctx.records
    rows = await books.store.rows(PROPOSALS.select().where(PROPOSALS.c.payment.in_(listed)))
    if not rows:
        return
    every = (records.decoded_or(APPROVALS, key, Held, None) for key, _ in records.items(APPROVALS))
    pending = {
        tag_of(held.decoded())
        for held in every
        if held and (held.action, held.current_state) == ("SettlePayment", "pending")
    }
    for row in rows:
        if row.tag in pending:
            one = listed[row.payment]
            text = f"[proposal {row.tag}: reference {row.reference!r}, note {row.note!r}]"
            one.note = f"{one.note} {text}".lstrip()
