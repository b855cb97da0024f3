"""Frames on a link connection and the greeting that opens it.

Nothing from the network is trusted before its length was checked against the limit of its kind and
its CRC was right.

Frame (little-endian)

    offset  size  type   field
    0       4     u32    length of kind and body, bytes; 1 to the limit of the kind
    4       4     u32    crc32c of kind and body
    8       1     u8     kind
    9       n     bytes  body

| kind | name    | direction | body                                                       |
|------|---------|-----------|------------------------------------------------------------|
| 1    | HELLO   | dialer    | MessagePack `LinkHello`, first frame of a connection           |
| 2    | WELCOME | acceptor  | MessagePack `LinkWelcome`, the answer; frames flow from then on |
| 3    | REFUSE  | acceptor  | MessagePack `LinkRefusal`, then the connection is closed       |
| 4    | PING    | both      | empty; sent when nothing else was                          |
| 16   | DATA    | both      | the frame of the user of the link                          |
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Final

import msgspec
import xxhash

from storage.format import crc32c, crc32c_extend

LINK_PROTOCOL: Final = 1

HELLO: Final = 1
WELCOME: Final = 2
REFUSE: Final = 3
PING: Final = 4
DATA: Final = 16

GREETING_BYTES_MAX: Final = 4096
_HEAD = struct.Struct("<IIB")
FRAME_OVERHEAD: Final = _HEAD.size
_CRC_OF_KIND: Final = [crc32c(bytes((kind,))) for kind in range(256)]


class FrameError(Exception):
    """Bytes received on a replication link violate its framing, so it must be closed."""


class LinkHello(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The dialer's first frame on a replication link, naming both nodes and the link's purpose.

    Attributes:
        protocol: LINK_PROTOCOL.
        cluster: hash of the cluster id and both nodes' instances (`LinkSettings.pair_hash`).
        node: the sender's name, which must be in its certificate.
        peer: name of the intended receiver.
        purpose: selects one of the endpoint's sets of links.
        boot: random per process; distinguishes a reconnect from a duplicate node.
    """

    protocol: int
    cluster: bytes
    node: str
    peer: str
    purpose: str
    boot: int


class LinkWelcome(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The frame with which the accepting node admits a replication link's connection."""

    node: str
    boot: int


class LinkRefusal(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The frame with which the accepting node refuses a replication link's connection."""

    why: str


def cluster_hash(cluster_id: str) -> bytes:
    """Hash of a cluster's id, 16 bytes; tells clusters apart, is no secret."""
    return xxhash.xxh3_128_digest(cluster_id.encode())


def pack_frame(kind: int, body: bytes) -> bytes:
    return _HEAD.pack(len(body) + 1, crc32c_extend(_CRC_OF_KIND[kind], body), kind) + body


def pack_greeting(kind: int, message: LinkHello | LinkWelcome | LinkRefusal) -> bytes:
    """Build one of the three frames that open a connection."""
    return pack_frame(kind, msgspec.msgpack.encode(message))


def unpack_hello(body: bytes) -> LinkHello:
    """Read a HELLO. Raises FrameError."""
    try:
        return msgspec.msgpack.decode(body, type=LinkHello)
    except msgspec.DecodeError as error:
        raise FrameError(f"HELLO cannot be read: {error}") from error


def unpack_welcome(body: bytes) -> LinkWelcome:
    """Read a WELCOME. Raises FrameError."""
    try:
        return msgspec.msgpack.decode(body, type=LinkWelcome)
    except msgspec.DecodeError as error:
        raise FrameError(f"WELCOME cannot be read: {error}") from error


def unpack_refusal(body: bytes) -> LinkRefusal:
    """Read a REFUSE. Raises FrameError."""
    try:
        return msgspec.msgpack.decode(body, type=LinkRefusal)
    except msgspec.DecodeError as error:
        raise FrameError(f"REFUSE cannot be read: {error}") from error


class FrameReader:
    """Splits a replication link's byte stream into frames, and checks their size and CRC.

    Single-threaded. It holds at most one frame and one read.
    """

    def __init__(self, frame_bytes_max: int) -> None:
        self._data = b""
        self._begin = 0  # offset of the next frame in `_data`
        self._more = bytearray()  # later reads that do not yet complete that frame
        self._lacks = 0  # bytes of that frame that are not in `_data`
        self._limits = {
            HELLO: GREETING_BYTES_MAX,
            WELCOME: GREETING_BYTES_MAX,
            REFUSE: GREETING_BYTES_MAX,
            PING: 0,
            DATA: frame_bytes_max,
        }

    def feed(self, data: bytes) -> Iterator[tuple[int, bytes]]:
        """Yield (kind, body) of every frame completed by `data`. Raises FrameError."""
        if len(self._more) + len(data) < self._lacks:
            self._more += data
            return
        if self._begin < len(self._data):
            data = b"".join((self._data[self._begin :], self._more, data))
            self._more.clear()
        self._data, self._begin, self._lacks = data, 0, 0
        while (start := self._begin + FRAME_OVERHEAD) <= len(data):
            length, crc, kind = _HEAD.unpack_from(data, self._begin)
            limit = self._limits.get(kind)
            if limit is None:
                raise FrameError(f"frame of unknown kind {kind}")
            if not 1 <= length <= limit + 1:
                raise FrameError(f"frame of kind {kind} with {length - 1} bytes, at most {limit}")
            end = start + length - 1
            if end > len(data):
                self._lacks = end - len(data)
                break
            body = data[start:end]
            if crc32c_extend(_CRC_OF_KIND[kind], body) != crc:
                raise FrameError(f"frame of kind {kind} with a wrong checksum")
            self._begin = end
            yield kind, body
        self._data, self._begin = data[self._begin :], 0
