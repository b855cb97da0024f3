"""Logs an update of an instrument, with the record of its former terms in the same entry."""

from __future__ import annotations

import asyncio

import msgspec

from exchange.api.v1.admin_service_pb2 import UpdateInstrumentResponse as Response
from exchange.gateway.services.admin_desk import AdminDesk
from exchange.model.command import UpdateInstrument
from exchange.model.market.former_terms import reads_differently
from exchange.model.market.instrument import masked
from exchange.model.store.namespaces import FORMER_TERMS as NAMESPACE
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.versions.rules_version import RULES_9
from exchange.rpc.ports import Core


class InstrumentUpdates:
    """Changes of terms go one at a time, so that each finds its former terms in the directory."""

    def __init__(self, core: Core, desk: AdminDesk) -> None:
        self._core, self._desk = core, desk
        self._changing = asyncio.Lock()

    async def carry_out(self, command: UpdateInstrument) -> Response:
        """Raises ClientFault if the engine refused it."""
        if self._changing.locked() or self._record_of_former(command):
            return await asyncio.shield(self._change_terms(command))
        return await self._desk.answer(command, Response)

    async def _change_terms(self, command: UpdateInstrument) -> Response:
        async with self._changing:
            has_records = await self._core.query(lambda engine: engine.rules_version >= RULES_9)
            record = self._record_of_former(command) if has_records else None
            return (await self._desk.carry_out(command, Response, then=record))[0]

    def _record_of_former(self, command: UpdateInstrument) -> PutRecord | None:
        """It is true even if the update is refused: these terms held until then."""
        old = self._core.directory.instrument(command.instrument.instrument_id)
        if old is None or not reads_differently(old, masked(old, command.instrument, command.mask)):
            return None
        key = f"{old.instrument_id}.{self._core.last_seq}"
        value = msgspec.json.encode(old)
        return PutRecord(ANY_VERSION, NAMESPACE, key, value, f"former-{key}", command.operator)
