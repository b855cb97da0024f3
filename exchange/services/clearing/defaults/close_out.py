"""Sell a defaulter's own positions to the successor, and pass on its open obligations."""

from __future__ import annotations

from collections import defaultdict

from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.services.clearing.amounts import unit_of
from exchange.services.clearing.assets import bonds
from exchange.services.clearing.books import fenced
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import HouseAccount, Leg
from exchange.services.clearing.defaults.parties import holdings, house_accounts, reason_of
from exchange.services.clearing.defaults.prices import CloseOutPrices, can_move
from exchange.services.clearing.settlement.fails import purchase
from exchange.services.clearing.settlement.netting import defer, open_in, settle


def close_out(books: ClearingBooks, member: int) -> None:
    """Book the sales. The engine then books the P&L of futures and perpetuals."""
    market, successor = books.market, books.defaulted[member][1]
    own, prices = house_accounts(books, member), CloseOutPrices(books, books.default_cases[member])
    sales: defaultdict[str, list[Leg]] = defaultdict(list)
    perpetuals = {}
    for (account, unit), amount in holdings(books, own).items():
        security, bought = market.security(unit), {account: -amount, successor: amount}
        if security and security.instrument_id in market.perpetuals:
            perpetuals[security.instrument_id] = prices.of(security)
        elif security:
            is_future = security.asset_class == AssetClass.FUTURE
            sale = purchase(security, bought, prices.of(security))
            sales[unit] += [leg for leg in sale if leg.unit == unit or not is_future]
            if interest := accrued(books, security, account):
                paid = {account: interest, successor: -interest}
                sales[unit] += [Leg(key, security.currency, n) for key, n in paid.items()]
        elif unit in market.pairs and not _has_fund(books, unit):
            *_, (last, _) = prices.sale_pairs(unit, abs(amount))
            rate = prices.rate(unit, currency := last.currency, abs(amount))
            for party, qty in bought.items() if rate > 0 else ():
                sales[unit] += [Leg(party, unit, qty), Leg(party, currency, -round(qty * rate))]
    replace_obligations(books, member)
    for unit, legs in sales.items():
        if not (security := market.security(unit)):
            books.post("close-out", market.members[member], legs)
            continue
        with fenced.in_sequence(books, security.instrument_id, *market.delivered(security)):
            books.post("close-out", market.members[member], legs)
        bonds.declare_coupon(books, security)
    if perpetuals or {key for key, _ in books.in_perpetuals}.intersection(own):
        terms = {"accounts": own, "successor": successor, "prices": sorted(perpetuals.items())}
        books.command("hand_over_perpetuals", reason_of(books, member), **terms)


def accrued(books: ClearingBooks, bond: Instrument, account: int) -> int:
    """The interest on a holding. What has yet to settle bears that of its settlement date."""
    if not bond.bond.coupon_ppm:
        return 0
    parts = [(books.settled.get((account, unit_of(bond)), 0), books.head.date)]
    unsettled = (one for one in open_in(books, bond) if account in one.parts)
    parts += [(one.parts[account][0], max(one.date, books.head.date)) for one in unsettled]
    return books.rounded(bond.currency, sum(bonds.accrued_amount(bond, *part) for part in parts))


def has_positions(books: ClearingBooks, member: int) -> bool:
    """Whether anything is left to close out."""
    units = (unit for _, unit in holdings(books, house_accounts(books, member)))
    return any(can_move(books, one) for one in map(books.market.security, units) if one)


def _has_fund(books: ClearingBooks, unit: str) -> bool:
    """A loss stays in an asset in which the waterfall has money."""
    return any(
        books.total(house, unit) for house in (HouseAccount.CAPITAL, HouseAccount.DEFAULT_FUND)
    )


def replace_obligations(books: ClearingBooks, member: int) -> None:
    """A customer's part keeps its amount. The member's goes on at the close-out price."""
    own, successor = set(house_accounts(books, member)), books.defaulted[member][1]
    case = books.default_cases[member]
    prices, moving = CloseOutPrices(books, case), own | books.ported.keys()
    for one in books.obligations.ordered():
        if one.member != member or (case.is_fenced and moving.isdisjoint(one.parts)):
            continue
        instrument, parts = books.market.instruments[one.instrument], sorted(one.parts.items())
        settle(books, one, "replaced")
        if qty := sum(part[0] for account, part in parts if account in own):
            defer(books, instrument, one.date, successor, (qty, -qty * prices.value(instrument)))
        for account, part in parts:
            if account not in own and any(part):
                defer(books, instrument, one.date, books.ported.get(account, account), part)
