"""Counterparty exposure, scenario margin, collateral and margin calls."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from dataclasses import dataclass
from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import CURRENCY_PATTERN, Instrument
from exchange.model.notation.spelling import one_of
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import BP, text
from exchange.services.clearing.assets.options import displayed
from exchange.services.clearing.books.engine_model import EngineModel
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import HouseAccount, Leg, MemberCollateral
from exchange.services.clearing.calendars import end_ns, time_text
from exchange.services.clearing.risk.option_prices import black

SCENARIOS = [(Fraction(third, 3), shift) for third in range(-3, 4) for shift in (0.75, 1.25)]
"""The price move as a share of the scan range, and the factor on volatility."""

_CONTRACTS = frozenset({AssetClass.FUTURE, AssetClass.OPTION})


@dataclass
class MemberExposure:
    """The clearing house's exposure to one member in one currency, and its margin requirement."""

    gross: int = 0
    mark_to_market: int = 0
    scenario_loss: int = 0

    @property
    def requirement(self) -> int:
        """The clearing margin."""
        return max(self.scenario_loss - self.mark_to_market, 0)


def exposures(books: ClearingBooks, only: int = 0) -> dict[tuple[int, str], MemberExposure]:
    """By member and currency. Positions on one underlying offset each other.

    From rules version 10, options and instruments with margin terms follow the engine's rules.
    """
    market = books.market
    found = defaultdict(MemberExposure, {key: MemberExposure() for key in books.covers})
    positions: Counter[tuple[int, int]] = Counter()
    for one in books.obligations.values():
        instrument = market.instruments[one.instrument]
        found[one.member, instrument.currency].mark_to_market += one.amount
        positions[one.member, one.instrument] += one.qty
    for (account, unit), qty in books.settled.items():
        contract = market.security(unit)
        if contract and contract.instrument_id in market.perpetuals:  # the engine holds its margin
            continue
        if account > 0 and contract and contract.asset_class in _CONTRACTS:
            positions[market.accounts[account].member_id, contract.instrument_id] += qty
    if only:
        positions = Counter({key: qty for key, qty in positions.items() if key[0] == only})
    held = {key for _, key in positions}
    arrays = {key: _risk_array(books, market.instruments[key]) for key in held}
    modelled = {key for key in held if books.has_risk_model(market.instruments[key])}
    model = EngineModel(books, modelled)
    groups: defaultdict[tuple[int, int], dict[int, int]] = defaultdict(dict)
    for (member, key), qty in positions.items():
        instrument = market.instruments[key]
        exposure = found[member, instrument.currency]
        value = qty * (model if key in modelled else market).unit_value(instrument)
        exposure.gross += abs(value)
        if instrument.asset_class != AssetClass.FUTURE:
            exposure.mark_to_market += value
        root = model.group(key) if key in modelled else instrument.option.underlying_id or key
        groups[member, root][key] = qty
    for (member, root), group in groups.items():
        if any(key in modelled and model.has_own_margin(key) for key in group):
            loss = model.margin(member, group, _scan_bp(books, market.instruments[root]))
        else:
            gains = ([qty * gain for gain in arrays[key]] for key, qty in group.items())
            loss = -min(0, *map(sum, zip(*gains, strict=True)))
        found[member, market.instruments[root].currency].scenario_loss += loss
    return {key: found[key] for key in sorted(found) if only in {0, key[0]}}


def view(
    books: ClearingBooks, key: tuple[int, str], exposure: MemberExposure
) -> pb.ClearingExposure:
    """An exposure with its cover."""
    (member, currency), cover = key, books.covers.get(key, MemberCollateral())
    requirement = books.rounded(currency, exposure.requirement)
    states = {
        "defaulted": member in books.defaulted,
        "overdue": cover.is_overdue,
        "called": cover.call,
        "uncovered": requirement > cover.margin,
    }
    return pb.ClearingExposure(
        member=books.market.members[member],
        currency=currency,
        gross=text(exposure.gross),
        mark_to_market=text(exposure.mark_to_market),
        scenario_loss=text(books.rounded(currency, exposure.scenario_loss)),
        requirement=text(requirement),
        collateral=text(cover.margin),
        default_fund=text(cover.default_fund),
        call=text(cover.call),
        deadline=time_text(cover.deadline_ns) if cover.call else "",
        status=next((name for name, holds in states.items() if holds), "covered"),
    )


def run_calls(books: ClearingBooks) -> None:
    """Call every shortfall. A call that changes keeps its deadline."""
    if not (books.rules.margin_calls or books.covers):
        return
    for key, exposure in exposures(books).items():
        needed = books.rounded(key[1], exposure.requirement) if books.rules.margin_calls else 0
        _set_call(books, key, needed - books.covers.get(key, MemberCollateral()).margin)


