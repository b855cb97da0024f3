"""Commands that number a shard and carry funds and symbols between shards (R15).

Each command that gives or takes something also writes a record, under compare-and-set and in the
same step. Whoever carries on after an interruption reads from the records what has happened.
"""

from __future__ import annotations

from typing import Final

import msgspec

from exchange.model.store.record_store import PutRecord

ID_BITS: Final = 48
"""Order and trade ids of shard n count up from n << ID_BITS."""
SESSION_BITS: Final = 26
"""Its session ids count up from n << SESSION_BITS."""
SHARDS_MAX: Final = 32
"""With this many, every id stays below 2**53."""

MOVED_ORDERS_MAX: Final = 500_000
MOVED_IDS_MAX: Final = 500_000
"""Retired client order ids that move with a symbol; beyond it the older ones stay behind."""

CANCEL_SKEW_NS: Final = 5_000_000_000
"""A mass cancel reaches the shards, by their clocks, at most this far apart."""

CHECKS_CREDIT: Final = 2
"""In `ImportSymbol.cancels`, from rules version 12: R15.6 may refuse the import."""

SHARD_OPERATOR: Final = "shard transfer"
"""The operator of the cash and position events of a transfer or move. No user has this name."""


class SetShardNumber(msgspec.Struct, frozen=True, gc=False):
    """Command to number a new shard, which gives it its own range of order and trade ids.

    The market must have had no order.
    """

    number: int
    request_id: str
    operator: str


class MoveFunds(msgspec.Struct, frozen=True, gc=False):
    """Command for one shard's side of a funds transfer between shards.

    It adds a signed amount to a balance and writes a record, or does neither.

    A debit appends the record's version to its key, so that debits are listed in their order.
    """

    account_id: int
    amount: int
    write: PutRecord
    currency: str
    request_id: str
    operator: str
    reason: str


class ExportSymbol(msgspec.Struct, frozen=True, gc=False):
    """Command to take a symbol off this shard, with its orders, positions and their funds.

    They go into the records of a parcel, for another shard to import.
    """

    instrument_id: int
    cancel_session_orders: int
    write: PutRecord
    parcel: str
    request_id: str
    operator: str
    reason: str


class ImportSymbol(msgspec.Struct, frozen=True, gc=False):
    """Command to take in a symbol that another shard exported, with orders and positions.

    It reads a copy of the records that `ExportSymbol` wrote, and deletes them.

    Attributes:
        halts, resumes: the `HaltScope` bits of the market and asset class halts that began, and
            that ended, while the symbol was in transit. From rules version 11, as is the next.
        cancels: bits. 1 = one of those halts canceled open orders; see also `CHECKS_CREDIT`.
    """

    write: PutRecord
    parcel: str
    request_id: str
    operator: str
    reason: str
    halts: int = 0
    resumes: int = 0
    cancels: int = 0


ShardCommand = SetShardNumber | MoveFunds | ExportSymbol | ImportSymbol
