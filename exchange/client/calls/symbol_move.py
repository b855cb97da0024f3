"""Drive a symbol's move between shards to completion, resuming from any step.

Each shard's part is one engine command that also writes the symbol's Step there, under
compare-and-set. So any number of callers may run this at once, or crash partway:

    source: exported ─▶ target: imported ─▶ directory ─▶ done
       │                   └─▶ target: refused ─▶ source: imported ─▶ failed
       └─▶ source: refused ─▶ failed
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from exchange.api.v1 import shard_transfer_service_pb2 as pb
from exchange.api.v1.cluster_service_pb2 import GetStatusRequest
from exchange.api.v1.record_service_pb2 import Record
from exchange.api.v1.reference_data_service_pb2 import GetInstrumentRequest
from exchange.client.calls.generated import PlainCalls as Client
from exchange.client.calls.move_credit import credit_problem
from exchange.client.errors import (
    Fault,
    InvalidRequestError,
    NotFoundError,
    OverloadedError,
    RefusedError,
    UnavailableError,
    ignoring,
)
from exchange.client.orders.commands import new_id
from exchange.model.money.clearing_holds import HELD_THROUGH, UNHELD_ON, number_in
from exchange.model.store import shard_moves as model
from exchange.model.store.index_members import IndexMembers, indices_with
from exchange.model.store.namespaces import (
    CLEARING_PROGRESS,
    CONTROLS,
    INDICES,
    MOVES,
    PARCELS,
    STEPS,
    SYMBOLS,
)
from exchange.model.store.shard_moves import SymbolMove, SymbolMoveStep
from exchange.model.store.shards import HALTS, MarketWideControl, Placement
from exchange.model.venue.findings import some_of
from exchange.model.versions.rules_version import RULES_11
from exchange.model.versions.stored_format import Unreadable, decode_stored

CLEARING_S = 5.0
CLEARING_POLL_S = 0.02

AT_ONCE = 48
"""Records of a parcel (exported symbol state) per call: 3/4 of the default message limit."""


async def finish_move(client: Client, symbol: str) -> None:
    """Complete or roll back a symbol's move. Raises ClientError if a shard is unreachable."""
    home = await client.shard((await client.shards())[0].name)
    while record := await home.get_record(MOVES, symbol):
        move = _decoded(record, SymbolMove)
        if move.state != model.RUNNING:
            return
        shards = await client.shard(move.from_shard), await client.shard(move.to_shard)
        with ignoring("VERSION_MISMATCH"):  # else another caller took that step
            if ended := await _SymbolMover(symbol, move, home, *shards).advance():
                await _put(home, MOVES, symbol, ended, record.version)


