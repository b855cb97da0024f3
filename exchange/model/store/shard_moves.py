"""The records, in JSON, that say how far transfers and moves between shards have come."""

from __future__ import annotations

import zlib

import msgspec

from exchange.model.notation.decimals import decimal_text, parse_units
from exchange.model.units import CASH_DECIMALS

RUNNING, DONE, FAILED = "running", "done", "failed"
EXPORTED, IMPORTED, REFUSED = "exported", "imported", "refused"


class InFlightDebit(msgspec.Struct, frozen=True, omit_defaults=True):
    """Funds in flight between shards: debited on one, and not yet credited on the other.

    `amount` is a decimal number.

    Attributes:
        is_counted: both shards add it to their Total.
        is_repair: it repeats debits that a fork lost, and whose credits were kept.
    """

    request_id: str
    asset: str
    amount: str
    to_shard: str
    reason: str
    is_counted: bool = False
    is_repair: bool = False


class TransferTotal(msgspec.Struct, frozen=True):
    """The sum of an account's transfers of one asset from one shard to another.

    Attributes:
        amount: a signed decimal number.
        first, seq: the versions of the first and the last Debit in it.
    """

    amount: str = "0"
    first: int = 0
    seq: int = 0

    def plus(self, units: int, seq: int = 0) -> TransferTotal:
        """The total with a further amount, of the Debit with this version."""
        return TransferTotal(
            text_of(units_of(self.amount) + units), self.first or seq, max(self.seq, seq)
        )


class MoveDrift(msgspec.Struct, frozen=True):
    """The net amount that symbol moves added to one shard beyond what they took from another.

    It is a decimal number.
    """

    from_shard: str
    to_shard: str
    amount: str


class LostTransfer(msgspec.Struct, frozen=True):
    """A transfer or symbol move between shards of which one side was lost.

    `what` is an amount with its asset, or a symbol.
    """

    what: str
    account: str
    from_shard: str
    to_shard: str
    text: str


class SymbolMove(msgspec.Struct, frozen=True):
    """The record of a request to move a symbol between shards, and its outcome.

    Attributes:
        moves: the count in the symbol's placement once it is done.
        is_attended: the requester can carry it out, so the service steps in only later.
    """

    number: int
    from_shard: str
    to_shard: str
    moves: int
    cancel_session_orders: bool
    is_attended: bool
    request_id: str
    reason: str
    state: str = RUNNING
    problem: str = ""


class SymbolMoveStep(msgspec.Struct, frozen=True):
    """One shard's progress in the move of a symbol between shards. `number` is the move's.

    Attributes:
        previous: the version of the Step that it replaced, by which that is found in the events;
            0 = there was none, -1 = not known.
    """

    number: int = 0
    state: str = ""
    problem: str = ""
    previous: int = -1


def units_of(amount: str) -> int:
    """The cash units of an amount in one of these records."""
    return parse_units(amount, CASH_DECIMALS, most=None)


def text_of(units: int) -> str:
    """Cash units as these records hold them."""
    return decimal_text(units, CASH_DECIMALS)


def alarm_text(first: LostTransfer | None, count: int) -> str:
    """One line for so many problems; "" if there are none."""
    more = f", and {count - 1} more" if count > 1 else ""
    return f"{first.text}{more}; run `exctl shard settle`" if first else ""


def parcel_of(symbol: str, number: int) -> str:
    """The name of a move's parcel. Moves that are requested together can share a number."""
    return f"{number}-{zlib.crc32(symbol.encode()):08x}"
