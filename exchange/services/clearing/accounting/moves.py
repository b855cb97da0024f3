"""Moves that staff book: of the venue's own money, and of where money is held."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from exchange.api.v1 import accounting_service_pb2 as pb
from exchange.errors import invalid
from exchange.ledger.claims import PerpetualPoolClaim
from exchange.model.market.instrument import CURRENCY_PATTERN
from exchange.model.money.payments import NAMESAKE
from exchange.services.clearing import fields
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.accounting.solvency import CustodyHoldings
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.general_ledger import MOVE
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.views import owner

REASON_BYTES_MAX = 150
_HOUSE = {name: account for account, name in chart_of_accounts.OF_HOUSE.items()}
_EQUITY = {
    chart_of_accounts.FEES,
    chart_of_accounts.PAYMENT_FEES,
    chart_of_accounts.NETWORK_FEES,
    chart_of_accounts.WRITE_OFFS,
    chart_of_accounts.OTHER,
} | {name for name in _HOUSE if chart_of_accounts.section(name) == chart_of_accounts.EQUITY}
_OUTSIDE = {
    chart_of_accounts.ISSUERS,
    chart_of_accounts.DEPOSITORY,
    chart_of_accounts.AWAY,
    chart_of_accounts.TAX,
    chart_of_accounts.UNCREDITED,
    chart_of_accounts.OTHER,
}
"""What a custodian can receive money for, or pay it out for, other than payments."""


class HouseMoveSide(NamedTuple):
    """The source or target account of a move of the venue's own money.

    `account` is a member's or house account, or 0 if only the general ledger has it.
    """

    name: str
    account: int
    label: str


class HouseMove(NamedTuple):
    """A parsed staff request to move the venue's own money, or to change its custodian."""

    source: HouseMoveSide
    target: HouseMoveSide
    asset: str
    amount: int
    reason: str
    shard: str

    @property
    def is_custody(self) -> bool:
        """Whether it records money that a custodian has received or paid."""
        return any(side.name.startswith(chart_of_accounts.CUSTODY) for side in self[:2])

    def __str__(self) -> str:
        target = f"{self.target.label} on shard {self.shard}" if self.shard else self.target.label
        return f"{text(self.amount)} {self.asset} from {self.source.label} to {target}"


def read(books: ClearingBooks, request: pb.MoveHouseFundsRequest) -> HouseMove:
    """Check the form of a request. Raises ClientFault."""
    asset, reason = request.asset.strip().upper(), " ".join(request.reason.split())
    if not CURRENCY_PATTERN.fullmatch(asset):
        raise invalid("asset", f"{asset[:40]!r} is not a code such as USD")
    if (amount := fields.number(request.amount, "amount")) <= 0:
        raise invalid("amount", f"{request.amount} must be above 0")
    if not (0 < len(reason.encode()) <= REASON_BYTES_MAX and reason.isprintable()):
        raise invalid("reason", f"give one line of 1 to {REASON_BYTES_MAX} bytes")
    source, target = _side(books, request.source, "source"), _side(books, request.target, "target")
    move = HouseMove(source, target, asset, amount, reason, request.to_shard)
    if source[:2] == target[:2]:
        raise invalid("target", f"{target.label} is also the source")
    for field, side in (("source", source), ("target", target)):
        if move.is_custody and not (
            side.name in _OUTSIDE or side.name.startswith(chart_of_accounts.CUSTODY)
        ):
            others = ", ".join(sorted(_OUTSIDE))
            why = f"a custodian's other side is another custodian or one of {others}"
            raise invalid(field, f"{side.label} does not fit: {why}")
        if not (move.is_custody or side.account > 0 or side.name in _EQUITY):
            raise invalid(field, f"{side.label} moves only to or from custody:NAME")
    return move


def require_funds(
    books: ClearingBooks,
    move: HouseMove,
    custody: CustodyHoldings,
    pools: Iterable[PerpetualPoolClaim] | None,
) -> None:
    """Refuse a move that its source cannot pay, or that would hand out customers' money.

    This runs before a request is logged, and never on replay: books that were opened at another
    event must still repeat every move.
    """
    source, target, asset, *_ = move
    balances = books.general.balances
    _require_shard(books, move)
    if source.name == chart_of_accounts.CUSTOMERS:
        raise fields.refused(
            f"{source.label} is a customer's account; use `exctl cash transfer`, "
            "or `exctl ledger own` if it is the venue's"
        )
    if move.is_custody:
        if not any(known == asset for _, known in balances):
            raise invalid("asset", f"the ledger has no {asset}; see `exctl ledger balance-sheet`")
        if (
            source.name.startswith(chart_of_accounts.CUSTODY)
            and source.name != chart_of_accounts.UNASSIGNED
        ):
            _require(move, -balances.get((source.name, asset), 0), f"{source.label} holds")
        if chart_of_accounts.section(target.name) == chart_of_accounts.LIABILITIES:
            _require(move, balances.get((target.name, asset), 0), f"{target.label} is")
        return
    if source.name == chart_of_accounts.WRITE_OFFS and target.name == chart_of_accounts.CUSTOMERS:
        worth = books.total(target.account, asset)
        worth += books.general.unpaid.get((target.account, asset), 0)
        _require(move, -worth, f"{target.label} owes")
        if target.account in closing.unsecured(books):  # the equity has already borne it
            return
    elif source.account > 0:
        _require(move, books.free_total(source.account, asset), f"{source.label} has")
    else:
        _require(move, balances.get((source.name, asset), 0), f"{source.label} has")
    is_from_own = source.name.startswith(chart_of_accounts.OWN)
    if target.name == chart_of_accounts.CUSTOMERS or (
        target.name.startswith(chart_of_accounts.OWN) and not is_from_own
    ):
        free = sum(
            min(credit, 0) if name.startswith(chart_of_accounts.OWN) and not is_from_own else credit
            for (name, unit), credit in closing.now(books, pools).balances.items()
            if unit == asset and chart_of_accounts.section(name) == chart_of_accounts.EQUITY
        )
        counted = (
            (chart_of_accounts.INSURANCE, chart_of_accounts.OWN)
            if is_from_own
            else chart_of_accounts.INSURANCE
        )
        free -= sum(
            amount
            for (account, unit), amount in books.general.unpaid.items()
            if unit == asset and books.general.name_of(account).startswith(counted)
        )
        _require(
            move,
            custody.spare(books, asset, free),
            "after losses and what no custodian holds, the venue can spare",
        )


