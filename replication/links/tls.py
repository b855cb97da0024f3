"""The sockets between nodes: mutual TLS, names from certificates, one connection per purpose.

What a connection does is `channel.py`, what a link remembers over connections `peer.py`, the bytes
`frames.py`.

    endpoint = TlsEndpoint(LinkSettings(node="n1", cluster_id="c1", listen=("127.0.0.1", 7101),
                                        peers={"n2": ("127.0.0.1", 7102)}, identity=identity))
    register_links = endpoint.links("register", peers=("n2", "a1"))
    log_links = endpoint.links("log")
    endpoint.start(); register_links.start(handler); ...; endpoint.stop()

Of two nodes the one whose name sorts first dials, so there is never a second connection to
choose from. Without an identity (tests) every address must be loopback, or LinkError.

A connection is greeted within `greeting_s` or closed; at most GREETING_MAX wait for that, further
ones are closed unread. Refused by name: another cluster, another protocol version, a node that is
not configured, a certificate of another name, a second process under a linked name.
"""

from __future__ import annotations

import contextlib
import ipaddress
import secrets
import socket
import threading
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from replication.links.channel import ChannelClosed, LinkChannel
from replication.links.frames import (
    HELLO,
    LINK_PROTOCOL,
    REFUSE,
    WELCOME,
    FrameError,
    FrameReader,
    LinkHello,
    LinkRefusal,
    LinkWelcome,
    cluster_hash,
    pack_greeting,
    unpack_hello,
    unpack_refusal,
    unpack_welcome,
)
from replication.links.identity import LinkIdentity
from replication.links.native_channel import NativeChannel
from replication.links.peer import RETIRED, AnyChannel, Busy, PeerLink
from replication.links.port import (
    FRAME_BYTES_MAX,
    QUEUE_BYTES_MAX,
    LinkError,
    LinkHandler,
    LinkState,
)
from replication.native_port import NativeWire

GREETING_MAX: Final = 16
"""Most concurrent handshakes, which bounds the resources of unauthenticated clients."""

STOP_POLL_S: Final = 0.02
"""How often `stop` looks for a connection that was just being made."""

NO_SUCH_PURPOSE: Final = "has no links for"
OLDER_PEER_RETRIES: Final = 10
"""A peer whose release lacks a purpose is dialed this many times less often."""

WORKING_S: Final = 0.2
"""A link that ends sooner was probably refused, and is dialed at the usual pace."""

REDIAL_S: Final = (0.0, 0.01, 0.02, 0.04)
"""The first delays after a working link breaks. They end before a standby would take over."""

Address = tuple[str, int]


class Refused(Exception):
    """The greeting of a replication link was rejected. An acceptor sends the text to the dialer."""


@dataclass(frozen=True, slots=True)
class LinkSettings:
    """Configuration of a node's replication links: addresses, TLS identity and timeouts.

    Attributes:
        node: this node's name, as in its certificate.
        cluster_id: must match on both ends.
        listen: host and port; port 0 picks a free one.
        peers: address of every node that may connect, by name.
        identity: certificate, key and CA; None = plaintext, on loopback only.
        boot: random id of this run of the process.
        ping_s: idle time before a ping is sent.
        silence_s: receive timeout, which detects half-open connections and paused peers.
        retry_s: delay between connection attempts.
        greeting_s: timeout for handshake and greeting together.
        instances: by node name; raised when a machine is replaced, 1 if absent.
    """

    node: str
    cluster_id: str
    listen: Address
    peers: Mapping[str, Address]
    identity: LinkIdentity | None = None
    boot: int = field(default_factory=lambda: secrets.randbits(63) | 1)
    frame_bytes_max: int = FRAME_BYTES_MAX
    queue_bytes_max: int = QUEUE_BYTES_MAX
    ping_s: float = 0.2
    silence_s: float = 1.0
    retry_s: float = 0.2
    greeting_s: float = 2.0
    instances: Mapping[str, int] = field(default_factory=dict)

    def pair_hash(self, peer: str) -> bytes:
        """What both ends of a link must agree on: the cluster, and which instance each is."""
        pair = [self.instances.get(name, 1) for name in sorted((self.node, peer))]
        suffix = "" if pair == [1, 1] else "\0{}\0{}".format(*pair)
        return cluster_hash(self.cluster_id + suffix)

    def admits(self, peer: str, pair_hash: bytes) -> bool:
        """Whether a peer that greeted with this hash belongs to the cluster."""
        return peer in self.peers and self.pair_hash(peer) == pair_hash


