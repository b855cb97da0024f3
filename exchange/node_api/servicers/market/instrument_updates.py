"""Logs an update of an instrument, with the record of its former terms in the same entry."""

from __future__ import annotations

import asyncio

import msgspec

from exchange.api.v1.admin_service_pb2 import UpdateInstrumentResponse as Response
from exchange.errors import ClientFault
from exchange.model.command import UpdateInstrument
from exchange.model.enums import InstrumentStatus
from exchange.model.market.former_terms import reads_differently
from exchange.model.market.instrument import Instrument, mask_of, masked
from exchange.model.store.namespaces import FORMER_TERMS as NAMESPACE
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.units import PRICE_MAX
from exchange.model.venue.editions import default_of
from exchange.model.versions.rules_version import RULES_9
from exchange.node_api.servicers.admin_submitter import AdminSubmitter
from exchange.node_api.servicers.money.far_prices import reference_impact
from exchange.rpc.ports import Core


class InstrumentUpdates:
    """Logs updates of instruments, each with a record of the former terms.

    Changes of terms go one at a time, so that each finds its former terms in the directory.
    """

    def __init__(self, core: Core, desk: AdminSubmitter) -> None:
        self._core, self._desk = core, desk
        self._changing = asyncio.Lock()

    async def carry_out(self, command: UpdateInstrument) -> Response:
        """Raises ClientFault if the engine refused it."""
        if self._changing.locked() or self._record_of_former(command):
            return await asyncio.shield(self._change_terms(command))
        return await self._desk.answer(command, Response)

    async def refuse_far_price(self, command: UpdateInstrument) -> None:
        """Raises ClientFault FAR_PRICE for a far reference price, if the edition asks for that."""
        directory = self._core.directory
        old = directory.instrument(command.instrument.instrument_id)
        sets_price = command.mask & mask_of(["reference_price"])
        if not (old and sets_price and default_of(directory.edition, "confirm_far_prices")):
            return
        self._core.refuse_commands()
        new = masked(old, command.instrument, command.mask)
        retires = new.status == InstrumentStatus.RETIRED
        if not 0 < new.reference_price <= PRICE_MAX:  # none, or one that the engine refuses
            return
        if impact := await reference_impact(self._core, old, new.reference_price, retires=retires):
            await self._desk.carry_out(command, Response, validate_only=True)
            raise ClientFault(
                "FAR_PRICE",
                f"{impact} To confirm it, send it again with `confirm_far_price`",
                metadata={"impact": impact, "edition": directory.edition},
            )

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
        return former_terms_record(old, self._core.last_seq, command.operator)


def former_terms_record(old: Instrument, last_seq: int, operator: str) -> PutRecord:
    """The record which says that an instrument had these terms until the record is written."""
    key = f"{old.instrument_id}.{last_seq}"
    value = msgspec.json.encode(old)
    return PutRecord(ANY_VERSION, NAMESPACE, key, value, f"former-{key}", operator)
