"""The settings of the `itch` service."""

from __future__ import annotations

from fnmatch import fnmatchcase
from ipaddress import IPv4Address, ip_network
from typing import Annotated, Literal

import msgspec

_Port = Annotated[int, msgspec.Meta(ge=0, le=65535)]
Messages = Literal["basic", "full"]
References = Literal["anonymous", "order_id"]

OLD_SESSION = (
    "this session began under release 0.2.0, so it leaves out listings with default limits and "
    "suspends a symbol for one unfit order; `exctl service rebuild itch` starts a new one"
)


class SessionContent(msgspec.Struct, frozen=True):
    """The settings that decide which messages an ITCH session carries."""

    symbols: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    messages: Messages = "basic"
    references: References = "anonymous"

    def wants(self, symbol: str) -> bool:
        """Whether a symbol should be on the feed."""
        is_named = not self.symbols or symbol in self.symbols
        return is_named and not any(fnmatchcase(symbol, one) for one in self.exclude)


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of one line of the ITCH feed.

    Attributes:
        source: role of the node to read from while there is one; differs between lines.
        symbols: instruments to carry; none = all. One that does not fit raises an alarm. This and
            the next three must be the same on all lines, and a change starts a new session.
        exclude: symbols to leave out, with * and ? as wildcards.
        messages: "full" adds day events, pauses and IPOs, and sends one cross per auction.
        references: "order_id" numbers orders as OUCH, FIX and the API do.
        interface: local IPv4 address for multicast and retransmission.
        group: multicast group.
        port: its UDP port; 0 = the number of the replay port.
        ttl: multicast hops; 0 stays on this machine.
        fec: also send parity packets.
        fec_port: their UDP port; 0 = the number of the snapshot port.
        retransmit_port: UDP port for requests; 0 = the number of the replay port.
        replay_listen: HOST:PORT of SoupBinTCP replay; "" = loopback.
        snapshot_listen: HOST:PORT of SoupBinTCP snapshots; "" = loopback.
        allowed_sources: networks that may ask for retransmission, replay and snapshots.
        requests_per_s: per source address.
        retained_messages: how far back retransmission and replay reach.
    """

    source: Literal["primary", "standby", "dr"] = "primary"
    symbols: tuple[str, ...] = ()
    exclude: tuple[str, ...] = ()
    messages: Messages = "basic"
    references: References = "anonymous"
    interface: str = "127.0.0.1"
    group: str = "239.192.0.1"
    port: _Port = 0
    ttl: Annotated[int, msgspec.Meta(ge=0, le=255)] = 0
    fec: bool = False
    fec_port: _Port = 0
    retransmit_port: _Port = 0
    replay_listen: str = ""
    snapshot_listen: str = ""
    allowed_sources: tuple[str, ...] = ("127.0.0.0/8",)
    requests_per_s: Annotated[int, msgspec.Meta(ge=1)] = 1000
    retained_messages: Annotated[int, msgspec.Meta(ge=1, le=1 << 60)] = 5_000_000

    def __post_init__(self) -> None:
        if not IPv4Address(self.group).is_multicast:
            raise ValueError(f"group {self.group} must be a multicast address such as 239.192.0.1")
        if IPv4Address(self.interface).is_unspecified:
            raise ValueError(f"interface {self.interface} must be the address of one interface")
        for network in self.allowed_sources:
            ip_network(network, strict=False)

    def content(self) -> SessionContent:
        """Equal for lines that must send the same messages."""
        symbols, exclude = (
            tuple(sorted({one.strip().upper() for one in names}))
            for names in (self.symbols, self.exclude)
        )
        return SessionContent(symbols, exclude, self.messages, self.references)
