"""The venues on which price discovery is tested, read by the planner of `exctl apply`."""

from __future__ import annotations

from functools import cache
from typing import NamedTuple
from unittest.mock import Mock

from msgspec.structs import replace

from exchange.client import messages as pb
from exchange.model import command as cmd
from exchange.model.enums import BreakerScope
from exchange.model.market.auction_command import SetTradingRules
from exchange.model.market.instrument import Instrument
from exchange.model.market.matching_rules import SetMatchingRules
from exchange.model.market.trading_rules import TradingRules
from exchange.model.money.margin import SetMarginTerms
from exchange.model.money.perpetual import PerpetualTerms, SetPerpetual
from exchange.model.money.risk_command import SetFeeSchedule
from exchange.model.money.valuation import SetPriceProtection
from exchange.model.store.namespaces import POLICIES
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.venue.editions import NEWEST_EDITION, edition_under
from exchange.model.venue.venue_settings import EDITION
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.rpc.translate.admin import instrument_of
from exchange.rpc.translate.margin import margin_terms_of, matching_rules_of
from exchange.rpc.translate.perpetuals import changed_terms
from exchange.rpc.translate.risk import fee_schedule_of
from exchange.venue.apply import _plan_entries
from exchange.venue.changes import VenuePlan, merged, record_of
from exchange.venue.document import TEMPLATES, LoadedVenueFile, Venue, read_venue
from exchange.venue.instruments import ANY_NAME
from exchange.venue.state import DEFAULT_RULES, LiveSettings

INSTRUMENT, FUND = 1, 1
"""Ids. A seed lists one instrument, and its first account is the insurance fund."""
SHARE = {"symbol": "ABC", "tick_size": "0.01", "reference_price": 100}
BANDS_OF_0_4 = {"static_band_bp": 1000, "rules": {"dynamic_band_bp": 500, "volatility_call": "2m"}}
DAILY_LIMIT = "equity of 0.4.0"
OWN_VENUES = {
    "no settings": Venue(edition=NEWEST_EDITION, instruments=[SHARE]),
    "no edition": Venue(instruments=[SHARE]),
    DAILY_LIMIT: Venue(edition="0.4", instruments=[SHARE | BANDS_OF_0_4]),
}
VENUES = ("equity", "crypto", "public", *OWN_VENUES)


class Setup(NamedTuple):
    """One instrument of a venue, with the commands that configure it."""

    instrument: Instrument
    commands: list
    call_ns: int
    is_protected: bool
    is_perpetual: bool
    has_limit_band: bool


@cache
def setups_of(name, rules):
    """A setup for each instrument of a venue, without its members and their limits."""
    path = TEMPLATES / f"{name}.toml"
    source = LoadedVenueFile(path, OWN_VENUES[name]) if name in OWN_VENUES else read_venue(path)
    state = LiveSettings({}, {}, {}, {}, {}, {}, {}, set(), {}, NEWEST_RULES)
    _plan_entries(VenuePlan(Mock(), state), source, "")
    assert not source.errors, source.errors
    indices = {one for one, row in state.rules.items() if row.breaker_scope == BreakerScope.MARKET}
    traded = [symbol for symbol in state.instruments if symbol not in indices]
    return [_setup(source.venue, state, symbol, rules) for symbol in traded]


def _trading_rules(message):
    levels = {f"breaker_{n}_bp": bp for n, bp in enumerate(message.breaker_levels_bp, 1)}
    return record_of(TradingRules, message, instrument_id=INSTRUMENT, **levels)


def _setup(venue, state, symbol, rules):
    instrument = instrument_of(state.instruments[symbol], ANY_NAME)
    trading = _trading_rules(state.rules.get(symbol, DEFAULT_RULES))
    steps = []
    if venue.edition:
        edition = f'"{edition_under(rules, venue.edition)}"'.encode()
        steps.append((PutRecord, ANY_VERSION, POLICIES, EDITION, edition))
    steps.append((cmd.CreateInstrument, instrument))
    if trading != _trading_rules(DEFAULT_RULES):
        steps.append((SetTradingRules, trading))
    if symbol in state.margins:
        steps.append((SetMarginTerms, (margin_terms_of(state.margins[symbol], ANY_NAME),)))
    if symbol in state.perpetuals:
        terms = changed_terms(PerpetualTerms(INSTRUMENT, FUND, ()), state.perpetuals[symbol])
        steps.append((SetPerpetual, terms))
    if fees := state.fees.get((symbol, 0), state.fees.get(("", 0))):
        steps.append((SetFeeSchedule, fee_schedule_of(fees, ANY_NAME)))
    matching = next((dict(one) for one in venue.matching if one["symbol"] == symbol), {})
    matching.pop("symbol", None)
    width = matching.pop("protection_bp", None)
    if width is not None:
        steps.append((SetPriceProtection, INSTRUMENT, width, 1))
    if matching:
        listed = replace(instrument, instrument_id=INSTRUMENT)
        message = merged(pb.MatchingRules(), matching)
        steps.append((SetMatchingRules, matching_rules_of(message, listed, ANY_NAME)))
    return Setup(
        instrument,
        [kind(*fields, kind.__name__, "operator") for kind, *fields in steps],
        call_ns=trading.volatility_call_ns + trading.random_end_max_ns,
        is_protected=bool(venue.edition if width is None else width),
        is_perpetual=symbol in state.perpetuals,
        has_limit_band=bool(matching.get("limit_band_bp")),
    )
