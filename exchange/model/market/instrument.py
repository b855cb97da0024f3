"""Reference data and its validation: instruments, members and accounts (R1.2)."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable

import msgspec

from exchange.model.enums import (
    Allocation,
    AssetClass,
    DayCount,
    ExerciseStyle,
    InstrumentStatus,
    OptionType,
    ShortSaleRule,
    Side,
    Standing,
    StpMode,
    is_number_of,
)
from exchange.model.market.band import Band, band_around
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.notation.identifiers import is_isin
from exchange.model.units import (
    CASH_DECIMALS,
    CASH_SCALE,
    LARGE_QTY_MAX,
    NAME_MAX,
    NOTIONAL_MAX,
    PRICE_DECIMALS,
    PRICE_MAX,
    QTY_DECIMALS_MAX,
    QTY_MAX,
    SYMBOL_MAX,
    TIMESTAMP_MAX_NS,
    cash_scale,
)
from exchange.model.versions.rules_version import NEWEST_RULES as NEWEST_RULES  # noqa: PLC0414 - released
from exchange.model.versions.rules_version import RULES_9, RULES_10

SYMBOL_PATTERN = re.compile(
    rf"[A-Z0-9._/:&-]{{1,{SYMBOL_MAX}}}|(?=.{{21}}$)[A-Z0-9]+ +[A-Z0-9]{{15}}"
)
"""Spaces only pad the root of a 21-character option symbol."""
NAME_PATTERN = re.compile(rf"[A-Za-z0-9._-]{{1,{NAME_MAX}}}")
CURRENCY_PATTERN = re.compile(r"[A-Z0-9]{1,16}")
_SYMBOL_OF_RULES_8 = re.compile(r"[A-Z0-9._-]{1,16}")
_CURRENCY_OF_RULES_8 = re.compile(r"[A-Z0-9]{3,8}")
MIC_PATTERN = re.compile(r"[A-Z0-9]{4}")
BAND_MAX_BP = 100_000
MULTIPLIER_MAX = 1_000_000
TICK_BANDS_MAX = 32
COUPON_MAX_PPM = 1_000_000


def is_currency(code: str, rules_version: int) -> bool:
    """Whether `code` can name a currency or coin."""
    pattern = CURRENCY_PATTERN if rules_version >= RULES_9 else _CURRENCY_OF_RULES_8
    return bool(pattern.fullmatch(code))


def default_max_qty(*, is_crypto: bool, qty_decimals: int, rules_version: int) -> int:
    """The `max_order_qty` of a listing that names none: 2**40 of 1e-8 is only 10,995 coins."""
    is_large = (is_crypto or qty_decimals > 0) and rules_version >= RULES_9
    return LARGE_QTY_MAX if is_large else QTY_MAX


class TickBand(msgspec.Struct, frozen=True, gc=False):
    """A row of a tick size table: from `from_price` up, prices are multiples of `tick_size`."""

    from_price: int
    tick_size: int


class OptionTerms(msgspec.Struct, frozen=True, gc=False):
    """An option on another instrument; the strike is in the option's own price units."""

    underlying_id: int = 0
    strike_price: int = 0
    option_type: int = 0
    style: int = 0


class BondTerms(msgspec.Struct, frozen=True, gc=False):
    """A bond, quoted clean in percent of `face_value` (whole currency units)."""

    face_value: int = 0
    coupon_ppm: int = 0
    coupons_per_year: int = 0
    day_count: int = 0
    issue_ts_ns: int = 0


NO_OPTION = OptionTerms()
NO_BOND = BondTerms()


