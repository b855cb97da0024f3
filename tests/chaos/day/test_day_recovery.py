"""How the day reads the runbooks, and how its clients discard a lost tail."""

from __future__ import annotations

from decimal import Decimal
from pathlib import Path

import pytest

from chaos.day import runbooks
from chaos.day.blotter import DAY_NS, Blotter, Fork
from chaos.day.comparison import BUST, TRADE, TradeSide
from chaos.faults.fault import ExpectationFailed

PLACES = {name: Path("/a b") / name.lower() for name in ("BACKUP", "DATA", "NEW")}


@pytest.mark.parametrize(
    ("runbook", "first"),
    [
        (runbooks.BACK_UP, ["exctl", "venue", "backup", "/a b/backup"]),
        (runbooks.RESTORE, ["exctl", "venue", "restore", "/a b/backup"]),
        (runbooks.PROMOTE, ["exctl", "venue", "promote"]),
        (runbooks.FAIL_BACK, ["exctl", "venue", "failback"]),
    ],
)
def test_the_manual_has_each_runbook(runbook, first):
    assert runbooks.commands(runbook, **PLACES)[0][: len(first)] == first


@pytest.mark.parametrize(
    ("section", "told"),
    [
        ("## Steps\n\nNone.\n\n## Next\n\n```sh\nexctl status\n```\n", "has no sh block"),
        ("## Steps\n\n```sh\nexctl venue verify ELSEWHERE\n```\n", "cannot run"),
        ("## Steps\n\n```sh\nsed -i s/a/b/ node.toml\n```\n", "cannot run"),
    ],
)
def test_a_runbook_that_the_day_cannot_follow_is_refused(tmp_path, monkeypatch, section, told):
    (tmp_path / "page").write_text(f"# Page\n\n{section}")
    monkeypatch.setattr(runbooks, "DOCS", tmp_path)

    with pytest.raises(ExpectationFailed, match=told):
        runbooks.commands(("page", "Steps"), **PLACES)


def test_only_what_an_ended_session_told_after_the_fork_is_void_also_across_midnight():
    kept, lost, new = (
        TradeSide(TRADE, "A", number, Decimal(1), Decimal(1)) for number in (1, 2, 100)
    )
    other_shard, lost_bust = kept._replace(trade_id=(1 << 48) + 2), kept._replace(kind=BUST)
    blotter = Blotter()
    for row, time_ns in (kept, DAY_NS - 5), (lost, DAY_NS - 4), (lost_bust, 1), (other_shard, 2):
        blotter.add(row, time_ns)
    blotter.end_session(0)
    blotter.add(new, 9)

    blotter.void_by_time([Fork(2, 1, 100, 7 * DAY_NS - 5)])

    assert (blotter.fills, blotter.voided_fills) == ([kept, other_shard, new], [lost, lost_bust])


def test_only_the_orders_between_a_forks_ids_are_void():
    blotter = Blotter()
    blotter.orders = {"kept": 2, "lost": 3, "new": 100}

    blotter.void_orders(Fork(2, 1, 100))

    assert (list(blotter.orders), blotter.voided_orders) == (["kept", "new"], {3})
