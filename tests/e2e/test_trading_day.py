"""A short trading day with faults and disasters, and what its comparison finds in false data."""

from __future__ import annotations

from decimal import Decimal

import pytest

from chaos.day.comparison import TRADE, differences
from chaos.day.run import TradingDayRun
from chaos.runs.report import DaySummary, day_table

SOURCES = (
    *("grpc fills", "fix fills", "rest fills", "rest trade list", "ouch fills"),
    *("drop copy", "ITCH", "order store", "history", "clearing", "audit"),
)


@pytest.mark.promise(
    "README.md", "Protocols, feeds, clearing and audit agree across shards, backup and DR"
)
@pytest.mark.long
@pytest.mark.timeout(1200)
async def test_every_source_agrees_with_the_log_and_a_false_one_is_caught(tmp_path):
    day = TradingDayRun(tmp_path, DaySummary(seed=1, shards=2), print)

    summary = await day.run(rounds=3)

    assert not summary.violations, day_table(summary)
    assert (summary.transfers, summary.moves) == (3, 1)
    assert summary.fix_requests["native"], day_table(summary)
    assert tuple(source.name for source in day.sources) == SOURCES
    assert list(summary.lost) == ["promotion", "restore"]
    assert all(orders >= 16 and trades for orders, trades in summary.lost.values())
    amended = {row.trade_id for row in day.log if row.kind != TRADE}
    assert amended
    for source in day.sources:
        row = next(row for row in source.rows if row.trade_id not in amended)
        lost = row._replace(trade_id=row.trade_id + 1_000_000)
        (line,) = differences(day.log, source._replace(rows=[*source.rows, lost]))
        assert "is not in the log" in line
        others = [other for other in source.rows if other is not row]
        for verdict, rows in (
            ("is missing", others),
            ("is doubled", [*others, row, row]),
            ("is altered", [*others, row._replace(qty=row.qty + 1)]),
            ("is altered", [*others, row._replace(price=row.price + Decimal("0.01"))]),
            ("is altered", [*others, row._replace(member="nobody")]),
        ):
            (line,) = differences(day.log, source._replace(rows=rows))
            assert line.startswith(f"{source.name}: {row.symbol} trade {row.trade_id} {verdict}")
