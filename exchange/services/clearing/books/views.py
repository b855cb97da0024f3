"""Records as API messages, with names and in displayed units."""

from __future__ import annotations

from collections.abc import Container, Iterator
from typing import Any

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.enums import AssetClass
from exchange.model.notation.price_scale import PriceScale
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.records import (
    AccountJournalRow,
    CorporateActionRecord,
    HouseAccount,
    Obligation,
    TradeRow,
)
from exchange.services.clearing.calendars import time_text


def owner(market: ClearingMarket, account: int) -> dict[str, Any]:
    """The `member` and `account` fields. House accounts have no member."""
    if account < 0:
        return {"member": "", "account": HouseAccount(account).name.lower()}
    found = market.accounts[account]
    return {"member": market.members[found.member_id], "account": found.name}


def sides(market: ClearingMarket, trade: TradeRow) -> Iterator[tuple[int, int, int, int, int]]:
    """Account, sign, fee, commission and cash received, for the buyer and then the seller."""
    is_future = market.traded(trade).asset_class == AssetClass.FUTURE
    gross = 0 if is_future else trade.value + trade.accrued
    for account, sign, fee, commission in (
        (trade.buyer, 1, trade.buy_fee, trade.buy_commission),
        (trade.seller, -1, trade.sell_fee, trade.sell_commission),
    ):
        yield account, sign, fee, commission, -sign * gross - fee - commission


def confirmations(
    market: ClearingMarket, trade: TradeRow, accounts: Container[int] | None
) -> list[pb.ClearedTrade]:
    """The sides of a trade that belong to `accounts`; None = both."""
    instrument = market.traded(trade)
    return [
        pb.ClearedTrade(
            trade_id=trade.id,
            trade_date=trade.date,
            trade_time=time_text(trade.ts_ns),
            symbol=instrument.symbol,
            side="buy" if sign > 0 else "sell",
            qty=text(trade.qty, instrument.qty_decimals),
            price=PriceScale.of(instrument).text(trade.price),
            fee=text(fee),
            commission=text(commission),
            accrued_interest=text(trade.accrued),
            net_amount=text(0 if trade.status == "busted" else cash),
            currency=instrument.currency,
            settlement_date=trade.settlement_date,
            status=trade.status,
            **owner(market, account),
        )
        for account, sign, fee, commission, cash in sides(market, trade)
        if accounts is None or account in accounts
    ]


def obligation(market: ClearingMarket, row: Obligation, account: int = 0) -> pb.Obligation:
    """An obligation, or one account's part of an open one."""
    instrument = market.instruments[row.instrument]
    if not row.parts:
        instrument = market.terms(row.instrument, "last_obligation", row.id)
    whole = (row.qty, row.amount) if row.parts else (row.settled_qty, row.settled_amount)
    qty, amount = row.parts[account] if account else whole
    return pb.Obligation(
        id=row.id,
        member=market.members[row.member],
        symbol=instrument.symbol,
        net_qty=text(qty, instrument.qty_decimals),
        net_amount=text(amount),
        settlement_date=row.date,
        currency=instrument.currency,
        status=row.shown_status,
        settled_qty="" if account else text(row.settled_qty, instrument.qty_decimals),
        age=row.age,
        reason=row.reason,
    )


def balance(
    market: ClearingMarket, key: tuple[int, str], settled: int, total: int
) -> pb.SettledBalance:
    """One account's balance in one unit."""
    account, unit = key
    return pb.SettledBalance(
        asset=market.name(unit),
        settled=market.text(unit, settled),
        pending=market.text(unit, total - settled),
        total=market.text(unit, total),
        **owner(market, account),
    )


def entry(market: ClearingMarket, row: AccountJournalRow) -> pb.ClearingEntry:
    asset, amount = market.shown(row)
    return pb.ClearingEntry(
        date=row.date,
        kind=row.kind,
        asset=asset,
        amount=amount,
        detail=row.detail,
        **owner(market, row.account),
    )


def action(row: CorporateActionRecord) -> pb.CorporateAction:
    new, old = row.ratio
    return pb.CorporateAction(
        id=row.id,
        symbol=row.symbol,
        kind=row.kind,
        amount=text(row.amount) if row.amount else "",
        ratio=f"{new}:{old}" if new else "",
        new_symbol=row.new_symbol,
        announcement_date=row.announcement_date,
        ex_date=row.ex_date,
        record_date=row.record_date,
        pay_date=row.pay_date,
        withholding_percent=row.withholding_percent,
        cost_percent=row.cost_percent,
        status=row.status,
    )