class TlsLinks:
    """A node's mutual-TLS `Links` to its peers for one purpose, such as the log or the register.

    `TlsEndpoint.links` makes it.
    """

    def __init__(
        self, endpoint: TlsEndpoint, purpose: str, peers: Iterable[str], settings: LinkSettings
    ) -> None:
        self.purpose = purpose
        self._endpoint = endpoint
        self._settings = settings
        # Never shrinks: link generations must keep rising if a removed peer is added again.
        self._peers: dict[str, PeerLink] = {}
        self._reached: set[str] = set()  # dialed peers that accepted the TCP connection
        self._handler: LinkHandler | None = None
        self._stopping = threading.Event()
        self._threads: list[threading.Thread] = []
        self.add(peers)

    def add(self, peers: Iterable[str]) -> None:
        """Link with these peers too; the endpoint must know their addresses."""
        settings = self._settings
        for peer in peers:
            if peer not in self._peers:
                link = PeerLink(
                    peer,
                    "{}:{}".format(*settings.peers[peer]) if settings.node < peer else "",
                    settings.frame_bytes_max,
                    silence_ns=int(settings.silence_s * 1e9),
                    dials=settings.node < peer,
                )
                self._peers = {**self._peers, peer: link}  # other threads iterate over it
                if self._handler is not None:
                    self._start(link)

    def reconfigure(self, settings: LinkSettings) -> None:
        """Use new addresses, and disconnect peers that were removed or replaced."""
        old, self._settings = self._settings, settings
        for peer, link in self._peers.items():
            if not settings.admits(peer, old.pair_hash(peer)):
                link.close(RETIRED)
            if link.dials and peer in settings.peers:
                link.endpoint = "{}:{}".format(*settings.peers[peer])

    def send(self, peer: str, frame: bytes) -> bool:
        """Queue a frame without blocking; False if disconnected or over a size limit."""
        return self._peers[peer].send(frame)

    def wire(self, peer: str, generation: int) -> NativeWire | None:
        """A peer's connection for the native loop; None if it is gone."""
        return self._peers[peer].wire(generation)

    def is_greeting(self, peer: str) -> bool:
        """Whether a peer without a link may be in a handshake. An acceptor cannot know who is."""
        link = self._peers.get(peer)
        if link is None or link.state().connected:
            return False
        return peer in self._reached if link.dials else self._endpoint.is_greeting

    def start(self, handler: LinkHandler) -> None:
        """Register the handler and start dialing. Call once."""
        self._handler = handler
        for link in self._peers.values():
            self._start(link)

    def stop(self) -> None:
        """Close all connections; no handler is called after this returns."""
        self._stopping.set()
        for link in self._peers.values():
            link.close("stopped")
            while not link.wait_free(STOP_POLL_S):
                link.close("stopped")  # one that came up in between
            link.handler = None
        for thread in self._threads:
            while thread.is_alive():
                for link in self._peers.values():
                    link.close("stopped")
                thread.join(STOP_POLL_S)

    def peers(self) -> Mapping[str, LinkState]:
        """The state of each peer's link."""
        return {peer: link.state() for peer, link in self._peers.items()}

    def accept(self, channel: AnyChannel, hello: LinkHello, reader: FrameReader) -> None:
        """Serve an incoming connection until it ends. Raises Refused."""
        link = self._peers.get(hello.node)
        if link is None or self._stopping.is_set():
            raise Refused(f"no links for {self.purpose!r} with {hello.node!r} here")
        welcome = pack_greeting(WELCOME, LinkWelcome(self._settings.node, self._settings.boot))
        try:
            link.carry(
                channel,
                hello.boot,
                reader,
                welcome,
                lambda: self._settings.admits(hello.node, hello.cluster),
            )
        except Busy as busy:
            raise Refused(str(busy)) from busy

    def watch(self, now_ns: int, *, stood_still: bool) -> None:
        """Ping and look for silence on every link; on the endpoint's ticker."""
        for link in self._peers.values():
            if stood_still:
                link.forgive(now_ns)
            link.watch(now_ns, int(self._settings.ping_s * 1e9))

    def _start(self, link: PeerLink) -> None:
        link.handler = self._handler
        if link.dials:
            name = f"link-{self.purpose}-{link.peer}"
            thread = threading.Thread(target=self._dial_on, args=(link,), name=name, daemon=True)
            self._threads.append(thread)
            thread.start()

    def _dial_on(self, link: PeerLink) -> None:
        delays: list[float] = []
        while not self._stopping.is_set():
            began = time.monotonic()
            try:
                self._dial(link)
                if time.monotonic() - began > WORKING_S:
                    delays = list(REDIAL_S)
            except (Refused, ChannelClosed, FrameError, Busy) as problem:
                link.problem = str(problem)
            except OSError as error:
                link.problem = f"{link.endpoint}: {error}"
            retries = OLDER_PEER_RETRIES if NO_SUCH_PURPOSE in link.problem else 1
            self._stopping.wait(delays.pop(0) if delays else retries * self._settings.retry_s)

    def _dial(self, link: PeerLink) -> None:
        settings = self._settings
        address = settings.peers.get(link.peer)
        if address is None:
            raise Refused(RETIRED)
        sock = socket.create_connection(address, timeout=settings.greeting_s)
        channel = self._endpoint.channel(sock, server_side=False)
        self._reached.add(link.peer)
        try:
            deadline = time.monotonic() + settings.greeting_s
            names = channel.handshake(settings.greeting_s)
            if settings.identity is not None and link.peer not in names:
                raise Refused(_other_name(link.peer, names))
            hello = LinkHello(
                protocol=LINK_PROTOCOL,
                cluster=settings.pair_hash(link.peer),
                node=settings.node,
                peer=link.peer,
                purpose=self.purpose,
                boot=settings.boot,
            )
            channel.send(pack_greeting(HELLO, hello))
            reader = FrameReader(settings.frame_bytes_max)
            boot = _welcomed(channel, reader, deadline, link.peer)
            channel.start_writer(f"link-{self.purpose}-{link.peer}-writer")
            if self._stopping.is_set():
                return
            link.carry(
                channel, boot, reader, b"", lambda: self._settings.admits(link.peer, hello.cluster)
            )
        finally:
            self._reached.discard(link.peer)
            channel.close("given up")
            channel.release()


