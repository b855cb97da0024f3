"""Crash the FIX gateway at a chosen write, commit or send."""

from __future__ import annotations

from collections import Counter

from cli.local.ports import free_port
from exchange.client.channel.order_channel import OrderChannel
from exchange.protocols.fix.connection import FixConnection
from exchange.services.fix.application import dispatcher
from exchange.services.fix.store import SessionStore, StoredJournal
from exchange.services.runtime.state.store_errors import StoreUnavailable


class PowerSwitch:
    """Cuts the gateway off at a point: from then on it stores nothing and sends nothing."""

    def __init__(self, monkeypatch, store_class):
        self.is_off, self.points_left, self.crashed_at = False, 0, Counter()
        self.sent_unstored, self.store = [], None
        save = store_class._save  # noqa: SLF001
        send, write = OrderChannel._write_frames, FixConnection.write  # noqa: SLF001

        def saving(store, changes):
            if not self.passes("before a commit"):
                raise StoreUnavailable("the power is off")
            save(store, changes)
            self.passes("after a commit")

        def sending(channel):
            frames = channel._frames  # noqa: SLF001
            has_command = any(frame[4] for frame in frames)
            if has_command and not self.passes("before a command"):
                frames.clear()
            send(channel)
            if has_command:
                self.passes("after a command")

        def writing(connection, error):
            session = connection.session
            if not isinstance(session.journal, StoredJournal) or not session.backlog:
                return write(connection, error)
            if not self.passes("before a report"):
                return write(connection, StoreUnavailable("the power is off"))
            if error is None and session.journal.has_changed:
                self.sent_unstored.append(session.journal.next_out)
            is_written = write(connection, error)
            self.passes("after a report")
            return is_written

        def opening(store, *arguments, **options):
            self.store = store
            init(store, *arguments, **options)

        init = SessionStore.__init__
        monkeypatch.setattr(SessionStore, "__init__", opening)
        monkeypatch.setattr(dispatcher, "DRAIN_S", 0)
        monkeypatch.setattr(store_class, "_save", saving)
        monkeypatch.setattr(OrderChannel, "_write_frames", sending)
        monkeypatch.setattr(FixConnection, "write", writing)

    def passes(self, point):
        self.points_left -= 1
        if self.points_left == 0:
            self.is_off = True
            self.crashed_at[point] += 1
        return not self.is_off


async def restart(v, power, fix, points_left=0):
    fix.connection.transport.abort()
    await fix.ended()
    await v.stop("fix")
    power.is_off, power.points_left = False, points_left
    await v.restart("fix")


def fix_log(store):
    """The directions and texts of the session's log, oldest first."""
    return [entry[1:] for entry in store.log("ALICE")][::-1]


def settings(**fix):
    return {"fix": {"listen": f"127.0.0.1:{free_port()}", "fsync": False, **fix}}
