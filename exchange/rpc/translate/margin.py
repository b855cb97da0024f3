"""Margin terms, marks, matching rules and runaway limits: messages into model values and back."""

from __future__ import annotations

from exchange.api.v1 import margin_service_pb2 as margin_pb
from exchange.api.v1 import matching_service_pb2 as matching_pb
from exchange.api.v1 import runaway_service_pb2 as runaway_pb
from exchange.engine.risk_views import InstrumentRiskView
from exchange.errors import invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import KillScope
from exchange.model.market.instrument import Instrument
from exchange.model.market.matching_rules import MatchingRules
from exchange.model.market.runaway import RunawayLimits
from exchange.model.money.margin import SCENARIO_FIFTHS, MarginTerms, ScenarioPrice, SuppliedMark
from exchange.model.money.valuation import PriceSource
from exchange.model.notation.decimals import decimal_text, field_units
from exchange.model.notation.price_scale import PriceScale
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.rpc.translate.named import named_account, named_instrument, named_member

_RATES = ("initial_bp", "maintenance_bp", "option_bp", "option_floor_bp", "scan_bp")
_AMOUNTS = (
    "initial_amount",
    "maintenance_amount",
    "spread_initial_amount",
    "spread_maintenance_amount",
)
_RULE_NUMBERS = ("limit_band_bp", "limit_window_ns", "limit_state_ns", "lead_bp")
_RULE_QUANTITIES = ("top_min_qty", "top_max_qty", "min_allocation_qty")
_RUNAWAY_NUMBERS = ("window_ns", "max_executions", "max_rejections", "warning_bp")
_RUNAWAY_AMOUNTS = ("max_loss", "max_notional")


def own_instrument(directory: Directory, symbol: str, field: str = "symbol") -> Instrument:
    """An instrument of this shard. Raises WrongShard or ClientFault."""
    directory.shards.refuse_elsewhere(check.required_name(symbol, field))
    return named_instrument(directory, symbol, field)


def margin_terms_of(row: margin_pb.MarginTerms, directory: Directory) -> MarginTerms:
    """One row of a margin table."""
    instrument = own_instrument(directory, row.symbol, "terms.symbol")
    place, group_id = f"terms[{row.symbol}]", 0
    if row.spread_group:
        field = f"{place}.spread_group"
        if directory.shards.is_elsewhere(row.spread_group):
            raise invalid(field, f"{row.spread_group[:50]!r} is not on the shard of {row.symbol}")
        group_id = named_instrument(directory, row.spread_group, field).instrument_id
    return MarginTerms(
        instrument.instrument_id,
        spread_group_id=group_id,
        **{name: getattr(row, name) for name in _RATES},
        **{name: cash_bound(getattr(row, name), f"{place}.{name}") for name in _AMOUNTS},
    )


def describe_margin_terms(terms: MarginTerms, directory: Directory) -> margin_pb.MarginTerms:
    """One row of a margin table."""
    message = margin_pb.MarginTerms(
        symbol=directory.symbol(terms.instrument_id),
        spread_group=directory.symbol(terms.spread_group_id),
        **{name: getattr(terms, name) for name in _RATES},
    )
    for name in _AMOUNTS:
        setattr(message, name, _amount(getattr(terms, name)))
    return message


def supplied_mark_of(row: margin_pb.Mark, directory: Directory) -> SuppliedMark:
    """The supplied prices of one instrument."""
    instrument = own_instrument(directory, row.symbol, "marks.symbol")
    scale, place = PriceScale.of(instrument), f"marks[{row.symbol}]"

    def units(text: str, name: str, least: int) -> int:
        try:
            price = scale.units(text)
        except ValueError as error:
            raise invalid(f"{place}.{name}", str(error)) from None
        if price < least:
            bound = "above" if least else "at least"
            raise invalid(f"{place}.{name}", f"{text.strip()} must be {bound} {scale.text(0)}")
        return price

    if len(row.scenarios) not in {0, len(SCENARIO_FIFTHS)}:
        problem = f"{len(row.scenarios)} prices given; give {len(SCENARIO_FIFTHS)} or none"
        raise invalid(f"{place}.scenarios", problem)
    return SuppliedMark(
        instrument.instrument_id,
        units(row.mark_price, "mark_price", 1) if row.mark_price else 0,
        units(row.index_price, "index_price", 1) if row.index_price else 0,
        tuple(ScenarioPrice(units(text, "scenarios", 0)) for text in row.scenarios),
    )


