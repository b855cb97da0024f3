"""The templates' runaway limits, and what `exctl doctor` says about their margin."""

from __future__ import annotations

import tomllib
from importlib.resources import files

import pytest

from cli.doctor.market_checks import margin_prices, runaway_limits
from exchange.client.messages import Mark
from exchange.sim import Market
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import venue

TEMPLATES = files("exchange.venue") / "templates"


@pytest.mark.parametrize("name", ["equity", "crypto", "public"])
async def test_they_cover_every_member(tmp_path, name):
    async with venue(tmp_path, "clearing", demo=False) as v:
        await exctl(v, "apply", "-f", TEMPLATES / f"{name}.toml", "--yes")
        assert [finding async for finding in runaway_limits(v.admin)] == []


def test_a_maker_that_crosses_the_spread_1481_times_a_second_is_stopped_within_7_s():
    rows = tomllib.loads((TEMPLATES / "equity.toml").read_text())["runaway_limits"]
    (limits,) = (row for row in rows if row["member"] == "maker")
    market = Market(edition="0.6")
    market.add_instrument("S", reference_price=20)
    market.submit("other", "S", "buy", 10**6, "19.93")
    market.submit("other", "S", "sell", 10**6, "20.08")
    market.set_runaway_limits(**limits)
    for count in range(7 * 1481):
        market.advance_to(market.now_ns + 675_000)
        if reason := market.submit("maker", "S", ("buy", "sell")[count % 2], 100).reason:
            break
    assert (count, reason) == (10_000, "KILL_SWITCH_ENGAGED")


async def test_doctor_asks_for_marks_once_the_equity_template_has_a_margin_account(tmp_path):
    async with venue(tmp_path, "clearing", demo=False) as v:
        await exctl(v, "apply", "-f", TEMPLATES / "equity.toml", "--yes")
        assert [one async for one in margin_prices(v.admin)] == []
        lending = tmp_path / "lending.toml"
        lending.write_text((TEMPLATES / "equity.toml").read_text().replace('"cash"', '"margin"'))
        await exctl(v, "apply", "-f", lending, "--yes")
        (finding,) = [one async for one in margin_prices(v.admin)]
        assert not finding.serious
        assert "INDEX" not in str(finding)
        marks = [Mark(symbol="ACME", mark_price="100"), Mark(symbol="BOLT", mark_price="25")]
        await v.admin.set_marks(marks, valid_ns=10**12)
        assert [one async for one in margin_prices(v.admin)] == []
