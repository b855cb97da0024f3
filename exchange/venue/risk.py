"""Plan the `[[margins]]`, `[[matching]]` and `[[runaway_limits]]` of a venue file."""

from __future__ import annotations

from functools import partial

from exchange.client import messages as pb
from exchange.model.enums import Allocation, AssetClass
from exchange.model.money.valuation import PROTECTION_MAX_BP
from exchange.model.versions.rules_version import RULES_11
from exchange.rpc.translate.admin import instrument_of
from exchange.rpc.translate.margin import margin_terms_of, matching_rules_of, runaway_limits_of
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan, check, existing, merged
from exchange.venue.fields import FieldError, Values, dump
from exchange.venue.instruments import ANY_NAME

_OWN_MARGIN = ("initial_bp", "initial_amount")
_OF_UNDERLYING = ("option_bp", "option_floor_bp", "scan_bp")
_OF_FUTURES = ("spread_group", "spread_initial_amount")
_OF_PRO_RATA = ("top_order", "lead_member", "min_allocation_qty")


def plan_margin(changes: VenuePlan, entry: Values) -> None:
    """Set an instrument's margin terms. Raises FieldError."""
    listed, state = instrument_in(changes, entry, "the margin"), changes.state
    old = state.margins.get(listed.symbol, pb.MarginTerms(symbol=listed.symbol))
    new = state.margins[listed.symbol] = merged(old, entry)
    if new.spread_group:
        existing("spread_group", new.spread_group, state.instruments)
    check(lambda: margin_terms_of(new, ANY_NAME), entry)
    for key in dump(new):
        if listed.HasField("option") and key in _OWN_MARGIN + _OF_UNDERLYING:
            fix = f"an option follows its underlying; set option_bp on {listed.option.underlying}"
            raise FieldError({key: fix})
        if listed.base_asset and key in _OWN_MARGIN:
            raise FieldError({key: "a spot pair has no margin of its own; set its haircut_bp"})
        if listed.asset_class != AssetClass.FUTURE.value and key in _OF_FUTURES:
            raise FieldError({key: f"is for futures, and {listed.symbol} is not one"})
    send = partial(changes.client.set_margin_terms, [new])
    changes.update("margin", listed.symbol, old, new, send)


def plan_matching(changes: VenuePlan, entry: Values) -> None:
    """Set an instrument's matching rules. Raises FieldError."""
    listed = instrument_in(changes, entry, "the matching")
    entry = {key: value for key, value in entry.items() if key != "symbol"}
    if "protection_bp" in entry:
        _plan_protection(changes, listed.symbol, entry.pop("protection_bp"))
    old = changes.state.matching.get(listed.symbol, pb.MatchingRules())
    new = merged(old, entry, others=("symbol", "protection_bp"))
    if new.lead_member:
        existing("lead_member", new.lead_member, changes.state.members)
    check(lambda: matching_rules_of(new, instrument_of(listed, ANY_NAME), ANY_NAME), entry)
    if listed.allocation != Allocation.PRO_RATA.value:
        for key in dump(new, only=_OF_PRO_RATA):
            raise FieldError({key: f'needs allocation = "pro_rata" on {listed.symbol}'})
    send = partial(changes.client.set_matching_rules, listed.symbol, new)
    changes.update("matching", listed.symbol, old, new, send)


def _plan_protection(changes: VenuePlan, symbol: str, given: object) -> None:
    key = "protection_bp"
    changes.needs_rules(RULES_11, key)
    width = merged(pb.Valuation(), {key: given}).protection_bp
    if width > PROTECTION_MAX_BP:
        raise FieldError({key: f"{width} must be 0 to {PROTECTION_MAX_BP}"})
    if symbol in changes.state.perpetuals:
        raise FieldError({key: f"{symbol} is a perpetual; set price_band in its [[perpetuals]]"})
    if width != (former := changes.state.protections.get(symbol, "default")):
        send = partial(changes.client.set_price_protection, symbol, width)
        change = PlannedChange(
            ApplyStage.SETTINGS, "matching", symbol, {key: former}, {key: width}, send
        )
        changes.items.append(change)


def plan_runaway(changes: VenuePlan, entry: Values) -> None:
    """Set the runaway limits of a member or account in one currency. Raises FieldError."""
    state, entry = changes.state, dict(entry)
    changes.needs_rules_10("member")
    member = existing("member", str(entry.pop("member", "")), state.members)
    if account := str(entry.pop("account", "")):
        existing("account", account, [name for owner, name in state.accounts if owner == member])
    currency = merged(pb.RunawayLimits(), entry).currency
    name = f"{member}/{account}".removesuffix("/") + f" {currency}".rstrip()
    changes.once("member", f"the runaway limits of {name}")
    blank = pb.RunawayLimits(member=member, account=account, currency=currency)
    old = state.runaway.get((member, account, currency), blank)
    new = merged(old, entry)
    of_member = merged(new, {})
    of_member.account = ""
    check(lambda: runaway_limits_of(of_member, ANY_NAME), entry)
    if not any(key.startswith("max_") for key in dump(new)):  # the exchange keeps no such set
        new = blank
    changes.update("runaway", name, old, new, partial(changes.client.set_runaway_limits, new))


def instrument_in(changes: VenuePlan, entry: Values, what: str) -> pb.Instrument:
    """The instrument that an entry names, once in its section. Raises FieldError."""
    changes.needs_rules_10("symbol")
    symbol = str(entry.get("symbol", "")).strip().upper()
    if not symbol:
        raise FieldError({"symbol": "is required"})
    changes.once("symbol", f"{what} of {symbol}")
    return changes.state.instruments[existing("symbol", symbol, changes.state.instruments)]