def deadlines(books: ClearingBooks) -> dict[tuple[int, str], int]:
    """When each running call falls overdue."""
    return {key: c.deadline_ns for key, c in books.covers.items() if c.call and not c.is_overdue}


def mark_overdue(books: ClearingBooks, key: tuple[int, str]) -> None:
    """Report a missed deadline. Declaring a default is left to an operator."""
    books.covers.put(key, books.covers[key]).is_overdue = True
    _notify(books, key, "overdue")


def post_collateral(books: ClearingBooks, request: pb.PostCollateralRequest) -> Plan:
    """Check a deposit or return of margin, default fund or house capital."""
    purpose = one_of(request.purpose or "margin", ("margin", "default_fund", "capital"), "purpose")
    currency, amount = request.currency.upper(), fields.number(request.amount, "amount")
    if not CURRENCY_PATTERN.fullmatch(currency):
        raise invalid("currency", f"{currency!r} is not a code such as USD")
    if bool(request.member) == (purpose == "capital"):
        raise invalid("member", "name one for margin and default_fund, and none for capital")
    account: int = HouseAccount.TREASURY
    key = books.market.member(request.member) if request.member else 0, currency
    cover = books.covers.get(key, MemberCollateral())
    most, returnable = amount, books.total(HouseAccount.CAPITAL, currency)
    if request.member:
        account, returnable = books.market.account(request.member), getattr(cover, purpose)
        most = min(books.free_settled(account, currency), books.free_total(account, currency))
        if purpose == "margin" and amount < 0:
            returnable -= books.rounded(
                currency, exposures(books).get(key, MemberExposure()).requirement
            )
    if amount < 0 and (case := books.default_cases.get(key[0])) and not case.is_settled:
        raise fields.refused(f"{request.member} gets no collateral back until its default is paid")
    limit = max(most if amount > 0 else returnable, 0)
    if not 0 < abs(amount) <= limit:
        raise fields.refused(f"cannot move {request.amount} {currency}: {text(limit)} is available")

    def apply() -> str:
        books.post(
            "collateral", purpose, [Leg(account, currency, -amount)], HouseAccount[purpose.upper()]
        )
        if request.member:
            setattr(books.covers.put(key, cover), purpose, getattr(cover, purpose) + amount)
        if purpose == "margin" and cover.call:
            _set_call(books, key, cover.call - amount)
        return f"{'posted' if amount > 0 else 'returned'} {text(abs(amount))} {currency} {purpose}"

    return apply


def _set_call(books: ClearingBooks, key: tuple[int, str], shortfall: int) -> None:
    cover, call = books.covers.get(key, MemberCollateral()), max(shortfall, 0)
    if call == cover.call:
        return
    if not cover.call:
        cover.deadline_ns = books.now_ns + books.rules.call_minutes * 60 * NS_PER_S
    books.covers.put(key, cover).call = call
    _notify(books, key, "called" if call else "met")
    if not call:
        cover.deadline_ns, cover.is_overdue = 0, False


def _notify(books: ClearingBooks, key: tuple[int, str], state: str) -> None:
    (member, currency), cover = key, books.covers[key]
    data = {
        "member": books.market.members[member],
        "amount": text(cover.call),
        "currency": currency,
        "deadline": time_text(cover.deadline_ns),
    }
    books.notify(member, f"clearing_margin.{state}", data)


def _scan_bp(books: ClearingBooks, instrument: Instrument) -> int:
    own = books.rules.of(instrument).scan_range_bp
    return books.rules.scan_range_bp if own is None else own


def _risk_array(books: ClearingBooks, instrument: Instrument) -> list[int]:
    """The gain of one base unit in each scenario."""
    market, rules = books.market, books.rules
    underlying = market.instruments.get(instrument.option.underlying_id, instrument)
    own = rules.of(underlying)
    scan = BP * _scan_bp(books, underlying)
    if underlying is instrument:
        return [round(market.unit_value(instrument) * scan * move) for move, _ in SCENARIOS]
    spot = float(displayed(underlying, market.mark(underlying)))
    days = max((instrument.expiry_ts_ns - end_ns(books.head.date, rules.zone)) // DAY_NS + 1, 0)
    deviation = own.volatility_bp * BP * math.sqrt(days / 365)
    now = black(instrument, spot, deviation)
    changes = (
        black(instrument, spot * (1 + scan * move), deviation * shift) - now
        for move, shift in SCENARIOS
    )
    return [
        round(change * 10**instrument.price_decimals) * instrument.cash_scale for change in changes
    ]
