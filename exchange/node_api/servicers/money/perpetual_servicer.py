"""PerpetualService: terms, leverage, margin, funding rates and income (R18)."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Any

from msgspec.structs import replace

from exchange.api.v1 import perpetual_service_pb2 as pb
from exchange.engine.perpetual_views import PerpetualView
from exchange.errors import ClientFault, invalid
from exchange.feeds.index.perpetual_history import PeriodQuery, PerpetualHistory
from exchange.feeds.index.perpetual_keys import FundingRow, Income
from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.model.money.funding_defaults import scale_defaults
from exchange.model.money.perpetual import (
    MoveMargin,
    PerpetualTerms,
    SetLeverage,
    SetPerpetual,
    SetPositionMode,
)
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import shown_price
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.node_api.servicers.admin_submitter import AdminSubmitter
from exchange.node_api.servicers.money.margin_requests import (
    AccountRate,
    MarginRequests,
    account_of,
)
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import perpetuals as to
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.field_checks import LISTED_MAX
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.margin import own_instrument
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size

RANKINGS_PER_S = 5
"""Of one account. A rank looks at all positions of a perpetual."""


class PerpetualServicer:
    """The gRPC servicer for perpetuals: terms, leverage, margin, funding rates and income."""

    def __init__(self, core: Core) -> None:
        self._core, self._directory = core, core.directory
        self._desk, self._requests = AdminSubmitter(core), MarginRequests(core)
        self._rankings = AccountRate("requests with_rank", RANKINGS_PER_S)
        self._changing = asyncio.Lock()

    async def SetPerpetual(
        self, request: pb.SetPerpetualRequest, call: Call
    ) -> pb.SetPerpetualResponse:
        """Change the terms that the request sets."""
        by, given = self._desk.signature(call, request.request_id), request.terms
        number = own_instrument(self._directory, given.symbol, "terms.symbol").instrument_id
        async with self._changing:
            self._core.refuse_commands()
            view = (await self._views([number])).get(number)
            old = view.terms if view else PerpetualTerms(number, 0, ())
            old = scale_defaults(old, given.funding_interval_ns, self._directory.edition)
            fund = to.fund_of(given, old.insurance_account_id, self._directory)
            terms = replace(to.changed_terms(old, given), insurance_account_id=fund)
            answer, _ = await self._desk.carry_out(
                SetPerpetual(terms, **by),
                pb.SetPerpetualResponse,
                validate_only=request.validate_only,
            )
        return answer

    async def ListPerpetuals(
        self, request: pb.ListPerpetualsRequest, call: Call
    ) -> pb.ListPerpetualsResponse:
        """List the named perpetuals, or all active ones."""
        size, symbols = page_size(request.page_size), request.symbols
        if len(symbols) > LISTED_MAX:
            raise invalid("symbols", f"{len(symbols)} names, at most {LISTED_MAX} are allowed")
        after, listed = decode_page_token(request.page_token, *symbols), self._listed()
        named = {self._named(symbol, "symbols").instrument_id for symbol in symbols}
        active = (n for n, one in listed.items() if one.status == InstrumentStatus.ACTIVE)
        rest = sorted(number for number in named or active if number > after)
        views = await self._views(rest[:size])
        rows = (
            to.describe_perpetual(view, listed[n], self._directory) for n, view in views.items()
        )
        found = await self._core.feeds.read_scheduler.read(rows)
        for row, view in zip(found, views.values(), strict=True) if call.principal.operator else ():
            row.liquidating_pools = view.liquidating
        return pb.ListPerpetualsResponse(
            header=response_header(self._core),
            perpetuals=found,
            next_page_token=encode_page_token(rest[size - 1], *symbols) if rest[size:] else "",
        )

    async def SetLeverage(
        self, request: pb.SetLeverageRequest, call: Call
    ) -> pb.SetLeverageResponse:
        """Change leverage, mode or both."""
        account, listed = account_of(request, call, self._directory), self._named(request.symbol)
        if request.mode not in pb.MarginMode.values():
            raise invalid("mode", f"{request.mode} is not a margin mode; choose cross or isolated")
        if not (request.leverage or request.mode):
            raise invalid("leverage", "give a leverage of 1 or more, a mode, or both")
        by = self._requests.signature(request, call, account)
        command = SetLeverage(
            account.account_id, listed.instrument_id, request.leverage, request.mode, **by
        )
        answer, _ = await self._requests.submit(
            command, pb.SetLeverageResponse, call, account, validate_only=request.validate_only
        )
        return answer

    async def MoveMargin(self, request: pb.MoveMarginRequest, call: Call) -> pb.MoveMarginResponse:
        """Move money between cash, wallet and an isolated position."""
        account, listed = account_of(request, call, self._directory), self._named(request.symbol)
        if not (amount := cash_amount(request.amount, "amount")):
            raise invalid("amount", "must not be 0: above 0 adds margin, and below 0 removes it")
        by = self._requests.signature(request, call, account)
        command = MoveMargin(
            account.account_id,
            listed.instrument_id,
            int(request.isolated),
            amount,
            position_side=to.position_side_of(request.position_side),
            **by,
        )
        try:
            answer, outcome = await self._requests.submit(
                command, pb.MoveMarginResponse, call, account, validate_only=request.validate_only
            )
        except ClientFault as refused:
            if refused.reason == "INSUFFICIENT_BALANCE" and amount > 0 and not request.isolated:
                refused.metadata = await self._shortfall(
                    account.account_id, amount, listed.currency
                )
                refused.metadata["account"] = account.name
                if call.principal.operator:
                    refused.metadata["member"] = request.member
            raise
        answer.seq = outcome.moved_seq
        return answer

    async def SetPositionMode(
        self, request: pb.SetPositionModeRequest, call: Call
    ) -> pb.SetPositionModeResponse:
        """Switch an account's position mode on this shard."""
        account = account_of(request, call, self._directory)
        if request.mode not in {pb.POSITION_MODE_ONE_WAY, pb.POSITION_MODE_HEDGE}:
            raise invalid("mode", f"{request.mode} is not a position mode; choose one_way or hedge")
        by = self._requests.signature(request, call, account)
        hedges = request.mode == pb.POSITION_MODE_HEDGE
        answer, _ = await self._requests.submit(
            SetPositionMode(account.account_id, int(hedges), **by),
            pb.SetPositionModeResponse,
            call,
            account,
            validate_only=request.validate_only,
        )
        return answer

    async def GetPerpetualAccount(
        self, request: pb.GetPerpetualAccountRequest, call: Call
    ) -> pb.GetPerpetualAccountResponse:
        """Wallets and positions on this shard."""
        account = account_of(request, call, self._directory)
        number, ranked = account.account_id, request.with_rank
        if ranked and not call.principal.operator:
            self._rankings.take(number)
        view = await self._core.query(
            lambda engine: engine.perpetual_account(number, ranked=ranked)
        )
        contracts = await self._views([row.instrument_id for row in view.positions])
        listed = self._listed()
        answer = pb.GetPerpetualAccountResponse(header=response_header(self._core))
        hedges = view.positions[0].position_side if view.positions else account.hedge_mode
        answer.position_mode = pb.POSITION_MODE_HEDGE if hedges else pb.POSITION_MODE_ONE_WAY
        for wallet in view.wallets:
            symbols = [one.symbol for one in listed.values() if one.currency == wallet.currency]
            answer.wallets.append(to.describe_wallet(wallet, symbols))
        answer.positions.extend(
            to.describe_position(
                row,
                contracts[row.instrument_id].terms,
                listed[row.instrument_id],
                view.pooled_with(row),
            )
            for row in view.positions
        )
        return answer

    async def ListFundingRates(
        self, request: pb.ListFundingRatesRequest, _: Call
    ) -> pb.ListFundingRatesResponse:
        """Past fundings."""
        listed, feeds = self._named(request.symbol), self._core.feeds
        filters = (listed.instrument_id, request.newest_first)
        span = _span(request, decode_page_token(request.page_token, *filters))
        rows, after = await PerpetualHistory(feeds.history, feeds.read_scheduler).funding_rates(
            listed.instrument_id, span
        )
        return pb.ListFundingRatesResponse(
            header=response_header(self._core),
            rates=await feeds.read_scheduler.read(_funding(*row, listed) for row in rows),
            next_page_token=encode_page_token(after, *filters) if after else "",
        )

    async def ListPerpetualIncome(
        self, request: pb.ListPerpetualIncomeRequest, call: Call
    ) -> pb.ListPerpetualIncomeResponse:
        """An account's income on this shard."""
        account, feeds = account_of(request, call, self._directory), self._core.feeds
        if request.kind not in pb.IncomeKind.values():
            raise invalid("kind", f"{request.kind} is not an IncomeKind; leave it out for all")
        number = self._named(request.symbol).instrument_id if request.symbol else 0
        wanted = (account.account_id, number, request.kind)
        filters = (*wanted, request.newest_first)
        span = _span(request, decode_page_token(request.page_token, *filters) or request.after_seq)
        rows, after = await PerpetualHistory(feeds.history, feeds.read_scheduler).income(
            *wanted, span
        )
        listed = self._listed()
        return pb.ListPerpetualIncomeResponse(
            header=response_header(self._core),
            income=await feeds.read_scheduler.read(
                _income(seq, row, listed[row.instrument_id]) for seq, row in rows
            ),
            next_page_token=encode_page_token(after, *filters) if after else "",
        )

    def _listed(self) -> dict[int, Instrument]:
        """All perpetuals by id, including retired ones."""
        numbers = sorted(self._core.feeds.history.perpetuals.listed_at)
        return {n: listed for n in numbers if (listed := self._directory.instrument(n))}

    def _named(self, symbol: str, field: str = "symbol") -> Instrument:
        listed = own_instrument(self._directory, symbol, field)
        if listed.instrument_id not in self._core.feeds.history.perpetuals.listed_at:
            raise invalid(field, f"{symbol} is not a perpetual; see `exctl perpetual list`")
        return listed

    async def _views(self, numbers: Iterable[int]) -> dict[int, PerpetualView]:
        return await self._core.query(
            lambda engine: {n: view for n in numbers if (view := engine.perpetual(n))}
        )

    async def _shortfall(self, account_id: int, amount: int, currency: str) -> dict[str, str]:
        """What a client has to bring from another shard."""
        view = await self._core.query(lambda engine: engine.portfolio(account_id))
        free = sum(
            x.withdrawable for x in (view.balances if view else ()) if x.currency == currency
        )
        missing = amount - free
        return {"asset": currency, "missing": cash_text(missing)} if missing > 0 else {}


