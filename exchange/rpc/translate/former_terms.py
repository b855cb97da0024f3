"""Mark the reports, trades and orders whose instrument had other terms than it has now."""

from __future__ import annotations

from collections.abc import Callable

from exchange.api.v1.common_pb2 import FormerTerms, Order
from exchange.api.v1.ledger_service_pb2 import LedgerAmount
from exchange.api.v1.market_data_service_pb2 import SubscribeTradesResponse, Trade
from exchange.api.v1.order_service_pb2 import ExecutionReport, SubscribeExecutionsResponse
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.excerpt import Excerpt
from exchange.model.market.instrument import Instrument

Encode = Callable[[Excerpt, Directory], bytes]


def with_former_terms[Row: (Trade, ExecutionReport, LedgerAmount, Order)](
    row: Row, directory: Directory, seq: int
) -> Row:
    """Add `former_terms` to a message if the instrument's terms differed at its event.

    Raises UnreadableRecord if those terms are lost.
    """
    if _may_differ(directory, seq) and (now := directory.instrument_by_symbol(row.symbol)):
        directory.require_terms(now.instrument_id, seq)
        former = directory.versions.at(now.instrument_id, seq)
        if former and (terms := _message(former)) != _message(now):
            row.former_terms.CopyFrom(terms)
    return row


def marking(
    encode: Encode, response: type[SubscribeTradesResponse | SubscribeExecutionsResponse]
) -> Encode:
    """A stream's encoder, with the marks. Only events before the last change cost extra."""

    def marked(excerpt: Excerpt, directory: Directory) -> bytes:
        raw = encode(excerpt, directory)
        if not _may_differ(directory, excerpt.first_seq):
            return raw
        part = response.FromString(raw)
        if isinstance(part, SubscribeTradesResponse):
            for trade in part.trades:
                with_former_terms(trade, directory, trade.seq)
        else:
            for report in part.reports:
                with_former_terms(report, directory, report.exec_id)
        return part.SerializeToString()

    return marked


def _may_differ(directory: Directory, seq: int) -> bool:
    if directory.records.unreadable and seq <= max(directory.lost_terms(0), default=0):
        return True
    return seq < directory.versions.changed_seq


def _message(terms: Instrument) -> FormerTerms:
    return FormerTerms(
        symbol=terms.symbol,
        qty_decimals=terms.qty_decimals,
        currency=terms.currency,
        contract_multiplier=terms.contract_multiplier,
        isin=terms.isin,
    )
