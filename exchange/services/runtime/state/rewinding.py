"""Decides whether a service's state must go back: after a fork, or on `exctl service rebuild`."""

from __future__ import annotations

import threading
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from exchange.client import ClientError, NotFoundError
from exchange.client.feeds.events import Position
from exchange.errors import OperatorFault
from exchange.model.store.histories import Fork
from exchange.model.store.namespaces import REBUILDS, ROLLBACKS
from exchange.services.runtime.definition import Service
from exchange.services.runtime.ipc.directory_lock import directory_id
from exchange.services.runtime.shard import Shard
from storage.durable import write_durably

NOTICE_S = 7 * 86_400
NOTICES_MAX = 10
NOTICES_FILE = "notices.json"

Notice = Callable[[str], Awaitable[None]]
KnownForks = Mapping[int, int]
"""The forks that some state has been through: `fork_seq` by `first_seq`."""


class OtherLog(OperatorFault):
    """A service's stored state belongs to another log.

    The process stays up, so that it can be asked to rebuild.
    """


class Rewind(NamedTuple):
    """How far a service must roll back its state, after a fork of the log or for a rebuild.

    All mappings are by shard number.

    Attributes:
        kept: the last event to keep, for the affected shards; 0 if there is no fork point.
        forks: where their positions were lost; empty on a rebuild.
        held: the positions until now.
        tag: a number for the names of what is set aside.
        requests: the keys of the rebuild requests that it answers.
        reissued: on a rebuild, the shards whose position is of another log, without a fork.
    """

    kept: dict[int, int]
    forks: dict[int, Fork]
    held: dict[int, Position]
    tag: int
    cause: str
    requests: tuple[str, ...] = ()
    reissued: tuple[int, ...] = ()


def last_kept(fork: Fork, known: KnownForks, present: Iterable[Fork]) -> int:
    """The last event shared with the present history, which an abandoned fork may have moved up."""
    alive = {one.first_seq for one in present}
    return min([fork.fork_seq, *(seq for first, seq in known.items() if first not in alive)])


def known_forks(forks: Iterable[Fork]) -> dict[int, int]:
    return {fork.first_seq: fork.fork_seq for fork in forks}


class OperatorNotices:
    """A file of a service's newest notices to operators, which are shown until they expire.

    A withdrawn one stays with a negative time, so that it overrules another host's older copy.
    """

    def __init__(self, path: Path) -> None:
        self._path, self._changing = path, threading.Lock()
        self._dated: list[tuple[float, str]] = []
        with suppress(FileNotFoundError, msgspec.DecodeError):  # they are in the log file too
            self._dated = msgspec.json.decode(path.read_bytes(), type=list[tuple[float, str]])

    def current(self) -> list[str]:
        """The notices of the last NOTICE_S, oldest first."""
        return [text for at, text in self._dated if at > time.time() - NOTICE_S]

    def add(self, text: str) -> None:
        """Store one, or renew it, so that repeats push out no other. Blocks."""
        self._store(time.time(), text)

    def merge(self, content: bytes) -> bytes:
        """Also show the notices in another host's file. Returns a file with all; empty for none."""
        others: list[tuple[float, str]] = []
        with suppress(msgspec.DecodeError):
            others = msgspec.json.decode(content, type=list[tuple[float, str]])
        with self._changing:
            newest = {row[1]: row for row in sorted([*others, *self._dated], key=_by_age)}
            self._dated = sorted(newest.values(), key=_by_age)[-NOTICES_MAX:]
            return msgspec.json.encode(self._dated) if self._dated else b""

    def remove(self, text: str) -> None:
        """Withdraw one that no longer holds. Blocks."""
        if text in self.current():
            self._store(-time.time(), text)

    def _store(self, at: float, text: str) -> None:
        with self._changing:
            others = (row for row in self._dated if row[1] != text)
            self._dated = [*others, (at, text)][-NOTICES_MAX:]
            write_durably(self._path, msgspec.json.encode(self._dated))


def _by_age(row: tuple[float, str]) -> tuple[float, str]:
    at, text = row
    return abs(at), text


