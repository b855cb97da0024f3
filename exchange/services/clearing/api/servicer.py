"""ClearingService: decide whose data a call is about, and pass it on."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Callable
from functools import partial, partialmethod
from pathlib import Path
from typing import Any

import sqlalchemy as sa
from google.protobuf.text_format import MessageToString

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import UnavailableError
from exchange.errors import ClientFault, OperatorFault, invalid
from exchange.feeds.refdata.brand import brand_of
from exchange.model.notation.spelling import one_of
from exchange.rpc.call import Call
from exchange.services.clearing import due_records, fields
from exchange.services.clearing.accounts import pdf, statements
from exchange.services.clearing.accounts.client_document import (
    Letterhead,
    compose,
    issuer_of,
    legal_name,
)
from exchange.services.clearing.accounts.report import AccountReport
from exchange.services.clearing.api import listings, price_preview
from exchange.services.clearing.api.listings import QueryScope
from exchange.services.clearing.api.merger_check import merger_warning
from exchange.services.clearing.assets import ex_date_holds, expiry
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books import views
from exchange.services.clearing.books.engine_balances import BREAKS_MAX
from exchange.services.clearing.books.history import ClearingHistory, HistoryFilter
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.reconciliation import MemberFile
from exchange.services.clearing.requests import check, fingerprint
from exchange.services.clearing.settlement.iso20022 import read_advices
from exchange.services.clearing.shortfalls import require_at_home
from exchange.services.clearing.succession import fence
from exchange.services.clearing.succession.preview import NO_LOSS, DefaultPreview, outages, preview
from exchange.services.runtime import Permission, allows
from exchange.services.runtime.peers.parties import CCP, DEPOSITORY, VENUE, Parties, load_parties

REPORTS_AT_ONCE = 2
FAULTS_SHOWN = 10

_LACKS_FUNDS = frozenset({"INSUFFICIENT_CASH", "INSUFFICIENT_MARGIN"})
_CHANGE_WHAT_IS_DUE = frozenset(
    {"AdvanceBusinessDate", "AnnounceCorporateAction", "SetClearingRules"}
)


class ClearingServicer:
    """The gRPC servicer of ClearingService: obligations, corporate actions and defaults.

    Every answer reflects all that the primary had acknowledged when the call arrived.
    """

    def __init__(self, keeper: Bookkeeper) -> None:
        self._keeper, self._ctx, self._market = keeper, keeper.ctx, keeper.market
        self._reports = asyncio.Semaphore(REPORTS_AT_ONCE)
        self._typesetting = asyncio.Lock()

    async def _read[T](
        self, answer: Callable[[ClearingBooks, Any, QueryScope], T], request: Any, call: Call
    ) -> T:
        try:
            await self._keeper.sync()
        except UnavailableError:
            if not self._keeper.standstill():  # otherwise they are read as they stand
                raise
        return await self._keeper.look(
            lambda books: answer(books, request, _scope(books, request, call))
        )

    async def _submit(self, request: Any, call: Call, rpc: str = "") -> Any:
        rpc = rpc or request.DESCRIPTOR.name.removesuffix("Request")
        request.request_id = scoped_id(request, call)
        request.DiscardUnknownFields()
        summary = await self._keeper.submit(request)
        self._ctx.audit("action", call.principal, rpc, MessageToString(request, as_one_line=True))
        if rpc in _CHANGE_WHAT_IS_DUE:
            await self._keeper.acted()
        return getattr(pb, f"{rpc}Response")(summary=summary)

    async def GetClearingStatus(self, request: Any, call: Call) -> pb.GetClearingStatusResponse:
        """Totals, and what waits."""
        status = partial(listings.status, down=outages(self._keeper))
        answer = await self._read(status, request, call)
        if standstill := self._keeper.standstill():
            answer.waits.insert(0, standstill.message)
        return answer

    GetClearingRules = partialmethod(_read, listings.rules)
    GetAccruedInterest = partialmethod(_read, listings.accrued)
    ListObligations = partialmethod(_read, listings.obligations)
    ListSettledBalances = partialmethod(_read, listings.balances)
    ListExposures = partialmethod(_read, listings.exposures)
    ListCorporateActions = partialmethod(_read, listings.actions)
    ListEntitlements = partialmethod(_read, listings.entitlements)
    SetClearingRules = RunSettlement = RetryClearingCommands = _submit
    BuyIn = CompensateFail = _submit
    CancelCorporateAction = _submit

    async def SetFinalPrice(self, request: Any, call: Call, rpc: str = "") -> Any:
        """The fence learns what options pay first, in case this service ends right after."""
        key, keeper = scoped_id(request, call), self._keeper

        def payoffs(books: ClearingBooks) -> dict[str, str]:
            stated = {} if books.history.request(key) else expiry.stated_prices(books, request)
            return due_records.payoffs(books, books.final_prices | stated)

        async with keeper.acting:
            await keeper.sync()
            wanted = await keeper.look(payoffs)
            for shard in self._ctx.shards:
                await due_records.raise_payoffs(shard, wanted)
            response = await self._submit(request, call, rpc)
        await keeper.acted()
        return response

    async def AnnounceCorporateAction(
        self, request: pb.AnnounceCorporateActionRequest, call: Call
    ) -> Any:
        """Schedule an action, and say what a merger would leave behind."""
        key = scoped_id(request, call)
        await self._keeper.sync()
        is_retry = await self._keeper.look(lambda books: books.history.request(key))
        warning = "" if is_retry else await merger_warning(self._keeper, request)
        answer = await self._submit(request, call)
        for one in filter(None, (warning, await self._hold_warning(request.action.symbol.upper()))):
            answer.summary += f"; warning: {one}"
        # A retry gets the first warnings from the stored summary, which is all that is kept.
        _, *warnings = answer.summary.split("; warning: ")
        answer.warning = "; ".join(warnings)
        return answer

    async def _hold_warning(self, symbol: str) -> str:
        """Empty once the engine will halt the share on its ex-date, even with clearing down."""
        is_unconfirmed = partial(ex_date_holds.is_unconfirmed, symbol=symbol)
        if await self._keeper.look(is_unconfirmed):
            await self._keeper.acted()  # only once more, to answer within a client's usual timeout
        if not await self._keeper.look(is_unconfirmed):
            return ""
        return (
            f"the engine has not confirmed the ex-date yet. If clearing is down on that day, halt "
            f"{symbol} yourself, or it trades on the old terms"
        )

    async def summarize(self, request: Any) -> str:
        """Refuse an invalid request before it waits for approval, and spell out what ids name."""
        if isinstance(request, pb.SubmitDepositoryMessageRequest):
            read_advices(request.content)
            return ""
        if isinstance(request, pb.DeclareDefaultRequest):
            return (await self._affordable(request)).answer.summary
        await self._keeper.sync()
        if isinstance(request, pb.AnnounceCorporateActionRequest) and (
            warning := await merger_warning(self._keeper, request)
        ):
            terms = request.action
            cash = terms.amount and f" and {terms.amount} in cash"
            return (
                f"Merge {terms.symbol} into {terms.new_symbol} at {terms.ratio}{cash}, "
                f"ex {terms.ex_date}. Warning: {warning}."
            )
        return await self._keeper.look(partial(_summary, request))

    async def PreviewDefault(
        self, request: pb.PreviewDefaultRequest, call: Call
    ) -> pb.PreviewDefaultResponse:
        """Say who would pay what."""
        return (await preview(self._keeper, request.member, _declaration(request))).answer

    async def DeclareDefault(self, request: pb.DeclareDefaultRequest, call: Call) -> Any:
        """Start a default, if the successor can afford it."""
        keeper, declaration = self._keeper, _declaration(request)
        key, notes = scoped_id(request, call), []
        try:
            async with keeper.fencing:
                await keeper.sync()
                if not await keeper.look(lambda books: books.history.request(key)):
                    found = await self._affordable(request)
                    notes = [one for one in found.answer.notes if one != NO_LOSS]
                    await fence.prepare(keeper, declaration, found)
                answer = await self._submit(declaration, call, "DeclareDefault")
        finally:
            keeper.changed.set()  # the next round lifts a fence that no default needs
        answer.summary += "".join(f". Note: {one}" for one in notes if one not in answer.summary)
        return answer

    async def _affordable(self, request: pb.DeclareDefaultRequest) -> DefaultPreview:
        found = await preview(self._keeper, request.member, _declaration(request))
        if why := found.answer.shortfall:
            raise fields.refused(f"{request.member} was not stopped, as {why}")
        return found

    async def PreviewClearingPrice(
        self, request: pb.PreviewClearingPriceRequest, call: Call
    ) -> pb.PreviewClearingPriceResponse:
        """Say what a far price would pay."""
        await self._keeper.sync()
        return pb.PreviewClearingPriceResponse(
            impact=await self._keeper.look(partial(price_preview.impact, request)),
            edition=self._ctx.home.directory.edition,
        )

    async def VerifyClearing(self, request: object, call: Call) -> pb.VerifyClearingResponse:
        """Compare with the engine."""
        for shard in self._ctx.shards:
            if shard.is_down:
                raise fields.refused(f"cannot compare: {shard.outage().message}")
        return await self._keeper.verify()

    async def AdvanceBusinessDate(self, request: Any, call: Call) -> Any:
        """Skip a day of a sandbox."""
        if not self._ctx.config.sandbox:
            raise fields.refused(
                "the business date never goes back, so only a sandbox may advance it: "
                "start the service with clearing.sandbox = true"
            )
        return await self._submit(request, call)

    async def SubmitDepositoryMessage(
        self, request: pb.SubmitDepositoryMessageRequest, call: Call
    ) -> Any:
        """Apply each sese.024 and sese.025 of a file."""
        advices, outcomes, faults = read_advices(request.content), [], []
        parties = await self._settlement_parties()
        for number, advice in enumerate(advices, 1):
            suffix = f"/{number}" if request.request_id and number > 1 else ""
            advice.request_id = request.request_id + suffix
            try:
                await self._keeper.look(partial(_check_safekeeping_account, advice, parties))
                outcome = (await self._submit(advice, call, "SubmitDepositoryMessage")).summary
            except ClientFault as fault:
                if len(advices) == 1:
                    raise
                faults.append(f"message {number}: {fault.message}")
            else:
                outcomes.append(outcome)
        if faults:
            shown = "; ".join(faults[:FAULTS_SHOWN]) + "; ..." * (len(faults) > FAULTS_SHOWN)
            raise fields.refused(f"{len(outcomes)} applied, {len(faults)} refused: {shown}")
        return pb.SubmitDepositoryMessageResponse(summary="; ".join(outcomes))

    async def ListSettlementInstructions(self, request: Any, call: Call) -> Any:
        """List what is open at the external depository."""
        parties = await self._settlement_parties()
        return await self._read(partial(listings.instructions, parties), request, call)

    async def _settlement_parties(self) -> Parties:
        await self._keeper.sync()
        members = await self._keeper.look(
            lambda books: {books.market.members[one.member] for one in books.obligations.values()}
        )
        return await load_parties(self._ctx, [CCP, DEPOSITORY, *members])

    async def PostCollateral(self, request: pb.PostCollateralRequest, call: Call) -> Any:
        """Move collateral. Cash that open orders reserve cannot be posted."""
        key = scoped_id(request, call)
        await self._keeper.sync()
        is_retry = await self._keeper.look(lambda books: books.history.request(key))
        if request.member and fields.number(request.amount, "amount") > 0 and not is_retry:
            await require_at_home(
                self._ctx, request.member, request.currency.upper(), request.amount
            )
        return await self._submit(request, call)

    async def ExerciseOption(self, request: pb.ExerciseOptionRequest, call: Call) -> Any:
        """Exercise or abandon the caller's options."""
        request.member = _acting_member(request, call)
        try:
            return await self._submit(request, call)
        except ClientFault as fault:
            if not (self._ctx.is_sharded and fault.reason in _LACKS_FUNDS):
                raise
            shard = self._ctx.shard_of(request.symbol.upper()).name
            hint = f"only the funds on shard {shard} count, so transfer them there first"
            raise ClientFault(fault.reason, f"{fault.message}; {hint}") from fault

    async def SelectTaxLots(self, request: pb.SelectTaxLotsRequest, call: Call) -> Any:
        """Choose the caller's lots."""
        request.member = _acting_member(request, call)
        request.lot_ids[:] = [name.upper() for name in request.lot_ids]
        if request.trade_id:
            known = await self._report(request, call, lambda r: r.closable(request.trade_id))
            if wrong := set(request.lot_ids) - known:
                raise invalid(
                    "lot_ids", f"trade {request.trade_id} cannot close lot {min(wrong)!r}"
                )
        return await self._submit(request, call)

    async def SetReportingCurrency(
        self, request: pb.SetReportingCurrencyRequest, call: Call
    ) -> Any:
        """Choose the currency of the caller's reports."""
        request.member = _acting_member(request, call)
        return await self._submit(request, call)

    async def ListClearedTrades(self, request: Any, call: Call) -> pb.ListClearedTradesResponse:
        wanted = await self._read(_selection, request, call)
        accounts = None if wanted.accounts is None else set(wanted.accounts)

        def read(db: sa.Connection) -> pb.ListClearedTradesResponse:
            rows = list(ClearingHistory(db).trades(wanted))
            sides = [s for row in rows for s in views.confirmations(self._market, row, accounts)]
            return pb.ListClearedTradesResponse(
                trades=sides, next_page_token=listings.token_after(request, rows)
            )

        return await self._keeper.store.read(read)

    async def ListClearingEntries(self, request: Any, call: Call) -> pb.ListClearingEntriesResponse:
        wanted = await self._read(_selection, request, call)
        rows = await self._keeper.store.read(
            lambda db: list(ClearingHistory(db).entries(wanted, movements=True))
        )
        return pb.ListClearingEntriesResponse(
            entries=[views.entry(self._market, row) for row in rows],
            next_page_token=listings.token_after(request, rows),
        )

    async def ListTaxLots(
        self, request: pb.ListTaxLotsRequest, call: Call
    ) -> pb.ListTaxLotsResponse:
        def read(report: AccountReport) -> pb.ListTaxLotsResponse:
            lots, token = listings.page(request, report.lots(closed=request.closed))
            return pb.ListTaxLotsResponse(lots=map(report.lot_view, lots), next_page_token=token)

        return await self._report(request, call, read)

    async def GetPerformance(self, request: Any, call: Call) -> pb.GetPerformanceResponse:
        """Compute P&L and return."""
        return await self._report(
            request,
            call,
            lambda report: pb.GetPerformanceResponse(
                results=report.performance(), reporting_currency=report.currency
            ),
        )

    async def GetStatement(
        self, request: pb.GetStatementRequest, call: Call
    ) -> pb.GetStatementResponse:
        """Render a document."""
        form = one_of(request.format or "pdf", statements.ROWS_MAX, "format")
        request.member = request.member or call.principal.member
        member, account, holder = await self._read(_statement_owner, request, call)
        parties = await load_parties(self._ctx, [VENUE, member, holder])
        config = self._ctx.config
        brand = brand_of(self._ctx.records)
        issuer = issuer_of(parties[VENUE], brand)
        head = Letterhead(issuer, parties[member], parties[holder], config.statement_note, brand)

        def read(report: AccountReport) -> tuple[str, bytes | pdf.PdfDocument]:
            sections = statements.tabulate(report, form, head.holder.capacity)
            if form == "csv":
                return report.end, statements.as_csv(sections)
            return report.end, compose(report, sections, head)

        end, content = await self._report(request, call, read)
        kind = "confirmations" if request.confirmations else "statement"
        name = f"{kind}-{member}-{account}-{end}.{form}"
        if isinstance(content, bytes):
            return pb.GetStatementResponse(file_name=name, media_type="text/csv", content=content)
        folders = [self._ctx.path(folder) for folder in config.font_dirs]
        async with self._typesetting:
            data, missing = await asyncio.to_thread(pdf.render, content, config.font, folders)
        unnamed = (one.party for one in (head.issuer, head.holder) if not legal_name(one))
        warnings = [f"{party} has no name; use `exctl party set`" for party in unnamed]
        if missing:
            shown = " ".join(missing[:FAULTS_SHOWN])
            warnings.append(f"no font has {shown}; install one, or set clearing.font_dirs")
        return pb.GetStatementResponse(
            file_name=name, media_type="application/pdf", content=data, warnings=warnings
        )

    async def ReconcileFile(
        self, request: pb.ReconcileFileRequest, call: Call
    ) -> pb.ReconcileFileResponse:
        """Compare an uploaded file with what the caller may list."""
        if request.decimal_mark not in {"", ".", ","}:
            raise invalid("decimal_mark", f"{request.decimal_mark!r} must be . or ,")
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "file")
            await asyncio.to_thread(path.write_bytes, request.content)
            try:
                async with self._reports:
                    file = await asyncio.to_thread(
                        MemberFile,
                        path,
                        decimal_mark=request.decimal_mark,
                        sheet=request.sheet,
                        date_order=request.date_order,
                        mapped=request.columns,
                    )
                breaks = await file.breaks(
                    lambda rpc, listing: getattr(self, rpc)(listing, call),
                    (request.member, request.account),
                    await self._keeper.look(_isins),
                    request.tolerance,
                )
            except OperatorFault as fault:
                raise invalid("content", str(fault).replace(f"{path}: ", "")) from None
        return pb.ReconcileFileResponse(breaks=breaks[:BREAKS_MAX], warnings=file.warnings)

    async def _report[T](self, request: Any, call: Call, work: Callable[[AccountReport], T]) -> T:
        request.member = request.member or call.principal.member

        def read(db: sa.Connection) -> T:
            report.history = ClearingHistory(db)
            return work(report)

        async with self._reports:
            report = await self._read(_begin_report, request, call)
            return await self._keeper.store.read(read)