def _span(request: Any, after: int) -> PeriodQuery:
    start_ns, end_ns = request.start_ns, min(request.end_ns or TIMESTAMP_MAX_NS, TIMESTAMP_MAX_NS)
    if start_ns > end_ns:
        raise invalid("start_ns", f"{start_ns} must not be after the end, {end_ns}")
    size = page_size(request.page_size)
    return PeriodQuery(start_ns, end_ns, request.newest_first, min(after, TIMESTAMP_MAX_NS), size)


def _funding(ts_ns: int, row: FundingRow, listed: Instrument) -> pb.FundingRate:
    message = pb.FundingRate(
        symbol=listed.symbol,
        rate=to.rate_text(row.rate),
        mark_price=shown_price(listed, row.mark),
        open_interest=decimal_text(row.open_interest, listed.qty_decimals),
    )
    message.funding_time.FromNanoseconds(ts_ns)
    return message


def _income(seq: int, row: Income, listed: Instrument) -> pb.PerpetualIncome:
    message = pb.PerpetualIncome(
        seq=seq,
        symbol=listed.symbol,
        kind=api_enum(row.kind),
        amount=cash_text(row.amount),
        currency=listed.currency,
        trade_id=row.trade_id,
    )
    message.time.FromNanoseconds(row.ts_ns)
    return message
