"""Requests that a running clearing service refuses only because it sets a hold on every shard.

Unsettled proceeds stay on the shard where they arose, also in an outage. Once clearing has seen
them, it holds the same amount of the account's settled cash on the other shard too.
"""

from __future__ import annotations

from decimal import Decimal

from chaos.outages.requests import HOME, holder
from chaos.outages.result import Result
from chaos.outages.schedule import Step
from exchange.client import AsyncClient, new_id
from exchange.rpc.catalogue import request_for
from exchange.services.clearing.books.open_state import HOLD_PREFIX


def debits_without_clearing(disturbed: Result) -> set[int]:
    """The numbers of the steps that took cash from a shard during an outage of clearing."""
    outages = [one for one in disturbed.outages if one.service == "clearing"]
    return {
        number
        for number, answer in disturbed.answers.items()
        if answer.step.verb in {"send", "withdraw"} and not answer.refusal
        if any(one.began <= answer.step.at < one.ended for one in outages)
    }


async def lower_hold(admin: AsyncClient, debit: Step) -> None:
    """Hold only the proceeds of the debit's own shard there, until clearing's next round."""
    whose = holder(debit.args[0])
    source = debit.args[1] if debit.verb == "send" else HOME
    own = Decimal(0)
    for row in await admin.rows(request_for("ListObligations", **whose)):
        if await admin.shard_of(row.symbol) == source:
            own += Decimal(row.net_amount)
    shard = await admin.shard(source)
    (portfolio,) = await shard.portfolios(**whose)
    held = sum(Decimal(row.withdrawal_hold or 0) for row in portfolio.balances)
    if held > (wanted := max(own, Decimal(0))):
        request_id = HOLD_PREFIX + new_id()[-24:]  # otherwise it would last, as a hold by hand
        await shard.set_withdrawal_hold(asset="USD", amount=wanted, request_id=request_id, **whose)