class Rewinds:
    """Decides whether a service must roll back its stored state; it is `ctx.rewinds`.

    Call `due` before using stored state, and `done` after taking it back.
    """

    def __init__(
        self, name: str, service: Service, instance: str, shards: Sequence[Shard], notice: Notice
    ) -> None:
        self._name, self._service, self._instance = name, service, instance
        self._shards, self._home, self._notice = shards, shards[0], notice

    @property
    def remedy(self) -> str:
        """How an operator makes the service start from the first event."""
        if self._service.rebuilds:
            return f"run `exctl service rebuild {self._name}`"
        return f"move the state of {self._name} aside and keep it"

    def gap_alarm(self, shard: Shard, seq: int) -> str:
        """The alarm for state that lacks events up to `seq`; "" for 0."""
        if not seq:
            return ""
        return (
            f"events{_of(shard)} up to {seq} were pruned before they were stored; "
            f"put the nodes' archive back and {self.remedy}"
        )

    async def due(
        self,
        held: Mapping[int, Position],
        known: Mapping[int, KnownForks] | None = None,
        *,
        without_fork: bool = False,
    ) -> Rewind | None:
        """What must be taken back from state with these positions.

        Raises OtherLog for a position of another log, unless `without_fork` accepts that.
        """
        if rebuild := await self._rebuild(held):
            return rebuild
        kept, forks, causes, tag = {}, {}, [], 0
        for shard in self._shards:
            number, position = shard.number, held[shard.number]
            if not await shard.if_up(shard.has_lost(position)):
                continue
            if fork := shard.fork_of(position.seq):
                forks[number], tag = fork, max(tag, fork.first_seq)
                kept[number] = last_kept(fork, (known or {}).get(number, {}), shard.forks)
                causes.append(f"the log{_of(shard)} lost its events after {kept[number]}")
                continue
            cause = (
                f"the stored state does not match this market's log{_of(shard)} at event "
                f"{position.seq}: it is another market's, or the log went back without a fork, "
                "from copies or disk snapshots or under rules version 8 or 9"
            )
            await self._record_rollback(f"{self._name}/{number}/{position.seq}")
            if not without_fork:
                raise OtherLog(f"{cause}. Check the endpoints, or {self.remedy}")
            kept[number], tag = 0, tag or int(time.time())
            causes.append(cause)
        return Rewind(kept, forks, dict(held), tag, "; ".join(causes)) if kept else None

    async def done(self, rewind: Rewind, outcome: str) -> None:
        """Report what was set aside and where."""
        await self._notice(f"{rewind.cause}: {outcome}")
        for key in rewind.requests:
            with suppress(NotFoundError):  # the operator has withdrawn it
                await self._home.client.delete_record(REBUILDS, key)
        if rewind.requests:
            await self._home.sync()

    async def _record_rollback(self, key: str) -> None:
        """Keep the evidence in the log, where funding sees it and a rebuild does not remove it."""
        if not self._home.directory.records.version(ROLLBACKS, key):
            try:
                await self._home.client.put_record(ROLLBACKS, key, b"")
            except ClientError as error:
                await self._notice(
                    f"the log went back, and recording that failed: {error.message}. "
                    "Pause all withdrawals with `exctl funding set ASSET --withdrawals-paused`"
                )

    async def _rebuild(self, held: Mapping[int, Position]) -> Rewind | None:
        """The holder of a lease takes the requests to all copies, since they share their state."""
        versions = {
            key: record.version
            for key, record in self._home.directory.records.items(REBUILDS)
            if key == request_key(self._name, self._instance)
            or (self._home.is_fenced and key.startswith(request_key(self._name, "")))
            if not record.value
        }
        if not (versions and self._service.rebuilds):
            return None
        for shard in self._shards:
            if why := shard.outage().message if shard.is_down else await shard.why_incomplete():
                for key in versions:
                    await self._home.client.put_record(REBUILDS, key, why[:1000].encode())
                await self._home.sync()
                return None
        kept = dict.fromkeys(held, 0)
        reissued = [
            shard.number
            for shard in self._shards
            if await shard.has_lost(position := held[shard.number])
            and not shard.fork_of(position.seq)
        ]
        tag = max(versions.values())
        cause = f"a rebuild was requested at event {tag}"
        return Rewind(kept, {}, dict(held), tag, cause, tuple(versions), tuple(reissued))


def request_key(name: str, instance: str) -> str:
    """The key of an empty record that asks a copy to rebuild. It deletes it or says why not."""
    return f"{name}/{directory_id(instance)}"


def _of(shard: Shard) -> str:
    return f" of shard {shard.name}" if shard.name else ""