class Instrument(msgspec.Struct, frozen=True, gc=False):
    """The reference data of a tradable instrument: symbol, asset class, tick, lot and limits.

    Attributes:
        instrument_id: given by the engine from a counter, from 1; 0 before creation.
        tick_size: smallest price step, 1e-9 quote units, >= 1.
        lot_size: smallest quantity step, base units, >= 1.
        qty_decimals: one base unit is 10**-qty_decimals of what is shown (0 for shares, 8 for BTC).
        min_order_qty, max_order_qty: base units, inclusive.
        max_order_notional: price * qty * multiplier at most, 1e-9 quote x base units; 0 = none.
        reference_price: previous close, 1e-9 quote units; 0 = none.
        static_band_bp: limit prices further than this many basis points from the reference price
            are rejected (R7.1); 0 = no band.
        contract_multiplier: quote units of value per price unit and whole unit of quantity.
        stp_default: mode of orders that name none (R5).
        base_asset: makes it a spot pair, whose trades move a balance instead of a position (R13).
        haircut_bp: by which a pair's asset is discounted as collateral.
        price_decimals, price_offset: its `PriceScale`, which all its prices are in.
        min_order_notional: cash units; 0 = none.
        tick_table: coarser ticks at higher prices.
        expiry_ts_ns: when trading ends, also a bond's maturity; 0 = never.
        converted_at_trade_id: set by the engine: trades up to this one moved positions.
    """

    instrument_id: int
    symbol: str
    asset_class: int
    currency: str
    mic: str
    tick_size: int
    lot_size: int
    qty_decimals: int
    min_order_qty: int
    max_order_qty: int
    max_order_notional: int
    reference_price: int
    static_band_bp: int
    contract_multiplier: int
    stp_default: int
    status: int = InstrumentStatus.ACTIVE
    base_asset: str = ""
    haircut_bp: int = 0
    price_decimals: int = PRICE_DECIMALS
    price_offset: int = 0
    min_order_notional: int = 0
    allocation: int = 0
    short_sale_rule: int = 0
    isin: str = ""
    expiry_ts_ns: int = 0
    option: OptionTerms = NO_OPTION
    bond: BondTerms = NO_BOND
    tick_table: tuple[TickBand, ...] = ()
    converted_at_trade_id: int = 0

    @property
    def cash_scale(self) -> int:
        """Cash units per price unit and base unit."""
        return cash_scale(self.qty_decimals, self.contract_multiplier, self.price_decimals)

    @property
    def base_scale(self) -> int:
        """Cash units of a pair's base asset per base unit."""
        return int(10 ** (CASH_DECIMALS - self.qty_decimals))

    @property
    def is_scaled(self) -> bool:
        """Whether its prices are anything but plain units of 1e-9."""
        return self.price_decimals != PRICE_DECIMALS or self.price_offset != 0

    @property
    def qty_ceiling(self) -> int:
        """The largest well-formed quantity."""
        return max(self.max_order_qty, QTY_MAX)

    def traded_value(self, price: int, qty: int) -> int:
        """What fees are charged on, cash units: the displayed price counts, without its sign."""
        return abs(price - self.price_offset) * qty * self.cash_scale

    def tick_at(self, price: int) -> int:
        """The tick size at a price."""
        for band in reversed(self.tick_table):
            if price >= band.from_price:
                return band.tick_size
        return self.tick_size

    def on_tick_table(self, price: int, side: int) -> int:
        """A computed price, rounded to the tick table if there is one: a buy down, a sell up."""
        tick = self.tick_at(price) if self.tick_table else 1
        return price // tick * tick if side == Side.BUY else -(-price // tick) * tick

    def band(self) -> Band:
        """The static band (R7.1): the limit prices that are allowed."""
        return band_around(self.reference_price, self.static_band_bp)

    def fault(self, rules_version: int = RULES_9) -> str:
        """Name of the first field that is out of range, or "" (ladder order = field order)."""
        is_wide = rules_version >= RULES_9
        symbols = SYMBOL_PATTERN if is_wide else _SYMBOL_OF_RULES_8
        is_too_new = "&" in self.symbol and rules_version < RULES_10
        qty_max = LARGE_QTY_MAX if is_wide else QTY_MAX
        checks = (
            ("symbol", bool(symbols.fullmatch(self.symbol)) and not is_too_new),
            ("asset_class", is_number_of(AssetClass, self.asset_class)),
            ("currency", is_currency(self.currency, rules_version)),
            ("mic", bool(MIC_PATTERN.fullmatch(self.mic))),
            ("tick_size", 1 <= self.tick_size <= PRICE_MAX),
            ("lot_size", 1 <= self.lot_size <= qty_max),
            ("qty_decimals", 0 <= self.qty_decimals <= QTY_DECIMALS_MAX),
            ("max_order_qty", 1 <= self.max_order_qty <= qty_max),
            ("min_order_qty", 1 <= self.min_order_qty <= self.max_order_qty),
            ("max_order_notional", 0 <= self.max_order_notional <= NOTIONAL_MAX),
            ("reference_price", self._reference_price_is_valid()),
            ("static_band_bp", 0 <= self.static_band_bp <= BAND_MAX_BP),
            ("contract_multiplier", 1 <= self.contract_multiplier <= MULTIPLIER_MAX),
            ("stp_default", is_number_of(StpMode, self.stp_default)),
            ("status", self.status in {InstrumentStatus.ACTIVE, InstrumentStatus.RETIRED}),
        )
        return next((name for name, valid in checks if not valid), "") or self._extension_fault()

    def _extension_fault(self) -> str:
        is_future = self.asset_class == AssetClass.FUTURE
        is_spot = self.asset_class in {AssetClass.EQUITY, AssetClass.CRYPTO}
        is_pair = (
            is_spot
            and self.contract_multiplier == 1
            and self.base_asset != self.currency
            and is_currency(self.base_asset, RULES_9)
        )
        offset, rule = self.price_offset, self.short_sale_rule
        checks = (
            ("base_asset", not self.base_asset or is_pair),
            ("haircut_bp", self.haircut_bp <= (BASIS_POINTS if self.base_asset else 0)),
            (
                "price_decimals",
                self.price_decimals + self.qty_decimals <= CASH_DECIMALS
                and self.cash_scale <= CASH_SCALE,
            ),
            (
                "price_offset",
                0 <= offset <= (PRICE_MAX if is_future else 0) and not offset % self.tick_size,
            ),
            ("min_order_notional", self.min_order_notional <= NOTIONAL_MAX),
            ("allocation", not self.allocation or is_number_of(Allocation, self.allocation)),
            ("short_sale_rule", not rule or is_number_of(ShortSaleRule, rule)),
            ("isin", not self.isin or is_isin(self.isin)),
            ("expiry_ts_ns", self.expiry_ts_ns <= (0 if is_spot else TIMESTAMP_MAX_NS)),
            ("option", self.option == NO_OPTION or self._option_is_valid()),
            ("bond", self.bond == NO_BOND or self._bond_is_valid()),
            ("tick_table", self._tick_table_is_valid()),
        )
        return next((name for name, valid in checks if not valid), "")

    def _option_is_valid(self) -> bool:
        option = self.option
        return (
            self.asset_class == AssetClass.OPTION
            and self.expiry_ts_ns > 0
            and option.underlying_id > 0
            and 1 <= option.strike_price <= PRICE_MAX
            and is_number_of(OptionType, option.option_type)
            and is_number_of(ExerciseStyle, option.style)
        )

    def _bond_is_valid(self) -> bool:
        bond = self.bond
        return (
            self.asset_class == AssetClass.BOND
            and bond.issue_ts_ns < self.expiry_ts_ns
            and bond.face_value == 100 * self.contract_multiplier
            and bond.coupons_per_year in {0, 1, 2, 4, 12}
            and bond.coupon_ppm <= (COUPON_MAX_PPM if bond.coupons_per_year else 0)
            and is_number_of(DayCount, bond.day_count)
        )

    def _tick_table_is_valid(self) -> bool:
        bands = (TickBand(0, self.tick_size), *self.tick_table)
        return len(self.tick_table) <= TICK_BANDS_MAX and all(
            below.from_price < band.from_price <= PRICE_MAX
            and band.tick_size > below.tick_size
            and not (band.tick_size % self.tick_size or self.price_offset % band.tick_size)
            and not (band.from_price % band.tick_size or band.from_price % below.tick_size)
            for below, band in itertools.pairwise(bands)
        )

    def _reference_price_is_valid(self) -> bool:
        # A tick size of 0 is its own fault, named before this one; it must not divide.
        on_tick = self.tick_size < 1 or self.reference_price % self.tick_size == 0
        return 0 <= self.reference_price <= PRICE_MAX and on_tick


