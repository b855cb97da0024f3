"""Answers that are read from the open books."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.notation.spelling import one_of
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token
from exchange.services.clearing import fields
from exchange.services.clearing.agent import stale_holds
from exchange.services.clearing.amounts import text
from exchange.services.clearing.assets.bonds import accrued_amount
from exchange.services.clearing.assets.corporate_actions import per_unit, withheld
from exchange.services.clearing.books import fenced, valuation_price, views
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Obligation, QueuedCommand
from exchange.services.clearing.books.stored import json_text
from exchange.services.clearing.calendars import settlement_date
from exchange.services.clearing.defaults.withdrawals import customer_notes
from exchange.services.clearing.risk import margin
from exchange.services.clearing.settlement.instructions import instruction
from exchange.services.runtime.peers.parties import Parties

PAGE, PAGE_MAX = 1_000, 10_000
LEGS_SHOWN = 5
_STATUSES = ("open", "closed", "provisional", "instructed", "rejected", "failing")


class QueryScope(NamedTuple):
    """The member and accounts that a clearing query asks for and may see; 0 and None mean all."""

    member: int = 0
    account: int = 0
    accounts: Sequence[int] | None = None


def window(request: Any) -> tuple[int, int]:
    """Where a page starts, and its size."""
    if request.page_size > PAGE_MAX:
        raise invalid("page_size", f"{request.page_size} is above {PAGE_MAX:,}")
    return decode_page_token(request.page_token), request.page_size or PAGE


def page[T](request: Any, rows: Sequence[T]) -> tuple[Sequence[T], str]:
    """A page by position, and the next token."""
    start, size = window(request)
    return rows[start : start + size], encode_page_token(start + size) if start + size < len(
        rows
    ) else ""


def token_after(request: Any, rows: Sequence[Any]) -> str:
    """The next token of a listing that is paged by id."""
    if len(rows) != window(request)[1]:
        return ""
    return encode_page_token(getattr(rows[-1], "number", rows[-1].id))


def _refused(books: ClearingBooks, effect: QueuedCommand) -> str:
    market = books.market
    legs = [
        "/".join(views.owner(market, account).values())
        + f" {market.text(unit, amount)} {market.name(unit)}"
        for account, unit, amount, _ in effect.legs[:LEGS_SHOWN]
    ]
    legs += [f"{more} more"] if (more := len(effect.legs) - LEGS_SHOWN) > 0 else []
    error = effect.error
    if effect.action == "retire":  # the engine's advice is for an operator's own retirement
        symbol = market.instruments[effect.arguments["instrument"]].symbol
        fix = f"state it with `exctl clearing final-price {symbol} PRICE`"
        error = error.replace("state a reference price", fix)
    return f"{effect.reason}: {error}" + (f" ({', '.join(legs)})" if legs else "")


def status(
    books: ClearingBooks, _request: object, _scope: QueryScope, down: str = ""
) -> pb.GetClearingStatusResponse:
    """Totals and house accounts. `down` names the shards that are."""
    waits = valuation_price.waits(books)
    for member, (step, _) in sorted(books.defaulted.items()):
        why = f"the close-out of {books.market.members[member]} waits, as {down}"
        if down and step != "done" and why not in waits:
            waits.append(why)
    busts = sum(len(incident.pending) for incident in books.incidents.values())
    refused = [_refused(books, effect) for effect in books.effects.ordered() if effect.error]
    unpaid = [x for key in sorted(books.default_cases) for x in customer_notes(books, key)]
    house = sorted(item for item in books.settled.items() if item[0][0] < 0)
    return pb.GetClearingStatusResponse(
        business_date=books.head.date,
        last_trade_id=books.head.last_trade_id or books.head.last_trade,
        open_obligations=len(books.obligations),
        fails=sum(one.status == "failing" for one in books.obligations.values()),
        queued_commands=len(fenced.sendable(books)) + len(stale_holds(books)) + busts,
        refused_commands=refused[:PAGE],
        waits=(waits + unpaid)[:PAGE],
        default_debts=[
            pb.DefaultShare(
                defaulter=books.market.members[member],
                layer=claim.layer,
                party=books.market.members.get(payer, ""),
                currency=claim.currency,
                amount=text(amount),
            )
            for member, case in sorted(books.default_cases.items())
            for claim in case.claims
            for payer, amount in claim.amounts.items()
        ],
        house_balances=[views.balance(books.market, key, held, held) for key, held in house],
    )


def rules(books: ClearingBooks, _request: object, scope: QueryScope) -> pb.GetClearingRulesResponse:
    """The rules, without other members' commissions and tax rates."""
    name = books.market.members.get(scope.member)
    visible = {key: terms for key, terms in books.rules.commissions.items() if name in {None, key}}
    rates = books.rules.withholding
    own = {key: rate for key, rate in rates.items() if name in {None, key.partition("/")[0]}}
    return pb.GetClearingRulesResponse(
        rules_json=json_text(replace(books.rules, commissions=visible, withholding=own))
    )


