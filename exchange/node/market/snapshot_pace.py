"""When a snapshot is due: where it makes the next start shorter.

Counts what was applied since the last snapshot. It takes none itself.

The native engine replays large entries about as fast as it restores their state
(`docs/internals/storage.md`). So by itself it takes one

- when a busy day has ended;
- after `LONG_COMMANDS` in a market that retires its finished work, so that a restart stays short;
- in a quiet market, where each order is an entry of its own and those take the time: once they take
  longer to replay than the state to restore;
- when any day has ended, where old entries are to go: only those that a snapshot covers may.

The reference engine replays slowly: for it, or where so many commands are configured, one is due
after those too, once the log since the last one also has as many bytes as that one: taken after
each so many commands, all of them together would cost the square of the day.
"""

from __future__ import annotations

from typing import Final

from exchange.engine.port import NATIVE
from exchange.sequencer.recovery import RecoveryReport

BUSY_COMMANDS: Final = 1_000_000
"""What the native engine replays in a second or two, and the reference engine in a minute."""

LONG_COMMANDS: Final = 10_000_000

MANY_ENTRIES: Final = 50_000
"""What takes as long, whatever is in them."""

ENTRY_BYTES: Final = 2_500
"""So many bytes of a snapshot are restored while one entry is replayed, but for its commands."""

COMMAND_BYTES: Final = 250
"""What a command leaves in the state until the day ends."""

SMALL_BYTES: Final = 32 << 20
"""A snapshot of so many bytes is written in a fraction of a second, whatever the log has."""


def usual_commands(engine: str) -> int:
    """Commands between snapshots that suit an engine, by its name; 0 = only where they pay."""
    return 0 if engine == NATIVE else BUSY_COMMANDS


class SnapshotPace:
    """Decides when the next engine snapshot is due.

    Args:
        every_commands: one is due after so many commands; 0 = only where it pays.
        recovered: what the node started from, and what it has replayed since; None = nothing.
        each_day: one is due whenever a trading day ends.
    """

    def __init__(
        self,
        every_commands: int,
        recovered: RecoveryReport | None = None,
        *,
        each_day: bool = False,
    ) -> None:
        self._every = every_commands
        self._each_day = each_day
        self.newest_bytes = recovered.snapshot_bytes if recovered else 0
        self._entries = recovered.replayed_entries if recovered else 0
        self._commands = recovered.replayed_commands if recovered else 0
        self._bytes = recovered.replayed_bytes if recovered else 0

    def is_due_after(
        self,
        commands: int,
        entry_bytes: int,
        *,
        ends_day: bool,
        retires: bool = False,
        entries: int = 1,
    ) -> bool:
        """Count entries; whether a snapshot falls due with them."""
        self._entries += entries
        self._commands += commands
        self._bytes += entry_bytes
        is_long = retires and self._commands >= LONG_COMMANDS and self._bytes >= self.newest_bytes
        is_due = self._follows_a_day() if ends_day else self._pays() or self._is_configured()
        if not (is_due or is_long):
            return False
        self.begin()
        return True

    def _follows_a_day(self) -> bool:
        if self._each_day:
            return True
        return self._commands >= (self._every or BUSY_COMMANDS) or self._entries >= MANY_ENTRIES

    def _pays(self) -> bool:
        state_bytes = self.newest_bytes + self._commands * COMMAND_BYTES
        return self._entries >= MANY_ENTRIES and self._entries * ENTRY_BYTES >= state_bytes

    def _is_configured(self) -> bool:
        is_large = self._bytes >= self.newest_bytes - SMALL_BYTES
        return 0 < self._every <= self._commands and is_large

    def begin(self) -> None:
        """A snapshot is taken now: count from here."""
        self._entries = self._commands = self._bytes = 0

    def stored(self, size_bytes: int) -> None:
        """The snapshot taken last has so many bytes."""
        self.newest_bytes = size_bytes
