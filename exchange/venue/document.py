"""The sections of a venue file, and reading one from TOML, JSON or a spreadsheet."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from pathlib import Path
from typing import Any, Literal

import msgspec

from exchange.client.messages import AccountLimits, Instrument, MarginTerms, Member, MemberLimits
from exchange.files.documents import load
from exchange.files.tables import Table, read_table
from exchange.schedule import dates
from exchange.schedule.document import PhaseStepEntry, ScheduleFile
from exchange.schedule.session_entries import SessionEntry
from exchange.venue.fields import NUMERIC, Values, keys_of

TEMPLATES = Path(__file__).with_name("templates")
INSTRUMENT_ALIASES = {
    "ticker": "symbol",
    "class": "asset_class",
    "ccy": "currency",
    "quote currency": "currency",
    "tick": "tick_size",
    "lot": "lot_size",
    "reference": "reference_price",
    "multiplier": "contract_multiplier",
    "base": "base_asset",
    "strike": "option.strike_price",
    **dict.fromkeys(("expiry", "expiration", "maturity"), "expiry_time"),
}
LISTING_FILES = (
    # Nasdaq's nasdaqlisted.txt. Its round lot is no lot size: odd lots trade.
    dict.fromkeys(
        (
            "security name",
            "market category",
            "test issue",
            "financial status",
            "round lot size",
            "etf",
            "nextshares",
        ),
        "",
    ),
    # NSE's EQUITY_L.csv. Its face value is a share's, not a bond's.
    dict.fromkeys(
        ("name of company", "series", "date of listing", "paid up value", "face value"), ""
    )
    | {"market lot": "lot_size", "isin number": "isin"},
)
MEMBER_ALIASES = {
    "member": "name",
    "member name": "name",
    "type": "account_type",
    "cash": "deposit",
}


class Schedule(msgspec.Struct, frozen=True, omit_defaults=True):
    """A venue file's trading schedule for some symbols, an asset class or else all.

    Its steps are inline or come from a schedule `file`.
    """

    file: str = ""
    symbols: list[str] | None = None
    asset_class: str | None = None
    zone: str = ""
    steps: list[PhaseStepEntry] = []
    sessions: list[SessionEntry] = []


class Venue(msgspec.Struct, omit_defaults=True):
    """A venue file. The keys inside its tables are those of the API (`fields.py`)."""

    format: Literal[1] = 1
    cash_accounts: bool | None = None
    binance_strict: bool | None = None
    day_ends: list[str] | None = None
    instrument_defaults: Values = {}
    instruments: list[Values] = []
    schedules: list[Schedule] = []
    fees: list[Values] = []
    members: list[Values] = []
    accounts: list[Values] = []
    restrictions: list[Values] = []
    margins: list[Values] = []
    perpetuals: list[Values] = []
    matching: list[Values] = []
    runaway_limits: list[Values] = []
    clearing: Values = {}
    edition: Any = None
    as_exported: dict[str, str] = {}
    brand: Values = {}
    approvals: list[str] | str = ""


@dataclass
class LoadedVenueFile:
    """A loaded venue file with its errors so far and, for a spreadsheet, each entry's row."""

    path: Path
    venue: Venue
    errors: list[str] = field(default_factory=list)
    rows: dict[tuple[str, int], int] = field(default_factory=dict)
    schedule_files: dict[str, ScheduleFile] = field(default_factory=dict)
    """Those that have been read already, by name."""
    first_problem: tuple[str, str] | None = None
    """The key and the reason of the first complaint."""
    is_venue_file: bool = False
    folder: Path | None = None
    """Where a logo file is looked for; None for an upload, which may name no file."""

    def complain(self, section: str, index: int, problems: Mapping[str, str]) -> None:
        """Record what is wrong with one entry."""
        entry = getattr(self.venue, section)[index]
        name = entry.get("symbol") or entry.get("name") if isinstance(entry, dict) else ""
        where = f"[[{section}]] {index + 1}" + (f" ({name}), " if name else ", ")
        if row := self.rows.get((section, index)):
            where = f"row {row}, column "
        for key, why in problems.items():
            self.first_problem = self.first_problem or (key, why)
            cell = where + ("name" if row and key == "member" else key)
            self.errors.append(f"{cell}: {why}")

    def first_errors(self) -> list[str]:
        """One error per cell; a later one only follows from the first."""
        found: dict[str, str] = {}
        for error in self.errors:
            found.setdefault(error.partition(": ")[0] if self.rows else error, error)
        return list(found.values())

    def add(self, section: str, entry: Values, row: int) -> None:
        """Append an entry that came from a spreadsheet row."""
        entries = getattr(self.venue, section)
        self.rows[section, len(entries)] = row
        entries.append(entry)


