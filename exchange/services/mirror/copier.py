"""Keeps every shard's copy of the shared state up to date, and spreads market-wide controls.

It stores nothing: after a start or any failure it compares everything, and then follows changes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Container, Iterable, Sequence
from contextlib import suppress
from typing import Any

import msgspec

from exchange.api.v1 import shard_service_pb2 as pb
from exchange.api.v1.admin_service_pb2 import Account, Member
from exchange.api.v1.record_service_pb2 import Record
from exchange.api.v1.shard_service_pb2_grpc import ShardServiceStub
from exchange.cancellation import TaskGroup
from exchange.client import AsyncClient, ClientError
from exchange.client.errors import ignoring
from exchange.client.messages import RunawayLimits
from exchange.feeds.refdata.records import UnreadableRecord, decode_record
from exchange.model.store.namespaces import (
    COMPARED,
    CONTROLS,
    COPIED,
    HISTORIES,
    POLICIES,
    SHARED_NAMESPACES,
    STALE,
    TAKING_BACK,
)
from exchange.model.store.shards import (
    MIRROR,
    ROWS_MAX,
    STALE_KEY,
    MarketWideControl,
    MirrorProgress,
)
from exchange.model.venue.editions import EDITIONS, edition_under
from exchange.model.venue.venue_settings import EDITION
from exchange.model.versions.rules_version import RULES_10
from exchange.services.mirror.lost_revocations import HomeRevocations
from exchange.services.mirror.trips import new_trips

ROUND_S = 0.5
CALL_S = 3.0
"""A shard that does not answer for so long is reported as down. A failover is shorter."""

REQUEST_BYTES_MAX = 500_000
REASON = "copied from the home shard"
DISK_NEARLY_FULL = "DISK_NEARLY_FULL"
_EDITION_BY_VALUE = {msgspec.json.encode(name): name for name in EDITIONS}

Alarm = Callable[[str, str], None]
"""Sets the text of a named alarm; "" clears it."""


async def run_mirror(client: AsyncClient, alarm: Alarm) -> None:
    """Run until cancelled. `client` may point at any shard."""
    directory, followed = client.shard_directory, set[str]()
    controls = ControlReplayer(client, alarm)
    async with TaskGroup() as group:
        while True:
            try:
                if not directory.shards or await _has_changed(client):
                    await client.refresh_shards()
            except ClientError as error:
                alarm("directory", error.message)
            else:
                alarm("directory", "")
            for name in directory.shards.keys() - followed:
                followed.add(name)
                group.create_task(controls.follow(name))
                if name != directory.home:
                    group.create_task(SharedStateCopier(client, name, alarm, controls).run())
            await asyncio.sleep(ROUND_S)


async def _has_changed(client: AsyncClient) -> bool:
    known = client.shard_directory
    status = await _view(client, known.home).shard_status()
    return [row.endpoints for row in status.shards] != [
        row.endpoints for row in known.shards.values()
    ]


def _view(client: AsyncClient, name: str) -> AsyncClient:
    view = client.pinned(name, MIRROR)
    view.timeout_s = CALL_S
    return view


class _Refusals:
    """Defers a full disk's refusals while copying to a shard, so that a halt still gets there.

    The same holds for a revocation.
    """

    def __init__(self) -> None:
        self.first: ClientError | None = None

    async def defer(self, call: Awaitable[object]) -> None:
        try:
            await call
        except ClientError as error:
            if error.reason != DISK_NEARLY_FULL:
                raise
            self.first = self.first or error

    def raise_first(self) -> None:
        if self.first:
            raise self.first


class SharedStateCopier:
    """Copies members, limits, keys and other shared state from the home shard to one other."""

    def __init__(
        self, client: AsyncClient, name: str, alarm: Alarm, controls: ControlReplayer | None = None
    ) -> None:
        self._client, self._name, self._alarm = client, name, alarm
        self._controls = controls or ControlReplayer(client, alarm)
        self._reported: MirrorProgress | None = None
        self._epochs = 0, 0
        self._lacks_space = False
        self._revocations = HomeRevocations()
        self._stale: Record | None = None
        self._outdated_rules = 0
        """The shard's rules version, while that keeps it from the venue's edition."""

    @property
    def _home(self) -> AsyncClient:
        return _view(self._client, self._client.shard_directory.home)

    @property
    def _shard(self) -> AsyncClient:
        return _view(self._client, self._name)

    async def run(self) -> None:
        """Run until cancelled."""
        while True:
            try:
                await self._follow(await self._copy_all())
            except (ClientError, UnreadableRecord) as error:
                self._lacks_space = error.reason == DISK_NEARLY_FULL
                self._alarm(self._name, f"shard {self._name} is not updated: {error.message}")
                with suppress(ClientError):  # the home shard is down, and the alarm says so
                    await self._report(MirrorProgress(0, error.message[:300]))
                await asyncio.sleep(ROUND_S)

    async def _follow(self, seq: int) -> None:
        while True:
            await self._end_wait()
            await self._report(MirrorProgress(seq))
            self._alarm(self._name, "")
            request = pb.ReadSharedStateRequest(after_seq=seq)
            changes = await self._home.api(ShardServiceStub).ReadSharedState(request)
            if changes.needs_full_copy:
                return
            state = changes.state  # sent even if empty, to notice a shard that is down
            epoch = await self._send(members=state.members, accounts=state.accounts)
            if (changes.header.epoch, epoch) != self._epochs:  # either log may have gone back
                return
            if self._outdated_rules and await self._shard.rules_version() != self._outdated_rules:
                return
            if await HomeRevocations.read(self._home) != self._revocations:
                return
            await self._fit_edition(state.records)
            await self._send_records("records", filter(self._revocations.may_copy, state.records))
            await self._send_records("deleted", state.deleted)
            if changes.risk_changed:
                await self._copy_risk_settings()
            seq = changes.seq

    async def _copy_all(self) -> int:
        """Compare everything; returns the sequence number from which to follow."""
        home, shard, refusals = self._home, self._shard, _Refusals()
        epoch = await self._send()  # it may be down, or another cluster
        self._stale = await shard.get_record(STALE, STALE_KEY)
        if self._reported and self._reported.problem and not self._lacks_space:
            await self._report(MirrorProgress())
        status = await home.shard_status()
        seq, self._epochs = status.shared_seq, (status.header.epoch, epoch)
        if not self._lacks_space:  # a report in every round would use up the reserve
            self._reported = None
        self._outdated_rules = 0
        revocations = self._revocations = await HomeRevocations.read(home)
        for namespace in SHARED_NAMESPACES:  # revocations first
            there = {row.key: row for row in await shard.list_records(namespace)}
            rows = await home.list_records(namespace)
            await self._fit_edition(rows)
            stale = [row for row in rows if there.pop(row.key, Record()).value != row.value]
            await refusals.defer(self._send_records("records", filter(revocations.may_copy, stale)))
            gone = filter(revocations.may_delete, there.values())
            await refusals.defer(self._send_records("deleted", gone))
        if not refusals.first:
            await refusals.defer(revocations.confirm(shard))
        await refusals.defer(self._copy_accounts_and_limits())
        if refusals.first:
            await self._copy_stops(refusals)
        refusals.raise_first()
        self._lacks_space = False
        return seq

    async def _end_wait(self) -> None:
        """After a full copy, let a returning shard trade once it also has the newest controls."""
        names = self._client.shard_directory.home, self._name
        if self._stale and await self._controls.update(*names):
            with ignoring("UNKNOWN_RECORD"):  # an operator was faster
                version = self._stale.version
                await self._shard.delete_record(STALE, STALE_KEY, expected_version=version)
            self._stale = None

    async def _fit_edition(self, records: Iterable[Record]) -> None:
        """Lower the edition among the records to one that all nodes of the shard know."""
        for record in records:
            is_edition = record.namespace == POLICIES and record.key == EDITION
            if is_edition and (wanted := _EDITION_BY_VALUE.get(record.value)):
                rules = await self._shard.rules_version()
                # Release 0.4.0 gave its edition to shards with any rules, and they keep it.
                allowed = edition_under(max(rules, RULES_10), wanted)
                record.value = msgspec.json.encode(allowed)
                self._outdated_rules = 0 if allowed == wanted else rules

    async def _copy_accounts_and_limits(self) -> None:
        await self._take_back_accounts()
        await _copy_accounts(await self._home.list_accounts(), self._home, self._shard, self._name)
        await self._copy_risk_settings()

    async def _copy_stops(self, refusals: _Refusals) -> None:
        """Copy the standings and restrictions of the accounts that the shard already has."""
        home, shard = self._home, self._shard
        known = (await home.list_accounts())[: len(await shard.list_accounts())]
        for start in range(0, len(known), ROWS_MAX):
            part = known[start : start + ROWS_MAX]
            await refusals.defer(_copy_accounts(part, home, shard, self._name))
        names = {("", "")} | {(row.member, name) for row in known for name in ("", row.name)}
        there = (await shard.risk_settings()).restrictions
        for row in (await home.risk_settings()).restrictions:
            if not row.symbol and (row.member, row.account) in names and row not in there:
                await shard.add_restriction(row, REASON)

    async def _take_back_accounts(self) -> None:
        """Give home the members and accounts that it lost, with their ids and limits."""
        home, shard = self._home, self._shard
        forks = [int(x.key) for x in await home.list_records(HISTORIES) if x.key.isdecimal()]
        there, here = await shard.list_accounts(), await home.list_accounts()
        note = await home.get_record(TAKING_BACK, self._name)  # outlasts an interruption
        kept = decode_record(TAKING_BACK, self._name, note.value, int) if note else len(here)
        if lost := there[kept:]:
            await home.put_record(TAKING_BACK, self._name, b"%d" % kept)
            members = {row.member for row in here[:kept]}
            await _copy_accounts(lost, shard, home, self._client.shard_directory.home, members)
            await _take_back_limits(lost, members, shard, home)
        if lost or note:
            await home.delete_record(TAKING_BACK, self._name)
        compared = await home.get_record(COMPARED, self._name)
        if forks and (compared is None or compared.value != b"%d" % forks[-1]):
            await home.put_record(COMPARED, self._name, b"%d" % forks[-1])

    async def _send(self, **rows: Any) -> int:
        """Returns the shard's epoch."""
        return await _send(self._shard, self._name, **rows)

    async def _send_records(self, field: str, records: Iterable[Record]) -> None:
        part, size, refusals = list[Record](), 0, _Refusals()
        for record in records:
            part.append(record)
            size += record.ByteSize()
            if len(part) == ROWS_MAX or size > REQUEST_BYTES_MAX:
                await refusals.defer(self._send(**{field: part}))
                part, size = [], 0
        if part:
            await refusals.defer(self._send(**{field: part}))
        refusals.raise_first()

    async def _copy_risk_settings(self) -> None:
        shard = self._shard
        wanted, there = await self._home.risk_settings(), await shard.risk_settings()
        for row in _differing(wanted.account_limits, there.account_limits, "member", "account"):
            await _if_owner_is_copied(shard.set_account_limits(row.member, row.account, row))
        for row in _differing(wanted.member_limits, there.member_limits, "member"):
            await _if_owner_is_copied(shard.set_member_limits(row.member, row))
        for row in _differing(wanted.fee_schedules, there.fee_schedules, "symbol", "tier"):
            if not row.symbol:
                await shard.set_fee_schedule(row)
        for row in wanted.restrictions:
            if not row.symbol and row not in there.restrictions:
                await _if_owner_is_copied(shard.add_restriction(row, REASON))
        for row in there.restrictions:
            if not row.symbol and row not in wanted.restrictions:
                await shard.remove_restriction(row, REASON)
        await self._copy_runaway_limits()

    async def _copy_runaway_limits(self) -> None:
        wanted, there = await _runaway_limits(self._home), await _runaway_limits(self._shard)
        for row in _differing(wanted, there, "member", "account", "currency"):
            await _if_owner_is_copied(self._shard.set_runaway_limits(row))

    async def _report(self, progress: MirrorProgress) -> None:
        if progress != self._reported:
            self._reported = None
            await self._home.put_record(COPIED, self._name, msgspec.json.encode(progress))
            self._reported = progress


