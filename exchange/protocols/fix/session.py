"""The FIX session state machine for one connection, as acceptor or initiator. It does no I/O.

Feed it with `receive` and `tick`, take bytes from `data_to_send`, and close the connection once
`state` is CLOSED. Commit the journal before writing those bytes.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from enum import Enum, auto
from itertools import islice
from typing import NamedTuple

from exchange.protocols.fix.codec import (
    FIX42,
    FIXT11,
    SOH,
    Field,
    FixMessage,
    fields,
    frame,
    millis_timestamp,
    parse,
    precise_timestamp,
    timestamp,
    timestamp_ns,
    to_wire,
    whole_number,
)
from exchange.protocols.fix.journal import Journal
from exchange.protocols.fix.tags import Tag
from exchange.protocols.fix.validation import (
    HEADER,
    SESSION_BODIES,
    STRICT,
    SessionRejectError,
    SessionRejectReason,
    validate,
)

CLOCK_SKEW_S = 120
LOGON_TIMEOUT_S = 10
LOGOUT_TIMEOUT_S = 2
HEARTBEAT_S_MAX = 3600
TEST_REQUEST_AFTER = 1.2
"""Heartbeat intervals of silence before a TestRequest. Twice as many end the connection."""
EARLY_BYTES_MAX = 1 << 20
"""Messages held behind a gap. Further ones are dropped and requested again."""
RESENDS_MAX = 8
RESEND_CHUNK = 500

THIRD_PARTY_ROUTE = ((115, 128), (116, 129), (128, 115), (129, 116), (144, 145), (145, 144))
"""The header tags of an answer, each with the tag of the request that it repeats."""
FULL_ROUTE = ((50, 57), (57, 50), (142, 143), (143, 142), *THIRD_PARTY_ROUTE)

_FIX42_BUSINESS_REASON_MAX = 5
_MILLIS = 3
_POSS_DUP = Tag.PossDupFlag.value


Route = tuple[tuple[int, int], ...]


class SessionId(NamedTuple):
    """The identity of a FIX session: BeginString, and the local and remote CompID."""

    begin_string: str
    local: str
    remote: str


class FixSessionState(Enum):
    """The state of a FIX session on its connection, from awaiting the Logon to closed."""

    AWAITING_LOGON = auto()
    ACTIVE = auto()
    LOGGING_OUT = auto()
    CLOSED = auto()


AWAITING_LOGON, ACTIVE, LOGGING_OUT, CLOSED = (
    FixSessionState  # a global is faster than an enum attribute
)


class FixSession:
    """The FIX session state machine of one connection: sequence numbers, resends, heartbeats.

    Attributes:
        on_message: gets each valid application message and Reject once, in sequence.
        on_output: called when there is something to send or the state became CLOSED.
        close_reason: why the session ended.
        tolerance: the unknown tags that are ignored.
        route: the routing tags that a reject reverses.
    """

    def __init__(self, identity: SessionId, journal: Journal, clock: Callable[[], float]) -> None:
        self.tolerance = STRICT
        self.route: Route = THIRD_PARTY_ROUTE
        self.identity = identity
        self._version, self._local, self._remote = identity
        self.journal = journal
        self.state = AWAITING_LOGON
        self.heartbeat_s = 0
        self.close_reason = ""
        self.was_logged_out = False  # by the counterparty
        self._unkept_count = 0
        self.on_message: Callable[[FixMessage], None] = lambda _: None
        self.on_output: Callable[[], None] = lambda: None
        self._clock = clock
        self._sent_at = self._received_at = self._asked_at = clock()
        self.use_precision(_MILLIS)
        self._deadline = clock() + LOGON_TIMEOUT_S
        self._logon_sent = self._test_sent = False
        self._output: list[str] = []
        self._resends: deque[Iterator[str]] = deque()
        self._early: dict[int, str] = {}  # "" for a message that was handled on arrival
        self._early_bytes = 0
        self._gap_end = self._gap_start = 0

    def use_precision(self, digits: int) -> None:
        """Write SendingTime with this many decimals."""
        self._digits, self._resolution_s = digits, 10.0 ** -max(digits, _MILLIS)
        self._sending_time = self._timestamp(self._sent_at)

    def _timestamp(self, now: float) -> str:
        if self._digits == _MILLIS:
            return millis_timestamp(int(now * 1e6) // 1000)
        return precise_timestamp(int(now * 1e6) * 1000, self._digits)

    def logon(self, *extra: Field, heartbeat_s: int = 30, reset: bool = False) -> None:
        """Start as the initiator. `extra` holds fields such as Username and Password."""
        if reset:
            self._reset()
        self.heartbeat_s = heartbeat_s
        self._logon_sent = True
        self._send_logon((141, "Y" if reset else None), *extra)

    def send(self, msg_type: str, body: str, *, resend: bool = True) -> None:
        """Send encoded fields. With `resend` off, the message is neither kept nor logged."""
        text = self._emit(msg_type, body)
        if resend:
            self.journal.keep(self.journal.next_out - 1, text)
        else:
            self._unkept_count += 1

    @property
    def kept_count(self) -> int:
        """A count that grows with each message that is kept for resending, and with no other."""
        return self.journal.next_out - self._unkept_count

    def business_reject(self, message: FixMessage, reason: int, text: str, ref: str = "") -> None:
        """Answer with a BusinessMessageReject (j)."""
        if self.identity.begin_string == FIX42 and reason > _FIX42_BUSINESS_REASON_MAX:
            reason = 0
        body = fields((45, message[34]), (58, text), (372, message[35]), (379, ref), (380, reason))
        self.send("j", reverse_route(message, self.route) + body)

    def logout(self, text: str = "") -> None:
        """Send a Logout and wait briefly for the answer."""
        if self.state in {AWAITING_LOGON, ACTIVE}:
            self._send_admin("5", (58, text))
            self.close_reason = text or self.close_reason
            if self.state is AWAITING_LOGON:
                self.close(text)
            else:
                self.state = LOGGING_OUT
                self._deadline = self._clock() + LOGOUT_TIMEOUT_S

    def abort(self, text: str) -> None:
        """Send a Logout and close without waiting."""
        self.logout(text)
        self.close(text)

    def close(self, reason: str) -> None:
        """End the session. Later messages are only kept for resending."""
        if self.state is not CLOSED:
            self.state = CLOSED
            self.close_reason = self.close_reason or reason
            self.journal.log("event", f"disconnected: {self.close_reason}")
            self.on_output()

    @property
    def backlog(self) -> int:
        """How many messages and resend ranges wait for `data_to_send`."""
        return len(self._output) + len(self._resends)

    @property
    def has_gap(self) -> bool:
        """Whether messages are missing that the counterparty has been asked to resend."""
        return self.journal.next_in <= self._gap_end

    def data_to_send(self) -> bytes:
        """The next bytes to write. A long resend comes in chunks, ahead of newer messages."""
        if not self._resends:
            output, self._output = self._output, []
            return "".join(output).encode("latin-1", "replace")
        frames: list[str] = []
        while self._resends:
            frames += islice(self._resends[0], RESEND_CHUNK - len(frames))
            if len(frames) == RESEND_CHUNK:
                return to_wire("".join(frames))
            self._resends.popleft()
        frames += self._output
        self._output = []
        return to_wire("".join(frames))

    def tick(self, *, is_reading: bool = True) -> None:
        """Run the timers. Silence does not count while this side has stopped reading."""
        now = self._clock()
        if not is_reading:
            self._received_at = self._asked_at = now
        if self.state is not ACTIVE:
            if now >= self._deadline:
                self.close("no answer to Logon or Logout")
            return
        if not self.heartbeat_s:
            return
        silence, patience = now - self._received_at, self.heartbeat_s * TEST_REQUEST_AFTER
        if self._test_sent:
            if silence >= 2 * patience:
                self.close("no answer to TestRequest")
        elif silence >= patience:
            self._test_sent = True
            self._send_admin("1", (112, "TEST"))
        elif now - self._sent_at >= self.heartbeat_s:
            self._send_admin("0")
        if self.has_gap and now - self._asked_at >= 2 * patience:
            if self.journal.next_in == self._gap_start:  # the resend has stalled
                self._send_admin("2", (7, self._gap_start), (16, 0))
            self._asked_at, self._gap_start = now, self.journal.next_in

    def receive(self, message: FixMessage) -> None:
        """Take one message from the counterparty."""
        if self.state is CLOSED:
            return
        now = self._received_at = self._clock()
        self._test_sent = False
        journal, msg_type = self.journal, message.texts[2]
        journal.log("in", message.redacted())
        seq = whole_number(message.get(34, ""))
        if seq is None:
            self.abort("MsgSeqNum (34) is missing or not a number")
        elif message[8] != self._version:
            self._consume(seq)
            self.logout(f"BeginString (8) must be {self.identity.begin_string}")
        elif self.state is AWAITING_LOGON and msg_type != "A":
            self.close(message.get(58, "the first message was not a Logon"))
        else:
            try:
                self._check_origin(message, now)
                if msg_type in SESSION_BODIES and self._handle_on_arrival(message, seq):
                    pass
                elif seq == journal.next_in:
                    self._handle_in_sequence(message, seq)
                elif seq > journal.next_in:
                    self._hold(seq, message.raw)
                elif not _is_poss_dup(message):
                    self._too_low(seq)
            except SessionRejectError as error:
                self._reject(message, seq, error)
            if self._early:
                self._release()

    def _check_origin(self, message: FixMessage, now: float) -> None:
        local, remote = self._local, self._remote
        if (message.get(49) or remote) != remote or (message.get(56) or local) != local:
            text = f"SenderCompID (49) must be {remote} and TargetCompID (56) {local}"
            raise SessionRejectError(SessionRejectReason.COMP_ID, None, text)
        check_sending_time(message, now)

    def _handle_on_arrival(self, message: FixMessage, seq: int) -> bool:
        """Handle the messages that do not wait for a gap to be filled."""
        msg_type = message[35]
        is_reset = msg_type == "4" and message.get(123) != "Y"
        if not is_reset and msg_type not in {"A", "2", "5"}:
            return False
        validate(message, self.tolerance)
        if is_reset:
            self._advance(int(message[36]), self.journal.next_in)
        elif self.state is ACTIVE and seq < self.journal.next_in and _is_poss_dup(message):
            pass
        elif msg_type == "A":
            self._on_logon(message, seq)
        elif msg_type == "5":
            self._consume(seq)
            self.was_logged_out = self.state is ACTIVE
            self.logout()
            self.close(message.get(58, "logout"))
        else:
            self._on_resend_request(int(message[7]), int(message[16]))
            self._consume(seq)
            if seq > self.journal.next_in:
                self._hold(seq, "")
        return True

    def _handle_in_sequence(self, message: FixMessage, seq: int) -> None:
        validate(message, self.tolerance)
        if _POSS_DUP in message:
            _is_poss_dup(message)
        self.journal.next_in = seq + 1
        msg_type = message[35]
        if msg_type == "1":
            self._send_admin("0", (112, message[112]))
        elif msg_type == "4":
            self._advance(int(message[36]), seq + 1)
        elif msg_type != "0":
            self.on_message(message)

    def _on_logon(self, message: FixMessage, seq: int) -> None:
        journal, resets = self.journal, message.get(141) == "Y"
        is_answer, self._logon_sent = self._logon_sent, False
        if problem := self._logon_problem(message, seq):
            self.abort(problem)
            return
        if resets and is_answer:
            journal.next_in = 1
        elif resets:
            self._reset()
        if seq < journal.next_in:
            self._too_low(seq)
            return
        wanted, sent_before = int(message.get(789, 0)), journal.next_out
        if wanted > sent_before:
            self.abort(f"NextExpectedMsgSeqNum (789) is {wanted}, but the next is {sent_before}")
            return
        self.state = ACTIVE
        self._consume(seq)
        if not is_answer:
            self.heartbeat_s = int(message[108])
            self._send_logon(
                (141, "Y" if resets else None), (789, journal.next_in if wanted else None)
            )
        if 0 < wanted < sent_before:
            self._on_resend_request(wanted, 0)
        if seq > journal.next_in:
            if wanted and not is_answer:  # our tag 789 stands for the ResendRequest
                self._gap_start, self._gap_end = journal.next_in, seq - 1
            self._hold(seq, "")

    def _logon_problem(self, message: FixMessage, seq: int) -> str:
        resets = message.get(141) == "Y"
        if self.state is LOGGING_OUT or (self.state is ACTIVE and not resets):
            return "the session is already logged on"
        if resets and seq != 1:
            return f"MsgSeqNum (34) is {seq}; with ResetSeqNumFlag (141) it must be 1"
        if int(message[108]) > HEARTBEAT_S_MAX:
            return f"HeartBtInt (108) is {message[108]}; the limit is {HEARTBEAT_S_MAX}"
        if self.identity.begin_string == FIXT11 and message[1137] not in {"9", "FIX.5.0SP2"}:
            return f"DefaultApplVerID (1137) is {message[1137][:20]!r}; use 9 (FIX 5.0 SP2)"
        return ""

    def _on_resend_request(self, first: int, last: int) -> None:
        newest = self.journal.next_out - 1
        if first < 1 or 0 < last < first:
            text = f"is {first}; use 1 up to EndSeqNo (16)"
            raise SessionRejectError(SessionRejectReason.WRONG_VALUE, 7, text)
        if len(self._resends) >= 2 * RESENDS_MAX:
            self._resends.clear()
            self.abort(f"more than {RESENDS_MAX} ResendRequests are outstanding")
        elif first <= newest:
            last = min(last or newest, newest)
            self.journal.log("event", f"resending {first} to {last}")
            self._resends += (iter(self._output), self._replay(first, last))
            self._output = []
            self.on_output()

    def _replay(self, first: int, last: int) -> Iterator[str]:
        for seq, text in self.journal.kept(first, last):
            if seq > first:
                yield self._gap_fill(first, seq)
            _, _, msg_type, _, _, sent, _, body = text[: -len("10=000\x01")].split(SOH, 7)
            yield self._duplicate(msg_type[3:], seq, sent[3:], body)
            first = seq + 1
        if first <= last:
            yield self._gap_fill(first, last + 1)

    def _gap_fill(self, seq: int, new_seq: int) -> str:
        return self._duplicate("4", seq, "", fields((36, new_seq), (123, "Y")))

    def _duplicate(self, msg_type: str, seq: int, sent: str, body: str) -> str:
        version, local, remote = self.identity
        now = self._timestamp(self._clock())
        header = fields((35, msg_type), (34, seq), (43, "Y"), (49, local), (52, now), (56, remote))
        # Another host, with a clock that is ahead, may have sent the original.
        return frame(version, header + fields((122, min(sent or now, now))) + body)

    def _hold(self, seq: int, raw: str) -> None:
        size = _held_size(raw)
        if seq not in self._early and self._early_bytes + size <= EARLY_BYTES_MAX:
            self._early[seq] = raw
            self._early_bytes += size
        if self.journal.next_in > self._gap_end:
            self._gap_start, self._gap_end = self.journal.next_in, seq - 1
            self._asked_at = self._clock()
            self._send_admin("2", (7, self._gap_start), (16, 0))

    def _release(self) -> None:
        while self.state is not CLOSED and (seq := self.journal.next_in) in self._early:
            raw = self._early.pop(seq)
            self._early_bytes -= _held_size(raw)
            if not raw:
                self._consume(seq)
                continue
            message = parse(raw)
            try:
                self._handle_in_sequence(message, seq)
            except SessionRejectError as error:
                self._reject(message, seq, error)

    def _advance(self, new_seq: int, least: int) -> None:
        if new_seq < least:
            text = f"NewSeqNo (36) is {new_seq}; it must be at least {least}"
            raise SessionRejectError(SessionRejectReason.WRONG_VALUE, None, text)
        self.journal.next_in = new_seq
        for seq in [seq for seq in self._early if seq < new_seq]:
            self._early_bytes -= _held_size(self._early.pop(seq))

    def _consume(self, seq: int) -> None:
        if seq == self.journal.next_in:
            self.journal.next_in += 1

    def _reset(self) -> None:
        self.journal.reset()
        self._early.clear()
        self._resends.clear()
        self._early_bytes = self._gap_end = 0

    def _too_low(self, seq: int) -> None:
        self.abort(f"MsgSeqNum too low, expecting {self.journal.next_in} but received {seq}")

    def _reject(self, message: FixMessage, seq: int, error: SessionRejectError) -> None:
        if self.state is AWAITING_LOGON:
            self.abort(str(error))
            return
        msg_type = message.texts[2][:20]
        if msg_type != "4" or message.get(123) == "Y":
            self._consume(seq)
        has_code = (
            self.identity.begin_string != FIX42
            or error.reason <= SessionRejectReason.INVALID_MSG_TYPE
        )
        code = error.reason if has_code else None
        body = fields((45, seq), (58, error), (371, error.tag), (372, msg_type), (373, code))
        self.send("3", reverse_route(message, self.route) + body)
        if error.reason in {SessionRejectReason.COMP_ID, SessionRejectReason.SENDING_TIME}:
            self.close_reason = str(error)
            self.logout()

    def _send_logon(self, *extra: Field) -> None:
        version = "9" if self.identity.begin_string == FIXT11 else None
        body: list[Field] = [(98, 0), (108, self.heartbeat_s), *extra, (1137, version)]
        self._send_admin("A", *sorted(body, key=lambda field: field[0] not in HEADER))

    def _send_admin(self, msg_type: str, *body: Field) -> None:
        self._unkept_count += 1
        self.journal.log("out", parse(self._emit(msg_type, fields(*body))).redacted())

    def _emit(self, msg_type: str, body: str) -> str:
        version, local, remote = self._version, self._local, self._remote
        now = self._clock()
        if not 0 <= now - self._sent_at < self._resolution_s:
            self._sent_at, self._sending_time = now, self._timestamp(now)
        seq = self.journal.next_out
        self.journal.next_out = seq + 1
        text = frame(
            version,
            f"35={msg_type}\x0134={seq}\x0149={local}\x0152={self._sending_time}\x01"
            f"56={remote}\x01{body}",
        )
        if not self._output:
            self.on_output()
        if self.state is not CLOSED:
            self._output.append(text)
        return text


def check_sending_time(message: FixMessage, now: float) -> None:
    """Raise SessionRejectError if the counterparty's clock is too far from ours."""
    sent_ns = timestamp_ns(message.get(52, ""))
    if sent_ns is not None and abs(sent_ns / 1e9 - now) > CLOCK_SKEW_S:
        text = f"SendingTime (52) {message[52]} is over {CLOCK_SKEW_S} s from {timestamp(now)} UTC"
        raise SessionRejectError(SessionRejectReason.SENDING_TIME, None, text)


def _is_poss_dup(message: FixMessage) -> bool:
    """Whether PossDupFlag is set. Raises SessionRejectError if OrigSendingTime does not fit."""
    if message.get(43) != "Y":
        return False
    if message[35] != "4":
        if Tag.OrigSendingTime not in message:
            text = "is required with PossDupFlag (43)"
            raise SessionRejectError(SessionRejectReason.REQUIRED_TAG_MISSING, 122, text)
        if (timestamp_ns(message[122]) or 0) > (timestamp_ns(message.get(52, "")) or 0):
            text = "OrigSendingTime (122) is later than SendingTime (52)"
            raise SessionRejectError(SessionRejectReason.SENDING_TIME, None, text)
    return True


def _held_size(raw: str) -> int:
    return len(raw) + 100


def reverse_route(request: Mapping[int, str], route: Route) -> str:
    """The header fields that address an answer. They go before the body."""
    return fields(*((tag, request.get(source)) for tag, source in route))
