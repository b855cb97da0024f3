"""An OUCH login on the loop of a `Primary`, with Python's decoder and encoder as its twins."""

from __future__ import annotations

from exchange.model.batches.batch import EventBatch
from exchange.native.loop import LOOP
from exchange.node_api.ouch.loop_names import LoopNames
from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.node_api.ouch.requests import OuchRequestDecoder
from exchange.protocols.ouch import OuchPort
from tests.exchange.native.loop.primary import MEMBERS
from tests.exchange.native.loop.sockets import MIB, Peer
from tests.ouch_rig import decode

PREFIX = "ouch:user:"


class Login(Peer):
    """Both members use the same prefix."""

    def __init__(self, primary, member="alice", *, strict=False, queue_bytes=MIB):
        super().__init__(primary.stack, queue_bytes)
        self.primary, self.id = primary, MEMBERS.index(member) + 1
        self.member_id = primary.copy.member_id(member)
        self.session, port = LOOP.OuchSession(), OuchPort(self.member_id, PREFIX)
        self.session.open(self.id, self.member_id, PREFIX, strict)
        self.requests = OuchRequestDecoder(port, self.id, primary.directory, {}, native=True)
        self._twin = OuchReportEncoder(port, primary.directory, native=False)
        self.requests.is_strict = self._twin.is_strict = strict
        self.names = LoopNames(primary.directory)
        self.session.use_names(self.names.native)

    def try_lend(self, unread=b"", *, checks_replaces=False):
        self.session.prepare(unread, 0, checks_replaces)
        return self.primary.loop.lend(self.session, self.wire)

    def lend(self, *, checks_replaces=False):
        """Leave the login idle on the loop, with an empty ring."""
        assert self.try_lend(checks_replaces=checks_replaces)
        self.primary.step()
        self.primary.page()
        return self

    def records(self, *packets):
        """As Python translates the requests."""
        return [self.requests.translate(packet[3:], 0) for packet in packets]

    def expected(self, page):
        """The packets that Python makes of a page."""
        return [x for batch in page.batches for x in self._twin.packets(EventBatch(batch))]

    def received(self):
        data, packets = self.drain(), []
        while data:
            size = 2 + int.from_bytes(data[:2])
            packets.append(data[:size])
            data = data[size:]
        return packets

    def messages(self):
        """The type and token of each message that has arrived."""
        return [decode(packet[3:])[:2] for packet in self.received()]