INSTRUMENT_FIELDS = Instrument.__struct_fields__[:-1]
"""The fields that a mask can name."""
BASIC_FIELDS = (1 << INSTRUMENT_FIELDS.index("base_asset")) - 1
"""The mask of the fields that rules version 8 has."""
ALL_FIELDS = (1 << len(INSTRUMENT_FIELDS)) - 1
"""The mask of every field: bit n is the n-th field of `Instrument`."""


def mask_of(names: Iterable[str]) -> int:
    """The mask of some fields of an instrument; ValueError for a name that is none."""
    mask = 0
    for name in names:
        mask |= 1 << INSTRUMENT_FIELDS.index(name)
    return mask


def masked(former: Instrument, changed: Instrument, mask: int) -> Instrument:
    """`former` with the fields of the mask as in `changed`; the id is never taken."""
    taken = {
        name: getattr(changed, name)
        for place, name in enumerate(INSTRUMENT_FIELDS)
        if mask >> place & 1 and name != "instrument_id"
    }
    return msgspec.structs.replace(former, **taken)


class Member(msgspec.Struct, frozen=True, gc=False):
    """A trading firm (FIX party): the owner of sessions, accounts and orders."""

    member_id: int
    name: str
    standing: int = Standing.ACTIVE
    lei: str = ""


class Account(msgspec.Struct, frozen=True, gc=False):
    """A trading account, which holds cash and positions and belongs to exactly one member.

    `independent` 1: it has its own client order ids, self-trade scope and order rate (R10.3).
    `parent_id`: the main account of a sub-account, else 0 (R8.14).
    `reduce_only` 1: it and its sub-accounts can only reduce their positions (R9.6).
    `hedge_mode` 1: it has a long and a short position in each perpetual of this shard (R18.13).
    """

    account_id: int
    member_id: int
    name: str
    standing: int = Standing.ACTIVE
    independent: int = 0
    parent_id: int = 0
    reduce_only: int = 0
    hedge_mode: int = 0
