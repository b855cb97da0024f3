"""The `[consolidator]` table of services.toml."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

HOME = "lit"
"""This exchange among the venues, as the router names it."""
SYMBOLS_MAX = 200

_Symbol = Annotated[str, Meta(pattern=r"^[ -~]{1,64}\Z")]
_BasisPoints = Annotated[int, Meta(ge=1, le=10_000)]


def our_symbol(text: str) -> str:
    """A symbol in any case."""
    return text.strip().upper()


class FeedConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the market data feed of an outside venue.

    Attributes:
        name: shown in books, on the tape and in alarms.
        address: HOST:PORT; for gRPC several, separated by commas; for ITCH the snapshot port. For
            ccxt a URL that replaces all of the exchange's hosts, or "public" to use those.
        symbols: our symbols, each with the venue's name for it; a list if the names are equal.
        protocol: grpc for another Lockstep exchange, fix for FIX 4.4, itch or ccxt.
        exchange: for ccxt, its id of the exchange.
        member: our member name there in open mode; for FIX, our SenderCompID.
        token_file: holds our token, or KEY:SECRET.
        ca_file: turns on TLS, which is required beyond loopback.
        target_comp_id: the venue's CompID.
        multicast: for ITCH, GROUP:PORT of the messages.
        replay: for ITCH, HOST:PORT of SoupBinTCP replay.
        retransmit: for ITCH, HOST:PORT for MoldUDP64 requests; by default that of `replay`.
        interface: for ITCH, the local address on which to join the group.
        stale_s: a book is dropped when the venue has not confirmed it for this long.
        weight: its weight in indices.
    """

    name: Annotated[str, Meta(pattern=r"^[A-Za-z0-9_-]{1,16}\Z")]
    address: str
    symbols: dict[_Symbol, _Symbol] | tuple[_Symbol, ...]
    protocol: Literal["grpc", "fix", "itch", "ccxt"] = "grpc"
    exchange: str = ""
    member: str = ""
    token_file: str = ""
    ca_file: str = ""
    target_comp_id: str = "LOCKSTEP"
    multicast: str = ""
    replay: str = ""
    retransmit: str = ""
    interface: str = "127.0.0.1"
    stale_s: Annotated[float, Meta(ge=2, le=600)] = 5.0
    weight: Annotated[int, Meta(ge=1, le=1_000_000)] = 1

    def __post_init__(self) -> None:
        if not 0 < len(self.symbols) == len(set(self.names().values())):
            raise ValueError(f"feed {self.name} must name at least one symbol, and each only once")
        if self.protocol == "itch" and not (self.multicast and self.replay):
            raise ValueError(f"the ITCH feed {self.name} needs multicast and replay")

    def names(self) -> dict[str, str]:
        """The venue's symbols by ours."""
        if isinstance(self.symbols, dict):
            return {our_symbol(ours): theirs.strip() for ours, theirs in self.symbols.items()}
        return {symbol: symbol for symbol in map(our_symbol, self.symbols)}


class IndexConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of one symbol's index price, which is computed from outside feeds.

    Attributes:
        symbol: our name for it.
        sources: the feeds to use; by default all outside feeds that carry the symbol.
        min_sources: with fewer usable sources there is no index.
        max_deviation_bp: midpoints that are further apart disagree.
        max_spread_bp: a source with a wider spread is left out.
        max_unchanged_s: a source whose book has not changed for this long is left out.
        supply: what the engine gets: nothing, the index price, or that and the mark.
        max_jump_bp: an index this far from the engine's mark is a jump.
        jump_hold_s: a jump is supplied once a majority of the sources, and at least two, have
            held it for this long; 0 leaves every jump to an operator. The default is 5, but 0 for
            a share, whose split at the sources looks like a crash.
        band_step_bp: the reference price, and so the static band, follows the index in steps of
            this size; 0 leaves it alone.
        perpetuals: other symbols that get it as their index price, whatever `supply` says.
    """

    symbol: _Symbol
    sources: tuple[str, ...] = ()
    min_sources: Annotated[int, Meta(ge=1)] = 1
    max_deviation_bp: _BasisPoints = 100
    max_spread_bp: _BasisPoints = 200
    max_unchanged_s: Annotated[float, Meta(ge=1, le=1e6)] = 300.0
    supply: Literal["none", "index", "mark"] = "none"
    max_jump_bp: _BasisPoints = 1500
    band_step_bp: Annotated[int, Meta(ge=0, le=10_000)] = 0
    perpetuals: Annotated[tuple[_Symbol, ...], Meta(max_length=10)] = ()
    jump_hold_s: Annotated[float, Meta(ge=0, le=3600)] | None = None

    def __post_init__(self) -> None:
        if self.band_step_bp and self.supply == "none":
            raise ValueError(f'band_step_bp of {self.symbol} needs supply = "index" or "mark"')


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the consolidator: outside feeds, consolidated book and tape, index prices.

    Attributes:
        database: SQLAlchemy URL for the history; empty is SQLite.
        home: include this exchange's own book and trades, as the venue `lit`.
        interval_ms: time between index prices and samples.
        keep_days: how long trades and quotes are stored.
        feeds: at most 100, with 200 different symbols in all.
        indices: at most one per symbol.
    """

    database: str = ""
    home: bool = True
    interval_ms: Annotated[int, Meta(ge=50, le=10_000)] = 1000
    keep_days: Annotated[int, Meta(ge=1, le=10_000)] = 7
    feeds: Annotated[tuple[FeedConfig, ...], Meta(max_length=100)] = ()
    indices: tuple[IndexConfig, ...] = ()

    def __post_init__(self) -> None:
        names = [HOME, *(feed.name for feed in self.feeds)]
        indexed = [our_symbol(name) for x in self.indices for name in (x.symbol, *x.perpetuals)]
        for taken in (names, indexed):
            if twice := [name for name in taken if taken.count(name) > 1]:
                raise ValueError(f"{twice[0]!r} is already taken; feeds and indices must be unique")
        if (count := len(self.symbols())) > SYMBOLS_MAX:
            raise ValueError(f"the feeds name {count} symbols; the limit is {SYMBOLS_MAX}")
        if len(indexed) > 2 * SYMBOLS_MAX:
            raise ValueError(f"{len(indexed)} symbols get an index; the limit is {2 * SYMBOLS_MAX}")
        for index in self.indices:
            carriers = [x.name for x in self.feeds if our_symbol(index.symbol) in x.names()]
            if unknown := [name for name in index.sources if name not in carriers]:
                raise ValueError(
                    f"no outside feed {unknown[0]!r} has {index.symbol} in its symbols"
                )
            if (count := len(set(index.sources or carriers))) < index.min_sources:
                raise ValueError(
                    f"index {index.symbol} has {count} sources but needs {index.min_sources}; "
                    "add the symbol to more feeds"
                )

    def symbols(self) -> list[str]:
        """Our names of everything that is followed."""
        return sorted({symbol for feed in self.feeds for symbol in feed.names()})
