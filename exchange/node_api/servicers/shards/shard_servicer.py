"""ShardService: the directory, and both ends of the mirror's copy."""

from __future__ import annotations

import asyncio
import secrets
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress

import msgspec

from exchange.api.v1 import shard_service_pb2 as pb
from exchange.api.v1.admin_service_pb2 import Account, Member
from exchange.config.address import parse_address
from exchange.errors import ClientFault, OperatorFault, Overloaded, invalid
from exchange.feeds.refdata.records import UnreadableRecord, decode_record
from exchange.feeds.refdata.shard_map import ACCOUNT, MEMBER, RISK, SharedStateChange
from exchange.model.command import Command, CreateAccount, CreateMember, UpdateAccount, UpdateMember
from exchange.model.enums import Standing
from exchange.model.money.perpetual import SetPositionMode
from exchange.model.orders.identity import (
    LIFT_REDUCE_ONLY,
    MAKE_INDEPENDENT,
    MAKE_SHARED,
    SET_REDUCE_ONLY,
)
from exchange.model.store import shards as model
from exchange.model.store.namespaces import CONTROLS, COPIED, MAP, SELF, SHARED_NAMESPACES, SYMBOLS
from exchange.model.store.record_store import ANY_VERSION, VALUE_BYTES_MAX, DeleteRecord, PutRecord
from exchange.model.store.shard_transfer import SHARDS_MAX, SetShardNumber
from exchange.model.store.shards import ROWS_MAX, MirrorProgress, Placement, ShardEntry
from exchange.model.versions.rules_version import RULES_11, RULES_12
from exchange.model.wire.codec import encode_command
from exchange.node_api.policies.new_accounts import is_cash_only
from exchange.node_api.policies.shard_guard import ShardGuard
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.admin import describe_account
from exchange.rpc.translate.admin_outcome import raise_if_refused
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.header import response_header

WAIT_S = 1.0


