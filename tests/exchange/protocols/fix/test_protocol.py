"""The codec and the session machine, without sockets."""

from __future__ import annotations

import random
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from exchange.protocols.fix import codec
from exchange.protocols.fix.codec import FIX44, FIXT11, FixDecoder, fields, frame, to_wire
from exchange.protocols.fix.journal import MemoryJournal
from exchange.protocols.fix.session import RESEND_CHUNK, FixSession, FixSessionState, SessionId
from tests.strategies import CHARACTERS

NOW = 1_800_000_000


def decode(data):
    decoder = FixDecoder()
    decoder.feed(data)
    return list(iter(decoder.next_message, None))


def content(seq, msg_type, body):
    text = f"35={msg_type}|34={seq}|49=C|52={codec.timestamp(NOW)}|56=S|{body}|"
    return text.replace("|", "\x01")


def receive(session, *message):
    session.receive(codec.parse(frame(FIX44, content(*message))))


def logged_on():
    session = FixSession(SessionId(FIX44, "S", "C"), MemoryJournal(), lambda: NOW)
    receive(session, 1, "A", "98=0|108=30")
    session.data_to_send()
    return session


@given(st.text(CHARACTERS, min_size=1), st.integers(1, 300))
def test_text_stays_one_field(text, repeats):
    body = fields((35, "B"), (58, text[:100] * repeats + "\x0144=1"))
    data = to_wire(frame(FIX44, body))
    assert int(data[-4:-1]) == sum(data[:-7]) % 256
    assert decode(data)[0].tags == (8, 9, 35, 58, 10)


def test_a_data_field_may_hold_delimiters_and_arrive_byte_by_byte():
    decoder, found = FixDecoder(), []
    for byte in to_wire("junk" + frame(FIX44, content(1, "A", "95=9|96=a|10=000||554=x"))) * 2:
        decoder.feed(bytes([byte]))
        found += iter(decoder.next_message, None)
    assert [message[96] for message in found] == ["a\x0110=000\x01"] * 2
    assert "\x0196=***\x01554=***\x01" in found[0].redacted()


@pytest.mark.parametrize(
    ("group", "reason"),
    [
        ("453=999999999999|448=a", "16"),
        ("453=1001" + "|448=a" * 1001, "5"),
        ("453=1|447=D|448=a", "15"),
    ],
    ids=["count", "size", "order"],
)
def test_bad_groups_are_rejected(group, reason):
    session = logged_on()
    receive(session, 2, "D", f"11=a|54=1|40=1|{group}")
    (reject,) = decode(session.data_to_send())
    assert (reject[371], reject[373]) == ("453", reason)


def test_resends_are_clamped_paced_and_counted():
    session = logged_on()
    for _ in range(RESEND_CHUNK + 10):
        session.send("B", "148=x\x01")
    session.data_to_send()
    receive(session, 2, "2", f"7=2|16={10**17}")
    assert [len(decode(session.data_to_send())) for _ in range(3)] == [RESEND_CHUNK, 10, 0]
    for seq in range(3, 20):
        receive(session, seq, "2", "7=1|16=0")
    assert "ResendRequests" in session.close_reason


@pytest.mark.parametrize("seed", range(20))
def test_two_sessions_deliver_once_in_order_over_lossy_connections(seed):
    chance, now = random.Random(seed), NOW
    journals, sent, got = [MemoryJournal(), MemoryJournal()], [0, 0], [[], []]
    for loss in (0.3, 0.3, 0.3, 0):
        ends = [
            FixSession(SessionId(FIXT11, *names), journal, lambda: now)  # noqa: B023 - a moving clock
            for names, journal in zip(("CS", "SC"), journals, strict=True)
        ]
        ends[0].logon((789, journals[0].next_in if seed % 2 else None), heartbeat_s=1)
        for step in range(60):
            side, now = step % 2, now + 0.2
            ends[1 - side].on_message = got[side].append
            if 2 < step < (60 if loss else 20):
                ends[side].send("B", fields((148, sent[side])))
                sent[side] += 1
            ends[side].tick()
            for message in decode(ends[side].data_to_send()):
                if message[35] == "A" or chance.random() >= loss:
                    ends[1 - side].receive(message)
    for side in (0, 1):
        assert [int(message[148]) for message in got[side]] == list(range(sent[side]))


SEEDS = [
    *(("D", "11=a|54=1|40=2|38=1.5|453=1|448=x|354=2|355=ab"), ("2", "7=1|16=0"), ("1", "112=x")),
    *(("4", "43=Y|36=9|123=Y"), ("4", "36=5"), ("A", "98=0|108=1|141=Y|789=1"), ("5", "58=x")),
    ("i", "117=q|296=1|302=1|295=1|299=1|55=A|132=1"),
]
PIECES = [*"\x01=-.0159Y\x00\xb2\xff", "", "9" * 5000, "\x0135=A", "\x0110=", "\x0134=", "\x018=x"]


@pytest.mark.timeout(600)
@pytest.mark.parametrize("rounds", [10_000, pytest.param(500_000, marks=pytest.mark.long)])
def test_mutated_input_never_raises_and_all_output_is_well_formed(rounds):
    chance, seen = random.Random(rounds), Counter()

    def mutate(text, times):
        for _ in range(times):
            at = chance.randrange(len(text))
            text = text[:at] + chance.choice(PIECES) + text[at + chance.randrange(3) :]
        return text

    session, decoder = logged_on(), FixDecoder()
    for _ in range(rounds):
        seq = session.journal.next_in + chance.choice((0, 0, 0, 0, 1, -1))
        text = frame(FIX44, mutate(content(seq, *chance.choice(SEEDS)), chance.randrange(3)))
        decoder.feed(to_wire(mutate(text, chance.random() < 0.1)))
        try:
            for message in iter(decoder.next_message, None):
                session.receive(message)
        except codec.GarbledError, codec.TooLargeError:
            decoder = FixDecoder()
        seen.update(message[35] for message in decode(session.data_to_send()))
        if session.state is not FixSessionState.ACTIVE:
            session = logged_on()
    assert set(seen) == set("02345A")
