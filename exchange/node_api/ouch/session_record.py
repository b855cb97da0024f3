"""The replicated record of an OUCH session, from which every node numbers its messages alike."""

from __future__ import annotations

import secrets
from typing import NamedTuple

import msgspec

from exchange.model.store.namespaces import OUCH_SESSIONS
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.wire.codec import encode_command
from exchange.node_api.ouch.tokens import Adoption
from exchange.protocols.ouch import OuchPort
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import raise_if_refused


class Checkpoint(NamedTuple):
    """A message number, and the event from which that message is the first."""

    number: int
    seq: int


class OuchSessionRecord(msgspec.Struct, omit_defaults=True):
    """The replicated record of an OUCH session: its name, and checkpoints of its numbering.

    A session ends at a fork of the history, after which its numbers would mean other messages.

    Attributes:
        checkpoints: those that connections have stored. The last is where the last one ended.
        history: the first event after the newest fork; 0 = there was none.
        adopted, adopted_since, ended: see `AdoptedOrders`. 0 means that an older release has kept
            the session so far.
        strict: `ouch.strict` when it began.
        days_since, start_ns: with `ouch.day_events`, the event and time at which it began.
        counted: the checkpoint that the primary last stored while nobody was connected. It is not
            in `checkpoints`, because older releases take those for delivered.
        counted_back: how far a login had counted backwards when it ended. The next one goes on.
        quiet_until: the login has no report between its last connection and this event.
        first_number: after a gap of unknown size, the number with which the session went on.
    """

    name: str
    trading_day: int
    checkpoints: list[tuple[int, int]]
    history: int = 0
    adopted: list[Adoption] = []
    adopted_since: int = 0
    ended: list[int] = []
    strict: bool = False
    days_since: int = 0
    start_ns: int = 0
    counted: Checkpoint | None = None
    counted_back: Checkpoint | None = None
    quiet_until: int = 0
    first_number: int = 0

    @property
    def all_checkpoints(self) -> list[Checkpoint]:
        """Oldest first."""
        stored = [*self.checkpoints, *filter(None, [self.counted, self.counted_back])]
        return sorted(map(Checkpoint._make, stored))

    @property
    def undelivered_seq(self) -> int:
        """The event from which reports may not have reached the member."""
        _, seq = self.checkpoints[-1]
        return max(seq, self.quiet_until)

    @property
    def first_report_number(self) -> int:
        """The number of the first message that comes from an event, and not Start of Day."""
        return 2 if self.days_since else 1

    def is_resumable(self, core: Core) -> bool:
        """Whether it belongs to the present history."""
        history = max(core.feeds.history.fork_starts, default=0)
        return bool(self.checkpoints) and self.history == history


def key_of(port: OuchPort) -> str:
    """The key of a login's record."""
    return f"{port.member_id}/{port.prefix}"


def read_session(core: Core, key: str) -> OuchSessionRecord:
    """A login's session. One that is absent or unreadable has no checkpoint."""
    none = OuchSessionRecord("", 0, [])
    return core.directory.records.decoded_or(OUCH_SESSIONS, key, OuchSessionRecord, none) or none


async def store_session(
    core: Core, key: str, session: OuchSessionRecord, version: int = ANY_VERSION
) -> None:
    """Write a record. Raises as `Core.submit`, and ClientFault if it has another version."""
    value = msgspec.json.encode(session)
    command = PutRecord(version, OUCH_SESSIONS, key, value, secrets.token_hex(12), "ouch")
    raise_if_refused(await core.submit(encode_command(command), 1))
