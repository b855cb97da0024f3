"""Reed-Solomon parity for groups of MoldUDP64 packets. The data packets stay as they are."""

from __future__ import annotations

from itertools import accumulate
from struct import Struct

from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.protocols.moldudp64 import HEADER, PAYLOAD_MAX

GROUP, PARITY = 16, 4
SHARD_BYTES = 2 + HEADER.size + PAYLOAD_MAX
"""A packet as it is coded: its length, itself, zeros."""

_HEAD = Struct(f">10sQ{GROUP}HB")  # session, first sequence, messages per packet, parity index
PACKETS_KEPT = 4096


class ParityCodec:
    """Forward error correction for the ITCH multicast: it makes and uses parity packets."""

    def __init__(self) -> None:
        try:
            from pyeclib.ec_iface import ECDriver
        except ImportError as error:
            raise OperatorFault(f"FEC needs: {install_hint('fec')}") from error
        self._driver = ECDriver(k=GROUP, m=PARITY, ec_type="isa_l_rs_cauchy")
        self._headers = [
            one[:-SHARD_BYTES] for one in self._driver.encode(bytes(GROUP * SHARD_BYTES))
        ]
        self._received: dict[bytes, bytes] = {}

    def parity(self, packets: list[bytes]) -> list[bytes]:
        """Parity for up to GROUP consecutive packets: one for every four, rounded up."""
        heads = [HEADER.unpack_from(packet) for packet in packets]
        counts = [head[2] for head in heads] + [0] * (GROUP - len(packets))
        coded = self._driver.encode(
            b"".join(map(_shard, packets)).ljust(GROUP * SHARD_BYTES, b"\0")
        )
        return [
            _HEAD.pack(*heads[0][:2], *counts, index) + coded[GROUP + index][-SHARD_BYTES:]
            for index in range(-(-len(packets) * PARITY // GROUP))
        ]

    def note(self, packet: bytes) -> None:
        """Remember a data packet."""
        if len(packet) <= SHARD_BYTES - 2:
            self._keep(packet[: HEADER.size], _shard(packet))

    def recover(self, parity: bytes) -> list[bytes]:
        """Take a parity packet; returns the lost packets of its group once they can be rebuilt."""
        if len(parity) != _HEAD.size + SHARD_BYTES:
            raise ValueError(f"{len(parity)} bytes are no parity packet")
        self._keep(parity[: _HEAD.size], parity[_HEAD.size :])
        session, first, *counts, _ = _HEAD.unpack_from(parity)
        starts = accumulate(counts, initial=first)
        shards = [
            self._received.get(HEADER.pack(session, start % 2**64, count)) if count else _shard(b"")
            for start, count in zip(starts, counts, strict=False)
        ]
        lost = [at * SHARD_BYTES for at, shard in enumerate(shards) if shard is None]
        shards += (
            self._received.get(_HEAD.pack(session, first, *counts, n)) for n in range(PARITY)
        )
        known = [head + shard for head, shard in zip(self._headers, shards, strict=True) if shard]
        if not lost or len(known) < GROUP:
            return []
        data = self._driver.decode(known)
        return [data[at + 2 : at + 2 + int.from_bytes(data[at : at + 2], "big")] for at in lost]

    def _keep(self, head: bytes, shard: bytes) -> None:
        self._received[head] = shard
        if len(self._received) > PACKETS_KEPT:
            del self._received[next(iter(self._received))]


def _shard(packet: bytes) -> bytes:
    return (len(packet).to_bytes(2, "big") + packet).ljust(SHARD_BYTES, b"\0")
