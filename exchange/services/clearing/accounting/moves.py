"""Moves that staff book: of the venue's own money, and of where money is held."""

from __future__ import annotations

import re
from typing import NamedTuple

from exchange.api.v1 import accounting_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.market.instrument import CURRENCY_PATTERN
from exchange.services.clearing import fields
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import chart
from exchange.services.clearing.books.general_ledger import MOVE
from exchange.services.clearing.books.ledger import Books, Plan
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.views import owner

REASON_BYTES_MAX = 150
_HOUSE = {name: account for account, name in chart.OF_HOUSE.items()}
_EQUITY = {chart.FEES, chart.PAYMENT_FEES, chart.NETWORK_FEES, chart.WRITE_OFFS, chart.OTHER} | {
    name for name in _HOUSE if chart.section(name) == chart.EQUITY
}
_OUTSIDE = {chart.ISSUERS, chart.DEPOSITORY, chart.AWAY, chart.TAX, chart.UNCREDITED, chart.OTHER}
"""What a custodian can receive money for, or pay it out for, other than payments."""


class Side(NamedTuple):
    """`account` is a member's or house account, or 0 if only the general ledger has it."""

    name: str
    account: int
    label: str


class Move(NamedTuple):
    """A request, read."""

    source: Side
    target: Side
    asset: str
    amount: int
    reason: str

    @property
    def is_custody(self) -> bool:
        """Whether it records money that a custodian has received or paid."""
        return any(side.name.startswith(chart.CUSTODY) for side in self[:2])

    def __str__(self) -> str:
        return f"{text(self.amount)} {self.asset} from {self.source.label} to {self.target.label}"


def read(books: Books, request: pb.MoveHouseFundsRequest) -> Move:
    """Check the form of a request. Raises ClientFault."""
    asset, reason = request.asset.strip().upper(), " ".join(request.reason.split())
    if not CURRENCY_PATTERN.fullmatch(asset):
        raise invalid("asset", f"{asset[:40]!r} is not a code such as USD")
    if (amount := fields.number(request.amount, "amount")) <= 0:
        raise invalid("amount", f"{request.amount} must be above 0")
    if not (0 < len(reason.encode()) <= REASON_BYTES_MAX and reason.isprintable()):
        raise invalid("reason", f"give one line of 1 to {REASON_BYTES_MAX} bytes")
    source, target = _side(books, request.source, "source"), _side(books, request.target, "target")
    move = Move(source, target, asset, amount, reason)
    if source == target:
        raise invalid("target", f"{target.label} is also the source")
    for field, side in (("source", source), ("target", target)):
        if move.is_custody and not (side.name in _OUTSIDE or side.name.startswith(chart.CUSTODY)):
            others = ", ".join(sorted(_OUTSIDE))
            why = f"a custodian's other side is another custodian or one of {others}"
            raise invalid(field, f"{side.label} does not fit: {why}")
        if not (move.is_custody or side.account > 0 or side.name in _EQUITY):
            raise invalid(field, f"{side.label} moves only to or from custody:NAME")
    return move


def require_funds(books: Books, move: Move) -> None:
    """Refuse a move that its source cannot pay, or that would hand out customers' money.

    This runs before a request is logged, and never on replay: books that were opened at another
    event must still repeat every move.
    """
    source, target, asset, *_ = move
    balances = books.general.balances
    if source.name == chart.CUSTOMERS:
        raise fields.refused(
            f"{source.label} is a customer's account; use `exctl cash transfer`, "
            "or `exctl ledger own` if it is the venue's"
        )
    if move.is_custody:
        if not any(known == asset for _, known in balances):
            raise invalid("asset", f"the ledger has no {asset}; see `exctl ledger balance-sheet`")
        if source.name.startswith(chart.CUSTODY) and source.name != chart.UNASSIGNED:
            _require(move, -balances.get((source.name, asset), 0), f"{source.label} holds")
        if chart.section(target.name) == chart.LIABILITIES:
            _require(move, balances.get((target.name, asset), 0), f"{target.label} is")
        return
    if source.name == chart.WRITE_OFFS and target.name == chart.CUSTOMERS:
        worth = books.total(target.account, asset)
        worth += books.general.unpaid.get((target.account, asset), 0)
        _require(move, -worth, f"{target.label} owes")
        if target.account in closing.unsecured(books):  # the equity has already borne it
            return
    elif source.account > 0:
        _require(move, books.free_total(source.account, asset), f"{source.label} has")
    else:
        _require(move, balances.get((source.name, asset), 0), f"{source.label} has")
    is_payable = target.name == chart.CUSTOMERS or target.name.startswith(chart.OWN)
    if is_payable and not source.name.startswith(chart.OWN):
        free = sum(
            min(credit, 0) if name.startswith(chart.OWN) else credit
            for (name, unit), credit in closing.now(books).balances.items()
            if unit == asset and chart.section(name) == chart.EQUITY
        )
        _require(move, free, "after costs and bad debt, the venue can spare")


