"""The current settings of a running exchange, and their export as a venue file."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from datetime import UTC
from decimal import Decimal

import msgspec

from exchange.client import AsyncClient, ClientError, decimal_of
from exchange.client import messages as pb
from exchange.feeds.refdata.records import decode_record
from exchange.model.market.dark import default_dark_rules
from exchange.model.market.trading_rules import ScheduleStep, default_rules
from exchange.model.store.namespaces import FUNDING, SETTINGS
from exchange.model.venue.editions import Value, default_of, implied_edition, parse_edition
from exchange.model.venue.venue_settings import BINANCE_STRICT, CASH_ACCOUNTS
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_10, RULES_11
from exchange.model.versions.stored_format import decode_stored
from exchange.rpc.translate.sessions import session_of
from exchange.schedule.document import document_of
from exchange.schedule.moments import show_moment
from exchange.schedule.session_entries import entries_of
from exchange.schedule.templates import SchedulePlan
from exchange.schedule.timeline import Sessions
from exchange.venue.document import Schedule, Venue
from exchange.venue.fields import Scale, Values, differences, dump, plain
from exchange.venue.listing_values import as_exported

CALLS_AT_ONCE = 48
NEWER_FEES = {
    **dict.fromkeys(("maker_per_unit", "taker_per_unit", "auction_per_unit", "per_order"), 0),
    "round_to_minor_unit": False,
    "in_received_asset": False,
}
"""The fee keys of rules versions 10 and 12, with their defaults."""


def _defaults() -> tuple[pb.TradingRules, pb.DarkRules]:
    rules, dark = map(msgspec.structs.asdict, (default_rules(0), default_dark_rules(0)))
    rules["breaker_levels_bp"] = [rules.pop(f"breaker_{level}_bp") for level in (1, 2, 3)]
    del rules["instrument_id"], dark["instrument_id"]
    return pb.TradingRules(**rules), pb.DarkRules(**dark)


DEFAULT_RULES, DEFAULT_DARK = _defaults()


@dataclass
class LiveSettings:
    """The current settings of a running exchange, to compare with a venue file or to export.

    `read_details` fills `rules` to `day_ends`, and `sessions`.
    """

    instruments: dict[str, pb.Instrument]
    members: dict[str, pb.Member]
    accounts: dict[tuple[str, str], pb.Account]
    member_limits: dict[str, pb.MemberLimits]
    account_limits: dict[tuple[str, str], pb.AccountLimits]
    fees: dict[tuple[str, int], pb.FeeSchedule]
    volumes: dict[str, int]
    restrictions: set[tuple[str, str, str]]
    funding: dict[str, str]
    rules_version: int
    edition: str = implied_edition(NEWEST_RULES)
    named_edition: str = ""
    overrides: dict[str, Value] = field(default_factory=dict)
    margins: dict[str, pb.MarginTerms] = field(default_factory=dict)
    perpetuals: dict[str, pb.PerpetualTerms] = field(default_factory=dict)
    matching: dict[str, pb.MatchingRules] = field(default_factory=dict)
    runaway: dict[tuple[str, str, str], pb.RunawayLimits] = field(default_factory=dict)
    rules: dict[str, pb.TradingRules] = field(default_factory=dict)
    dark: dict[str, pb.DarkRules] = field(default_factory=dict)
    steps: dict[str, tuple[ScheduleStep, ...]] = field(default_factory=dict)
    day_ends: tuple[int, ...] = ()
    protections: dict[str, int] = field(default_factory=dict)
    sessions: dict[str, Sessions] = field(default_factory=dict)

    @property
    def cash_accounts(self) -> bool:
        """Whether new accounts are cash accounts."""
        return bool(self.setting(CASH_ACCOUNTS))

    @property
    def binance_strict(self) -> bool:
        """Whether the Binance dialect is strict."""
        return bool(self.setting(BINANCE_STRICT))

    def setting(self, key: str) -> Value:
        """A setting's explicit value, or else the edition's."""
        return self.overrides.get(key, default_of(self.edition, key))


async def for_each[T](items: Iterable[T], work: Callable[[T], Awaitable[object]]) -> None:
    """Run `work` on several items at a time. After an error, finish what began and raise it."""
    waiting, errors = iter(items), list[ClientError]()

    async def worker() -> None:
        try:
            for item in waiting:
                if errors:
                    return
                await work(item)
        except ClientError as error:
            errors.append(error)

    await asyncio.gather(*(worker() for _ in range(CALLS_AT_ONCE)))
    if errors:
        raise errors[0]


async def read_state(client: AsyncClient, reader: AsyncClient | None = None) -> LiveSettings:
    """Read everything that the API lists in bulk. `reader` reads the records, if given."""
    reader = reader or client
    risk = await client.risk_settings()
    state = LiveSettings(
        instruments={row.symbol: row for row in await client.list_instruments()},
        members={row.name: row for row in await client.list_members()},
        accounts={(row.member, row.name): row for row in await client.list_accounts()},
        member_limits={row.member: row for row in risk.member_limits},
        account_limits={(row.member, row.account): row for row in risk.account_limits},
        fees={(row.symbol, row.tier): row for row in risk.fee_schedules},
        volumes={row.symbol: row.adv_qty for row in risk.volumes},
        restrictions={(row.member, row.account, row.symbol) for row in risk.restrictions},
        funding={
            row.key: _booked(row.key, row.value) for row in await reader.list_records(FUNDING)
        },
        rules_version=await client.rules_version(),
    )
    await _read_edition(reader, state)
    if state.rules_version >= RULES_10:
        state.margins = {row.symbol: row for row in await client.margin_terms()}
        state.perpetuals = {row.symbol: row.terms for row in await client.perpetuals()}
        state.matching = {row.symbol: row.rules for row in await client.matching_rules()}
        for limits in (row.limits for row in await client.runaway_limits()):  # home's come first
            state.runaway.setdefault((limits.member, limits.account, limits.currency), limits)
    if state.rules_version >= RULES_11:
        rows = await client.valuations()
        state.protections = {row.symbol: row.protection_bp for row in rows if row.is_explicit}
    return state


async def _read_edition(client: AsyncClient, state: LiveSettings) -> None:
    try:
        answer = await client.get_edition()
    except ClientError as error:
        if error.fault.code != "UNIMPLEMENTED":
            raise
        state.edition = implied_edition(state.rules_version)  # a node before release 0.4.0
        if state.rules_version >= RULES_10 and await client.requires_cash_accounts():
            state.overrides[CASH_ACCOUNTS] = True
    else:
        state.edition = parse_edition(answer.edition)
        state.named_edition = state.edition if answer.is_named else ""
        state.overrides = {key: json.loads(text) for key, text in answer.overrides.items()}
    if strict := await client.get_record(SETTINGS, BINANCE_STRICT):  # refused if it is unreadable
        state.overrides[BINANCE_STRICT] = decode_record(SETTINGS, strict.key, strict.value, bool)


async def read_details(client: AsyncClient, state: LiveSettings) -> None:
    """Add rules and schedules, which take two calls per instrument."""
    shared: dict[tuple[ScheduleStep, ...], tuple[ScheduleStep, ...]] = {}
    shared_sessions: dict[Sessions, Sessions] = {}

    async def read(symbol: str) -> None:
        trading = await client.trading_state(symbol)
        steps = tuple(ScheduleStep(one.ts_ns, one.phase, one.call_ns) for one in trading.steps)
        state.steps[symbol] = shared.setdefault(steps, steps)
        sessions = tuple(map(session_of, trading.sessions))
        state.sessions[symbol] = shared_sessions.setdefault(sessions, sessions)
        state.rules.setdefault(symbol, pb.TradingRules()).CopyFrom(trading.rules)
        state.day_ends = tuple(trading.day_ends_ns)
        state.dark[symbol] = (await client.dark_book(symbol)).rules

    await for_each(state.instruments, read)


async def export(client: AsyncClient) -> Values:
    """The exchange's settings as the content of a venue file."""
    state = await read_state(client)
    await read_details(client, state)
    venue = await asyncio.to_thread(venue_of, client, state)
    venue.as_exported = {entry["symbol"]: as_exported(entry) for entry in venue.instruments}
    return {"format": venue.format, **msgspec.to_builtins(venue)}


