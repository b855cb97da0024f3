"""Keeps a settlement's reference and note out of the log while it waits for a second approver.

The two texts wait in the store, as a *proposal*, where they can be erased. The held request in the
log has only the proposal's tag.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence

import sqlalchemy as sa

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.model.store.namespaces import APPROVALS
from exchange.rpc.held_requests import HeldRequest
from exchange.services.funding.account_checks import refused
from exchange.services.funding.payment_books import PaymentBooks
from exchange.services.funding.schema import PROPOSALS
from exchange.services.funding.staff_decisions import checked_outcome
from exchange.services.runtime.personal_data import fingerprint

_TAG_PREFIX = "\x01"
"""Starts a note that is a tag. No valid note has it, so release 0.3.0 refuses such a request."""


def tag_of(request: pb.SettlePaymentRequest) -> str:
    """The tag of a concealed request, or "" for any other."""
    if not request.note.startswith(_TAG_PREFIX):
        return ""
    tag = request.note.removeprefix(_TAG_PREFIX)
    return tag if tag.isalnum() else ""


async def conceal(books: PaymentBooks, request: pb.SettlePaymentRequest) -> pb.SettlePaymentRequest:
    """Store the reference and note, and return the request without them.

    Runs inside `PaymentBooks.exclusively`.
    """
    _, reference, note = checked_outcome(request)
    payment = await books.get(request.id)
    concealed = copy.deepcopy(request)
    if reference or note:
        tag = fingerprint(books.store, request.SerializeToString(deterministic=True))[:16]
        row = {"tag": tag, "payment": payment.id, "reference": reference, "note": note}
        is_stored = await books.store.rows(sa.select(PROPOSALS.c.tag).filter_by(tag=tag))
        if not is_stored:
            await books.store.execute(PROPOSALS.insert().values(row))
        concealed.reference = ""
        concealed.note = _TAG_PREFIX + tag
    return concealed


async def reveal(books: PaymentBooks, request: pb.SettlePaymentRequest) -> pb.SettlePaymentRequest:
    """Put the reference and note back into a request. Raises ClientFault if they are gone."""
    tag = tag_of(request)
    if not tag:
        return request
    rows = await books.store.rows(PROPOSALS.select().filter_by(tag=tag))
    if not rows or rows[0].payment != request.id:
        raise refused("its reference and note were erased or lost; settle the payment again")
    proposal = rows[0]
    revealed = copy.deepcopy(request)
    revealed.reference = proposal.reference
    revealed.note = proposal.note
    return revealed


async def annotate(books: PaymentBooks, payments: Sequence[pb.Payment]) -> None:
    """Add the undecided proposals to the payments' notes, where the approver reads them."""
    by_id = {payment.id: payment for payment in payments}
    records = books.ctx.records
    proposals = await books.store.rows(PROPOSALS.select().where(PROPOSALS.c.payment.in_(by_id)))
    if not proposals:
        return
    pending_tags = set()
    for key, _ in records.items(APPROVALS):
        request = records.decoded_or(APPROVALS, key, HeldRequest, None)
        if request and (request.action, request.current_state) == ("SettlePayment", "pending"):
            pending_tags.add(tag_of(request.decoded()))
    for row in proposals:
        if row.tag in pending_tags:
            payment = by_id[row.payment]
            text = f"[proposal {row.tag}: reference {row.reference!r}, note {row.note!r}]"
            payment.note = f"{payment.note} {text}".lstrip()
