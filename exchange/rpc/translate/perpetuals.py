"""Perpetual futures: messages into model values and back."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from exchange.api.v1 import perpetual_service_pb2 as pb
from exchange.engine.perpetual_views import PerpetualPositionView, PerpetualView, WalletView
from exchange.errors import invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import KillScope, PositionSide
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import (
    LEVERAGE_MAX,
    RATE_DECIMALS,
    RATE_MAX,
    RATE_SCALE,
    TIERS_MAX,
    MarginTier,
    PerpetualTerms,
)
from exchange.model.notation.decimals import decimal_text, field_units
from exchange.model.notation.price_scale import PriceScale, shown_price
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.rpc.translate.named import named_account, named_member

_LOWEST_RATES = {
    "interest_rate": -RATE_MAX,
    "interest_clamp": 0,
    "funding_cap": 0,
    "basis_cap": 0,
    "price_band": 1,
    "liquidation_fee": 0,
}
_DURATIONS = ("funding_interval_ns", "basis_window_ns", "premium_period_ns", "backstop_ns")
AMOUNTS = ("impact_notional", "open_interest_cap", "fund_budget")
_MARGINS = ("unrealised", "isolated_margin", "initial_margin", "order_margin", "maintenance_margin")


def rate_text(rate: int) -> str:
    """A rate as a fraction."""
    return decimal_text(rate, RATE_DECIMALS)


def fund_of(given: pb.PerpetualTerms, present: int, directory: Directory) -> int:
    """The id of the insurance fund's account, which is `present` unless the message names one."""
    if given.insurance_member:
        member = named_member(directory, given.insurance_member)
        return named_account(directory, member.member_id, given.insurance_account).account_id
    if given.insurance_account or not present:
        raise invalid("insurance_member", "is required: the owner of the insurance fund's account")
    return present


def changed_terms(terms: PerpetualTerms, given: pb.PerpetualTerms) -> PerpetualTerms:
    """The terms with the numbers that a message sets. Raises ClientFault for one out of range."""
    values: dict[str, Any] = {
        name: _rate(getattr(given, name), name, lowest)
        for name, lowest in _LOWEST_RATES.items()
        if getattr(given, name)
    }
    for name in _DURATIONS:
        length = values[name] = getattr(given, name) or getattr(terms, name)
        if not NS_PER_S <= length <= DAY_NS:
            raise invalid(name, f"{decimal_text(length, 9)}s must be 1 second to 24 hours")
    values |= {name: cash_bound(text, name) for name in AMOUNTS if (text := getattr(given, name))}
    tiers = tuple(_tiers(given.tiers)) if given.tiers or not terms.tiers else terms.tiers
    leverage, most = given.default_leverage or terms.default_leverage, tiers[0].max_leverage
    if leverage > most:
        raise invalid("default_leverage", f"{leverage} must be at most the first tier's {most}")
    return replace(terms, tiers=tiers, default_leverage=leverage, **values)


def _rate(text: str, field: str, lowest: int) -> int:
    rate = field_units(text or None, RATE_DECIMALS, field)
    if not lowest <= rate <= RATE_MAX:
        bounds = f"{rate_text(lowest)} to {rate_text(RATE_MAX)}"
        raise invalid(field, f"{rate_text(rate)} must be a fraction from {bounds}; 0.01 is 1 %")
    return rate


def _tiers(rows: Sequence[pb.MarginTier]) -> Iterator[MarginTier]:
    if not 1 <= len(rows) <= TIERS_MAX:
        raise invalid("tiers", f"{len(rows)} given; a perpetual has 1 to {TIERS_MAX}")
    below = MarginTier(0, LEVERAGE_MAX, 1)
    for number, row in enumerate(rows):
        at, leverage = f"tiers[{number}]", row.max_leverage
        cap = cash_bound(row.notional_cap, f"{at}.notional_cap")
        if cap <= below.notional_cap:
            problem = f"{cash_text(cap)} must be above {cash_text(below.notional_cap)}"
            raise invalid(f"{at}.notional_cap", f"{problem}; list the tiers by rising value")
        if not 1 <= leverage <= below.max_leverage:
            raise invalid(f"{at}.max_leverage", f"{leverage} must be 1 to {below.max_leverage}")
        rate = _rate(row.maintenance_rate, f"{at}.maintenance_rate", below.maintenance_rate)
        if rate * leverage >= RATE_SCALE:
            problem = f"{rate_text(rate)} must be below the initial margin of 1/{leverage}"
            raise invalid(f"{at}.maintenance_rate", f"{problem}; lower it or max_leverage")
        below = MarginTier(cap, leverage, rate)
        yield below


