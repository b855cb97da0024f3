"""The staff's risk report: the engine's pools at supposed prices, ranked and added up."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from operator import attrgetter, methodcaller

from msgspec.structs import replace

from exchange.api.v1 import margin_service_pb2 as pb
from exchange.engine.port import NATIVE
from exchange.engine.stress_views import FundCoverView, PoolRiskView, StressPage, StressQuery
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import KillScope
from exchange.model.money.perpetual import MarginMode
from exchange.model.notation.decimals import decimal_text
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.money import cash_text

NATIVE_BUDGET, REFERENCE_BUDGET = 500, 50
"""Accounts and positions that the engine values before orders get their turn again."""
_PERCENT_DECIMALS = 4


@dataclass
class _Losses:
    """The risk report's totals of liquidations, deficits and margin calls in one currency.

    `deficits` is by perpetual.
    """

    liquidations: int = 0
    value: int = 0
    deficits: Counter[int] = field(default_factory=Counter)
    calls: int = 0
    margin_deficit: int = 0

    def add(self, pool: PoolRiskView) -> None:
        deficit = max(-pool.equity, 0)
        if pool.mode:
            self.liquidations += 1
            self.value += pool.gross
            self.deficits[pool.instrument_id] += deficit
        else:
            self.calls += 1
            self.margin_deficit += deficit


async def risk_report(core: Core, query: StressQuery, limit: int) -> pb.GetRiskReportResponse:
    """This shard's totals, and its `limit` pools nearest to liquidation."""
    name, covers = await core.query(lambda engine: (engine.name, engine.fund_covers()))
    query = replace(query, budget=NATIVE_BUDGET if name == NATIVE else REFERENCE_BUDGET)
    losses = defaultdict(_Losses, {fund.currency: _Losses() for fund in covers})
    nearest: list[PoolRiskView] = []
    while True:
        async with core.feeds.read_scheduler.slice():
            page: StressPage = await core.query(methodcaller("stress", query))
            for pool in page.pools:
                if pool.distance < 0:
                    losses[pool.currency].add(pool)
            nearest = sorted(nearest + page.pools, key=attrgetter("distance"))[:limit]
        if not page.after:
            break
        within = max(nearest[-1].distance, 0) - 1 if len(nearest) == limit else query.within
        query = replace(query, after=page.after, within=within)
    shard = core.directory.shards.own
    return pb.GetRiskReportResponse(
        header=response_header(core),
        totals=[_total(shard, currency, losses[currency], covers) for currency in sorted(losses)],
        pools=await core.feeds.read_scheduler.read(_pool(pool, core.directory) for pool in nearest),
    )


def _total(shard: str, currency: str, losses: _Losses, covers: list[FundCoverView]) -> pb.RiskTotal:
    markets = [one for one in covers if one.currency == currency]
    means = markets[0].means if markets else 0
    paid = min(means, sum(min(losses.deficits[x.instrument_id], x.cover) for x in markets))
    return pb.RiskTotal(
        shard=shard,
        currency=currency,
        liquidations=losses.liquidations,
        liquidated_value=cash_text(losses.value),
        fund=cash_text(means),
        fund_loss=cash_text(paid),
        uncovered_loss=cash_text(losses.deficits.total() - paid),
        margin_calls=losses.calls,
        margin_deficit=cash_text(losses.margin_deficit),
    )


def _pool(pool: PoolRiskView, directory: Directory) -> pb.PoolRisk:
    member, account = directory.target_names(KillScope.ACCOUNT, pool.account_id)
    return pb.PoolRisk(
        shard=directory.shards.own,
        member=member,
        account=account,
        kind=MarginMode(pool.mode).name.lower() if pool.mode else "margin",
        symbol=directory.symbol(pool.instrument_id),
        currency=pool.currency,
        equity=cash_text(pool.equity),
        maintenance_margin=cash_text(pool.maintenance),
        gross_value=cash_text(pool.gross),
        distance_percent=decimal_text(pool.distance, _PERCENT_DECIMALS),
    )
