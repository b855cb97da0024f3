"""The SoupBinTCP session, byte by byte."""

from __future__ import annotations

import pytest

from exchange.protocols.soupbintcp import ServerSession, SoupError, SoupLogin, packet


def test_a_session_from_login_to_logout_in_single_bytes():
    session, login, got = ServerSession(0), SoupLogin("alice", "secret", "S1", 5), []
    for byte in login.encode() + b"\0\1R\0\3Uhi\0\1O\0\2Ux":
        for item in session.receive(bytes([byte]), 0):
            got.append(item)
            if item == login:
                assert session.accept("S1", 5, 0) == b"\0\x1fA" + b"S1".rjust(10) + b"5".rjust(20)
    assert got == [login, b"hi"]
    assert session.is_closed


def test_heartbeats_and_silence():
    session = ServerSession(0)
    session.accept("S", 1, 0)
    assert session.send([b"a"], 0.5) == b"\0\2Sa"
    assert [session.tick(1), session.tick(1.5)] == [b"", b"\0\1H"]
    with pytest.raises(SoupError, match="no heartbeat"):
        session.tick(16)


def test_heartbeats_do_not_extend_the_time_to_log_in():
    session = ServerSession(0)
    assert list(session.receive(b"\0\1R", 14)) == []
    with pytest.raises(SoupError, match="no login"):
        session.tick(16)


@pytest.mark.parametrize("data", [b"\0\0", b"\0\2Ux", b"\0\2Lx", packet(b"L", b"x" * 46)])
def test_protocol_errors(data):
    with pytest.raises(SoupError):
        list(ServerSession(0).receive(data, 0))