def venue_of(client: AsyncClient, state: LiveSettings) -> Venue:
    """A state as a venue file. It has rules and schedules only after `read_details`."""
    venue = Venue(day_ends=[show_moment(ns) for ns in state.day_ends] or None)
    venue.edition = state.named_edition or None
    for key, value in state.overrides.items():
        if value or venue.edition:
            setattr(venue, key, value)
    schedules: dict[tuple[tuple[ScheduleStep, ...], Sessions], list[str]] = {}
    for symbol, instrument in sorted(state.instruments.items()):
        scale = Scale.of(instrument)
        entry = dump(instrument, scale)
        entry |= _filled(shard=client.shard_directory.owner(symbol))
        if entry["status"] == "active":
            volume = decimal_of(state.volumes.get(symbol, 0), scale.qty_decimals)
            entry |= _filled(
                average_daily_volume=plain(volume),
                rules=differences(DEFAULT_RULES, state.rules.get(symbol, DEFAULT_RULES), scale),
                dark=differences(DEFAULT_DARK, state.dark.get(symbol, DEFAULT_DARK), scale),
            )
            schedule = state.steps.get(symbol, ()), state.sessions.get(symbol, ())
            schedules.setdefault(schedule, []).append(symbol)
        venue.instruments.append(entry)
    venue.schedules = [
        Schedule(
            symbols=symbols,
            steps=document_of(SchedulePlan(steps, ()), "UTC").steps,
            sessions=entries_of(sessions, UTC),
        )
        for (steps, sessions), symbols in schedules.items()
        if steps or sessions
    ]
    zero = {"maker_ppm": 0, "taker_ppm": 0, "auction_ppm": 0}
    for row in state.fees.values():  # an instrument's fees would inherit a key that is left out
        zero |= {key: NEWER_FEES[key] for key in dump(row, only=NEWER_FEES)}
    venue.fees = [zero | dump(row) for _, row in sorted(state.fees.items())]
    venue.members = [
        dump(row) | dump(state.member_limits.get(name, pb.MemberLimits()))
        for name, row in sorted(state.members.items())
    ]
    accounts: dict[tuple[str, str], Values] = {
        key: {"member": row.member}
        | dump(row)
        | dump(state.account_limits.get(key, pb.AccountLimits()))
        for key, row in sorted(state.accounts.items())
    }
    for key, amount in state.funding.items():
        member, account, kind, asset = key.split("/", 3)
        if amount:
            accounts[member, account].setdefault(kind, {})[asset] = plain(Decimal(amount))
    venue.accounts = list(accounts.values())
    venue.restrictions = [
        _filled(member=member, account=account, symbol=symbol)
        for member, account, symbol in sorted(state.restrictions)
    ]
    venue.margins = [dump(row) for _, row in sorted(state.margins.items())]
    venue.perpetuals = [dump(row) for _, row in sorted(state.perpetuals.items())]
    matching = {name: dump(row) for name, row in state.matching.items()}
    for name, width in state.protections.items():
        matching.setdefault(name, {})["protection_bp"] = width
    venue.matching = [{"symbol": name} | row for name, row in sorted(matching.items())]
    venue.runaway_limits = [
        _filled(member=row.member, account=row.account) | dump(row)
        for _, row in sorted(state.runaway.items())
    ]
    return venue


def _filled(**values: object) -> Values:
    return {key: value for key, value in values.items() if value}


def _booked(key: str, value: bytes) -> str:
    """The amount in a funding record; "" while it is being booked."""
    if value:
        fix = "put the booked amount there with `exctl record put`"
        decode_stored(f"record {FUNDING} {key!r}", value, float, fix)
    return value.decode()