def read_venue(path: Path) -> LoadedVenueFile:
    """Read a TOML or JSON venue file. Raises OperatorFault."""
    return LoadedVenueFile(
        path, load(path, Venue, parse_float=Decimal), is_venue_file=True, folder=path.parent
    )


def columns_of(descriptor: Any) -> dict[str, str]:
    """The kind of each spreadsheet column; a nested key is written `option.strike_price`."""
    columns: dict[str, str] = {}
    for key, (one, kind) in keys_of(descriptor).items():
        if kind == "table" and not one.is_repeated:
            columns |= {f"{key}.{k}": v for k, v in columns_of(one.message_type).items()}
        else:
            columns[key] = "list" if one.is_repeated else kind
    return columns


def as_cells(values: Values) -> Values:
    """An entry as the cells that `read_instruments` reads; a list is JSON."""
    cells: Values = {}
    for key, value in values.items():
        if isinstance(value, dict):
            cells |= {f"{key}.{k}": v for k, v in value.items()}
        else:
            cells[key] = json.dumps(value) if isinstance(value, list) else value
    return cells


def read_instruments(
    path: Path, *, date_order: str | None = None, **options: Any
) -> LoadedVenueFile:
    """Read one instrument per row; other `options` are those of `read_table`."""
    columns = columns_of(Instrument.DESCRIPTOR) | {"shard": "text"}
    aliases = {name.partition(".")[2]: name for name in columns if "." in name} | INSTRUMENT_ALIASES
    options["ignored"] = (*options.get("ignored", ()), "phase", "last", "name", "description")
    table = _table(
        path, columns, required=["symbol"], aliases=aliases, layouts=LISTING_FILES, **options
    )
    source = LoadedVenueFile(path, Venue(), table.errors)
    times = [name for name, kind in columns.items() if kind == "time"]
    texts = (row.cells.get(name, "") for row in table.rows for name in times)
    order = dates.date_order(texts, date_order or "")
    for row in table.rows:
        entry: Values = {}
        for name, text in row.cells.items():
            outer, _, key = name.rpartition(".")
            cell = _with_iso_date(text, order) if name in times else text
            try:
                value = json.loads(cell, parse_float=Decimal) if columns[name] == "list" else cell
            except ValueError, RecursionError:
                source.errors.append(f"row {row.number}, column {name}: must be a JSON list")
            else:
                (entry.setdefault(outer, {}) if outer else entry)[key] = value
        source.add("instruments", entry, row.number)
    return source


def _with_iso_date(text: str, order: str) -> str:
    """What cannot be read stays, and is reported with its row when it is used."""
    day, clock = dates.split_time(text)
    found = dates.readings(day, order)
    return f"{min(found)} {clock}".strip() if len(found) == 1 else text


def read_members(path: Path, **options: Any) -> LoadedVenueFile:
    """Read one account per row; a member with several accounts has several rows."""
    own = columns_of(Member.DESCRIPTOR) | columns_of(MemberLimits.DESCRIPTOR)
    extra = {"account": "text", "currency": "text", "deposit": "amount"}
    columns = own | extra | columns_of(AccountLimits.DESCRIPTOR)
    options["ignored"] = (*options.get("ignored", ()), "id", "accounts")
    table = _table(path, columns, required=["name"], aliases=MEMBER_ALIASES, **options)
    source, members = LoadedVenueFile(path, Venue(), table.errors), dict[str, Values]()
    for row in table.rows:
        cells: Values = dict(row.cells)
        name = cells["name"]
        if name not in members:
            source.add("members", members.setdefault(name, {}), row.number)
        for key in filter(row.cells.get, own):
            if members[name].setdefault(key, row.cells[key]) != cells.pop(key):
                source.errors.append(f"row {row.number}, column {key}: differs from {name}'s above")
        currency, deposit = cells.pop("currency", ""), cells.pop("deposit", "")
        if deposit and currency:
            cells["deposits"] = {currency: deposit}
        elif deposit:
            source.errors.append(f"row {row.number}, column currency: a deposit needs one")
        account = {"member": name, "name": cells.pop("account", name)}
        source.add("accounts", account | cells, row.number)
    return source


def read_margins(path: Path, **options: Any) -> LoadedVenueFile:
    """Read the margin terms of one instrument per row."""
    columns = columns_of(MarginTerms.DESCRIPTOR)
    table = _table(path, columns, required=["symbol"], aliases={"ticker": "symbol"}, **options)
    source = LoadedVenueFile(path, Venue(), table.errors)
    for row in table.rows:
        source.add("margins", dict(row.cells), row.number)
    return source


def _table(path: Path, columns: Mapping[str, str], **options: Any) -> Table:
    numbers = {name for name, kind in columns.items() if kind in NUMERIC}
    return read_table(path, columns, numbers=numbers, **options)