def describe_mark(view: InstrumentRiskView, instrument: Instrument) -> margin_pb.Mark:
    """An instrument's mark and supplied prices."""
    supplied, scale = view.supplied.mark, PriceScale.of(instrument)
    message = margin_pb.Mark(
        symbol=instrument.symbol,
        mark_price=_price(supplied.mark_price, scale),
        index_price=_price(supplied.index_price, scale),
        scenarios=[scale.text(one.price) for one in supplied.scenarios],
        current_mark=_price(view.mark, scale),
    )
    if view.supplied.until_ts_ns:
        message.valid_until.FromNanoseconds(view.supplied.until_ts_ns)
    return message


def matching_rules_of(
    given: matching_pb.MatchingRules, instrument: Instrument, directory: Directory
) -> MatchingRules:
    lead = named_member(directory, given.lead_member).member_id if given.lead_member else 0
    if bool(lead) != bool(given.lead_bp):
        missing = "lead_bp" if lead else "lead_member"
        raise invalid(missing, "is missing: give lead_member and lead_bp together")
    return MatchingRules(
        instrument.instrument_id,
        top_order=int(given.top_order),
        lead_member_id=lead,
        **{name: getattr(given, name) for name in _RULE_NUMBERS},
        **{
            name: field_units(getattr(given, name) or None, instrument.qty_decimals, name)
            for name in _RULE_QUANTITIES
        },
    )


def describe_matching(
    view: InstrumentRiskView, instrument: Instrument, directory: Directory
) -> matching_pb.InstrumentMatching:
    """An instrument's matching rules and current bands."""
    rules, band, scale = view.rules, view.band, PriceScale.of(instrument)
    lead = directory.member(rules.lead_member_id)
    message = matching_pb.InstrumentMatching(
        symbol=instrument.symbol,
        rules=matching_pb.MatchingRules(
            top_order=bool(rules.top_order),
            lead_member=lead.name if lead else "",
            **{name: getattr(rules, name) for name in _RULE_NUMBERS},
        ),
        band_reference=_price(band.reference_price, scale),
        limit_down=_price(band.low, scale),
        limit_up=_price(band.high, scale),
    )
    for name in _RULE_QUANTITIES:
        if qty := getattr(rules, name):
            setattr(message.rules, name, decimal_text(qty, instrument.qty_decimals))
    if band.pause_ts_ns:
        message.pause_time.FromNanoseconds(band.pause_ts_ns)
    return message


def describe_valuation(
    view: InstrumentRiskView, instrument: Instrument, lending_price: int = 0
) -> matching_pb.Valuation:
    """An instrument's valuation price and protection."""
    guard, scale = view.valuation, PriceScale.of(instrument)
    lacks_index = view.source == PriceSource.LAPSED and not guard.price  # a perpetual
    message = matching_pb.Valuation(
        symbol=instrument.symbol,
        price=_price(view.mark, scale),
        source=PriceSource(view.source).name.lower() if view.source else "",
        is_stale=bool(guard.is_stale or lacks_index),
        protection_bp=guard.protection_bp,
        is_explicit=bool(guard.is_explicit),
        lowest_sale=_price(view.lowest, scale),
        highest_buy=_price(view.highest, scale),
        withheld_price=_price(guard.withheld_price, scale),
        lending_price=_price(lending_price, scale),
    )
    if view.priced_ns:
        message.price_time.FromNanoseconds(view.priced_ns)
    return message


def runaway_limits_of(given: runaway_pb.RunawayLimits, directory: Directory) -> RunawayLimits:
    scope = KillScope.ACCOUNT if given.account else KillScope.MEMBER
    target_id = named_member(directory, check.required_name(given.member, "member")).member_id
    if given.account:
        target_id = named_account(directory, target_id, given.account).account_id
    return RunawayLimits(
        scope.value,
        target_id,
        currency=check.required_name(given.currency, "currency") if given.currency else "",
        **{name: getattr(given, name) for name in _RUNAWAY_NUMBERS},
        **{name: cash_bound(getattr(given, name), name) for name in _RUNAWAY_AMOUNTS},
    )


def describe_runaway_limits(
    limits: RunawayLimits, directory: Directory
) -> runaway_pb.RunawayLimits:
    member, account = directory.target_names(limits.scope, limits.target_id)
    return runaway_pb.RunawayLimits(
        member=member,
        account=account,
        currency=limits.currency,
        max_loss=_amount(limits.max_loss),
        max_notional=_amount(limits.max_notional),
        **{name: getattr(limits, name) for name in _RUNAWAY_NUMBERS},
    )


def _amount(amount: int) -> str:
    return cash_text(amount) if amount else ""


def _price(units: int, scale: PriceScale) -> str:
    return scale.text(units) if units else ""
