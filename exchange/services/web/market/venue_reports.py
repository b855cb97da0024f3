"""A member's execution reports from all shards."""

from __future__ import annotations

from typing import Any

from exchange.client.messages import ExecutionReport
from exchange.model.store.shards import id_base, shard_number
from exchange.services.runtime import Context


def make_unique(ctx: Context[Any], report: ExecutionReport) -> ExecutionReport:
    """Turn the `exec_id` of a report from a merged stream into one that no other shard has."""
    if report.order_id:
        report.exec_id += id_base(shard_number(report.order_id))
    else:
        report.exec_id += ctx.shard_of(report.symbol).id_base
    return report