def describe_terms(terms: PerpetualTerms, directory: Directory) -> pb.PerpetualTerms:
    member, account = directory.target_names(KillScope.ACCOUNT, terms.insurance_account_id)
    message = describe_numbers(terms)
    message.symbol = directory.symbol(terms.instrument_id)
    message.insurance_member, message.insurance_account = member, account
    return message


def describe_numbers(terms: PerpetualTerms) -> pb.PerpetualTerms:
    """The terms without their names."""
    message = pb.PerpetualTerms(
        **{name: getattr(terms, name) for name in ("default_leverage", *_DURATIONS)},
    )
    for name in _LOWEST_RATES:
        setattr(message, name, rate_text(getattr(terms, name)))
    for name in AMOUNTS:
        setattr(message, name, cash_text(getattr(terms, name)))
    deduction, below = 0, MarginTier(0, 0, 0)
    for tier in terms.tiers:
        deduction += below.notional_cap * (tier.maintenance_rate - below.maintenance_rate)
        message.tiers.add(
            notional_cap=cash_text(tier.notional_cap),
            max_leverage=tier.max_leverage,
            maintenance_rate=rate_text(tier.maintenance_rate),
            maintenance_amount=cash_text(deduction // RATE_SCALE),
        )
        below = tier
    return message


def describe_perpetual(
    view: PerpetualView, listed: Instrument, directory: Directory
) -> pb.Perpetual:
    message = pb.Perpetual(
        symbol=listed.symbol,
        currency=listed.currency,
        terms=describe_terms(view.terms, directory),
        mark_price=shown_price(listed, view.mark),
        index_price=shown_price(listed, view.index_price),
        is_stale=not view.valid_until_ns,
        funding_rate=rate_text(view.funding_rate),
        last_funding_rate=rate_text(view.last_funding_rate),
        open_interest=decimal_text(view.open_interest, listed.qty_decimals),
        insurance_fund=cash_text(view.insurance_fund),
    )
    message.next_funding_time.FromNanoseconds(view.next_funding_ns)
    return message


def position_side_of(given: int, field: str = "position_side") -> int:
    """The `PositionSide` of a request; 0 = none."""
    if given not in {0, *PositionSide}:
        raise invalid(field, f"{given} is not a position side; choose long or short")
    return given


def describe_wallet(view: WalletView, symbols: Sequence[str]) -> pb.PerpetualWallet:
    """A wallet, with the perpetuals that use it."""
    message = pb.PerpetualWallet(currency=view.currency, symbols=symbols)
    for name in ("balance", "available", "transferable", *_MARGINS):
        setattr(message, name, cash_text(getattr(view, name)))
    return message


def describe_position(
    view: PerpetualPositionView,
    terms: PerpetualTerms,
    listed: Instrument,
    pooled: PerpetualPositionView | None = None,
) -> pb.PerpetualPosition:
    """An account in one perpetual. `pooled` is the other side of a cross hedge."""
    scale = listed.cash_scale
    message = pb.PerpetualPosition(
        symbol=listed.symbol,
        currency=listed.currency,
        leverage=view.leverage,
        mode=api_enum(view.mode),
        qty=decimal_text(view.qty, listed.qty_decimals),
        entry_price=PriceScale.of(listed).text(view.entry_price(scale)),
        mark_price=shown_price(listed, view.mark),
        liquidation_price=shown_price(listed, view.liquidation_price(terms, scale, pooled)),
        notional=cash_text(view.qty * view.mark * scale),
        max_notional=cash_text(terms.notional_cap(view.leverage)),
        adl_rank=view.adl_rank,
        adl_count=view.adl_count,
        position_side=api_enum(view.position_side),
    )
    for name in _MARGINS:
        setattr(message, name, cash_text(getattr(view, name)))
    return message