def plan(books: ClearingBooks, request: pb.MoveHouseFundsRequest) -> Plan:
    """The handler of a logged request."""
    move = read(books, request)
    return lambda: _apply(books, move)


def _require(move: HouseMove, most: int, what: str) -> None:
    if move.amount > most:
        raise fields.refused(f"cannot move {move}: {what} {text(max(most, 0))} {move.asset}")


def _apply(books: ClearingBooks, move: HouseMove) -> str:
    source, target, asset, amount, reason, shard = move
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
                general.post(
                    MOVE, asset, credit, debit=chart_of_accounts.UNASSIGNED, credit=side.name
                )
            if move.is_custody and side.name == chart_of_accounts.OTHER:
                general.earned.add((chart_of_accounts.OTHER, asset), credit)
                general.losses.add(((target if side is source else source).name, asset), -credit)
    if target.name == chart_of_accounts.CUSTOMERS:
        expense = (
            chart_of_accounts.WRITE_OFFS
            if source.name == chart_of_accounts.WRITE_OFFS
            else chart_of_accounts.OTHER
        )
        general.earned.add((expense, asset), -amount)
    number = books.shards.get(shard, min(_insured_shards(books, move), default=0))
    books.transfer(f"house move: {reason}", legs, shard=number)
    return f"moved {move}"


def _insured_shards(books: ClearingBooks, move: HouseMove) -> set[int]:
    """An insurance fund needs its money where its perpetuals are."""
    return {
        books.shard_of(key)
        for key, fund in books.general.funds.items()
        if fund == move.target.account and books.market.instruments[key].currency == move.asset
    }


def _require_shard(books: ClearingBooks, move: HouseMove) -> None:
    if move.shard and move.shard not in books.shards:
        raise invalid("to_shard", f"there is no shard {move.shard[:40]!r}; see `exctl shard list`")
    if not move.shard and len(insured := _insured_shards(books, move)) > 1:
        names = " and ".join(name for name, number in books.shards.items() if number in insured)
        raise invalid("to_shard", f"{move.target.label} has funds on {names}; name one (--shard)")


def account_named(books: ClearingBooks, given: str) -> int:
    """MEMBER or MEMBER/ACCOUNT, also with its prefix on the balance sheet. Raises ClientFault."""
    name = (
        given.strip().removeprefix(chart_of_accounts.INSURANCE).removeprefix(chart_of_accounts.OWN)
    )
    return books.market.account(*name.split("/", 1))


def _side(books: ClearingBooks, given: str, field: str) -> HouseMoveSide:
    name = given.strip().lower()
    if (
        re.fullmatch(rf"{chart_of_accounts.CUSTODY}[a-z0-9_-]{{1,32}}", name)
        or name == chart_of_accounts.CUSTODY + NAMESAKE
    ):
        is_known = any(known == name for known, _ in books.general.balances)
        is_empty = field == "target" and not is_known
        return HouseMoveSide(name, 0, f"{name} (which has nothing so far)" if is_empty else name)
    name = re.sub(r"[_ ]", "-", name)
    if ":" not in name and given.strip() not in books.market.members.values():
        name = (
            f"house:{name}" if f"house:{name}" in {*_EQUITY, chart_of_accounts.BAD_DEBT} else name
        )
    name = chart_of_accounts.WRITE_OFFS if name == chart_of_accounts.BAD_DEBT else name
    if name in _EQUITY | _OUTSIDE:
        return HouseMoveSide(name, _HOUSE.get(name, 0), name)
    if ":" in name and not name.startswith((chart_of_accounts.INSURANCE, chart_of_accounts.OWN)):
        known = ", ".join(sorted(_EQUITY | _OUTSIDE))
        raise invalid(
            field, f"{given[:60]!r} must be MEMBER/ACCOUNT, custody:NAME, or one of {known}"
        )
    account = account_named(books, given)
    label = "/".join(owner(books.market, account).values())
    return HouseMoveSide(books.general.name_of(account), account, label)
