"""The lists that an operator imports. Each row is a replicated record."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial

import msgspec

from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import UnreadableRecord, decode_record, read_record
from exchange.model.enums import Side
from exchange.model.notation.spelling import one_of
from exchange.model.store.namespaces import INSIDERS, ISSUER_NEWS, OWNERS, SUB_ACCOUNTS
from exchange.model.units import TEXT_MAX, TIMESTAMP_MAX_NS
from exchange.schedule.faults import TimeFault
from exchange.schedule.moments import parse_bound, parse_moment, show_moment
from exchange.services.runtime import lookups
from exchange.services.surveillance.detection.insider import InsiderInquiry
from exchange.services.surveillance.thresholds import Thresholds

PREFIX = "surveillance."
NAMESPACES = {name.removeprefix(PREFIX): name for name in (OWNERS, INSIDERS, ISSUER_NEWS)}
COLUMNS = {
    "owners": ("owner", "member", "account"),
    "insiders": ("symbol", "member", "account", "from", "to"),
    "announcements": ("symbol", "time", "direction", "headline"),
}
OPTIONAL = frozenset({"account", "from", "to", "headline"})
TIMES = ("from", "to", "time")
ROWS_PER_CALL = 200
_DIRECTIONS = dict.fromkeys(("positive", "up", "good"), Side.BUY) | dict.fromkeys(
    ("negative", "down", "bad"), Side.SELL
)


class WatchListEntry(msgspec.Struct, omit_defaults=True):
    """A row of a surveillance watch list, such as an insider or a news item.

    `text` is the owner or headline.
    """

    instrument_id: int = 0
    account_id: int = 0
    start_ns: int = 0
    end_ns: int = TIMESTAMP_MAX_NS
    side: int = 0
    text: str = ""

    @property
    def key(self) -> str:
        """Importing a row with the same key replaces this one."""
        return f"{self.instrument_id}/{self.account_id}/{self.start_ns}"

    def cells(self, name: str, directory: Directory) -> dict[str, str]:
        """The row as it can be imported."""
        member, account = lookups.account_names(directory, self.account_id)
        cells = {
            "member": member,
            "account": account,
            "symbol": directory.symbol(self.instrument_id),
            "to": show_moment(self.end_ns) if self.end_ns < TIMESTAMP_MAX_NS else "",
            "direction": "positive" if self.side == Side.BUY else "negative",
            **dict.fromkeys(("from", "time"), show_moment(self.start_ns) if self.start_ns else ""),
            **dict.fromkeys(("owner", "headline"), self.text),
        }
        return {column: cells[column] for column in COLUMNS[name]}


def parse_row(
    name: str, given: Mapping[str, str], directory: Directory, order: str = ""
) -> list[WatchListEntry]:
    """One entry, or one for each account of a member. Raises ClientFault."""
    cells = defaultdict(
        str, {one_of(key, COLUMNS[name], "column"): given[key].strip() for key in given}
    )
    for column in COLUMNS[name]:
        if not (cells[column] or column in OPTIONAL) or len(cells[column]) > TEXT_MAX:
            raise invalid(column, f"must have 1 to {TEXT_MAX} characters")
    accounts = [0]
    if member := lookups.member_id(directory, cells["member"]):
        accounts = [
            a.account_id for a in directory.accounts(member) if cells["account"] in {"", a.name}
        ]
    if not accounts:
        raise ClientFault("NOT_FOUND", f"{cells['member']} has no account {cells['account']!r}")
    start_ns = _moment("from", cells["from"], order) or _moment("time", cells["time"], order)
    end_ns = _moment("to", cells["to"], order) or TIMESTAMP_MAX_NS
    if end_ns <= start_ns:
        raise invalid("to", f"{cells['to']} must be after from")
    direction = cells["direction"] and one_of(cells["direction"], _DIRECTIONS, "direction")
    instrument = lookups.instrument_id(directory, cells["symbol"])
    side, text = _DIRECTIONS.get(direction, 0), cells["owner"] or cells["headline"]
    return [
        WatchListEntry(instrument, account, start_ns, end_ns, side, text) for account in accounts
    ]


def _moment(column: str, text: str, order: str) -> int:
    parse = parse_moment if column == "time" else partial(parse_bound, is_end=column == "to")
    try:
        return parse(text, now_ns=time.time_ns(), order=order) if text else 0
    except TimeFault as fault:
        raise invalid(column, str(fault)) from fault


def watch(directory: Directory) -> None:
    """Check the rows of all lists, now and as they change."""
    directory.records.watch(SUB_ACCOUNTS, list[str])
    for namespace in NAMESPACES.values():
        directory.records.watch(namespace, WatchListEntry)


def unreadable_row(directory: Directory) -> str:
    """What is wrong with the first row of any list that cannot be read; "" if all can."""
    watch(directory)
    lists, found = {*NAMESPACES.values(), SUB_ACCOUNTS}, directory.records.unreadable
    return next((why for (namespace, _), why in found.items() if namespace in lists), "")


def entries(directory: Directory, name: str) -> list[WatchListEntry]:
    return directory.records.values(NAMESPACES[name], WatchListEntry)


def family(key: str, value: bytes) -> list[str]:
    """The account names in a record of sub-accounts, the main one first."""
    names = [key.partition("/")[2]]
    with suppress(UnreadableRecord):  # the namespace is watched, and other families still count
        names += decode_record(SUB_ACCOUNTS, key, value, list[str])
    return names


def _families(directory: Directory) -> Iterator[list[int]]:
    for key, record in directory.records.items(SUB_ACCOUNTS):
        if member := directory.member_by_name(key.partition("/")[0]):
            names = family(key, record.value)
            accounts = (directory.account_by_name(member.member_id, name) for name in names)
            yield [one.account_id for one in accounts if one]


def owner_groups(values: Iterable[bytes], families: Iterable[list[int]] = ()) -> dict[int, int]:
    """For each account in the list or in a family, the lowest account of its owner.

    A family is a main account with its sub-accounts. Groups that share an account are joined.
    """
    listed = defaultdict(list)
    for one in filter(None, (read_record(OWNERS, "", value, WatchListEntry) for value in values)):
        listed[one.text.casefold()].append(one.account_id)
    lower: dict[int, int] = {}

    def lowest(account: int) -> int:
        while lower.setdefault(account, account) != account:
            account = lower[account]
        return account

    for group in (*listed.values(), *families):
        heads = set(map(lowest, group))
        lower |= dict.fromkeys(heads, min(heads, default=0))
    return {account: lowest(account) for account in lower}


def inquiries(directory: Directory, limits: Thresholds, period: range) -> Iterator[InsiderInquiry]:
    """One for each announcement of a period whose instrument has insiders."""
    if "insider_trading" in limits.disabled:
        return
    owners = (one.value for _, one in directory.records.items(OWNERS))
    groups = owner_groups(owners, _families(directory))
    related = defaultdict(list)
    for account, owner in groups.items():
        related[owner].append(account)
    insiders: dict[str, dict[int, list[tuple[int, int]]]] = defaultdict(dict)
    for one in entries(directory, "insiders"):
        for account in related.get(groups.get(one.account_id, 0), [one.account_id]):
            insiders[directory.symbol(one.instrument_id)].setdefault(account, []).append(
                (one.start_ns, one.end_ns)
            )
    for news in entries(directory, "announcements"):
        listed, accounts = (
            directory.instrument(news.instrument_id),
            insiders[directory.symbol(news.instrument_id)],
        )
        if listed and accounts and news.start_ns in period:
            about = news.start_ns, news.side, news.text or "an announcement"
            yield InsiderInquiry(listed.symbol, *about, accounts, limits)