async def _send(shard: AsyncClient, name: str, **rows: Any) -> int:
    request = pb.CopySharedStateRequest(shard=name, state=pb.SharedState(**rows))
    return int((await shard.api(ShardServiceStub).CopySharedState(request)).header.epoch)


async def _if_owner_is_copied(setting: Awaitable[object]) -> None:
    """Write a setting, unless its member or account is newer than the changes copied so far.

    The setting is then a later change too, so a later round copies both.
    """
    with ignoring("UNKNOWN_MEMBER", "UNKNOWN_ACCOUNT", "UNKNOWN_TARGET"):
        await setting


async def _copy_accounts(
    accounts: Sequence[Account],
    source: AsyncClient,
    target: AsyncClient,
    name: str,
    kept: Container[str] = (),
) -> None:
    """Copy accounts with their members, but leave the members in `kept` as they are."""
    members = {
        row.name: Member(name=row.name, standing=row.standing, lei=row.lei)
        for row in await source.list_members()
    }
    for start in range(0, len(accounts), ROWS_MAX):
        part = accounts[start : start + ROWS_MAX]
        owners = [members[row.member] for row in part if row.member not in kept]
        await _send(target, name, members=owners, accounts=part)


async def _take_back_limits(
    lost: Sequence[Account], kept: Container[str], shard: AsyncClient, home: AsyncClient
) -> None:
    """Without its limits, an account would trade unchecked."""
    names = {(row.member, row.name) for row in lost}
    settings = await shard.risk_settings()
    for row in settings.account_limits:
        if (row.member, row.account) in names:
            with ignoring("NO_CHANGE"):  # set by the edition's default or an earlier attempt
                await home.set_account_limits(row.member, row.account, row)
    for own in settings.member_limits:
        if own.member not in kept:
            with ignoring("NO_CHANGE"):
                await home.set_member_limits(own.member, own)
    for limits in await _runaway_limits(shard):
        if (limits.member and limits.member not in kept) or (
            limits.member,
            limits.account,
        ) in names:
            with ignoring("NO_CHANGE"):
                await home.set_runaway_limits(limits)