def plan(books: Books, request: pb.MoveHouseFundsRequest) -> Plan:
    """The handler of a logged request."""
    move = read(books, request)
    return lambda: _apply(books, move)


def _require(move: Move, most: int, what: str) -> None:
    if move.amount > most:
        raise fields.refused(f"cannot move {move}: {what} {text(max(most, 0))} {move.asset}")


def _apply(books: Books, move: Move) -> str:
    source, target, asset, amount, reason = move
    general, legs = books.general, []
    change = amount if move.is_custody else -amount  # a custodian's account is an asset
    with general.entry(MOVE, reason):
        for side, credit in ((source, change), (target, -change)):
            leg = Leg(side.account, asset, credit)
            if side.account > 0:
                kind = "deposit" if credit > 0 else "withdrawal"
                books.record(kind, reason, leg, books.market.cost(asset, credit))
                legs.append(leg)
            elif side.account:
                books.record(MOVE, reason, leg)
            else:
                general.post(MOVE, asset, credit, debit=chart.UNASSIGNED, credit=side.name)
            if move.is_custody and side.name == chart.OTHER:
                general.earned.add((chart.OTHER, asset), credit)
    if target.name == chart.CUSTOMERS:
        expense = chart.WRITE_OFFS if source.name == chart.WRITE_OFFS else chart.OTHER
        general.earned.add((expense, asset), -amount)
    books.transfer(f"house move: {reason}", legs, shard=_shard_of(books, target.account, asset))
    return f"moved {move}"


def _shard_of(books: Books, account: int, asset: str) -> int:
    """An insurance fund needs its money where its perpetuals are."""
    market = books.market
    insured = (key for key, fund in books.general.funds.items() if fund == account)
    shards = (
        market.traded_on.get(x, 0) for x in insured if market.instruments[x].currency == asset
    )
    return min(shards, default=0)


def account_named(books: Books, given: str) -> int:
    """MEMBER or MEMBER/ACCOUNT, also with its prefix on the balance sheet. Raises ClientFault."""
    name = given.strip().removeprefix(chart.INSURANCE).removeprefix(chart.OWN)
    return books.market.account(*name.split("/", 1))


def _side(books: Books, given: str, field: str) -> Side:
    name = given.strip().lower()
    if re.fullmatch(rf"{chart.CUSTODY}[a-z0-9_-]{{1,32}}", name):
        return Side(name, 0, name)
    name = re.sub(r"[_ ]", "-", name)
    if ":" not in name and given.strip() not in books.market.members.values():
        name = f"house:{name}" if f"house:{name}" in {*_EQUITY, chart.BAD_DEBT} else name
    name = chart.WRITE_OFFS if name == chart.BAD_DEBT else name
    if name in _EQUITY | _OUTSIDE:
        return Side(name, _HOUSE.get(name, 0), name)
    if ":" in name and not name.startswith((chart.INSURANCE, chart.OWN)):
        known = ", ".join(sorted(_EQUITY | _OUTSIDE))
        raise invalid(
            field, f"{given[:60]!r} must be MEMBER/ACCOUNT, custody:NAME, or one of {known}"
        )
    account = account_named(books, given)
    label = "/".join(owner(books.market, account).values())
    return Side(books.general.name_of(account), account, label)
