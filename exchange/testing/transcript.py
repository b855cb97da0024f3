"""A test venue's transcript since its reset, for the report of a failed test.

It is kept raw until it is read.
"""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass
from itertools import count
from typing import Any, Literal

from exchange.files.safe_text import printable
from exchange.schedule.moments import show_moment
from exchange.testing.clock import VenueClock

MESSAGES_MAX, FAULTS_MAX, KEPT_BYTES, LINE_CHARS = 50, 20, 4096, 360
Kind = Literal["REST >", "REST <", "WS >", "WS <", "FIX >", "FIX <", "test", "FAULT"]
_SECRET = re.compile(
    r"""(\b(?:signature|apiKey|token|password|secret)(?:=|"\s*:\s*")|\|(?:554|925|96)=)[^&|"\s]+"""
)
_FIX_FRAME = re.compile(r"\b(?:8|9|10|49|52|56)=[^|]*\|")


@dataclass(slots=True)
class TranscriptEntry:
    """One message, control call or fault in a test venue's transcript.

    More of an HTTP message may be added to `data`.
    """

    number: int
    ts_ns: int
    kind: Kind
    data: bytes
    link: int = 0


class Transcript:
    """A test venue's record of recent messages, controls and faults, for a failed test's report.

    Faults are kept apart, so that a bot which polls does not push them out.
    """

    def __init__(self, clock: VenueClock) -> None:
        self._clock = clock
        self.clear()

    def clear(self) -> None:
        self._numbers, self.links = count(), count(1)
        self._messages: deque[TranscriptEntry] = deque(maxlen=MESSAGES_MAX)
        self._faults: deque[TranscriptEntry] = deque(maxlen=FAULTS_MAX)

    def add(self, kind: Kind, data: bytes | str, link: int = 0) -> TranscriptEntry:
        """Record a message or a fault. `link` numbers the client's connection."""
        kept = data[:KEPT_BYTES]
        raw = kept.encode(errors="replace") if isinstance(kept, str) else kept
        entry = TranscriptEntry(next(self._numbers), self._clock.now_ns(), kind, raw, link)
        (self._faults if kind == "FAULT" else self._messages).append(entry)
        return entry

    def add_control(self, name: str, arguments: dict[str, Any]) -> None:
        """Record a control that the test has called."""
        given = (f"{k}={_few(v)!r}" for k, v in arguments.items() if v not in ("", None))
        is_fault = name.endswith("_next") or name == "disconnect"
        self.add("FAULT" if is_fault else "test", f"{name}({', '.join(given)})")

    def lines(self) -> list[str]:
        """The printable lines, oldest first."""
        lines, expected, day = [], 0, ""
        for entry in sorted([*self._messages, *self._faults], key=lambda one: one.number):
            if entry.number > expected:
                lines.append(f"({entry.number - expected} left out)")
            expected, moment = entry.number + 1, show_moment(entry.ts_ns)
            if moment[:10] != day:
                lines.append(f"{(day := moment[:10])}, in UTC by the venue's clock")
            text = printable(_SECRET.sub(r"\1...", _text(entry)))
            text = text if len(text) <= LINE_CHARS else f"{text[:LINE_CHARS]}..."
            clock = f"{moment[11:19]}.{entry.ts_ns // 10**6 % 1000:03}"
            link = f"#{entry.link}" if entry.link else ""
            lines.append(f"{clock} {link:>3} {entry.kind:>6} {text}")
        return lines or ["no request has reached the venue since its reset"]


def _few(value: Any) -> Any:
    return value[:LINE_CHARS] if isinstance(value, list) else value


def _text(entry: TranscriptEntry) -> str:
    text = entry.data.decode(errors="backslashreplace")
    if entry.kind.startswith("FIX"):
        return _FIX_FRAME.sub("", text.replace("\x01", "|"))
    if entry.kind.startswith("REST"):
        head, _, body = text.partition("\r\n\r\n")
        first = re.sub(r"^HTTP/1\.\d | HTTP/1\.\d$", "", head.partition("\r\n")[0])
        return f"{first} {body}".strip()
    return text
