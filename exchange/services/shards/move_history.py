"""The steps that a shard has taken in a symbol's moves, read back from its events."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from exchange.client import AsyncClient
from exchange.client.errors import Fault, SeqNotAvailableError, UnavailableError
from exchange.feeds.refdata.records import decode_record
from exchange.model.batches.batch import EventBatch
from exchange.model.money.risk_event import CashAdjusted, PositionAdjusted
from exchange.model.store.namespaces import PARCELS, STEPS
from exchange.model.store.record_store import RecordChanged
from exchange.model.store.shard_moves import SymbolMoveStep
from exchange.model.store.shard_transfer import SHARD_OPERATOR

READ_S = 60.0


class TakenStep(NamedTuple):
    """A step that a shard took in a symbol's move, with the cash and positions that it moved.

    The cash is by account id and asset.
    """

    shard: str
    version: int
    step: SymbolMoveStep
    cash: Counter[tuple[int, str]]
    positions: Sequence[PositionAdjusted] = ()


class MoveHistory:
    """Reads the past steps of symbols' moves between shards back from the events.

    Follows `SymbolMoveStep.previous`. Only a return to a snapshot reuses versions, so reads are
    kept.
    """

    def __init__(self) -> None:
        self._known: dict[tuple[str, int], TakenStep | None] = {}

    def check(self, name: str, version: int, step: SymbolMoveStep) -> None:
        """Forget what was read if a shard's newest step contradicts it."""
        if (known := self._known.get((name, version))) and known.step != step:
            self._known.clear()

    async def steps(self, name: str, shard: AsyncClient, version: int) -> list[TakenStep]:
        """The steps from this version back, as far as the shard keeps their events."""
        found = []
        while version > 0:
            if (name, version) not in self._known:
                self._known[name, version] = _taken(name, version, await _command(shard, version))
            if (taken := self._known[name, version]) is None:
                break
            found.append(taken)
            version = min(taken.step.previous, version - 1)
        return found


async def parcel_at(shard: AsyncClient, version: int) -> dict[str, bytes]:
    """The records of the parcel that an export wrote; none if its events are gone."""
    changes = (one for one in await _command(shard, version) if isinstance(one, RecordChanged))
    return {x.record.key: x.record.value for x in changes if x.record.namespace == PARCELS}


def _taken(name: str, version: int, events: list[object]) -> TakenStep | None:
    cash, positions = Counter[tuple[int, str]](), list[PositionAdjusted]()
    for event in events:
        if isinstance(event, CashAdjusted) and event.operator == SHARD_OPERATOR:
            cash[event.account_id, event.currency] += event.amount
        elif isinstance(event, PositionAdjusted) and event.operator == SHARD_OPERATOR:
            positions.append(event)
        elif isinstance(event, RecordChanged) and event.record.namespace == STEPS:
            step = decode_record(STEPS, event.record.key, event.record.value, SymbolMoveStep)
            return TakenStep(name, version, step, cash, positions)
    return None


async def _command(shard: AsyncClient, version: int) -> list[object]:
    """The events of the command that wrote a record's version; none if they were pruned."""
    batch: EventBatch | None = None
    try:
        async with asyncio.timeout(READ_S), shard.events(version - 1) as pages:
            while batch is None:
                batch = next(iter((await anext(pages)).batches), None)
    except SeqNotAvailableError:
        return []
    except TimeoutError:
        message = f"event {version} did not arrive within {READ_S:g} s"
        raise UnavailableError(Fault("UNAVAILABLE", "UNAVAILABLE", message)) from None
    for records in batch.by_command.values():
        events: list[object] = [event for _, _, event in records]
        if any(isinstance(x, RecordChanged) and x.record.version == version for x in events):
            return events
    return []
