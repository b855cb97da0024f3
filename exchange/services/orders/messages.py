"""Stored rows as messages of the API, with the terms of their time."""

from __future__ import annotations

from collections.abc import Callable

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.feeds.index import index_keys
from exchange.feeds.market.trades import TradeTick
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import OrdStatus, OrdType
from exchange.model.store.shards import id_base, shard_number
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.reports import ExecutionReportBuilder, reject_text, terms_message
from exchange.rpc.translate.trades import trade_message
from exchange.services.orders import records, trades
from exchange.services.orders.catalog import InstrumentCatalog, InstrumentVersion
from exchange.services.orders.records import LIVE

Names = Callable[[int, int], tuple[str, str]]
"""The names of a member and an account, by their ids."""

_NOT_STOPS = (OrdType.MARKET, OrdType.LIMIT, OrdType.MARKET_TO_LIMIT, OrdType.PEGGED)
_UNTRIGGERED = (OrdStatus.NEW, OrdStatus.PARTIALLY_FILLED)


class MessageBuilder:
    """Converts stored orders, fills and trades to API messages. Any thread may use it."""

    def __init__(self, catalog: InstrumentCatalog, names: Names) -> None:
        self._catalog, self._names = catalog, names
        self._reporter = ExecutionReportBuilder(Directory())

    def order(self, row: records.OrderRow, *, is_current: bool = True) -> pb.OrderRecord:
        """An order. An open one that `is_current` has today's terms."""
        record, state = row.record, row.record.order
        if is_current and state.ord_status in LIVE:
            version = self._catalog.at(row.listing)
        else:
            version = self._catalog.at(row.listing, id_base(shard_number(abs(row.id))) + record.seq)
        order = self._reporter.order(state)
        order.symbol = version.symbol
        order.member, order.account = self._names(state.member_id, state.account_id)
        order.entry_time.FromNanoseconds(row.ts_ns)
        order.transact_time.FromNanoseconds(record.ts_ns)
        if record.terms:
            order.terms.CopyFrom(terms_message(record.terms))
        is_stop = state.ord_type not in _NOT_STOPS
        order.is_waiting = is_stop and state.ord_status in _UNTRIGGERED and not record.is_triggered
        message = pb.OrderRecord(
            order=order,
            display=_display(version),
            first_order_id=row.first_order_id,
            first_cl_ord_id=record.first_cl_ord_id,
        )
        if state.ord_status == OrdStatus.REJECTED:
            message.order.reject_reason = api_enum(record.reason)
            message.text = ": ".join(filter(None, (reject_text(record.reason), record.detail)))
        else:
            message.cancel_reason = api_enum(record.reason)
        return message

    def fill(self, row: trades.StoredTrade, fill_id: int, first_order_id: int = 0) -> pb.FillRecord:
        """One side of a trade, bust or correction."""
        place, event = row.place, row.event
        order = event.sell if fill_id % 2 else event.buy
        version = self._catalog.at(row.listing, place)
        report = self._reporter.execution(event, order, _seq(place), row.log_index, ts_ns=row.ts_ns)
        report.symbol = version.symbol
        member, report.account = self._names(order.member_id, order.account_id)
        first_order_id = first_order_id or order.order_id
        return pb.FillRecord(
            report=report, display=_display(version), member=member, first_order_id=first_order_id
        )

    def trade(
        self, row: trades.StoredTrade, revision: trades.Revision | None
    ) -> pb.TradeHistoryRow:
        """A trade, after its last revision."""
        version = self._catalog.at(row.listing, row.place)
        now = None
        if revision:
            kind = index_keys.EXEC_TYPES[type(revision)]
            now = index_keys.Revision(kind, revision.price, revision.qty)
        tick = TradeTick(_seq(row.place), row.ts_ns, row.event, now)
        return pb.TradeHistoryRow(
            trade=trade_message(version.symbol, tick), display=_display(version)
        )


def _seq(place: int) -> int:
    return place - id_base(shard_number(place))


def _display(version: InstrumentVersion) -> pb.DisplayTerms:
    return pb.DisplayTerms(
        qty_decimals=version.qty_decimals,
        price_decimals=version.price_decimals,
        price_offset=version.price_offset,
        currency=version.currency,
        contract_multiplier=version.contract_multiplier,
    )
