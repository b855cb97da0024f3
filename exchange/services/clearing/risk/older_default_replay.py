"""Replay a default that a release up to 0.3.0 has logged. New ones run in `defaults`.

A rebuild must give the commands that were sent then, so nothing here may change.
"""

from __future__ import annotations

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.enums import AssetClass
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import apportion
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import HouseAccount, Leg, MemberCollateral
from exchange.services.clearing.risk.margin import run_calls
from exchange.services.clearing.settlement.fails import purchase
from exchange.services.clearing.settlement.netting import defer, settle


def declare(books: ClearingBooks, request: pb.DeclareDefaultRequest) -> Plan:
    """Check a declaration of default."""
    member, successor = map(books.market.member, (request.member, request.successor))
    if member in books.defaulted and books.defaulted[member][0] != "done":
        raise fields.refused(f"{request.member} is already being closed out")
    if successor == member or successor in books.defaulted:
        raise invalid("successor", f"{request.successor} must be a surviving member")

    def apply() -> str:
        books.defaulted.put(member, ("close-out", books.market.accounts_of[successor][0]))
        books.command("suspend", f"default of {request.member}", member=request.member)
        accounts = set(books.market.accounts_of[member])
        for account in sorted({key for key, _ in books.in_perpetuals} & accounts):
            books.command("empty_wallets", f"default of {request.member}", account=account)
        summary = f"{request.member} is in default; {request.successor} takes over its positions"
        if any(account in accounts for account, _ in books.perpetual_costs):
            summary += ", except perpetuals, which stay open on their own margin"
        return summary

    return apply


def advance(books: ClearingBooks) -> None:
    """Take the next step of each default once the engine has applied the last one.

    Trading must have stopped before the close-out, and the close-out's variation margin must be
    known before the loss is.
    """
    for member, (step, successor) in sorted(books.defaulted.items()):
        if step == "close-out" and _is_idle(books):
            _close_out(books, member, successor)
            books.defaulted.put(member, ("waterfall", successor))
        if books.defaulted[member][0] == "waterfall" and _is_idle(books):
            _cover_losses(books, member)
            books.defaulted.put(member, ("done", successor))
            run_calls(books)


def _is_idle(books: ClearingBooks) -> bool:
    return all(effect.error for effect in books.effects.values())


def _close_out(books: ClearingBooks, member: int, successor: int) -> None:
    market, legs = books.market, []
    for one in books.obligations.ordered():
        if one.member == member:
            instrument, qty = market.instruments[one.instrument], one.qty
            settle(books, one, "replaced")
            defer(
                books, instrument, one.date, successor, (qty, -qty * market.unit_value(instrument))
            )
    for account, unit in books.totals(market.accounts_of[member]):
        amount, security = books.free_total(account, unit), market.security(unit)
        if security and security.instrument_id in market.perpetuals:  # not transferable (R18.1)
            continue
        if security:
            sale = purchase(security, {account: -amount, successor: amount}, market.mark(security))
            is_future = security.asset_class == AssetClass.FUTURE
            legs += [leg for leg in sale if leg.unit == unit or not is_future]
        elif unit in market.pairs:
            currency, rate = market.rate(unit, through_money=True)
            for party, bought in ((account, -amount), (successor, amount)):
                legs += [Leg(party, unit, bought), Leg(party, currency, -round(bought * rate))]
    books.post("close-out", market.members[member], legs)


def _cover_losses(books: ClearingBooks, member: int) -> None:
    for account, unit in books.totals(books.market.accounts_of[member]):
        if books.free_total(account, unit) < 0 and not books.market.security(unit):
            _waterfall(books, member, account, unit)


def _waterfall(books: ClearingBooks, member: int, account: int, currency: str) -> None:
    def draw(layer: str, sources: dict[int, int]) -> int:
        amount = min(-books.free_total(account, currency), sum(sources.values()))
        legs = [Leg(key, currency, -share) for key, share in apportion(amount, sources).items()]
        books.post("default", layer, [Leg(account, currency, amount), *legs])
        return amount

    firsts = {key: accounts[0] for key, accounts in books.market.accounts_of.items()}
    own = books.covers.put(
        (member, currency), books.covers.get((member, currency), MemberCollateral())
    )
    funds = {
        key: cover.default_fund
        for (key, unit), cover in books.covers.items()
        if unit == currency and key not in books.defaulted
    }
    draw("defaulter's cash", {firsts[member]: max(books.free_total(firsts[member], currency), 0)})
    own.margin -= draw("defaulter's margin", {HouseAccount.MARGIN: own.margin})
    own.default_fund -= draw("defaulter's fund", {HouseAccount.DEFAULT_FUND: own.default_fund})
    draw("house capital", {HouseAccount.CAPITAL: books.total(HouseAccount.CAPITAL, currency)})
    mutualised = draw("survivors' fund", {HouseAccount.DEFAULT_FUND: sum(funds.values())})
    for key, share in apportion(mutualised, funds).items():
        books.covers.put((key, currency), books.covers[key, currency]).default_fund -= share
    draw("assessment", {firsts[key]: amount for key, amount in funds.items()})
