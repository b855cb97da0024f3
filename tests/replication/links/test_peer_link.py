"""One peer's link over scripted connections: generations, counters, timeouts and succession."""

from __future__ import annotations

from contextlib import suppress
from unittest import mock

import pytest

from replication.links import peer
from replication.links.channel import ChannelClosed
from replication.links.frames import DATA, HELLO, PING, FrameReader, pack_frame
from replication.links.peer import RETIRED, Busy, PeerLink
from replication.links.port import LinkState


class Channel:
    """Each read returns the next bytes of the script, raises it, or calls it."""

    wire = None
    queued_bytes = 3

    def __init__(self, *script):
        self.script, self.sent = list(script), []
        self.closed = self.refusal = ""
        self.has_room = True
        self.received_ns = self.sent_ns = 1000

    def why_refused(self):
        return self.refusal

    def send(self, data):
        if self.has_room:
            self.sent.append(data)
        return self.has_room

    def close(self, why):
        self.closed = self.closed or why

    def receive(self):
        step = self.script.pop(0) if self.script else ChannelClosed("the end")
        if isinstance(step, Exception):
            raise step
        return step if isinstance(step, bytes) else step() or b""


@pytest.fixture
def link():
    link = PeerLink("n2", "host:1", 4, silence_ns=100, dials=True)
    link.handler = mock.Mock()
    return link


def carry(link, channel, *, boot=7, welcome=b"", is_member=True):
    link.carry(channel, boot, FrameReader(4), welcome, lambda: is_member)


def while_connected(link, check):
    channel = Channel(lambda: check(channel))
    carry(link, channel)
    assert not channel.script
    return channel


@pytest.mark.parametrize(
    ("dials", "problem"), [(True, "not connected yet"), (False, "waiting for the peer to dial")]
)
def test_a_new_link_has_no_generation_and_no_traffic(dials, problem):
    link = PeerLink("n2", "", 4, silence_ns=100, dials=dials)
    assert link.state() == LinkState(
        connected=False, generation=0, endpoint="", queued_bytes=0, sent_bytes=0,
        received_bytes=0, last_received_ns=0, problem=problem,
    )  # fmt: skip
    assert (link.send(b""), link.wait_free(0)) == (False, True)
    with pytest.raises(Busy, match="not started"):
        carry(link, Channel())


def test_generations_count_from_one_and_byte_counters_outlast_a_connection(link):
    def talk(channel):
        assert [link.send(b"four"), link.send(b"five!")] == [True, False]
        channel.has_room = False
        state = link.state()
        assert (link.send(b"x"), link.wait_free(0)) == (False, False)
        assert (state.queued_bytes, state.last_received_ns, state.problem) == (3, 1000, "")
        return pack_frame(DATA, b"abc") + pack_frame(PING, b"")

    for generation in (1, 2):
        assert while_connected(link, talk).sent == [pack_frame(DATA, b"four")]
        assert link.handler.mock_calls[-3:] == [
            mock.call.on_up("n2", generation),
            mock.call.on_frame("n2", generation, b"abc"),
            mock.call.on_down("n2", generation, "the end"),
        ]
    assert link.state() == LinkState(
        connected=False, generation=2, endpoint="host:1", queued_bytes=0, sent_bytes=8,
        received_bytes=6, last_received_ns=1000, problem="the end",
    )  # fmt: skip


@pytest.mark.parametrize(
    ("step", "why"),
    [
        (pack_frame(HELLO, b""), "not understood: frame of kind 1 after the greeting"),
        (OSError("reset"), "connection lost: reset"),
        (KeyError(), "the handler failed"),
    ],
    ids=["frame", "socket", "other"],
)
def test_the_end_of_a_connection_is_reported_with_its_reason(link, step, why):
    with suppress(KeyError):
        carry(link, Channel(step))
    link.handler.on_down.assert_called_once_with("n2", 1, why)


def test_the_handler_never_sees_a_connection_that_was_not_admitted(link):
    channel = Channel()
    carry(link, channel, welcome=b"welcome", is_member=False)
    assert (channel.sent, link.problem) == ([b"welcome"], RETIRED)
    channel = Channel()
    channel.has_room = False
    carry(link, channel, welcome=b"welcome")
    assert link.problem == "closed during the greeting"
    channel.refusal = "revoked"
    with pytest.raises(Busy, match="n2: revoked"):
        carry(link, channel)
    assert link.handler.mock_calls == []


@pytest.mark.parametrize(
    ("now_ns", "pings", "why"),
    [(1049, 0, "the end"), (1050, 1, "the end"), (1100, 1, "the end"), (1101, 0, "nothing heard")],
)
@pytest.mark.parametrize("earlier", [[], [pack_frame(DATA, b"")]], ids=["idle", "after-a-frame"])
def test_an_idle_link_is_pinged_and_a_silent_one_closed(link, earlier, now_ns, pings, why):
    carry(link, channel := Channel(*earlier, lambda: link.watch(now_ns, ping_ns=50)))
    assert (channel.sent, channel.closed[:13]) == ([pack_frame(PING, b"")] * pings, why)


def test_time_in_the_handler_or_in_a_pause_is_not_the_peers_silence(link):
    link.handler.on_frame.side_effect = lambda *_: link.watch(2000, ping_ns=50)
    channel = Channel(
        pack_frame(DATA, b""),
        lambda: link.watch(2100, ping_ns=50),
        lambda: link.forgive(3000),
        lambda: link.watch(3100, ping_ns=50),
    )
    carry(link, channel)
    assert channel.closed == "the end"


def test_a_certificate_that_is_revoked_meanwhile_ends_the_connection(link):
    def revoke(channel):
        channel.refusal = "revoked"
        link.watch(1050, ping_ns=50)

    channel = while_connected(link, revoke)
    assert (channel.closed, channel.sent) == ("revoked", [])


@pytest.mark.parametrize(
    ("boot", "now_ns", "closed", "is_duplicate"),
    [(8, 1099, "", True), (8, 1100, "", False), (7, 1099, "", False), (8, 1099, "lost", False)],
)
def test_only_another_live_process_cannot_replace_a_connection(
    link, monkeypatch, *, boot, now_ns, closed, is_duplicate
):
    monkeypatch.setattr(peer, "time", mock.Mock(monotonic_ns=lambda: now_ns))
    monkeypatch.setattr(peer, "SUCCESSION_S", 0)

    def connect_again(old):
        old.closed = closed
        with pytest.raises(Busy, match="another process" if is_duplicate else "still being closed"):
            carry(link, Channel(), boot=boot)
        assert bool(old.closed) != is_duplicate

    while_connected(link, connect_again)