def _check_safekeeping_account(
    advice: pb.DepositoryAdvice, parties: Parties, books: ClearingBooks
) -> None:
    """The books know only the member's name, so an account number is checked and removed here."""
    one, stated = books.obligations.get(advice.obligation_id), advice.safekeeping_account
    if one is None:  # the books will refuse it, unless it is a retry
        advice.safekeeping_account = ""
        return
    party = parties[books.market.members[one.member]]
    if stated in {"", party.party, party.safekeeping_account}:
        advice.safekeeping_account = ""
    elif party.safekeeping_account:
        expected = f"instruction {one.id} expects {party.safekeeping_account}"
        raise invalid("SfkpgAcct", f"{stated!r}, but {expected}")


def _declaration(
    request: pb.DeclareDefaultRequest | pb.PreviewDefaultRequest,
) -> pb.ClearingDefault:
    return pb.ClearingDefault(**{field.name: value for field, value in request.ListFields()})


def _summary(request: Any, books: ClearingBooks) -> str:
    check(books, request)
    if isinstance(request, pb.CancelCorporateActionRequest):
        action = views.action(books.actions[request.action_id])
        terms = " and ".join(filter(None, (action.amount, action.ratio, action.new_symbol)))
        what = f"{action.kind.replace('_', ' ')} on {action.symbol}"
        return f"Cancel corporate action {action.id}, the {what} ({terms}), ex {action.ex_date}."
    if isinstance(request, pb.BuyInRequest | pb.CompensateFailRequest):
        one = views.obligation(books.market, books.obligations[request.obligation_id])
        seller = getattr(request, "seller", "")
        return (
            f"{'Buy in' if isinstance(request, pb.BuyInRequest) else 'Settle in cash'} the failing "
            f"obligation {one.id} of {one.member}, {one.net_qty.lstrip('-')} {one.symbol}, at "
            f"{request.price or 'the price that the rules give'}{seller and f' from {seller}'}."
        )
    return ""