async def _runaway_limits(shard: AsyncClient) -> list[RunawayLimits]:
    try:
        return [row.limits for row in await shard.runaway_limits()]
    except ClientError as error:
        if error.fault.code != "UNIMPLEMENTED":
            raise
        return []  # a node of release 0.2.0, during an upgrade


def _differing(wanted: Sequence[Any], there: Sequence[Any], *keys: str) -> list[Any]:
    """The rows to write; one that only `there` has is blanked."""
    rest = {tuple(getattr(row, key) for key in keys): row for row in there}
    rows = [
        row for row in wanted if rest.pop(tuple(getattr(row, key) for key in keys), None) != row
    ]
    blanks = [(row, type(row)(**dict(zip(keys, key, strict=True)))) for key, row in rest.items()]
    return rows + [blank for row, blank in blanks if row != blank]


class ControlReplayer:
    """Replays the newest market-wide halt and kill switch commands on shards that missed them."""

    def __init__(self, client: AsyncClient, alarm: Alarm) -> None:
        self._client, self._alarm = client, alarm
        self._newest: dict[str, tuple[MarketWideControl, Record]] = {}

    async def follow(self, name: str) -> None:
        """Read one shard's controls and bring it the others', until cancelled."""
        while True:
            await self.update(name)
            await asyncio.sleep(ROUND_S)

    async def update(self, *names: str) -> bool:
        """One round for each shard, in order. False after a failure, which is an alarm."""
        for name in names:
            try:
                await self._round(name, _view(self._client, name))
            except (ClientError, UnreadableRecord) as error:
                self._alarm(f"controls {name}", f"halts and kill switches of shard {name}: {error}")
                return False
            self._alarm(f"controls {name}", "")
        return True

    def _note(self, control: MarketWideControl, record: Record) -> None:
        if record.key not in self._newest or self._newest[record.key][0].ts_ns < control.ts_ns:
            self._newest[record.key] = control, record

    async def _round(self, name: str, shard: AsyncClient) -> None:
        there: dict[str, MarketWideControl] = {}
        for record in await shard.list_records(CONTROLS):
            there[record.key] = decode_record(CONTROLS, record.key, record.value, MarketWideControl)
            self._note(there[record.key], record)
        for key, trip in (await new_trips(name, shard, there)).items():
            self._note(trip, Record(namespace=CONTROLS, key=key, value=msgspec.json.encode(trip)))
        refusals = _Refusals()
        for control, record in sorted(self._newest.values(), key=lambda row: row[0].ts_ns):
            if record.key not in there or there[record.key].request_id != control.request_id:
                state = pb.SharedState(records=[record])
                request = pb.CopySharedStateRequest(shard=name, state=state)
                await refusals.defer(shard.api(ShardServiceStub).CopySharedState(request))
        refusals.raise_first()
