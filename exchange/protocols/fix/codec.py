"""FIX tag=value framing, parsing and encoding.

Messages are held as Latin-1 text, so one character is one byte on the wire. The native extension
takes the ordinary messages; this code takes all others, and is its specification.
"""

from __future__ import annotations

import re
import time
import zlib
from collections.abc import Callable
from datetime import UTC, datetime
from functools import lru_cache

from exchange.native.topics import FIX as NATIVE

FIX42 = "FIX.4.2"
FIX44 = "FIX.4.4"
FIXT11 = "FIXT.1.1"
SOH = "\x01"
MESSAGE_BYTES_MAX = 65_536
CACHED_FIELDS_MAX = 64
"""The work on a tag sequence is cached for messages of up to this many fields."""

Field = tuple[int, object]

_START = re.compile(r"8=FIX[^\x01=]{1,8}\x019=([0-9]{1,20})\x01")
_START_BYTES_MAX = 40
_TRAILER = re.compile(r"\x0110=([^\x01]{0,8})\x01")
_TAG = re.compile(r"\x01(-?[0-9]{1,9})=")
_NOT_DELIMITERS = bytes(set(range(256)) - set(b"=\x01"))
_CONTROL = re.compile(r"[\x00-\x1f\x7f]")
_ADLER_BYTES_MAX = 512  # for this much ASCII, the low half of Adler-32 is the byte sum
_SECRETS = frozenset({91, 96, 554, 925, 1402, 1404})
_LENGTH_OF_DATA = {89: 93} | {
    tag: tag - 1 for tag in (91, 96, 213, *range(349, 366, 2), 446, 619, 622, 1402, 1404)
}
_DATA_TAGS = frozenset(_LENGTH_OF_DATA)


class GarbledError(Exception):
    """A FIX message has a wrong length, checksum or syntax. The decoder has skipped it."""


class TooLargeError(Exception):
    """A FIX message exceeds the size limit. The stream cannot be read further."""


class FixMessage(dict[int, str]):
    """A received FIX message, as values by tag. For repeated tags use `group` or `every`.

    Attributes:
        raw: the whole frame.
        tags: the tags in wire order.
        texts: their values.
    """

    __slots__ = ("raw", "tags", "texts")
    raw: str
    tags: tuple[int, ...]
    texts: list[str]

    def every(self, tag: int) -> list[str]:
        """All values of a tag."""
        return [text for found, text in zip(self.tags, self.texts, strict=True) if found == tag]

    def group(self, first: int, *others: int) -> list[dict[int, str]]:
        """These fields of each entry of the repeating group whose entries start with `first`."""
        entries: list[dict[int, str]] = []
        for tag, text in zip(self.tags, self.texts, strict=True):
            if tag == first:
                entries.append({tag: text})
            elif entries and tag in others:
                entries[-1].setdefault(tag, text)
        return entries

    def redacted(self) -> str:
        """The frame with passwords and authentication data hidden."""
        if _SECRETS.isdisjoint(self.tags):
            return self.raw
        pairs = zip(self.tags, self.texts, strict=True)
        return "".join(f"{tag}={'***' if tag in _SECRETS else text}\x01" for tag, text in pairs)


class FixDecoder:
    """Splits a byte stream into FIX messages."""

    def __init__(self, bytes_max: int = MESSAGE_BYTES_MAX) -> None:
        self.bytes_max = bytes_max
        self._buffer = ""
        self._at = 0

    def feed(self, data: bytes) -> None:
        """Append received bytes."""
        self._buffer = self._buffer[self._at :] + data.decode("latin-1")
        self._at = 0

    @property
    def is_empty(self) -> bool:
        """Whether all received bytes have been consumed."""
        return self._at == len(self._buffer)

    def offer(self, take: Callable[[str, int], int]) -> bool:
        """Let `take` consume the next message. It gets text and a position, and returns a size."""
        if self._at == len(self._buffer):
            return False
        size = take(self._buffer, self._at)
        self._at += size
        return bool(size)

    def next_message(self) -> FixMessage | None:
        """The next message, or None until more arrives. Raises GarbledError or TooLargeError."""
        buffer = self._buffer
        if self._at == len(buffer):
            return None
        message: FixMessage | None = NATIVE and NATIVE.parse(
            buffer, self._at, self.bytes_max, FixMessage, _DATA_TAGS
        )
        if message is not None:
            self._at += len(message.raw)
            return message
        start = _START.search(buffer, self._at)
        if start is None:
            self._at = max(self._at, len(buffer) - _START_BYTES_MAX)
            return None
        self._at, body = start.span()
        length = int(start[1])
        if length > self.bytes_max:
            raise TooLargeError(f"BodyLength (9) is {length}; the limit is {self.bytes_max}")
        end = body + length
        trailer = _TRAILER.search(buffer, end - 1)
        if trailer is None:
            if len(buffer) - body > self.bytes_max + _START_BYTES_MAX:
                raise TooLargeError(f"no CheckSum (10) within {self.bytes_max} bytes")
            return None
        begin, self._at = self._at, trailer.end()
        if trailer.start() != end - 1:
            raise GarbledError(f"BodyLength (9) {length} does not end at CheckSum (10)")
        if trailer[1] != (expected := _checksum(buffer[begin:end])):
            raise GarbledError(f"CheckSum (10) is {trailer[1]!r}, expected {expected}")
        if not buffer.startswith("35=", body):
            raise GarbledError("MsgType (35) must be the third field")
        return parse(buffer[begin : self._at])


