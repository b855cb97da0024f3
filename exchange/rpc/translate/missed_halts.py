"""R15.4: find the halts and resumes that a symbol missed between shards."""

from __future__ import annotations

import struct
from collections.abc import Collection

from msgspec.structs import replace

from exchange.api.v1.admin_service_pb2 import HaltTradingRequest
from exchange.engine.reference.shards.parcel import PARCEL_LAYOUTS, MovedSymbol
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import HaltScope, InstrumentStatus
from exchange.model.layout import CodecError
from exchange.model.store.namespaces import CONTROLS, PARCELS, SELF
from exchange.model.store.shard_transfer import ImportSymbol
from exchange.model.store.shards import HALTED_KEY, HALTS, MarketWideControl

BEFORE_HEAD = struct.Struct("<QH")


def parcel_head(directory: Directory, command: ImportSymbol) -> MovedSymbol | None:
    """The first row of the parcel; None if it is damaged, which the engine will report."""
    for _, part in directory.records.items(PARCELS, command.parcel + "/"):
        try:
            end = BEFORE_HEAD.size + BEFORE_HEAD.unpack_from(part.value)[1]
            head: MovedSymbol = PARCEL_LAYOUTS[0].decode(part.value[BEFORE_HEAD.size : end])
        except struct.error, CodecError:
            break
        return head
    return None


def with_missed_halts(
    directory: Directory, command: ImportSymbol, known: Collection[str]
) -> ImportSymbol:
    """The import with this shard's controls, but for those that its old shard had `known`."""
    if (head := parcel_head(directory, command)) is None:
        return command
    records = directory.records
    scopes = {
        f"{HALTS}0": HaltScope.MARKET.value,
        f"{HALTS}{head.instrument.asset_class}": HaltScope.ASSET_CLASS.value,
    }
    halted_ns = records.decoded(SELF, HALTED_KEY, int) or 0
    halts = resumes = cancels = 0
    is_empty = all(one.status != InstrumentStatus.ACTIVE for one in directory.instruments())
    if halted_ns and (is_empty or halted_ns > head.exported_ns):
        halts = HaltScope.MARKET.value
    for key in sorted(scopes, key=lambda key: records.version(CONTROLS, key)):
        if (control := records.decoded(CONTROLS, key, MarketWideControl)) is None:
            continue
        if control.request_id not in known and control.canceled_ns > head.exported_ns:
            cancels = 1
        if control.rpc == "HaltTrading" and control.request_id not in known:
            halts |= scopes[key]
            cancels |= HaltTradingRequest.FromString(control.request).cancel_orders
        elif control.rpc == "ResumeTrading" and control.ts_ns > halted_ns:
            ended = scopes[key] | HaltScope.MARKET.value  # R7.4: its own scope and wider ones
            halts &= ~ended
            if control.request_id not in known and control.ts_ns > head.exported_ns:
                resumes |= ended
    return replace(command, halts=halts, resumes=resumes, cancels=cancels)
