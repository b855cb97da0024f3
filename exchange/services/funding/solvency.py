"""The test before each payout: equity less unexplained shortfalls must not be negative.

The figures are those of clearing's balance sheet. A deficit is kept in the log, with its release.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import msgspec

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.api.v1.accounting_service_pb2 import GetBalanceSheetRequest
from exchange.client import ClientError
from exchange.model.money.payments import Deficit
from exchange.model.store.namespaces import DEFICITS, SHORTFALLS
from exchange.model.units import NS_PER_S
from exchange.model.venue.findings import some_of
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.services.funding import stops
from exchange.services.funding.accounts import PayoutsWait
from exchange.services.funding.books import Books
from exchange.services.funding.config import SANDBOX
from exchange.services.funding.own_money import has_ledger, leaving_equity
from exchange.services.funding.payment import SENDING, UNKNOWN, Payment

SHEET_S = 8.0
FRESH_NS = NS_PER_S
"""A balance sheet values every account, so payouts that are due together share one."""


class _Reading(NamedTuple):
    """`problem` says why clearing gave no balance sheet."""

    began_ns: int = 0
    ended_ns: int = 0
    problem: str = ""


class Solvency:
    """Decides which assets are stopped. Without `check_solvency`, each shortfall is a stop."""

    def __init__(self, books: Books, is_held: Callable[[str], bool] = lambda _: False) -> None:
        """`is_held` says whether an asset's payouts wait for a check after a start."""
        self._books, self._ctx, self._is_held = books, books.ctx, is_held
        self._readings: dict[str, _Reading] = {}
        self._assessing = asyncio.Lock()

    @property
    def is_on(self) -> bool:
        """Whether the test applies."""
        return self._ctx.config.check_solvency and has_ledger(self._ctx.records)

    async def prepare(self, payment: Payment, since_ns: int) -> None:
        """Assess a payout's asset, unless that has just been done after `since_ns`.

        Call it before `Books.exclusively`, so that other payments do not wait for clearing.
        """
        last = self._readings.get(payment.asset, _Reading())
        is_fresh = last.began_ns >= since_ns and 0 <= time.time_ns() - last.ended_ns < FRESH_NS
        if not is_fresh and payment.custodian != SANDBOX:
            await self.assess(payment.asset)

    def require(self, payment: Payment) -> None:
        """After `prepare`, refuse a payout that fails. The customer reads why, so no figures."""
        asset = payment.asset
        if self.is_on and payment.custodian != SANDBOX:
            last = self._readings.get(asset)
            if not last or last.problem or last.began_ns < payment.updated_ns <= time.time_ns():
                raise PayoutsWait(f"payouts of {asset} wait for the clearing service")
        if self.is_stopped(asset):
            raise PayoutsWait(f"payouts of {asset} wait until the venue has reconciled custody")

    async def assess(self, asset: str) -> None:
        """Bring an asset's deficit up to date. A failure holds its payouts, with an alarm.

        Call it outside `Books.exclusively`, which it takes so as not to write during a release.
        """
        if not self.is_on:
            return
        async with self._assessing:
            began_ns, problem = time.time_ns(), ""
            try:
                async with asyncio.timeout(SHEET_S):
                    cover = await self._cover(asset)
                if cover < 0 or self._ctx.records.version(DEFICITS, asset):
                    await self._books.exclusively(partial(self._record, asset, max(-cover, 0)))
            except ClientError as error:
                problem = error.message
            except TimeoutError:
                problem = f"clearing gave no balance sheet in {SHEET_S:g} s"
            self._readings[asset] = _Reading(began_ns, time.time_ns(), problem)
        self.report()

    async def keep_assessing(self) -> None:
        """Follow the assets in trouble until cancelled, so that new capital ends a stop."""
        records = self._ctx.records
        while True:
            keys = [key for key, _ in (*records.items(DEFICITS), *records.items(SHORTFALLS))]
            assets = {key.partition("/")[0] for key in keys}
            for asset in sorted(assets | self._problems().keys()):
                await self.assess(asset)
            await asyncio.sleep(self._ctx.config.poll_s)

    def is_stopped(self, asset: str) -> bool:
        """Whether payouts are stopped. A shortfall counts until it is known to be covered."""
        last = self._readings.get(asset)
        if (last is None or last.problem) and stops.is_short(self._ctx.records, asset):
            return True
        return any(stop.target == asset for stop in self.asset_stops())

    def asset_stops(self) -> list[pb.PayoutStop]:
        """The stops that staff have not released."""
        find = stops.deficit_stops if self.is_on else stops.asset_stops
        return list(find(self._ctx.records))

    def stop_text(self, key: str) -> str:
        """What the result under ASSET/CUSTODIAN/SOURCE means for payouts."""
        records, asset = self._ctx.records, key.partition("/")[0]
        if not self.is_on:
            return stops.stop_text(records, key)
        short = stops.shortfall(records, key)
        if self.is_stopped(asset):
            remedy = stops.remedy(key, short) if short else "the venue's deficit is covered"
            return f"stopped until {remedy}"
        if short and short.covered_by:
            return f"the shortfall counts until {stops.remedy(key, short)}"
        if short and self._is_held(asset):
            return "payouts wait for the check after the start"
        if records.version(DEFICITS, asset):
            return "released by staff"
        return "payouts go on, since the venue's equity covers it" if short else ""

    def report(self) -> None:
        """Raise or clear the alarms."""
        self._ctx.alarm("shortfall", self._shortfall_alarm())
        problems = self._problems()
        text = (
            f"payouts of {some_of(problems)} wait, since solvency cannot be tested: "
            f"{min(problems.values(), default='')}"
        )
        self._ctx.alarm("solvency", text if problems else "")

    def _shortfall_alarm(self) -> str:
        records, stopped = self._ctx.records, self.asset_stops()
        advice = "Find missing money or book the loss with `exctl ledger move`"
        if stopped:
            found = {key: stops.shortfall(records, key) for key, _ in records.items(SHORTFALLS)}
            remedies = {stops.remedy(k, x) for k, x in found.items() if x and not x.is_accepted}
            until = some_of(sorted(remedies)) if remedies else "new capital covers that"
            return (
                f"{some_of([stop.reason for stop in stopped])}, so payouts are stopped until "
                f"{until}. {advice}. To pay anyway, run `exctl funding release ASSET`"
            )
        shortfalls = stops.asset_stops(records)
        covered = [x for x in shortfalls if not records.version(DEFICITS, x.target)]
        if not covered:
            return ""
        effect = "Payouts go on while the venue's equity covers that"
        if held := {x.target for x in covered if self._is_held(x.target)}:
            effect = f"Payouts of {some_of(held)} wait for the check after the start"
        if covered == stops.unapproved_statements(records):
            advice = "To confirm the statement, run `exctl funding release ASSET`"
        return f"{some_of([x.reason for x in covered])}. {effect}. {advice}"

    def _problems(self) -> dict[str, str]:
        readings = self._readings.items() if self.is_on else ()
        return {asset: last.problem for asset, last in readings if last.problem}

    async def _cover(self, asset: str) -> int:
        """Money booked by hand may be at a custodian, so it counts only along with a shortfall."""
        leaving = await leaving_equity(self._books, asset, [SENDING, UNKNOWN])
        answer = await self._ctx.client.call(GetBalanceSheetRequest(asset=asset))
        is_short = bool(stops.shortfalls_of(self._ctx.records, asset))
        amounts = (sheet.spare if is_short else sheet.equity for sheet in answer.sheets)
        return sum(cash_amount(amount, "equity") for amount in amounts) - leaving

    async def _record(self, asset: str, amount: int) -> None:
        ctx = self._ctx
        old, version = stops.deficit(ctx.records, asset), ctx.records.version(DEFICITS, asset)
        if amount:
            new = (old or Deficit()).changed_to(amount)
            if new != old:
                await ctx.put_record(DEFICITS, asset, msgspec.json.encode(new), version)
        elif old:
            await ctx.home.client.delete_record(DEFICITS, asset)
            await ctx.home.sync()
            await ctx.notice(f"the deficit of {cash_text(old.amount)} {asset} is covered")
