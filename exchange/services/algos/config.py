"""The `[algos]` table of services.toml."""

from __future__ import annotations

from decimal import Decimal
from typing import Annotated, Literal

import msgspec
from msgspec import Meta

Positive = Annotated[float, Meta(gt=0, le=1e9)]


class VenueConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of an outside venue to which the order router can send orders.

    Attributes:
        name: shown in routing decisions and reports.
        address: HOST:PORT; for gRPC several, separated by commas. For ccxt a URL that replaces
            all of the exchange's hosts, or "public" to use those.
        protocol: grpc for another Lockstep exchange, fix for FIX 4.4, or ccxt.
        member: our member name there in open mode; for FIX, our SenderCompID.
        token_file: holds our token, or KEY:SECRET.
        ca_file: turns on TLS, which is required beyond loopback.
        target_comp_id: the venue's CompID.
        fee_ppm: its taker fee, which is passed on to the member.
        symbols: our symbols to route, each with the venue's name for it; empty routes all.
        exchange: for ccxt, its id of the exchange.
        check_terms: for FIX and ccxt, leave out a symbol unless the venue confirms our currency
            and multiplier. Unset means the edition's `check_venue_terms`.
    """

    name: Annotated[str, Meta(pattern=r"^[A-Za-z0-9_-]{1,16}$")]
    address: str
    protocol: Literal["grpc", "fix", "ccxt"] = "grpc"
    member: str = ""
    token_file: str = ""
    ca_file: str = ""
    target_comp_id: str = "LOCKSTEP"
    fee_ppm: Annotated[int, Meta(ge=-100_000, le=100_000)] = 0
    symbols: dict[str, str] = msgspec.field(default_factory=dict)
    exchange: str = ""
    check_terms: bool | None = None

    def __post_init__(self) -> None:
        if self.protocol == "ccxt" and not (self.symbols and self.token_file):
            raise ValueError(f"the ccxt venue {self.name} needs symbols and token_file")


class MakerConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of a hosted market maker in one instrument, in displayed units.

    Attributes:
        member: who quotes, on its first account.
        symbol: the instrument.
        qty: the size of each quote.
        max_position: the furthest that the position may be from its target.
        max_loss: quoting stops at this loss, after fees and marked to the fair value.
        target_position: the position that counts as flat.
        risk_aversion: Avellaneda-Stoikov gamma, per basis point and quote size.
        decay_bp: the distance over which the chance of a fill falls by a factor of e (1/k).
        horizon_s: how long inventory is expected to be held.
        stale_s: quotes are pulled when the fair value is older.
        volatility: annual, for an option's Black-Scholes value.
        rate: the annual interest rate for it.
    """

    member: str
    symbol: str
    qty: Decimal
    max_position: Decimal
    max_loss: Decimal
    target_position: Decimal = Decimal(0)
    risk_aversion: Positive = 0.02
    decay_bp: Positive = 2.0
    horizon_s: Positive = 10.0
    stale_s: Positive = 2.0
    volatility: Positive = 0.3
    rate: Annotated[float, Meta(ge=-1, le=1)] = 0.0

    def __post_init__(self) -> None:
        for name in ("qty", "max_position", "max_loss"):
            if not 0 < float(getattr(self, name)) < 10**18:
                raise ValueError(f"{name} {getattr(self, name)} must be above 0 and below 1e18")


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the algos service: execution algorithms, routing and market making.

    Attributes:
        database: SQLAlchemy URL for routing decisions and reports; empty is SQLite.
        stale_ms: an outside venue that takes longer to show its book is dropped.
        parents_max: live parent orders of one member.
        venues: outside venues, at most 8.
        makers: market makers to run.
    """

    database: str = ""
    stale_ms: Annotated[int, Meta(ge=10, le=60_000)] = 500
    parents_max: Annotated[int, Meta(ge=1, le=5000)] = 1000
    venues: Annotated[tuple[VenueConfig, ...], Meta(max_length=8)] = ()
    makers: tuple[MakerConfig, ...] = ()

    def __post_init__(self) -> None:
        names = ["lit", "dark", *(venue.name for venue in self.venues)]
        names += [f"{maker.member} in {maker.symbol}" for maker in self.makers]
        for name in names:
            if names.count(name) > 1:
                raise ValueError(f"{name!r} is already taken; venues and makers must be unique")