def _isins(books: ClearingBooks) -> dict[str, str]:
    return {one.symbol: one.isin for one in books.market.instruments.values()}


def scoped_id(request: Any, call: Call) -> str:
    """A request id that no other caller can use."""
    if not request.request_id:
        raise invalid("request_id", "is required; use a new UUID")
    return fingerprint(repr((call.principal.rights, request.request_id)).encode())


def _acting_member(request: Any, call: Call) -> str:
    if request.member not in {"", call.principal.member}:
        raise ClientFault("NOT_YOURS", "a member can act only for itself; leave `member` empty")
    return call.principal.member


def _scope(books: ClearingBooks, request: Any, call: Call) -> QueryScope:
    member, account = getattr(request, "member", ""), getattr(request, "account", "")
    if not allows(call.principal, Permission.VENUE_READ):
        if member not in {"", call.principal.member}:
            raise ClientFault("NOT_YOURS", "a member can read only its own data")
    elif not (member or account):
        return QueryScope()
    member = member or call.principal.member
    key = books.market.member(member)
    if account:
        only = books.market.account(member, account)
        return QueryScope(key, only, [only])
    return QueryScope(key, 0, list(books.market.accounts_of[key]))


def _period(request: Any) -> tuple[str, str]:
    start, end = (
        fields.day(getattr(request, name, ""), name) for name in ("start_date", "end_date")
    )
    if end and end < start:
        raise invalid("end_date", f"{end} is before the start, {start}")
    return start, end


def _selection(_books: ClearingBooks, request: Any, scope: QueryScope) -> HistoryFilter:
    return HistoryFilter(
        scope.accounts, *_period(request), *listings.window(request), request.newest_first
    )


def _reported_account(scope: QueryScope) -> int:
    if not scope.accounts:
        raise invalid("member", "name the member whose account to report")
    return scope.accounts[0]


def _statement_owner(
    books: ClearingBooks, _request: Any, scope: QueryScope
) -> tuple[str, str, str]:
    """The names of the member, the account and its holder's party."""
    key = _reported_account(scope)
    member, account = views.owner(books.market, key).values()
    is_first = key == books.market.accounts_of[scope.member][0]
    return member, account, member if is_first else f"{member}/{account}"


def _begin_report(books: ClearingBooks, request: Any, scope: QueryScope) -> AccountReport:
    is_statement = isinstance(request, pb.GetStatementRequest) and not request.confirmations
    return AccountReport(
        books, _reported_account(scope), *_period(request), is_statement=is_statement
    )
