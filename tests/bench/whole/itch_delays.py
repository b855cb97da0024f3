"""The time from an ITCH message's time stamp to the kernel's receipt of its packet."""

from __future__ import annotations

import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from exchange.feeds.market.candles import DAY
from exchange.protocols.itch import decode
from exchange.protocols.moldudp64 import MoldPacket

SO_TIMESTAMPNS = 35
TIMESPEC = struct.Struct("qq")
READ_PERIOD_S = 0.05
"""The kernel stamps each packet, so reading late costs no accuracy and wakes nobody per order."""


@contextmanager
def itch_delays_ms(endpoint):
    """A list that has, after the block, the delay of each new order that the feed sent in it."""
    group, port = endpoint.split(":")
    delays, is_over = [], threading.Event()
    with (
        socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as line,
        ThreadPoolExecutor(1) as pool,
    ):
        line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
        line.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        line.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        membership = socket.inet_aton(group) + socket.inet_aton("127.0.0.1")
        line.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
        line.bind((group, int(port)))
        received = pool.submit(_receive, line, is_over)
        try:
            yield delays
        finally:
            is_over.set()
    next_seq = None
    for raw, stamp in received.result():
        seconds, nanoseconds = TIMESPEC.unpack(stamp)
        packet = MoldPacket.decode(raw)
        assert next_seq in (None, packet.sequence), (
            f"ITCH packets from message {next_seq} on were lost"
        )
        next_seq = packet.sequence + len(packet.messages)
        for message in packet.messages:
            if message.startswith(b"A"):
                delay_ns = (seconds * 10**9 + nanoseconds - decode(message)["time_ns"]) % DAY
                delays.append(delay_ns / 1e6)


def _receive(line, is_over):
    packets = []
    while not is_over.wait(READ_PERIOD_S):
        with suppress(BlockingIOError):
            while True:
                packet, ((_, _, stamp),), _, _ = line.recvmsg(2048, 64)
                packets.append((packet, stamp))
    return packets
