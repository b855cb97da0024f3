"""A directory as a node sends it to a service: MAGIC, a sequence number, and lines of JSON.

Unlike a snapshot, it does not grow with orders, ids or balances, and needs no engine to be read.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from io import BytesIO
from itertools import islice
from typing import Any

import msgspec

from exchange.engine.port import Engine
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.model.money.perpetual import PerpetualTerms

MAGIC = b"lockstep directory 1\n"
PART_ROWS = 1000


class DirectoryPart(msgspec.Struct, frozen=True, omit_defaults=True):
    """One chunk of the reference data that a node sends to a service.

    Attributes:
        instruments: each with its phase.
        kill_switches: scope and target.
        records: namespace, key, value and version.
    """

    rules_version: int
    instruments: list[tuple[Instrument, int]] = []
    perpetuals: list[PerpetualTerms] = []
    members: list[Member] = []
    accounts: list[Account] = []
    kill_switches: list[tuple[int, int]] = []
    records: list[tuple[str, str, bytes, int]] = []

    @classmethod
    def of(cls, engine: Engine) -> DirectoryPart:
        """All rows of an engine."""
        listed = [(view.instrument, view.phase) for view in engine.instruments()]
        futures = (
            instrument.instrument_id
            for instrument, _ in listed
            if instrument.asset_class == AssetClass.FUTURE
        )
        return cls(
            engine.rules_version,
            listed,
            [contract.terms for contract in map(engine.perpetual, futures) if contract],
            engine.members(),
            engine.accounts(),
            [(switch.scope, switch.target_id) for switch in engine.kill_switches()],
            [
                (record.namespace, record.key, record.value, record.version)
                for record in engine.records()
            ],
        )


def split(rules_version: int, **tables: Iterable[Any]) -> Iterator[DirectoryPart]:
    """Parts that are short enough to be encoded between two orders; at least one."""
    yield DirectoryPart(rules_version)
    for name, table in tables.items():
        rows = iter(table)
        while chunk := list(islice(rows, PART_ROWS)):
            yield DirectoryPart(rules_version, **{name: chunk})


def encode(seq: int, parts: Iterable[DirectoryPart]) -> Iterator[bytes]:
    """The bytes of a directory as it was after an event, piece by piece."""
    yield MAGIC + b"%d\n" % seq
    yield from (msgspec.json.encode(part) + b"\n" for part in parts)


def decode(payload: bytes) -> tuple[int, list[DirectoryPart]]:
    """The sequence number and the parts of an encoded directory."""
    lines = islice(BytesIO(payload), 1, None)
    seq = int(next(lines))
    decoder = msgspec.json.Decoder(DirectoryPart)
    return seq, [decoder.decode(line) for line in lines]
