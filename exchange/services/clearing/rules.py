"""The venue's clearing rules. They change through the log, so a replay uses those of its time."""

from __future__ import annotations

import re
from datetime import date
from decimal import Decimal
from typing import Annotated, Any, Literal, get_args
from zoneinfo import ZoneInfo

import msgspec

from exchange.errors import invalid
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import CURRENCY_PATTERN, Instrument
from exchange.model.money.risk import FEE_TIER_MAX
from exchange.model.notation.currencies import MINOR_DECIMALS
from exchange.model.notation.spelling import one_of, suggestion
from exchange.services.clearing.fields import number, percent

Bp = Annotated[int, msgspec.Meta(ge=0, le=10_000)]
Count = Annotated[int, msgspec.Meta(ge=0, le=10_000)]
Cycle = Literal["immediate", "T+0", "T+1", "T+2"]
Adjustment = Literal["ratio", "deliverable"]

_SECURITIES = frozenset({AssetClass.EQUITY, AssetClass.BOND})
_MAJOR = (
    "AED AUD BHD BRL CAD CHF CNY CZK DKK EUR GBP HKD HUF ILS INR JPY KRW KWD "
    "MXN NOK NZD PLN SAR SEK SGD TRY USD ZAR"
)
_MAJOR_DECIMALS = {code: MINOR_DECIMALS[code] for code in _MAJOR.split()}
"""Before rules version 10 other currencies were rounded like coins, which a replay must repeat."""
_COIN_DECIMALS = 8


class _Section(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Base class of the sections of the venue's clearing rules."""

    def __post_init__(self) -> None:
        for name, value in msgspec.structs.asdict(self).items():
            if isinstance(value, Decimal) and number(str(value), name) < 0:
                raise invalid(name, f"{value} must not be negative")


class InstrumentRules(_Section, frozen=True, omit_defaults=True):
    """One instrument's overrides of the clearing rules, such as its settlement cycle."""

    cycle: Cycle | None = None
    calendar: str = ""
    bank_calendar: str = ""
    option_adjustment: Adjustment | None = None
    scan_range_bp: Bp | None = None
    volatility_bp: Annotated[int, msgspec.Meta(ge=1, le=100_000)] = 3000
    cash_settled: bool = False


class Interest(_Section, frozen=True):
    """The yearly interest rates on settled cash and on loans."""

    credit_bp: Bp = 0
    debit_bp: Bp = 0
    year_days: Literal[360, 365] = 360


class Commission(_Section, frozen=True):
    """A broker's commission on its client accounts.

    The minimum is `per` trade, or per order and day.
    """

    bp: Decimal = Decimal(0)
    minimum: Decimal = Decimal(0)
    per: Literal["trade", "order"] = "trade"


class Tier(_Section, frozen=True):
    """The fee tier and rebate that a 30-day volume earns."""

    volume: Decimal
    tier: Annotated[int, msgspec.Meta(ge=0, le=FEE_TIER_MAX)]
    rebate_bp: Decimal = Decimal(0)


class Rules(_Section, frozen=True):
    """The venue's clearing rules: calendars, settlement cycle, penalties and margin.

    clearing.md explains each. No default charges or buys in anyone.
    """

    zone: str = "UTC"
    calendar: str = ""
    bank_calendar: str = ""
    default_cycle: Cycle = "T+2"
    holidays: tuple[date, ...] = ()
    depository: Literal["builtin", "external"] = "builtin"
    hold_unsettled: bool = False
    securities_lending: bool = False
    penalty_bp: Decimal = Decimal(0)
    buy_in_days: Count = 4
    buy_in_agent: str = ""
    compensation_days: Count = 0
    premium_bp: Bp = 1000
    scan_range_bp: Bp = 1500
    margin_calls: bool = False
    call_minutes: Count = 60
    expiry_delay_minutes: Count = 30
    option_adjustment: Adjustment = "ratio"
    tier_currency: str = "USD"
    tiers: tuple[Tier, ...] = ()
    instruments: dict[str, InstrumentRules] = {}
    interest: dict[str, Interest] = {}
    commissions: dict[str, Commission] = {}
    withholding: dict[str, Decimal] = {}
    decimals: dict[str, Annotated[int, msgspec.Meta(ge=0, le=18)]] = {}

    def of(self, instrument: Instrument) -> InstrumentRules:
        """The instrument's own rules."""
        return self.instruments.get(instrument.symbol, _NO_OVERRIDES)

    def cycle(self, instrument: Instrument) -> int | None:
        """Business days from trade to settlement; None = immediate."""
        usual = "T+1" if instrument.asset_class == AssetClass.OPTION else "immediate"
        if instrument.asset_class in _SECURITIES:
            usual = self.default_cycle
        cycle = self.of(instrument).cycle or usual
        is_immediate = cycle == "immediate" or instrument.asset_class == AssetClass.FUTURE
        return None if is_immediate else int(cycle[-1])

    def decimals_of(self, currency: str, *, knows_all: bool = True) -> int:
        """To how many decimals payments are rounded."""
        known = MINOR_DECIMALS if knows_all else _MAJOR_DECIMALS
        return self.decimals.get(currency, known.get(currency, _COIN_DECIMALS))


_NO_OVERRIDES = InstrumentRules()


def patched(rules: Rules, patch: str) -> Rules:
    """The rules after a JSON merge patch. Raises ClientFault."""
    try:
        changes = msgspec.json.Decoder(dict, float_hook=str).decode(patch)
        new = msgspec.convert(_merge(msgspec.to_builtins(rules), changes), Rules, strict=False)
    except (msgspec.DecodeError, RecursionError) as error:
        unknown = re.search(r"unknown field `(.*?)`", str(error))
        keys = (key for section in _Section.__subclasses__() for key in section.__struct_fields__)
        hint = suggestion(unknown[1], keys) if unknown else ""
        raise invalid("rules", f"{error} (see docs/back-office/clearing.md){hint}") from None
    try:
        ZoneInfo(new.zone)
    except KeyError, ValueError, OSError:
        raise invalid("zone", f"{new.zone!r} is not a zone such as America/New_York") from None
    for currency in (new.tier_currency, *new.interest, *new.decimals):
        if not CURRENCY_PATTERN.fullmatch(currency):
            raise invalid("rules", f"{currency!r} is not a currency code such as USD")
    for name, rate in new.withholding.items():
        percent(str(rate), f"withholding.{name}")
    return new


def _merge(old: Any, patch: Any, key: str = "") -> Any:
    if key in {"cycle", "default_cycle"}:
        name = str(patch).lower().lstrip("t+ ")
        return one_of(f"T+{name}" if name.isdigit() else name, get_args(Cycle), key)
    if key == "option_adjustment":
        return one_of(str(patch), get_args(Adjustment), key)
    if not isinstance(patch, dict):
        return patch
    old = old if isinstance(old, dict) else {}
    kept = {name: value for name, value in old.items() if name not in patch}
    return kept | {k: _merge(old.get(k), v, k) for k, v in patch.items() if v is not None}