class TlsEndpoint:
    """A node's listening socket for replication links, which owns the links of all purposes.

    Raises LinkError for plain links beyond the loopback, OSError when the address is taken.
    """

    def __init__(self, settings: LinkSettings) -> None:
        if settings.identity is None:
            _check_loopback(settings)
        self._settings = settings
        self._links: dict[str, TlsLinks] = {}
        self._stopping = threading.Event()
        self._greeting: set[socket.socket] = set()  # only the accepting thread adds
        self._open: set[AnyChannel] = set()
        self._open_lock = threading.Lock()
        self._listener = socket.create_server(settings.listen, backlog=GREETING_MAX)
        self._threads = [
            threading.Thread(target=self._accept_on, name="link-accept", daemon=True),
            threading.Thread(target=self._tick_on, name="link-ticker", daemon=True),
        ]

    @property
    def port(self) -> int:
        """The port that is listened on."""
        port: int = self._listener.getsockname()[1]
        return port

    @property
    def is_greeting(self) -> bool:
        """Whether an incoming connection is in its handshake."""
        return bool(self._greeting)

    def links(self, purpose: str, peers: Iterable[str] | None = None) -> TlsLinks:
        """The links of a purpose, to some peers or to all; before `start`."""
        chosen = self._settings.peers if peers is None else peers
        made = TlsLinks(self, purpose, chosen, self._settings)
        self._links[purpose] = made
        return made

    def set_peers(self, peers: Mapping[str, Address], instances: Mapping[str, int]) -> None:
        """Replace the list of nodes that may link here; other links stay up."""
        settings = replace(self._settings, peers=peers, instances=instances)
        if settings.identity is None:
            _check_loopback(settings)
        self._settings = settings
        for links in self._links.values():
            links.reconfigure(settings)

    def linked(self) -> set[str]:
        """The peers that are connected for any purpose."""
        states = (links.peers().items() for links in self._links.values())
        return {peer for one in states for peer, state in one if state.connected}

    def start(self) -> None:
        """Begin to accept; connections are refused until their purpose is started too."""
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        """Stop all links and give the port back; idempotent."""
        self._stopping.set()
        with contextlib.suppress(OSError):  # already closed
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        for links in self._links.values():
            links.stop()
        with self._open_lock:
            waiting = list(self._open)
        for channel in waiting:
            channel.close("stopped")
        for thread in self._threads:
            if thread.ident is not None:
                thread.join()

    def channel(self, sock: socket.socket, *, server_side: bool) -> AnyChannel:
        """A connection on a connected socket."""
        settings = self._settings
        if (identity := settings.identity) and identity.wires:
            limit = settings.queue_bytes_max
            wire = identity.wires(sock, server_side=server_side, queue_bytes=limit)
            return NativeChannel(wire, identity)
        return LinkChannel(
            sock,
            settings.identity,
            server_side=server_side,
            queue_bytes_max=settings.queue_bytes_max,
        )

    def _accept_on(self) -> None:
        while not self._stopping.is_set():
            try:
                sock, address = self._listener.accept()
            except OSError:
                # Out of descriptors or a connection that was gone at once: the listener stays.
                self._stopping.wait(self._settings.retry_s)
                continue
            if len(self._greeting) >= GREETING_MAX:
                sock.close()
                continue
            self._greeting.add(sock)
            name = f"link-from-{address[0]}:{address[1]}"
            threading.Thread(target=self._accepted, args=(sock,), name=name, daemon=True).start()

    def _accepted(self, sock: socket.socket) -> None:
        settings = self._settings
        channel = self.channel(sock, server_side=True)
        with self._open_lock:
            self._open.add(channel)
        try:
            deadline = time.monotonic() + settings.greeting_s
            reader = FrameReader(settings.frame_bytes_max)
            names = channel.handshake(settings.greeting_s)
            hello = unpack_hello(_first_frame(channel, reader, deadline, HELLO))
            links = self._admit(hello, names)
            channel.start_writer(f"link-{hello.purpose}-{hello.node}-writer")
            self._greeting.discard(sock)
            links.accept(channel, hello, reader)
        except Refused as refused:
            channel.send(pack_greeting(REFUSE, LinkRefusal(str(refused)[:1000])))
            self._linger(channel)
        except OSError, FrameError, ChannelClosed:
            # An unauthenticated client, or a peer that gave up and records its own `problem`.
            pass
        finally:
            self._greeting.discard(sock)
            channel.close("given up")
            channel.release()
            with self._open_lock:
                self._open.discard(channel)

    def _admit(self, hello: LinkHello, names: frozenset[str]) -> TlsLinks:
        settings = self._settings
        if hello.protocol != LINK_PROTOCOL:
            raise Refused(f"link protocol {hello.protocol}, {settings.node!r} has {LINK_PROTOCOL}")
        if hello.cluster != settings.pair_hash(hello.node):
            own, other = (settings.instances.get(name, 1) for name in (settings.node, hello.node))
            raise Refused(
                f"{settings.node!r} belongs to cluster {settings.cluster_id!r} as instance {own}, "
                f"and expects instance {other} of {hello.node!r}"
            )
        if hello.peer != settings.node:
            raise Refused(f"this is {settings.node!r}, not {hello.peer!r}: see its peer address")
        if hello.node not in settings.peers:
            raise Refused(f"{hello.node!r} is not a node that {settings.node!r} knows")
        if settings.identity is not None and hello.node not in names:
            raise Refused(_other_name(hello.node, names))
        links = self._links.get(hello.purpose)
        if links is None:
            raise Refused(f"{settings.node!r} {NO_SUCH_PURPOSE} {hello.purpose!r}")
        return links

    # The refusal must arrive before the connection is reset.
    def _linger(self, channel: AnyChannel) -> None:
        deadline = time.monotonic() + self._settings.retry_s
        with contextlib.suppress(OSError, ChannelClosed):
            while time.monotonic() < deadline:
                channel.receive_before(deadline)

    def _tick_on(self) -> None:
        period = self._settings.ping_s / 2
        before = time.monotonic_ns()
        while not self._stopping.wait(period):
            now = time.monotonic_ns()
            stood_still = now - before > int((period + self._settings.silence_s / 3) * 1e9)
            before = now
            for links in list(self._links.values()):
                links.watch(now, stood_still=stood_still)


