"""A member's execution reports from all shards, and what is added to them."""

from __future__ import annotations

from typing import Any

from exchange.api.v1.common_pb2 import OrderTerms
from exchange.client.messages import ExecutionReport
from exchange.model.store.shards import id_base, shard_number
from exchange.protocols.gateway_link.reports import AnyReport, PlainReport
from exchange.services.runtime import Context


def make_unique(ctx: Context[Any], report: ExecutionReport) -> ExecutionReport:
    """Turn the `exec_id` of a report from a merged stream into one that no other shard has."""
    if report.order_id:
        report.exec_id += id_base(shard_number(report.order_id))
    else:
        report.exec_id += ctx.shard_of(report.symbol).id_base
    return report


def with_order_terms(report: AnyReport, terms: OrderTerms) -> AnyReport:
    """A report with its order's terms, which the API reports only when they change."""
    if isinstance(report, PlainReport):
        if not terms.ByteSize():
            return report
        report = report.message()
    report.terms.CopyFrom(terms)
    return report
