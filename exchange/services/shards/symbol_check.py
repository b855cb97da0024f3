"""Check that each symbol is on exactly one shard, the one that the directory names.

    on none    an import was lost: the export's parcel is read from the events and imported again
    on two     an export was lost: the older copy is halted, and removed when an operator says so
    elsewhere  the directory went back: it is corrected

The steps of a move must then add up to no cash and no position. Cash that is left over is stored
as its Drift, which `funds_check` books like a transfer that lost one side. See `position_check`.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import msgspec

from exchange.api.v1 import shard_transfer_service_pb2 as pb
from exchange.client.calls.symbol_move import halts_before, update_parcel
from exchange.client.errors import NotFoundError, RefusedError, ignoring
from exchange.client.orders.commands import new_id
from exchange.model.enums import InstrumentStatus
from exchange.model.store import shard_moves as model
from exchange.model.store.namespaces import DRIFT, MOVES, PARCELS, STEPS, SYMBOLS
from exchange.model.store.shard_moves import LostTransfer, MoveDrift, SymbolMove, SymbolMoveStep
from exchange.model.store.shards import ALREADY_SO, WRONG_SHARD, Placement
from exchange.services.shards.findings import (
    REASON,
    Action,
    Discrepancy,
    Shards,
    VersionedValue,
    read_all,
)
from exchange.services.shards.move_history import MoveHistory, TakenStep, parcel_at
from exchange.services.shards.position_check import check_positions


class _SymbolState(NamedTuple):
    """Which shards hold one symbol, and what each records of its moves."""

    holders: list[str]
    steps: dict[str, VersionedValue[SymbolMoveStep]]
    places: dict[str, VersionedValue[Placement]]
    move: VersionedValue[SymbolMove] | None


async def check_symbols(
    shards: Shards, history: MoveHistory, *, has_forked: bool
) -> list[Discrepancy]:
    """What is wrong. A symbol that changes during the check is left for the next one.

    Without a fork, as after a disk snapshot, only an operator starts a repair that books anything.
    """
    before, states, findings = await _states(shards), await _states(shards), []
    drifts = await read_all(next(iter(shards.values())), DRIFT, MoveDrift)
    for name, state in states.items():
        if state != before.get(name):
            continue
        symbol = _SymbolCheck(shards, history, name, state)
        if found := await symbol.check():
            is_halt = len(state.holders) > 1
            findings.append(found if has_forked or is_halt else found._replace(automatic=None))
        elif len(state.holders) == 1 and state.steps and not symbol.is_moving:
            moves = await symbol.whole_moves()
            await symbol.store_drift(moves, drifts)
            left = await check_positions(shards, name, state.holders[0], moves)
            findings += [one if has_forked else one._replace(automatic=None) for one in left]
    return findings


async def _states(shards: Shards) -> dict[str, _SymbolState]:
    moves = await read_all(next(iter(shards.values())), MOVES, SymbolMove)
    states: dict[str, _SymbolState] = {}
    for name, shard in shards.items():
        for row in await shard.list_instruments():
            state = states.setdefault(row.symbol, _SymbolState([], {}, {}, moves.get(row.symbol)))
            state.holders.extend([name] if row.status != InstrumentStatus.MOVED.value else [])
    for name, shard in shards.items():
        for symbol, step in (await read_all(shard, STEPS, SymbolMoveStep)).items():
            if symbol in states:
                states[symbol].steps[name] = step
        for symbol, place in (await read_all(shard, SYMBOLS, Placement)).items():
            if symbol in states:
                states[symbol].places[name] = place
    return states


class _SymbolCheck:
    """Checks that one symbol is on exactly one shard, and proposes the repair if not."""

    def __init__(
        self, shards: Shards, history: MoveHistory, name: str, state: _SymbolState
    ) -> None:
        self._shards, self._history, self._name, self._state = shards, history, name, state
        self._home = next(iter(shards))
        self.is_moving = bool(state.move and state.move.value.state == model.RUNNING)

    async def check(self) -> Discrepancy | None:
        holders = self._state.holders
        if not holders:
            return await self._on_none()
        if self.is_moving:
            return None
        return await self._on_several() if holders[1:] else self._misplaced(holders[0])

    def _finding(
        self, ends: tuple[str, str], text: str, automatic: Action | None, settle: Action | None
    ) -> Discrepancy:
        problem = LostTransfer(self._name, "", *ends, f"{self._name} {text}")
        return Discrepancy(self._name, problem, automatic, settle)

    async def _taken(self) -> dict[str, list[TakenStep]]:
        for name, step in self._state.steps.items():
            self._history.check(name, step.version, step.value)
        return {
            name: await self._history.steps(name, self._shards[name], step.version)
            for name, step in self._state.steps.items()
        }

    async def _on_none(self) -> Discrepancy | None:
        known = [
            TakenStep(name, x.version, x.value, Counter()) for name, x in self._state.steps.items()
        ]
        known += [one for steps in (await self._taken()).values() for one in steps]
        moved = [one for one in known if one.step.state != model.REFUSED]
        last = max(
            moved, key=lambda x: (x.step.number, x.step.state == model.IMPORTED), default=None
        )
        if last is None or last.step.state == model.IMPORTED:  # it has another name by now
            return None
        source = self._shards[last.shard]
        there = await source.list_records(PARCELS, self._prefix(last.step.number))
        parcel = await parcel_at(source, last.version) or {row.key: row.value for row in there}
        is_whole = bool(parcel) and len(there) == len(parcel)
        if (self.is_moving and is_whole) or not await self._is_unchanged():
            return None
        text = f"left {last.shard} and is on no shard"
        if not parcel:
            text += f"; {last.shard} has pruned the export, so restore all shards to before it"
            return self._finding((last.shard, ""), text, None, None)
        # Where it went, it shares the halt and the fork that members know of.
        placed = self._state.places.get(self._home)
        again = partial(self._import, placed.value.shard if placed else self._home, last, parcel)

        async def again_or_back() -> None:
            try:
                await again()
            except RefusedError:
                await self._import(last.shard, last, parcel)

        return self._finding((last.shard, ""), text, again, again_or_back)

    async def _is_unchanged(self) -> bool:
        for name, shard in self._shards.items():
            record, step = (
                await shard.get_record(STEPS, self._name),
                self._state.steps.get(name),
            )
            if (record.version if record else 0) != (step.version if step else 0):
                return False
        return True

    async def _import(self, name: str, export: TakenStep, parcel: dict[str, bytes]) -> None:
        shard = self._shards[export.shard if self.is_moving else name]
        await update_parcel(shard, [pb.ParcelPart(key=k, value=v) for k, v in parcel.items()])
        if not self.is_moving:  # else the move goes on by itself, now that it has its parcel
            request = pb.ImportSymbolRequest(
                step=self._next(name, export.step.number),
                known_halts=await halts_before(self._shards[export.shard], export.version),
            )
            await shard.transfer_call("ImportSymbol", request, request.step.request_id)
            for each in self._shards:
                await self._discard(each, export.step.number)

    async def _on_several(self) -> Discrepancy:
        taken, placed = await self._taken(), self._state.places.get(self._home)

        def arrival(name: str) -> int:
            steps = [one.step for one in taken.get(name, ())]
            steps += [self._state.steps[name].value] if name in self._state.steps else []
            return max((x.number for x in steps if x.state == model.IMPORTED), default=0)

        listed = placed.value.shard if placed else self._home
        stale, *_, newest = sorted(self._state.holders, key=lambda x: (arrival(x), x == listed))
        text = f"is on both {stale} and {newest}; settling removes the older copy, on {stale}"
        if not any(one.step.number == arrival(newest) for one in taken.get(newest, ())):
            text += (
                ". No import is in the events, so check the cash and positions that moved with it"
            )
        remove = partial(self._remove, stale, arrival(newest))
        return self._finding((stale, newest), text, partial(self._halt, stale), remove)

    async def _halt(self, name: str) -> None:
        with ignoring(*ALREADY_SO, WRONG_SHARD):
            await self._shards[name].halt("it is on two shards", symbol=self._name)

    async def _remove(self, name: str, number: int) -> None:
        await self._discard(name, number)
        request = pb.ExportSymbolRequest(step=self._next(name, number), cancel_session_orders=True)
        await self._shards[name].transfer_call("ExportSymbol", request, request.step.request_id)
        await self._discard(name, number)

    def _misplaced(self, holder: str) -> Discrepancy | None:
        places = {name: one.value for name, one in self._state.places.items()}
        at_home = places.get(self._home, Placement(self._home, -1))
        current = [at_home, *(one for one in places.values() if one.moves >= at_home.moves)]
        if wrong := next((one for one in current if one.shard != holder), None):
            place = partial(self._place, Placement(holder, max(x.moves for x in current) + 1))
            text = f"is on {holder}, but the directory names {wrong.shard}"
            return self._finding((wrong.shard, holder), text, place, place)
        return None

    async def _place(self, placement: Placement) -> None:
        for name, shard in self._shards.items():  # home first: the mirror may be quicker elsewhere
            version = self._state.places[name].version if name in self._state.places else 0
            value = msgspec.json.encode(placement)
            await shard.put_record(SYMBOLS, self._name, value, expected_version=version)

    async def whole_moves(self) -> dict[int, list[TakenStep]]:
        """The steps by move number, of the moves whose steps can all be read."""
        moves, unknown = defaultdict[int, list[TakenStep]](list), 0
        for name, steps in (await self._taken()).items():
            oldest = steps[-1].step if steps else self._state.steps[name].value
            if (
                not steps or oldest.previous
            ):  # earlier steps are gone; an export is its move's first
                is_first = bool(steps) and oldest.state == model.EXPORTED
                unknown = max(unknown, oldest.number - is_first)
            for one in steps:
                moves[one.step.number].append(one)
        return {number: steps for number, steps in moves.items() if number > unknown}

    async def store_drift(
        self, moves: dict[int, list[TakenStep]], stored: dict[str, VersionedValue[MoveDrift]]
    ) -> None:
        """Store the cash that the steps of each move do not cancel."""
        home = self._shards[self._home]
        for number, steps in moves.items():
            prefix = f"{self._name}/{number}/"
            wanted = {prefix + key: one for key, one in (await self._drift(steps)).items()}
            for key, drift in wanted.items():
                if key not in stored or stored[key].value != drift:
                    await home.put_record(DRIFT, key, msgspec.json.encode(drift))
            for key in (one for one in stored if one.startswith(prefix) and one not in wanted):
                with suppress(NotFoundError):  # another check was faster
                    await home.delete_record(DRIFT, key)

    async def _drift(self, steps: list[TakenStep]) -> dict[str, MoveDrift]:
        """By `MEMBER/ACCOUNT/ASSET`."""
        cash, names = Counter[tuple[int, str]](), dict[int, str]()
        for one in steps:
            cash.update(one.cash)
        if not any(cash.values()):
            return {}
        for shard in {one.shard for one in steps}:
            rows = await self._shards[shard].list_accounts()
            names |= {row.account_id: f"{row.member}/{row.name}" for row in rows}
        ends = {one.step.state: one.shard for one in steps}
        source = ends.get(model.EXPORTED) or self._other_than(ends.get(model.IMPORTED, ""))
        target = ends.get(model.IMPORTED, source)
        target = self._other_than(source) if target == source else target
        return {
            f"{names[account_id]}/{asset}": MoveDrift(source, target, model.text_of(units))
            for (account_id, asset), units in cash.items()
            if units
        }

    def _other_than(self, name: str) -> str:
        return next(one for one in self._shards if one != name)

    def _next(self, shard: str, number: int) -> pb.MoveStep:
        step = self._state.steps.get(shard)
        return pb.MoveStep(
            request_id=new_id(),
            symbol=self._name,
            number=number,
            expected_version=step.version if step else 0,
            reason=REASON,
        )

    def _prefix(self, number: int) -> str:
        return model.parcel_of(self._name, number) + "/"

    async def _discard(self, name: str, number: int) -> None:
        records = await self._shards[name].list_records(PARCELS, self._prefix(number))
        await update_parcel(self._shards[name], [pb.ParcelPart(key=row.key) for row in records])
