"""Plan the `[[instruments]]` and `[[fees]]` of a venue file."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from exchange.client import decimal_of, instrument
from exchange.client import messages as pb
from exchange.client.decimals import decimal_places
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import AssetClass, InstrumentStatus, Standing
from exchange.model.market.dark import DarkRules
from exchange.model.market.instrument import Instrument, Member, default_max_qty
from exchange.model.market.trading_rules import BREAKER_LEVELS, TradingRules
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import LARGE_QTY_MAX, QTY_DECIMALS_MAX
from exchange.rpc.translate.admin import instrument_of
from exchange.rpc.translate.risk import fee_schedule_of
from exchange.schedule.dates import parse_date
from exchange.schedule.moments import expiry_on, is_date
from exchange.venue.changes import (
    ApplyStage,
    PlannedChange,
    VenuePlan,
    check,
    existing,
    merged,
    record_of,
    table,
)
from exchange.venue.fields import FieldError, Scale, Values, dump, fill, keys_of, plain, units
from exchange.venue.state import DEFAULT_DARK, DEFAULT_RULES, NEWER_FEES

BLANK = instrument("", "equity", currency="USD", mic="XXXX", tick_size=0)
SCALE_KEYS = ("qty_decimals", "price_decimals", "price_offset")
"""Read first, in this order: the other numbers depend on them."""


class _PlaceholderDirectory(Directory):
    """A directory that knows every name, to range-check a venue file's entry before it has ids."""

    def member_by_name(self, name: str) -> Member:
        return Member(1, name, Standing.ACTIVE)

    def instrument_by_symbol(self, symbol: str) -> Instrument:
        return replace(instrument_of(merged(BLANK, {"symbol": symbol}), self), instrument_id=1)


ANY_NAME = _PlaceholderDirectory()


def plan_instrument(
    changes: VenuePlan, entry: Values, defaults: Values, default_shard: str = ""
) -> None:
    """Create or update an instrument with its rules. Raises FieldError."""
    entry, defaults = dict(entry), dict(defaults)
    rules, dark = (table(defaults, key) | table(entry, key) for key in ("rules", "dark"))
    entry = defaults | entry
    shard = str(entry.pop("shard", "")).strip()
    symbol = str(entry.get("symbol", "")).strip().upper()
    if not symbol:
        raise FieldError({"symbol": "is required"})
    changes.once("symbol", symbol)
    old = changes.state.instruments.get(symbol)
    if changes.listing_values:
        entry = changes.listing_values.edited(
            symbol, old, changes.state.volumes.get(symbol, 0), entry
        )
    volume = entry.pop("average_daily_volume", None)
    new = changes.state.instruments[symbol] = _wanted(old, entry)
    if old is None:
        _complete(new, entry, changes.state.rules_version)
        if new.asset_class == AssetClass.CRYPTO.value and not new.base_asset:
            changes.unpaired.append(symbol)
    if new.HasField("option"):
        known = changes.state.instruments
        underlying = known[existing("option.underlying", new.option.underlying, known)]
        if underlying.currency != new.currency:
            raise FieldError({"currency": f"must be the underlying's, {underlying.currency}"})
    check(lambda: instrument_of(new, ANY_NAME), entry)
    if shard or (default_shard and old is None):
        _plan_shard(changes, symbol, shard or default_shard, is_new=old is None)
    if old is None:
        _create(changes, new, entry)
    else:
        _update(changes, old, new)
    if new.status != InstrumentStatus.RETIRED.value:
        _plan_rules(changes, new, rules, dark)
        if volume is not None:
            _plan_volume(changes, new, volume)


def _plan_shard(changes: VenuePlan, symbol: str, shard: str, *, is_new: bool) -> None:
    directory = changes.client.shard_directory  # loaded by the first call, if there are shards
    if not directory.shards:
        if (
            warning := "this venue has no shards; the key shard is ignored"
        ) not in changes.warnings:
            changes.warnings.append(warning)
    elif is_new:
        changes.shards[symbol] = existing("shard", shard, directory.shards)
    elif (owner := directory.owner(symbol)) != shard:
        changes.warnings.append(f"{symbol} stays on {owner}; see `exctl shard move`")


def _wanted(old: pb.Instrument | None, entry: Values) -> pb.Instrument:
    new = merged(old or BLANK, {})
    if old is None and "lot_size" in entry:
        try:
            lot = decimal_of(units(entry["lot_size"], QTY_DECIMALS_MAX), QTY_DECIMALS_MAX)
        except ValueError as error:
            raise FieldError({"lot_size": str(error)}) from error
        new.qty_decimals = decimal_places(lot)
    if old is None:
        with suppress(ValueError):  # `fill` reports a wrong number under its key
            prices = (str(entry.get(key, 0)) for key in ("tick_size", "reference_price"))
            if not (fitting := PriceScale.fitting(next(prices), next(prices))).is_default:
                new.price_decimals = fitting.decimals
    for key in (key for key in SCALE_KEYS if key in entry):
        fill(new, {key: entry[key]}, Scale.of(new))
        if key.endswith("decimals") and getattr(new, key) > 2 * QTY_DECIMALS_MAX:
            raise FieldError({key: f"{entry[key]} is too many decimals"})
    if old is not None and PriceScale.of(old) != PriceScale.of(new):
        raise FieldError({"price_decimals": "and price_offset cannot change after listing"})
    if old is not None and Scale.of(old) != Scale.of(new):  # keep the displayed values
        entry = dump(old, Scale.of(old)) | entry
    fill(new, entry, Scale.of(new))
    if is_date(day := str(entry.get("expiry_time", ""))):
        expiry = expiry_on(parse_date(day), is_bond=new.asset_class == AssetClass.BOND.value)
        fill(new, {"expiry_time": expiry})
    if PriceScale.of(new).is_default:
        new.ClearField("price_decimals")
    return new


