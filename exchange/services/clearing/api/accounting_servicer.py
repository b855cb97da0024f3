"""The gRPC AccountingService: house accounts, balance sheet and journal."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from itertools import chain
from typing import Any

from google.protobuf.text_format import MessageToString

from exchange.api.v1 import accounting_service_pb2 as pb
from exchange.ledger.claims import margin_pools
from exchange.model.store.namespaces import CLEARING_REQUESTS, OWN_ACCOUNTS
from exchange.model.venue.findings import some_of
from exchange.rpc.call import Call
from exchange.services.clearing import fields
from exchange.services.clearing.accounting import moves, reports, solvency
from exchange.services.clearing.amounts import text
from exchange.services.clearing.api.listings import window
from exchange.services.clearing.api.servicer import scoped_id
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.shortfalls import withdrawable


class AccountingServicer:
    """The gRPC servicer for the venue's house accounts, balance sheet and journal.

    An answer about today covers all that every shard has acknowledged, or it is an error.
    """

    def __init__(self, keeper: Bookkeeper) -> None:
        self._keeper, self._ctx = keeper, keeper.ctx
        self._moving = asyncio.Lock()

    async def ListHouseAccounts(self, request: pb.ListHouseAccountsRequest, call: Call) -> Any:
        await self._reach(request.date)
        return await self._keeper.look(partial(reports.house_accounts, request=request))

    async def GetBalanceSheet(self, request: pb.GetBalanceSheetRequest, call: Call) -> Any:
        """Today's sheet, or a stored one."""
        report = partial(reports.balance_sheet, request=request)
        if await self._reach(request.date):
            return await self._valued(report, request.asset.strip().upper())
        return await self._keeper.look(report)

    async def ListJournalLines(self, request: pb.ListJournalLinesRequest, call: Call) -> Any:
        """List debits and credits."""
        await self._reach(request.end_date, "end_date")
        return await self._keeper.look(lambda x: reports.journal(x, request, *window(request)))

    async def MoveHouseFunds(self, request: pb.MoveHouseFundsRequest, call: Call) -> Any:
        """A move is logged only if no other was since its check, so no two spend the same money."""
        request.request_id = scoped_id(request, call)
        request.DiscardUnknownFields()
        async with self._moving:
            await self._ctx.home.sync()
            version = self._ctx.records.version(CLEARING_REQUESTS, request.DESCRIPTOR.name)
            await self._reach()
            if not await self._keeper.look(lambda x: x.history.request(request.request_id)):
                await self._checked(request)
            summary = await self._keeper.submit(request, expected_version=version)
        self._audit(request, call)
        return pb.MoveHouseFundsResponse(summary=summary)

    async def SetOwnAccount(self, request: pb.SetOwnAccountRequest, call: Call) -> Any:
        """The funding service reads the same record."""
        await self._reach()
        account, what = await self._keeper.look(partial(_own_change, request))
        await self._ctx.home.sync()
        if not request.remove:
            await self._ctx.put_record(OWN_ACCOUNTS, str(account), b"")
        elif self._ctx.records.version(OWN_ACCOUNTS, str(account)):
            await self._ctx.client.delete_record(OWN_ACCOUNTS, str(account))
        self._audit(request, call)
        return pb.SetOwnAccountResponse(summary=f"the ledger counts {what}")

    async def summarize(self, request: Any) -> str:
        """What the second approver reads. An invalid request is refused at once."""
        await self._reach()
        if isinstance(request, pb.SetOwnAccountRequest):
            return f"Count {(await self._keeper.look(partial(_own_change, request)))[1]}."
        move = await self._checked(request)
        return f"Move {move}. Reason: {move.reason}"

    async def _checked(self, request: pb.MoveHouseFundsRequest) -> moves.HouseMove:
        move = await self._keeper.look(partial(moves.read, request=request))
        await self._valued(partial(moves.require_funds, move=move), move.asset)
        if move.source.account > 0:
            whose = owner(self._keeper.market, move.source.account)
            if move.amount > (free := await withdrawable(self._ctx, whose, move.asset)):
                raise fields.refused(f"cannot move {move}: {text(free)} is withdrawable")
        return move

    async def _reach(self, date: str = "", field: str = "date") -> bool:
        """Bring the books up to a day. Returns whether that day has yet to end."""
        keeper = self._keeper
        await keeper.sync()
        if await keeper.look(lambda books: reports.day_of(books, date, field) < books.head.date):
            return False
        for shard in self._ctx.shards:
            if shard.is_down:
                raise fields.refused(f"today's ledger is incomplete: {shard.outage().message}")
        await keeper.open_ledger()
        return True

    async def _valued(self, work: Callable[..., Any], asset: str) -> Any:
        """Look at the books with `custody` and `pools`. Only engines know each pool's deficit."""
        await self._ctx.home.sync()
        work = partial(work, custody=solvency.read_custody(self._ctx.records, asset))
        if not await self._is_liquidating():
            return await self._keeper.look(partial(work, pools=None))
        async with self._keeper.engines() as engines:
            pools = chain.from_iterable(map(margin_pools, engines.values()))
            return await self._keeper.look(partial(work, pools=pools))

    async def _is_liquidating(self) -> bool:
        if not self._keeper.market.perpetuals:
            return False
        return any(one.liquidating_pools for one in await self._ctx.client.perpetuals())

    def _audit(self, request: Any, call: Call) -> None:
        rpc = request.DESCRIPTOR.name.removesuffix("Request")
        self._ctx.audit("action", call.principal, rpc, MessageToString(request, as_one_line=True))


def _own_change(request: pb.SetOwnAccountRequest, books: ClearingBooks) -> tuple[int, str]:
    market, account = books.market, moves.account_named(books, request.owner)
    name = "/".join(owner(market, account).values())
    if market.accounts[account].independent and not request.remove:
        raise fields.refused(f"{name} is an independent account, so its money is a customer's")
    if request.remove and books.general.name_of(account).startswith(chart_of_accounts.INSURANCE):
        raise fields.refused(f"{name} is the venue's while a perpetual names it as its fund")
    held = [
        f"{market.text(unit, amount)} {market.name(unit)}"
        for (_, unit), amount in books.totals([account]).items()
    ]
    whose = "a customer's" if request.remove else "the venue's own"
    return account, f"{name}, which holds {some_of(held) if held else 'nothing'}, as {whose}"
