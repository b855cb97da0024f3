"""The running total of what a shard has sent to another, by account and asset."""

from __future__ import annotations

import secrets

import msgspec

from exchange.errors import ClientFault
from exchange.model.store.namespaces import OUTBOX, SENT
from exchange.model.store.record_store import PutRecord
from exchange.model.store.shard_moves import InFlightDebit, TransferTotal, units_of
from exchange.model.wire.codec import encode_command
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import raise_if_refused

_UNCOUNTED = InFlightDebit("", "", "0", "", "")
"""In place of an unreadable record, which must stay deletable."""


async def count_sent(core: Core, key: str, operator: str) -> None:
    """Add a debit to its total, once, before it leaves the outbox."""
    records = core.directory.records
    while (
        debit := records.decoded_or(OUTBOX, key, InFlightDebit, _UNCOUNTED)
    ) and debit.is_counted:
        own = f"{debit.to_shard}/{key.rpartition('/')[0]}/{debit.asset}"
        total, seq = (
            records.decoded(SENT, own, TransferTotal) or TransferTotal(),
            records.version(OUTBOX, key),
        )
        if total.seq >= seq:
            return
        value = msgspec.json.encode(total.plus(units_of(debit.amount), seq))
        by = secrets.token_hex(12), operator
        command = PutRecord(records.version(SENT, own), SENT, own, value, *by)
        try:
            raise_if_refused(await core.submit(encode_command(command), 1))
        except ClientFault as refusal:
            if refusal.reason != "VERSION_MISMATCH":
                raise
            await core.query(lambda _: None)  # lets the copy of the records catch up
        else:
            return