def _first_frame(channel: AnyChannel, reader: FrameReader, deadline: float, *kinds: int) -> bytes:
    while True:
        for kind, body in reader.feed(channel.receive_before(deadline)):
            if kind == REFUSE:
                raise Refused(unpack_refusal(body).why)
            if kind not in kinds:
                raise FrameError(f"frame of kind {kind} in the greeting")
            return body


def _welcomed(channel: AnyChannel, reader: FrameReader, deadline: float, peer: str) -> int:
    try:
        welcome = unpack_welcome(_first_frame(channel, reader, deadline, WELCOME))
    except Refused as refused:
        raise Refused(f"{peer!r} refuses: {refused}") from refused
    if welcome.node != peer:
        raise Refused(f"{welcome.node!r} answers where {peer!r} should: see its peer address")
    return welcome.boot


def _other_name(expected: str, names: frozenset[str]) -> str:
    return (
        f"the certificate names {', '.join(sorted(names)) or 'nobody'}, not {expected!r}: "
        "`exctl pki show` prints it"
    )


def _check_loopback(settings: LinkSettings) -> None:
    for host, port in (settings.listen, *settings.peers.values()):
        try:
            is_loopback = ipaddress.ip_address(host).is_loopback
        except ValueError:
            is_loopback = host == "localhost"
        if not is_loopback:
            raise LinkError(f"{host}:{port} is not loopback: links beyond it need an identity")
