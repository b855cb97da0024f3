"""The `[fix]` table of services.toml."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from exchange.protocols.fix.acceptor import COMP_ID
from exchange.schedule.faults import TimeFault
from exchange.schedule.moments import zone_of
from exchange.services.fix.field_tables import check_settings
from exchange.services.fix.schedule import FixSessionSchedule

Positive = Annotated[int, msgspec.Meta(gt=0)]
Age = Annotated[float, msgspec.Meta(gt=0, le=300)]
Tags = Annotated[
    tuple[Annotated[int, msgspec.Meta(gt=0, lt=100_000)], ...], msgspec.Meta(max_length=100)
]
Precision = Literal["s", "ms", "us", "ns"]

RESTORED_FILE = "FROM_BACKUP"
"""A restore leaves it in the service's directory: the stored sequence numbers are out of date."""


class SessionConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of one FIX session, under its SenderCompID. Those left out are the gateway's.

    Attributes:
        member: the only member that may use this SenderCompID.
        drop_copy: report all of the member's orders, and take none.
        cancel_on_disconnect: cancel the orders of a connection when it ends.
        staff: a drop copy of `member` for the venue's staff, whose keys log on instead.
        schedule, unknown_tags, ignore_tags, echo_tags, strict_fields, full_replace, routing_ids,
            fill_details, time_precision, order_age_max_s, check_transact_time, guard_resets,
            explain_refusals, forced_reports, margin_news: as in `[fix]`.
    """

    member: Annotated[str, msgspec.Meta(min_length=1)]
    drop_copy: bool = False
    cancel_on_disconnect: bool = False
    schedule: str = ""
    staff: bool = False
    unknown_tags: Literal["reject", "ignore"] | None = None
    ignore_tags: Tags | None = None
    echo_tags: Tags | None = None
    strict_fields: bool | None = None
    full_replace: bool | None = None
    routing_ids: bool | None = None
    fill_details: bool | None = None
    time_precision: Precision | None = None
    order_age_max_s: Age | None = None
    check_transact_time: bool | None = None
    guard_resets: bool | None = None
    explain_refusals: bool | None = None
    forced_reports: bool | None = None
    margin_news: bool | None = None

    def __post_init__(self) -> None:
        if self.schedule:
            FixSessionSchedule(self.schedule)
        check_settings(self.ignore_tags or (), self.echo_tags or ())


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the FIX gateway.

    Attributes:
        listen: HOST:PORT. Empty means loopback, on port 9878 or a free one.
        comp_id: the TargetCompID that clients send.
        database: URL of the session store. Empty means SQLite in the service's directory.
        database_timeout_s: commits block the process, so they get this deadline instead of the
            shared one. A miss restarts the gateway.
        fsync: sync SQLite at every commit, so that sequence numbers also survive a power cut.
        overlap_commit: the native path sends an ordinary new order to the exchange at once, and
            stores it with its report. It has no effect with `database`.
        order_path: "auto" (the native path where it is built), "python", or "native", with which a
            gateway that lacks it does not start.
        keep_days: how long messages stay available for resending and in the log.
        schedule: when sessions may log on, such as "Mon-Fri 08:00-17:30 Europe/London". Sequence
            numbers start at 1 in each window. Empty means always, without resets.
        configured_only: refuse a SenderCompID that is not in `sessions`.
        connections_max: sessions that are logged on at once.
        member_sessions_max: SenderCompIDs that one member may claim by logging on.
        id_scope: whether a ClOrdID is unique per "session" or per "member". Before rules version 10
            it is always per member.
        keep_parties: keep an order's parties and sub-ids, and report them.
        reject_long_parties: reject an order whose parties take over 200 bytes, instead of keeping
            the first ones.
        unknown_tags: "reject" a message with a tag that FIX does not define for it, or "ignore" the
            tag.
        ignore_tags: tags that are accepted and ignored, although they would reject a request.
        echo_tags: tags of a new order that come back in its reports.
        strict_fields: reject an order with any field that is neither applied nor harmless, or with
            a description of the instrument that cannot be verified.
        full_replace: a replace restates the whole order, so one that leaves out an instruction is
            rejected. Otherwise the instruction stays.
        routing_ids: answers to order requests reverse SenderSubID, OnBehalfOfCompID and the like.
        fill_details: fills carry TradeDate, Currency and LastMkt.
        forced_reports: order sessions also get the member's liquidation and deleveraging orders.
            Drop copies always do.
        margin_news: sessions that get those orders also get margin calls and warnings, as News.
        time_precision: of SendingTime and TransactTime.
        order_age_max_s: an order request that is older when it would reach the exchange is
            rejected as stale. Keep it within the exchange's retry horizon.
        check_transact_time: count that age from TransactTime, also if the request is not resent.
        guard_resets: after a Logon with too low a sequence number, refuse a client that just counts
            up to the expected one.
        explain_refusals: answer every refused Logon with a Logout. A client that counts it skips
            one report.
        zone: the market's time zone, for trade dates, ExpireDate and maturities.
        zones: the same by MIC, for markets in other zones.
        sessions: settings by SenderCompID.
    """

    listen: str = ""
    comp_id: str = "LOCKSTEP"
    database: str = ""
    database_timeout_s: Annotated[float, msgspec.Meta(ge=0.1, le=60)] = 2.0
    fsync: bool = False
    keep_days: Positive = 7
    schedule: str = ""
    configured_only: bool = False
    connections_max: Positive = 2000
    member_sessions_max: Positive = 1000
    sessions: dict[str, SessionConfig] = msgspec.field(default_factory=dict)
    id_scope: Literal["session", "member"] = "session"
    keep_parties: bool = True
    reject_long_parties: bool = False
    unknown_tags: Literal["reject", "ignore"] = "reject"
    ignore_tags: Tags = ()
    echo_tags: Tags = ()
    strict_fields: bool = False
    full_replace: bool = False
    routing_ids: bool = False
    fill_details: bool = False
    forced_reports: bool = True
    time_precision: Precision = "ms"
    order_age_max_s: Age = 30
    check_transact_time: bool = False
    guard_resets: bool = False
    explain_refusals: bool = False
    zone: str = "UTC"
    zones: dict[str, str] = msgspec.field(default_factory=dict)
    margin_news: bool = False
    overlap_commit: bool = False
    order_path: Literal["auto", "python", "native"] = "auto"

    def __post_init__(self) -> None:
        if self.schedule:
            FixSessionSchedule(self.schedule)
        for name in (self.comp_id, *self.sessions):
            if not COMP_ID.fullmatch(name):
                raise ValueError(f"CompID {name!r} must be 1 to 64 printable ASCII characters")
        check_settings(self.ignore_tags, self.echo_tags)
        for name in (self.zone, *self.zones.values()):
            try:
                zone_of(name)
            except TimeFault as fault:
                raise ValueError(str(fault)) from None

    def of(self, comp_id: str) -> Config:
        """These settings, with a session's own in their place."""
        if (session := self.sessions.get(comp_id)) is None:
            return self
        own = {
            name: value
            for name, value in msgspec.structs.asdict(session).items()
            if name in self.__struct_fields__ and value not in {None, ""}
        }
        return msgspec.structs.replace(self, sessions={}, **own)