class _SymbolMover:
    """Carries out the next step of one symbol's move between shards."""

    def __init__(
        self, symbol: str, move: SymbolMove, home: Client, source: Client, target: Client
    ) -> None:
        self._symbol, self._move = symbol, move
        self._home, self._source, self._target = home, source, target
        self._prefix = model.parcel_of(symbol, move.number) + "/"

    async def advance(self) -> SymbolMove | None:
        """Run the next step; return the finished move after the last one, otherwise None."""
        left, left_version = await self._step_on(self._source)
        if not left.state:
            await self._export(left_version)
            return None
        if left.state == model.REFUSED:
            return replace(self._move, state=model.FAILED, problem=left.problem)
        arrived, version = await self._step_on(self._target)
        if not arrived.state:
            await self._arrive(version, left_version)
            return None
        if arrived.state == model.REFUSED and left.state == model.EXPORTED:
            await self._import(self._source, left_version, left_version)
            return None
        if arrived.state == model.IMPORTED:
            for shard in (self._target, self._source, self._home):
                await self._place(shard)
        for shard in (self._source, self._target):
            await self._discard(shard)
        state = model.DONE if arrived.state == model.IMPORTED else model.FAILED
        return replace(self._move, state=state, problem=arrived.problem)

    async def _step_on(self, shard: Client) -> tuple[SymbolMoveStep, int]:
        step, version = await _get(shard, STEPS, self._symbol, SymbolMoveStep)
        if step and step.number > self._move.number:  # superseded: storing this result will fail
            return SymbolMoveStep(step.number, model.REFUSED, "a later move has begun"), version
        return step if step and step.number == self._move.number else SymbolMoveStep(), version

    async def _export(self, version: int) -> None:
        try:
            await self._step_on(self._target)
            here, there = [await _rules_version(one) for one in (self._source, self._target)]
            behind = await self._home.await_copies([self._move.to_shard])
        except UnavailableError as error:
            behind = {self._move.to_shard: error.message}
        else:
            if here != there:
                older = self._move.from_shard if here < there else self._move.to_shard
                behind[self._move.to_shard] = (
                    f"it runs rules version {there} and {self._move.from_shard} runs {here}; "
                    f"run `exctl cluster upgrade --shard {older}`"
                )
        for name, why in behind.items():
            await self._refuse(self._source, version, f"shard {name} is not ready: {why}")
            return
        shards = self._source, self._target
        if await _rules_version(self._source) >= RULES_11 and (
            why := await credit_problem(self._symbol, *shards, self._move.to_shard)
            or await self._clearing_problem()
        ):
            await self._refuse(self._source, version, why)
            return
        await self._or_refuse(self._source, version, self._export_unless_in_index(version))

    async def _arrive(self, version: int, export_version: int) -> None:
        await self._copy()
        if why := await self._clearing_problem():  # the symbol traded until its export
            await self._refuse(self._target, version, why)
        else:
            arrival = self._import(self._target, version, export_version)
            await self._or_refuse(self._target, version, arrival)

    async def _clearing_problem(self) -> str:
        """Wait for holds on the source's trades so far, which R12.4 covers only on that shard."""
        record = await self._source.get_record(CLEARING_PROGRESS, HELD_THROUGH)
        last_trade_id = (await self._source.capacity()).last_trade_id if record else 0
        now = asyncio.get_running_loop().time
        deadline = now() + CLEARING_S
        while record and (number_in(record.value) < last_trade_id or await self._lacks_holds()):
            if now() > deadline:
                return (
                    "clearing must hold unsettled proceeds first, and is down, behind or cut off "
                    "from the target; see `exctl status`"
                )
            await asyncio.sleep(CLEARING_POLL_S)
            record = await self._source.get_record(CLEARING_PROGRESS, HELD_THROUGH)
        return ""

    async def _lacks_holds(self) -> bool:
        """Whether clearing has gone on without the target."""
        record = await self._source.get_record(CLEARING_PROGRESS, UNHELD_ON)
        return record is not None and self._move.to_shard.encode() in record.value.split()

    async def _export_unless_in_index(self, version: int) -> None:
        """An index sees only its own shard's trades, so the symbol's price would freeze in it."""
        records = await self._source.list_records(INDICES)
        indices = {one.key: _decoded(one, IndexMembers) for one in records}
        if indices and (names := indices_with(indices, await _id_of(self._source, self._symbol))):
            problem = (
                f"it is a constituent of {some_of(names)}; "
                "take it out with `exctl index define`, or delete the index"
            )
            raise RefusedError(Fault("FAILED_PRECONDITION", "CANNOT_MOVE", problem))
        request = pb.ExportSymbolRequest(
            step=self._next(version), cancel_session_orders=self._move.cancel_session_orders
        )
        await self._source.transfer_call("ExportSymbol", request, request.step.request_id)

    async def _import(self, shard: Client, version: int, export_version: int) -> None:
        known = await halts_before(self._source, export_version)
        request = pb.ImportSymbolRequest(
            step=self._next(version), known_halts=known, check_credit=shard is self._target
        )
        await shard.transfer_call("ImportSymbol", request, request.step.request_id)

    def _next(self, version: int) -> pb.MoveStep:
        return pb.MoveStep(
            request_id=new_id(),
            symbol=self._symbol,
            number=self._move.number,
            expected_version=version,
            reason=self._move.reason,
        )

    async def _or_refuse(self, shard: Client, version: int, step: Awaitable[object]) -> None:
        try:
            await step
        except (RefusedError, InvalidRequestError) as error:
            await self._refuse(shard, version, error.message)

    async def _refuse(self, shard: Client, version: int, problem: str) -> None:
        """Record the step as refused; compare-and-set then stops any caller from running it."""
        step = SymbolMoveStep(self._move.number, model.REFUSED, problem, version)
        await _put(shard, STEPS, self._symbol, step, version)

    async def _copy(self) -> None:
        """Copy the exported state to the target. The import rejects an incomplete copy."""
        records = await self._source.list_records(PARCELS, self._prefix)
        with suppress(RefusedError):
            await update_parcel(
                self._target, [pb.ParcelPart(key=x.key, value=x.value) for x in records]
            )

    async def _discard(self, shard: Client) -> None:
        records = await shard.list_records(PARCELS, self._prefix)
        await update_parcel(shard, [pb.ParcelPart(key=x.key) for x in records])

    async def _place(self, shard: Client) -> None:
        placed, version = await _get(shard, SYMBOLS, self._symbol, Placement)
        if placed is None or placed.moves < self._move.moves:
            wanted = Placement(self._move.to_shard, self._move.moves)
            await _put(shard, SYMBOLS, self._symbol, wanted, version)


async def _id_of(shard: Client, symbol: str) -> int:
    return int((await shard.call(GetInstrumentRequest(symbol=symbol))).instrument.instrument_id)


async def _rules_version(shard: Client) -> int:
    status = await shard.call(GetStatusRequest())
    return int(status.nodes[0].rules_version)


async def halts_before(shard: Client, version: int) -> list[str]:
    """The request ids of a shard's last halts and resumes, if older than a record's version."""
    records = await shard.list_records(CONTROLS, HALTS)
    return [_decoded(one, MarketWideControl).request_id for one in records if one.version < version]


async def update_parcel(shard: Client, parts: list[pb.ParcelPart], size: int = AT_ONCE) -> None:
    """Write parts of a parcel, or delete those without a value."""
    for at in range(0, len(parts), size):
        request = pb.UpdateParcelRequest(parts=parts[at : at + size])
        try:
            with suppress(NotFoundError):  # another caller deleted a part first
                await shard.transfer_call("UpdateParcel", request, new_id())
        except InvalidRequestError, OverloadedError:  # the shard has a lower size limit
            if size == 1:
                raise
            await update_parcel(shard, parts[at:], size // 2)
            return


def _decoded[T](record: Record, kind: type[T]) -> T:
    try:
        return decode_stored(f"record {record.namespace} {record.key!r}", record.value, kind)
    except Unreadable as error:
        raise RefusedError(Fault("FAILED_PRECONDITION", "UNREADABLE_RECORD", str(error))) from error


async def _get[T](shard: Client, namespace: str, key: str, kind: type[T]) -> tuple[T | None, int]:
    record = await shard.get_record(namespace, key)
    return (_decoded(record, kind), record.version) if record else (None, 0)


async def _put(shard: Client, namespace: str, key: str, value: object, version: int) -> None:
    await shard.put_record(namespace, key, msgspec.json.encode(value), expected_version=version)
