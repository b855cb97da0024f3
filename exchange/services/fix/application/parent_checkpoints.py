"""What a FIX session has reported about each parent order, and the copy of that in the log.

No event stands behind a parent's report: it merges whatever was filled since the one before. So a
gateway with a new disk could not make the same reports again. Each is therefore written to the log
before it is sent, and is repeated from there with its ExecID.

A parent's record is on the home shard, in `fix.scope` under `parent/MEMBER_ID/SESSION/ORDER`. It is
deleted when the parent has ended and the session's checkpoint has passed it, or ENDED_KEPT later
ones have ended. The client gets a News if such a limit may cost it a report.
"""

from __future__ import annotations

import hashlib
from contextlib import suppress
from itertools import takewhile

import msgspec
from msgspec.structs import replace

from exchange.api.v1.algo_service_pb2 import ParentOrder
from exchange.client import ClientError, NotFoundError
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.services.fix.config import Config
from exchange.services.fix.store import SessionNotes, StoredJournal
from exchange.services.runtime import Context

KEY_PREFIX = "parent/"
PARENTS_TOPIC = "parents"
REPORTS_KEPT = 8
"""Of one parent, while the client may lack them."""
ENDED_KEPT = 32
"""Of one session. A client that never confirms anything must not fill the log's records."""
NAMES_KEPT = 8
"""The log has a parent's id, its first ClOrdID and this many of the newest."""
NAME_MAX = 128
RECORD_BYTES_MAX = 4096
END_STATUSES = {"filled": "2", "canceled": "4", "expired": "C"}
"""OrdStatus (39) by a parent's final state."""


class ParentReport(msgspec.Struct, frozen=True, array_like=True):
    """An ExecutionReport without its echoed tags, and the session's position when it was made."""

    seq: int
    fields: list[tuple[int, str]]


class ParentNote(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a FIX session knows of a parent order.

    Attributes:
        names: the parent's id, and then its ClOrdIDs from the oldest to the newest.
        date: the UTC day on which it was sent.
        terms: those that it was sent with.
        kept: the tags that its reports echo.
        last: the ParentOrder as it was last reported.
        request: the SubmitParentRequest, while it is unknown whether that has arrived.
        reports: the newest ones. Releases up to 0.5.0 kept none.
        dropped_seq: the `seq` of the newest report that was dropped before its receipt was certain.
    """

    names: list[str]
    date: str
    side: str
    terms: dict[str, str]
    kept: dict[int, str] = {}
    last: bytes = b""
    request: bytes = b""
    reports: list[ParentReport] = []
    dropped_seq: int = 0

    @property
    def parent(self) -> ParentOrder:
        """`last`, decoded."""
        return ParentOrder.FromString(self.last)

    @property
    def has_ended(self) -> bool:
        """Whether its final state has been reported."""
        return self.parent.state in END_STATUSES

    def with_reports(self, new: list[ParentReport], confirmed_seq: int) -> ParentNote:
        """Add reports, and drop those from before the session's checkpoint."""
        reports = [one for one in self.reports if one.seq >= confirmed_seq] + new
        dropped_seqs = [one.seq for one in reports[:-REPORTS_KEPT]]
        dropped_seq = max([self.dropped_seq, *dropped_seqs])
        return replace(self, reports=reports[-REPORTS_KEPT:], dropped_seq=dropped_seq)


def stored_parents(journal: StoredJournal) -> SessionNotes:
    """Load a session's ParentNotes."""
    notes = journal.notes(PARENTS_TOPIC)
    notes.update({key: msgspec.convert(value, ParentNote) for key, value in notes.items()})
    return notes


def digest(text: str) -> str:
    """A name of fixed length for any text."""
    return hashlib.sha256(ascii(text).encode()).hexdigest()[:32]


class ParentCheckpoints:
    """Reads and writes the records of one FIX session's parent orders."""

    def __init__(self, ctx: Context[Config], member: str, session: str) -> None:
        self._ctx = ctx
        self._member = member
        self._session = session

    @property
    def _prefix(self) -> str:
        member = self._ctx.directory.member_by_name(self._member)
        return f"{KEY_PREFIX}{member.member_id if member else 0}/{digest(self._session)}/"

    def key_of(self, note: ParentNote) -> str:
        """The key of a parent's record, which does not need the parent's id."""
        return self._key(note.date, note.names[1])

    def has(self, date: str, cl_ord_id: str) -> bool:
        """Whether the parent that was sent with a ClOrdID has a record."""
        return bool(self._ctx.records.version(SESSION_SCOPES, self._key(date, cl_ord_id)))

    def _key(self, date: str, cl_ord_id: str) -> str:
        return self._prefix + digest(f"{date}/{cl_ord_id}")

    def versions(self) -> dict[str, int]:
        """The event that last wrote each of the session's records, by key, oldest first."""
        prefix = self._prefix
        following = self._ctx.records.items(SESSION_SCOPES, prefix)
        own = takewhile(lambda item: item[0].startswith(prefix), following)
        by_age = sorted(own, key=lambda item: item[1].version)
        return {key: record.version for key, record in by_age}

    def read(self, key: str) -> ParentNote | None:
        """None if the record is unreadable."""
        return self._ctx.records.decoded_or(SESSION_SCOPES, key, ParentNote, None)

    async def write(self, note: ParentNote, version: int | None = None) -> bool:
        """Replace a record, or only a given version of it. Returns whether that was possible.

        Echoed tags may be personal data, so they enter the log only as those of other orders do.
        """
        home = self._ctx.home
        value = _encode(note if self._ctx.config.keep_parties else replace(note, kept={}))
        key = self.key_of(note)
        put = home.client.put_record(SESSION_SCOPES, key, value, expected_version=version)
        try:
            return bool(await home.if_up(put))
        except ClientError as error:
            self._ctx.log.warning("no checkpoint of a parent order of %s: %s", self._session, error)
            return False

    async def delete(self, key: str, version: int | None = None) -> None:
        """Delete a record, or only a given version of it. One that stays is pruned later."""
        home = self._ctx.home
        delete = home.client.delete_record(SESSION_SCOPES, key, expected_version=version)
        try:
            with suppress(NotFoundError):
                await home.if_up(delete)
        except ClientError as error:
            self._ctx.log.warning("a parent order of %s keeps its record: %s", self._session, error)

    async def write_missing(self, journal: StoredJournal) -> bool:
        """Give records to the live parents of an earlier release. Returns False if that failed."""
        versions = self.versions()
        unreported = (note for note in stored_parents(journal).values() if not note.reports)
        missing = [x for x in unreported if not x.has_ended and self.key_of(x) not in versions]
        return all([await self.write(note, 0) for note in missing])


def _encode(note: ParentNote) -> bytes:
    """A record's value. If a client's texts make it too long, it only continues the fills."""
    names = note.names[:2] + note.names[2:][-NAMES_KEPT:]
    value = msgspec.json.encode(replace(note, names=names))
    if len(value) <= RECORD_BYTES_MAX:
        return value
    names = names[:2] + [name for name in names[2:] if len(name) <= NAME_MAX]
    dropped_seq = max([note.dropped_seq, *(one.seq for one in note.reports)])
    short = replace(note, names=names, kept={}, reports=[], dropped_seq=dropped_seq)
    return msgspec.json.encode(short)