def _complete(new: pb.Instrument, entry: Values, rules_version: int) -> None:
    """Give a new instrument the defaults that depend on its other terms."""
    if "tick_size" not in entry:
        raise FieldError({"tick_size": "is required"})
    if "min_order_qty" not in entry:
        new.min_order_qty = new.lot_size
    if "max_order_qty" not in entry:
        new.max_order_qty = default_max_qty(
            is_crypto=new.asset_class == AssetClass.CRYPTO.value,
            qty_decimals=new.qty_decimals,
            rules_version=rules_version,
        )
        if new.base_asset or new.HasField("price_decimals"):
            new.max_order_qty = LARGE_QTY_MAX
    if "contract_multiplier" not in entry:
        new.contract_multiplier = new.bond.face_value // 100 or 1


def _create(changes: VenuePlan, new: pb.Instrument, entry: Values) -> None:
    """List an instrument. One that the file has as retired is listed first and retired last."""
    is_retired = new.status == InstrumentStatus.RETIRED.value
    listed = merged(new, {"status": "active"}) if is_retired else new
    values = dump(listed, Scale.of(new), only=entry)
    stage = ApplyStage.DEPENDENTS if "option" in values else ApplyStage.CREATE
    del values["symbol"]
    send = partial(changes.client.create_instrument, listed)
    changes.create(stage, "instrument", new.symbol, values, send)
    if is_retired:
        _update(changes, listed, new)


def _update(changes: VenuePlan, old: pb.Instrument, new: pb.Instrument) -> None:
    was, now = (dump(one, Scale.of(one)) for one in (old, new))
    if was == now:
        return
    if old.status == InstrumentStatus.RETIRED.value:
        raise FieldError({"status": f"{old.symbol} is retired and cannot be changed"})
    mask = {
        key: field.name
        for key, (field, _) in keys_of(new.DESCRIPTOR).items()
        if getattr(old, field.name) != getattr(new, field.name)
    }
    before, after = ({key: values.get(key, 0) for key in mask} for values in (was, now))
    stage = ApplyStage.RETIRE if "status" in mask else ApplyStage.CREATE

    async def send() -> None:
        await changes.client.update_instrument(
            new, list(mask.values()), confirm_far_price=changes.confirms_far_prices
        )

    changes.items.append(PlannedChange(stage, "instrument", new.symbol, before, after, send))


def _plan_rules(changes: VenuePlan, listed: pb.Instrument, rules: Values, dark: Values) -> None:
    state, client, symbol, scale = changes.state, changes.client, listed.symbol, Scale.of(listed)
    if rules:
        old = state.rules.get(symbol, DEFAULT_RULES)
        new = state.rules[symbol] = merged(old, rules, scale)
        levels = {f"breaker_{n}_bp": bp for n, bp in enumerate(new.breaker_levels_bp, 1)}
        if len(levels) != BREAKER_LEVELS:
            raise FieldError({"breaker_levels_bp": f"must have {BREAKER_LEVELS} levels"})
        check(lambda: record_of(TradingRules, new, **levels), rules)
        changes.update(
            "rules", symbol, old, new, partial(client.set_trading_rules, symbol, new), scale=scale
        )
    if dark:
        was = state.dark.get(symbol, DEFAULT_DARK)
        now = merged(was, dark, scale)
        check(lambda: record_of(DarkRules, now), dark)
        changes.update(
            "dark", symbol, was, now, partial(client.set_dark_rules, symbol, now), scale=scale
        )


def _plan_volume(changes: VenuePlan, listed: pb.Instrument, value: object) -> None:
    key, old = "average_daily_volume", changes.state.volumes.get(listed.symbol, 0)
    try:
        new = units(value, listed.qty_decimals)
        if not 0 <= new <= LARGE_QTY_MAX:
            raise ValueError(
                f"{value} must be 0 to {decimal_of(LARGE_QTY_MAX, listed.qty_decimals)}"
            )
    except ValueError as error:
        raise FieldError({key: str(error)}) from error
    if new != old:
        before, after = ({key: plain(decimal_of(n, listed.qty_decimals))} for n in (old, new))
        send = partial(changes.client.set_average_daily_volume, listed.symbol, new)
        changes.items.append(
            PlannedChange(ApplyStage.SETTINGS, "volume", listed.symbol, before, after, send)
        )


def plan_fees(changes: VenuePlan, entry: Values) -> None:
    """Set the fees of one instrument, or of all, for a tier. Raises FieldError."""
    given, fees = merged(pb.FeeSchedule(), entry), changes.state.fees
    if "symbol" in entry:
        existing("symbol", given.symbol, changes.state.instruments)
    name = f"{given.symbol or 'all instruments'}, tier {given.tier}"
    changes.once("tier", name)
    old = fees.get((given.symbol, given.tier))
    new = fees[given.symbol, given.tier] = merged(old or fees.get(("", given.tier), given), entry)
    check(lambda: fee_schedule_of(new, ANY_NAME), entry)
    for key in dump(new, only=NEWER_FEES):
        changes.needs_rules_10(key)
    send = partial(changes.client.set_fee_schedule, new)
    if old is None:
        changes.create(ApplyStage.SETTINGS, "fees", name, dump(new), send)
    else:
        changes.update("fees", name, old, new, send)