def obligations(
    books: ClearingBooks, request: pb.ListObligationsRequest, scope: QueryScope
) -> pb.ListObligationsResponse:
    """Open or closed obligations."""
    wanted = one_of(request.status or "open", _STATUSES, "status")
    day = fields.day(request.settlement_date, "settlement_date")
    key = books.market.instrument(request.symbol).instrument_id if request.symbol else 0
    after, size = window(request)

    def matches(one: Obligation) -> bool:
        return (
            one.id > after
            and scope.member in {0, one.member}
            and (not scope.account or scope.account in one.parts)
            and key in {0, one.instrument}
            and day in {"", one.date}
            and wanted in {"open", one.shown_status, "rejected" * one.is_rejected}
        )

    if wanted != "closed":
        rows = list(filter(matches, books.obligations.ordered()))[:size]
    elif scope.account:
        raise invalid("account", "closed obligations are kept per member; list the trades")
    else:
        rows = books.history.obligations(
            HistoryFilter(None, day, day, after, size), member=scope.member, instrument=key
        )
    return pb.ListObligationsResponse(
        obligations=[views.obligation(books.market, one, scope.account) for one in rows],
        next_page_token=token_after(request, rows),
    )


def instructions(
    parties: Parties, books: ClearingBooks, request: Any, _scope: QueryScope
) -> pb.ListSettlementInstructionsResponse:
    """What is open at the external depository."""
    if books.rules.depository != "external":
        raise fields.refused("first run `exctl clearing configure depository=external`")
    after, size = window(request)
    rows = [one for one in books.obligations.ordered() if one.is_external and one.id > after][:size]
    return pb.ListSettlementInstructionsResponse(
        instructions=[instruction(books, one, parties) for one in rows],
        next_page_token=token_after(request, rows),
    )


def balances(
    books: ClearingBooks, request: Any, scope: QueryScope
) -> pb.ListSettledBalancesResponse:
    """Settled and trade-date balances."""
    rows, token = page(request, list(books.totals(scope.accounts).items()))
    found = [views.balance(books.market, k, books.settled.get(k, 0), total) for k, total in rows]
    return pb.ListSettledBalancesResponse(balances=found, next_page_token=token)


def exposures(books: ClearingBooks, request: Any, scope: QueryScope) -> pb.ListExposuresResponse:
    """Exposure and margin."""
    rows, token = page(request, list(margin.exposures(books, scope.member).items()))
    return pb.ListExposuresResponse(
        exposures=[margin.view(books, *row) for row in rows], next_page_token=token
    )


def actions(
    books: ClearingBooks, request: Any, _scope: QueryScope
) -> pb.ListCorporateActionsResponse:
    rows, token = page(request, books.actions.ordered())
    return pb.ListCorporateActionsResponse(actions=map(views.action, rows), next_page_token=token)


def entitlements(
    books: ClearingBooks, request: Any, scope: QueryScope
) -> pb.ListEntitlementsResponse:
    """Unpaid cash of corporate actions."""
    owed = [
        (action, account, qty)
        for action in books.actions.ordered()
        for account in scope.accounts or sorted(action.entitled)
        if (qty := action.entitled.get(account))
    ]
    rows, token = page(request, owed)
    response = pb.ListEntitlementsResponse(next_page_token=token)
    listed = {action.id: action for action, _, _ in rows}
    taxes = {key: withheld(books, action) for key, action in listed.items()}
    for action, account, qty in rows:
        share = books.market.instruments[action.instrument]
        response.entitlements.add(
            action_id=action.id,
            symbol=share.symbol,
            qty=text(qty, share.qty_decimals),
            claim_qty=text(action.claims.get(account, 0), share.qty_decimals),
            amount=text(books.rounded(share.currency, qty * per_unit(action, share))),
            currency=share.currency,
            pay_date=action.pay_date,
            withheld=text(taxes[action.id].get(account, 0)),
            **views.owner(books.market, account),
        )
    return response


def accrued(
    books: ClearingBooks, request: pb.GetAccruedInterestRequest, _scope: QueryScope
) -> pb.GetAccruedInterestResponse:
    """A bond's accrued interest."""
    if not request.trade_id:
        bond, day = books.market.instrument(request.symbol), request.settlement_date
    elif trade := books.history.trade(request.trade_id):
        bond, day = books.market.traded(trade), trade.settlement_date
    else:
        raise ClientFault("NOT_FOUND", f"trade {request.trade_id} is not in the books")
    if not bond.bond.face_value:
        raise fields.refused(f"{bond.symbol} has no bond terms")
    day = fields.day(day, "settlement_date") or settlement_date(books.rules, bond, books.head.date)
    exact = accrued_amount(bond, fields.number(request.qty or "1", "qty", bond.qty_decimals), day)
    return pb.GetAccruedInterestResponse(
        settlement_date=day,
        amount=text(books.rounded(bond.currency, exact)),
        currency=bond.currency,
    )
