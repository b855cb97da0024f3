"""A primary's native loop that a test advances one entry at a time.

The test is the only follower, and keeps an entry in flight by withholding its Ack. Meanwhile the
loop reads no client, so whatever is sent between two steps competes for the same next entry.
"""

from __future__ import annotations

import os
import time
from typing import NamedTuple

from exchange.feeds.refdata.directory import Directory
from exchange.model.command import SessionOpened
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.wire.codec import (
    ENTRY_HEAD_SIZE,
    decode_entry_head,
    encode_command,
    split_commands,
)
from exchange.native.loop import LOOP, new_loop
from exchange.node.market.native_path import MarketSettings
from exchange.sim import Market
from replication.links.frames import DATA, FRAME_OVERHEAD, pack_frame
from replication.protocol import messages as m
from replication.protocol.native_grant import GrantProgress, NativeGrant
from storage.format import GENESIS_DIGEST
from storage.journal import WalLoan
from storage.platform import memory_file
from tests.exchange.native.loop.sockets import MIB, Peer, is_readable
from tests.exchange.native.loop.threads import NativeThread

AUTHORITY = 7, 1, 1, "a"
SYNC_ID = 1
FOREVER_NS = 2**63 - 1
MEMBERS = "alice", "bob"
"""Each has one session, numbered from 1 in this order."""

LIMITS = MarketSettings(entry_commands=1000, entry_bytes=MIB, command_s=0.0, session_commands=100)


class Page(NamedTuple):
    entries: list = ()
    returned: list = ()
    packets_sent: list = ()
    access_rows: bytes = b""
    has_rare_event: bool = False

    @property
    def batches(self):
        return [batch for _, batch, *_ in self.entries]


def new_market():
    market = Market("native", edition=NEWEST_EDITION)
    market.add_instrument("ABC")
    for name in MEMBERS:
        market.apply(SessionOpened(market.member_id(name), 0, name))
    return market


def memory_wal(stack):
    """The loan of an empty write-ahead log whose flushes cost nothing."""
    fd = memory_file("wal")
    stack.callback(os.close, fd)
    return WalLoan(fd, lap=2, frames=0, end=64, salt=b"saltsalt", entries=0, key_name=b"", key=b"")


def link_frame(body):
    return pack_frame(DATA, m.encode(m.Envelope(*AUTHORITY, body)))


def next_message(peer):
    """Wait for the next message on a replication link."""
    head = peer.read(FRAME_OVERHEAD)
    return m.decode(peer.read(int.from_bytes(head[:4], "little") - 1)).body


class Primary:
    """Takes over a market's engine. Log time stands still unless the test sets the clock.

    Attributes:
        copy: the market as it was before the grant.
        position: the applied index and last event before the grant.
        append: of the entry in flight.
    """

    def __init__(self, stack, market=None, **limits):
        self.stack, market = stack, market or new_market()
        self.copy, self.directory, engine = market.fork(), Directory(), market.engine
        self.directory.load(engine)
        self.position = index, _ = engine.applied_index, engine.next_event_seq - 1
        self.context, self.loop, self.follower = LOOP.MarketContext(), new_loop(0), Peer(stack)
        self.context.open(engine, LIMITS._replace(**limits))
        self.loop.record_stalls(self.context)
        self.loop.lead(self.context, engine.epoch + 1, engine.now_ns)
        envelope = m.encode_head(*AUTHORITY)
        grant = NativeGrant(True, envelope, [], [SYNC_ID], index, GENESIS_DIGEST, index)
        self.loop.begin(grant, [self.follower.wire], memory_wal(stack))
        self.loop.free_lap(1000)
        self.loop.renew(FOREVER_NS, 0, 0)
        self.loop.submit(b"", 0)
        self.thread = NativeThread(stack, self.loop.run, lambda: self.loop.end("the test is over"))
        self.proposed()

    @property
    def in_flight(self):
        """The head of the entry in flight."""
        return decode_entry_head(self.append.entries[0])

    def proposed(self):
        """Wait for the next entry, and return its command records."""
        self.append = next_message(self.follower)
        return [record for _, record in split_commands(self.append.entries[0][ENTRY_HEAD_SIZE:])]

    def commit(self):
        ack = m.Ack(SYNC_ID, self.append.prev_index + 1, self.append.last_digest, 0, 0)
        self.follower.send(link_frame(ack))

    def advance(self):
        """Have the entry in flight answered, and wait for one that clients or timers cause."""
        self.commit()
        return self.proposed()

    def step(self, *commands):
        """As `advance`, with a submission from Python, which makes an entry even if it is empty."""
        self.loop.submit(b"".join(map(encode_command, commands)), len(commands))
        return self.advance()

    def set_time(self, unix_ns):
        self.loop.set_clock(unix_ns - time.clock_gettime_ns(time.CLOCK_BOOTTIME))

    def page(self):
        return Page(*self.loop.take_page() or ())

    def calls_python(self):
        return is_readable(self.loop.ring_fd())

    def progress(self):
        return GrantProgress(*self.loop.take_progress()[0])
