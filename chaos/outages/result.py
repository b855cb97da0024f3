"""What a week ends with, read through the public API."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from typing import NamedTuple

from chaos.outages.requests import holder
from chaos.outages.schedule import Step
from chaos.outages.wealth.facts import Published, Trade
from exchange.client import AsyncClient
from exchange.rpc.catalogue import request_for

SHEET = "the balance sheet"


class Finding(NamedTuple):
    """One violation that the outage search found, with its kind and description."""

    kind: str
    text: str


class Answer(NamedTuple):
    """Whether a request in the outage search was accepted or refused, and when it was retried.

    Attributes:
        step: with the amount that took effect.
        refusal: "" if it was accepted.
        retried_at: when it was answered, if its service went down before the first answer.
        busted: the ids of the trades that it busted.
    """

    step: Step
    refusal: str = ""
    retried_at: datetime | None = None
    is_in_outage: bool = False
    busted: tuple[int, ...] = ()


class Outage(NamedTuple):
    """A period in which a service was down: from the planned failure to its next start."""

    service: str
    began: datetime
    ended: datetime


class ForcedTrade(NamedTuple):
    """A trade of a liquidation, at the time of the step during which it happened."""

    at: datetime
    account: str
    symbol: str
    qty: int
    price: Fraction


@dataclass
class Result:
    """The answers, final balances and findings of one run of the outage search.

    `answers` are by step number, and `balances` by account and unit.
    """

    answers: dict[int, Answer] = field(default_factory=dict)
    balances: dict[tuple[str, str], Decimal] = field(default_factory=dict)
    published: list[Published] = field(default_factory=list)
    forced_trades: list[ForcedTrade] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)
    outages: list[Outage] = field(default_factory=list)
    waits: list[str] = field(default_factory=list)

    def accepted(self, verb: str) -> list[Step]:
        """The steps of a verb that took effect."""
        steps = (answer.step for answer in self.answers.values() if not answer.refusal)
        return [step for step in steps if step.verb == verb]


async def read_balances(admin: AsyncClient, accounts: list[Step]) -> dict[tuple[str, str], Decimal]:
    """Cash, amounts owed and holdings of the members of some `account` steps, over all shards."""
    found = {}
    for member in sorted({holder(step.args[0])["member"] for step in accounts}):
        for portfolio in await admin.portfolios(member):
            who = member if portfolio.account == member else f"{member}/{portfolio.account}"
            for row in portfolio.balances:
                found[who, row.currency] = Decimal(row.cash)
                found[who, f"{row.currency} receivable"] = Decimal(row.receivable or 0)
                found[who, f"{row.currency} payable"] = Decimal(row.payable or 0)
                found[who, f"{row.currency} in perpetuals"] = Decimal(row.in_perpetuals or 0)
            for holding in portfolio.holdings:
                found[who, holding.symbol] = Decimal(holding.qty)
    for sheet in (await admin.call(request_for("GetBalanceSheet", asset="USD"))).sheets:
        for line in sheet.lines:
            key = SHEET, line.name
            found[key] = found.get(key, 0) + Decimal(line.amount)
    return {key: amount for key, amount in found.items() if amount}


def forced_trades(published: list[Published]) -> list[ForcedTrade]:
    """The trades of liquidations."""
    return [
        ForcedTrade(trade.at, party.account, trade.symbol, trade.qty, trade.price)
        for trade in published
        if isinstance(trade, Trade)
        for party, _ in trade.sides
        if party.is_forced
    ]


async def audit_clearing(admin: AsyncClient) -> list[Finding]:
    """Clearing's books must equal the engine, and the engine must have taken all its commands."""
    status = await admin.call(request_for("GetClearingStatus"))
    found = [Finding("refused-command", text) for text in status.refused_commands]
    for row in (await admin.call(request_for("VerifyClearing"))).breaks:
        text = f"{row.item} {row.field}: clearing has {row.ours}, the engine {row.theirs}"
        found.append(Finding("books", text))
    return found