class ShardServicer:
    """The gRPC servicer for the shard directory, and for copying shared state between shards."""

    def __init__(self, core: Core, guard: ShardGuard) -> None:
        self._core, self._guard = core, guard
        self._directory = core.directory
        self._shards, self._records = core.directory.shards, core.directory.records
        self._start_seq = core.last_seq  # earlier changes were not noted
        self._symbols: tuple[int, dict[str, list[str]]] = -1, {}

    @property
    def _shared_seq(self) -> int:
        return max(self._start_seq, self._shards.last_change_seq)

    async def GetShards(self, request: pb.GetShardsRequest, _: Call) -> pb.GetShardsResponse:
        """The directory."""
        response = pb.GetShardsResponse(
            header=response_header(self._core), own=self._shards.own, shared_seq=self._shared_seq
        )
        symbols = await self._placed() if request.with_symbols else {}
        for name, entry in self._shards.entries().items():
            lost = MirrorProgress(problem=f"record {COPIED} {name!r} cannot be read")
            progress = (
                self._records.decoded_or(COPIED, name, MirrorProgress, lost) or MirrorProgress()
            )
            response.shards.add(
                name=name,
                number=entry.number,
                endpoints=entry.endpoints,
                symbols=symbols.get(name, ()),
                copied_seq=progress.seq if entry.number else response.shared_seq,
                problem=progress.problem,
            )
        return response

    async def JoinShard(self, request: pb.JoinShardRequest, call: Call) -> pb.JoinShardResponse:
        """Take a name and the first copy of the directory."""
        self._core.refuse_commands()
        name, own = check.required_name(request.name, "name"), self._shards.own
        home = request.home_cluster_id
        entries = {row.name: _entry(row) for row in request.shards[:SHARDS_MAX]}
        if name not in entries or entries[name].number != request.number or not home:
            raise invalid("shards", f"must list {name}, and home_cluster_id is required")
        if own and (own, self._records.decoded(SELF, model.HOME_KEY, str)) != (name, home):
            raise _refused(f"this cluster is already shard {own} of a venue")
        if not own and (home == response_header(self._core).cluster_id) != (request.number == 0):
            raise _refused("these endpoints are the home shard's; name another cluster")
        if not own:
            if request.number and (self._directory.members() or self._directory.instruments()):
                raise _refused(
                    "this cluster has members or instruments; only an empty one can become a "
                    "further shard (`exchange up --no-demo-setup`)"
                )
            await self._submit([SetShardNumber(request.number, *_by(call))])
            rows = [(MAP, key, entry) for key, entry in entries.items()]
            await self._put(call, [*rows, (SELF, model.HOME_KEY, home)])
            await self._put(call, [(SELF, model.SELF_KEY, name)])
        return pb.JoinShardResponse(header=response_header(self._core))

    async def SetShard(self, request: pb.SetShardRequest, call: Call) -> pb.SetShardResponse:
        """Add or change an entry."""
        self._refuse_unless_home()
        name, entry = request.shard.name, _entry(request.shard)
        async with self._guard.listing:
            for other, known in self._shards.entries().items():
                if (other == name) != (known.number == entry.number):
                    raise _refused(f"shard {other} has number {known.number}")
                if other != name and (taken := {*known.endpoints} & {*entry.endpoints}):
                    raise _refused(f"{min(taken)} is an endpoint of shard {other}")
            await self._put(call, [(MAP, name, entry)])
        return pb.SetShardResponse(header=response_header(self._core))

    async def PlaceSymbols(
        self, request: pb.PlaceSymbolsRequest, call: Call
    ) -> pb.PlaceSymbolsResponse:
        """Give each symbol a shard, unless it has one."""
        self._refuse_unless_home()
        _check_count(request.placements, "placements")
        async with self._guard.listing:
            names, placed = list(self._shards.entries()), await self._placed()
            counts = Counter({name: len(symbols) for name, symbols in placed.items()})
            listed = {row.symbol for row in self._directory.instruments()}
            counts[self._shards.own] += len(listed.difference(*placed.values()))
            new: dict[str, Placement] = {}

            def current(symbol: str) -> Placement | None:
                at_home = Placement(self._shards.own) if symbol in listed else None
                return new.get(symbol) or self._shards.placement(symbol) or at_home

            for row in request.placements:
                if not check.text(row.symbol, "symbol"):
                    raise invalid("symbol", "is required")
                if row.shard and row.shard not in names:
                    known = ", ".join(names)
                    raise invalid("shard", f"{row.shard[:40]!r} is not one of {known}")
                before, near = current(row.symbol), current(row.near)
                if before is None or before.shard == row.unused_on:
                    if near and row.shard not in {"", near.shard}:
                        raise _refused(f"{row.symbol} must be on {near.shard}, like {row.near}")
                    name = row.shard or (near.shard if near else min(names, key=counts.__getitem__))
                    new[row.symbol] = Placement(name, before.moves + 1 if before else 0)
                    counts[name] += 1
            await self._put(call, [(SYMBOLS, *row) for row in new.items()])
        shards = [self._shards.owner(row.symbol) for row in request.placements]
        return pb.PlaceSymbolsResponse(header=response_header(self._core), shards=shards)

    async def ReadSharedState(
        self, request: pb.ReadSharedStateRequest, _: Call
    ) -> pb.ReadSharedStateResponse:
        """The current values of what changed."""
        self._refuse_unless_home()
        after = request.after_seq
        if after == self._shared_seq:
            with suppress(TimeoutError):
                async with asyncio.timeout(WAIT_S):
                    await self._shards.changed.wait()
        response = pb.ReadSharedStateResponse(header=response_header(self._core), seq=after)
        is_known = self._start_seq <= after <= self._core.last_seq
        changes = self._shards.changes_after(after) if is_known else None
        response.needs_full_copy = changes is None
        for change in (changes or [])[:ROWS_MAX]:
            response.seq = change.seq
            if change.kind == RISK:
                response.risk_changed = True
            else:
                self._add_row(response.state, change)
        return response

    async def CopySharedState(
        self, request: pb.CopySharedStateRequest, call: Call
    ) -> pb.CopySharedStateResponse:
        """Apply the rows that differ. Members and accounts get the ids that they have at home."""
        self._core.refuse_commands()
        state = request.state
        if not self._shards.own or request.shard != self._shards.own:
            raise _refused(f"this cluster is not shard {request.shard[:40]}")
        for name in ("members", "accounts", "records", "deleted"):
            _check_count(getattr(state, name), name)
        async with self._guard.listing:
            await self._submit(self._creations(state, call))
            await self._copy(self._updates(state, call))
            await self._copy(self._record_changes(state, call))
        for row in state.records:
            if row.namespace == CONTROLS:
                await self._guard.replay(check.text(row.key, "key"), row.value, call)
        if account := next(filter(self._is_too_new, state.accounts), None):
            raise _refused(
                f"the controls of account {account.member}/{account.name} need rules version "
                f"{RULES_11}; run `exctl cluster upgrade --shard {self._shards.own}`",
            )
        return pb.CopySharedStateResponse(header=response_header(self._core))

    def _add_row(self, state: pb.SharedState, change: SharedStateChange) -> None:
        if change.kind not in {MEMBER, ACCOUNT}:
            record = self._records.get(change.kind, change.key)
            rows = state.records if record else state.deleted
            rows.add(namespace=change.kind, key=change.key, value=record.value if record else b"")
            return
        account = self._directory.account(int(change.key)) if change.kind == ACCOUNT else None
        member = self._directory.member(account.member_id if account else int(change.key))
        if member:
            state.members.append(
                Member(name=member.name, standing=api_enum(member.standing), lei=member.lei)
            )
        if member and account:
            state.accounts.append(describe_account(account, self._directory))

    def _creations(self, state: pb.SharedState, call: Call) -> Iterable[Command]:
        directory = self._directory
        cash_only = is_cash_only(directory)  # until the account's limits are copied
        next_account = len(directory.account_ids(0)) + 1
        next_member, created = len(directory.members()) + 1, dict[str, int]()
        for row in sorted(state.accounts, key=lambda row: row.account_id):
            if row.account_id < next_account:
                continue
            if row.account_id > next_account:
                raise _refused(f"this shard lacks the accounts before {row.member}/{row.name}")
            member = directory.member_by_name(row.member)
            if member_id := member.member_id if member else created.get(row.member):
                name = check.required_name(row.name, "name")
                yield CreateAccount(member_id, name, *_by(call), int(row.independent), cash_only)
            else:
                yield CreateMember(
                    check.required_name(row.member, "member"), *_by(call), "", cash_only
                )
                created[row.member], next_member = next_member, next_member + 1
            if row.hedge_mode and directory.rules_version >= RULES_12:  # later changes reach all
                yield SetPositionMode(row.account_id, 1, *_by(call))
            next_account += 1

    def _updates(self, state: pb.SharedState, call: Call) -> Iterable[Command]:
        directory = self._directory
        for wanted in {row.name: row for row in state.members}.values():
            member = directory.member_by_name(wanted.name)
            if member and (member.standing, member.lei) != (wanted.standing, wanted.lei):
                lei = check.required_name(wanted.lei, "lei") if wanted.lei else ""
                yield UpdateMember(member.member_id, wanted.standing & 0xFF, *_by(call), lei)
        for row in {row.account_id: row for row in state.accounts}.values():
            account, member = (
                directory.account(row.account_id),
                directory.member_by_name(row.member),
            )
            if not (account and member) or (account.member_id, account.name) != (
                member.member_id,
                row.name,
            ):
                raise _refused(f"account {row.account_id} is not {row.member}/{row.name} here")
            if self._is_too_new(row) and row.standing != Standing.DISABLED.value:
                continue
            if account.standing != row.standing:
                yield UpdateAccount(row.account_id, row.standing & 0xFF, *_by(call))
            if account.independent != row.independent:
                change = MAKE_INDEPENDENT if row.independent else MAKE_SHARED
                yield UpdateAccount(row.account_id, 0, *_by(call), change)
            if account.reduce_only != row.reduce_only and not self._is_too_new(row):
                change = SET_REDUCE_ONLY if row.reduce_only else LIFT_REDUCE_ONLY
                yield UpdateAccount(row.account_id, 0, *_by(call), reduce_only=change)

    def _is_too_new(self, row: Account) -> bool:
        """Under older rules a sub-account must keep the copied controls that home has dropped."""
        is_old = self._directory.rules_version < RULES_11
        return is_old and bool(row.main_account or row.reduce_only)

    def _record_changes(self, state: pb.SharedState, call: Call) -> Iterable[Command]:
        rows = [(row, row.value) for row in state.records] + [(row, None) for row in state.deleted]
        for (space, key), value in {(row.namespace, row.key): new for row, new in rows}.items():
            if space == CONTROLS:
                continue
            if space not in SHARED_NAMESPACES or len(value or b"") > VALUE_BYTES_MAX:
                raise invalid("records", f"{space[:40]}/{key[:40]} is not a shared record")
            known = self._records.get(space, check.text(key, "key"))
            if value == (known.value if known else None) or self._is_older(space, key, value):
                continue
            if value is None:
                yield DeleteRecord(ANY_VERSION, space, key, *_by(call))
            else:
                yield PutRecord(ANY_VERSION, space, key, value, *_by(call))

    def _is_older(self, namespace: str, key: str, value: bytes | None) -> bool:
        """A move writes a symbol's placement on both its shards, maybe before home has it."""
        if namespace != SYMBOLS or not (known := self._placement(key)).shard:
            return False
        try:
            return known.moves > decode_record(namespace, key, value or b"", Placement).moves
        except UnreadableRecord:
            return True

    def _placement(self, symbol: str) -> Placement:
        """With no shard if it is absent or unreadable. Clients then ask home, which refuses."""
        return self._records.decoded_or(SYMBOLS, symbol, Placement, Placement("")) or Placement("")

    async def _placed(self) -> dict[str, list[str]]:
        """The symbols that have a record, by shard."""
        if self._symbols[0] != (seq := self._shared_seq):
            keys = [key for key, _ in self._records.items(SYMBOLS)]
            found: dict[str, list[str]] = {}
            owners = await self._core.feeds.read_scheduler.read(map(self._placement, keys))
            for symbol, owner in zip(keys, owners, strict=True):
                found.setdefault(owner.shard, []).append(symbol)
            self._symbols = seq, found
        return self._symbols[1]

    def _refuse_unless_home(self) -> None:
        self._core.refuse_commands()
        if not self._shards.own:
            raise _refused("this venue has no shards; see `exctl shard add`")
        if self._shards.own != self._shards.home:
            raise self._shards.wrong_shard()

    async def _put(self, call: Call, rows: Sequence[tuple[str, str, object]]) -> None:
        await self._submit(
            PutRecord(ANY_VERSION, space, key, msgspec.json.encode(value), *_by(call))
            for space, key, value in rows
        )

    async def _copy(self, changes: Iterable[Command]) -> None:
        """Below the disk reserve, apply those that pass it before raising for the rest."""
        commands = list(changes)
        try:
            await self._submit(commands)
        except Overloaded as refusal:
            for command in commands if refusal.reason == "DISK_NEARLY_FULL" else ():
                with suppress(Overloaded):
                    await self._submit([command])
            raise

    async def _submit(self, commands: Iterable[Command]) -> None:
        if records := [encode_command(command) for command in commands]:
            raise_if_refused(await self._core.submit(b"".join(records), len(records)))


def _entry(shard: pb.Shard) -> ShardEntry:
    check.required_name(shard.name, "name")
    if not 0 < len(shard.endpoints) <= model.ENDPOINTS_MAX:
        raise invalid("endpoints", f"a shard has 1 to {model.ENDPOINTS_MAX}")
    for endpoint in shard.endpoints:
        try:
            parse_address("endpoints", check.text(endpoint, "endpoints"))
        except OperatorFault as error:
            raise invalid("endpoints", f"{endpoint!r} is not HOST:PORT") from error
    number = check.at_most(shard.number, SHARDS_MAX - 1, "number")
    return ShardEntry(number, tuple(shard.endpoints))


def _check_count(rows: Sequence[object], field: str) -> None:
    if len(rows) > ROWS_MAX:
        raise invalid(field, f"{len(rows)} rows, at most {ROWS_MAX} fit one request")


def _by(call: Call) -> tuple[str, str]:
    return secrets.token_hex(12), call.principal.name


def _refused(message: str) -> ClientFault:
    return ClientFault("FAILED_PRECONDITION", message)