def parse(raw: str) -> FixMessage:
    """The fields of one frame. Raises GarbledError."""
    parts = raw[:-1].replace("=", SOH).split(SOH)
    texts = parts[1::2]
    delimiters = raw.encode("latin-1", "replace").translate(None, _NOT_DELIMITERS)
    is_plain = len(texts) <= CACHED_FIELDS_MAX and delimiters == b"=\x01" * len(texts)
    names = SOH.join(parts[::2])
    tags = _plain_tags(names) if is_plain and len(names) <= 10 * CACHED_FIELDS_MAX else None
    if tags is None:
        tags, texts = _scan(SOH + raw)
    message = FixMessage(zip(tags, texts))  # noqa: B905 - equal by construction, and strict is slow
    message.raw, message.tags, message.texts = raw, tags, texts
    return message


@lru_cache(maxsize=1024)
def _plain_tags(names: str) -> tuple[int, ...] | None:
    if not all(_TAG.fullmatch(f"{SOH}{name}=") for name in names.split(SOH)):
        return None
    tags = tuple(map(int, names.split(SOH)))
    return tags if _LENGTH_OF_DATA.keys().isdisjoint(tags) else None


def _scan(raw: str) -> tuple[tuple[int, ...], list[str]]:
    """Parse field by field, because data fields may contain the delimiter."""
    tags: list[int] = []
    texts: list[str] = []
    at = 0
    while at < len(raw) - 1:
        found = _TAG.match(raw, at)
        if found is None:
            raise GarbledError(f"no tag number at byte {at}")
        tag, start = int(found[1]), found.end()
        if tags and _LENGTH_OF_DATA.get(tag) == tags[-1]:
            length = whole_number(texts[-1])
            if length is None or start + length >= len(raw) - 1:
                raise GarbledError(f"tag {tags[-1]} is not the length of tag {tag}")
            at = start + length
        else:
            at = raw.index(SOH, start)
        tags.append(tag)
        texts.append(raw[start:at])
    return tuple(tags), texts


def has_plain_fields(message: FixMessage) -> bool:
    """Whether a message has neither a data field nor a secret."""
    return _DATA_TAGS.isdisjoint(message.tags) and _SECRETS.isdisjoint(message.tags)


def whole_number(text: str, digits_max: int = 18) -> int | None:
    """The value of a non-negative integer field, or None if it is not one."""
    return int(text) if text.isdecimal() and len(text) <= digits_max else None


def clean(text: str) -> str:
    """Text that cannot end its field: control characters become spaces."""
    return text if text.isprintable() else _CONTROL.sub(" ", text)


def fields(*pairs: Field) -> str:
    """Encode fields. Those whose value is None or empty are left out."""
    return "".join(
        [f"{tag}={clean(str(value))}\x01" for tag, value in pairs if value not in {None, ""}]
    )


def frame(begin_string: str, content: str) -> str:
    """Wrap encoded fields, MsgType first, in BeginString, BodyLength and CheckSum."""
    text: str | None = NATIVE and NATIVE.frame(begin_string, content)
    if text is not None:
        return text
    text = f"8={begin_string}\x019={len(content)}\x01{content}"
    return f"{text}10={_checksum(text)}\x01"


def to_wire(text: str) -> bytes:
    """The bytes of frames. Characters outside Latin-1 become question marks."""
    return text.encode("latin-1", "replace")


_THREE_DIGITS = [f"{number:03}" for number in range(1000)]


def _checksum(text: str) -> str:
    data = text.encode("latin-1", "replace")
    total = zlib.adler32(data, 0) if len(data) <= _ADLER_BYTES_MAX and text.isascii() else sum(data)
    return _THREE_DIGITS[total & 255]


def timestamp(seconds: float, nanos: int = 0) -> str:
    """A UTCTimestamp with milliseconds."""
    return millis_timestamp(int(seconds * 1000) + nanos // 1_000_000)


def precise_timestamp(ns: int, digits: int) -> str:
    """A UTCTimestamp with 0 to 9 decimals."""
    seconds, nanos = divmod(ns, 10**9)
    return f"{_second_text(seconds)}.{nanos:09}"[: 18 + digits].rstrip(".")


@lru_cache(maxsize=64)
def millis_timestamp(millis: int) -> str:
    """The UTCTimestamp of milliseconds since the Unix epoch."""
    return f"{_second_text(millis // 1000)}.{_THREE_DIGITS[millis % 1000]}"


@lru_cache(maxsize=64)
def _second_text(seconds: int) -> str:
    return time.strftime("%Y%m%d-%H:%M:%S", time.gmtime(seconds))


_TIMESTAMP = re.compile(r"(\d{8}-\d\d:\d\d):([0-5]\d|60)(?:\.(\d{1,12}))?")


@lru_cache(maxsize=64)
def timestamp_ns(text: str) -> int | None:
    """Nanoseconds since the Unix epoch of a UTCTimestamp, or None if it is not one."""
    found = _TIMESTAMP.fullmatch(text)
    if found is None:
        return None
    minute, second, part = found.groups("")
    if (start := _minute_s(minute)) is None:
        return None
    return (start + int(second)) * 10**9 + int(part.ljust(9, "0")[:9])


@lru_cache(maxsize=64)
def _minute_s(text: str) -> int | None:
    month, day, hour, minute = (int(text[at : at + 2]) for at in (4, 6, 9, 12))
    try:
        return int(datetime(int(text[:4]), month, day, hour, minute, tzinfo=UTC).timestamp())
    except ValueError:
        return None
