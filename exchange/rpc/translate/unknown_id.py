"""Placeholder ids for unknown names, which keep the name for the error message."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from exchange.errors import ClientFault
from exchange.model.command import UNKNOWN_ID
from exchange.rpc.translate.named import unknown

_KINDS = {
    "UNKNOWN_SYMBOL": {"instrument"},
    "UNKNOWN_MEMBER": {"member"},
    "UNKNOWN_ACCOUNT": {"account", "member"},
    "UNKNOWN_TARGET": {"session", "account", "member", "instrument"},
}
"""What each reason may be about."""

_FIELDS = {"instrument": "symbol", "session": "session_id"}
"""How requests call it, where not by its kind."""


class UnknownId(int):
    """A placeholder id for a name that does not exist; it keeps the name for the error.

    The name is that of a session, account, member or instrument.
    """

    kind: str
    name: str


def unknown_id(kind: str, name: str, number: int = UNKNOWN_ID) -> UnknownId:
    """The id of what is not known, or (a session) not known to the node."""
    made = UnknownId(number)
    made.kind, made.name = kind, name
    return made


def named_refusal(refused: ClientFault, command: msgspec.Struct) -> ClientFault:
    """The refusal of a command with the name of what is not there, if it is about that."""
    for one in _unknown_in(command):
        if one.kind in _KINDS.get(refused.reason, ()):
            return unknown(refused.reason, one.kind, one.name, _FIELDS.get(one.kind, one.kind))
    return refused


def _unknown_in(record: msgspec.Struct) -> Iterator[UnknownId]:
    for value in msgspec.structs.astuple(record):
        if isinstance(value, UnknownId):
            yield value
        elif isinstance(value, msgspec.Struct):
            yield from _unknown_in(value)
