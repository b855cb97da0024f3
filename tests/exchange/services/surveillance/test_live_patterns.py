"""Which patterns alert at once: by edition, and by `surveillance.live_patterns`."""

from __future__ import annotations

import json

import pytest

from exchange.errors import OperatorFault
from exchange.files.documents import convert
from exchange.services.surveillance.live_patterns import idle_settings, patterns_in_force
from exchange.services.surveillance.service import Config
from exchange.services.surveillance.thresholds import Thresholds
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.surveillance.agents import alerts, play, stage
from tests.waiting import eventually


async def backtest(v, *options):
    found = json.loads(await exctl(v, "surveillance", "backtest", *options, "-o", "json"))
    return [one["pattern"] for one in found["alerts"]]


def notices(v):
    return v.context("surveillance").notices.current()


def test_the_setting_takes_names_and_groups_in_any_spelling():
    chosen = convert({"live_patterns": ["Urgent", "wash-trade"]}, Config).live_patterns
    live = patterns_in_force(Thresholds(disabled=("outlier",)), chosen, "0.2")
    assert {"pump", "wash_trade", "quote_stuffing"} <= live
    assert not {"spoofing", "outlier"} & live
    assert not patterns_in_force(Thresholds(), (), "0.5")


@pytest.mark.parametrize("given", ["spofing", ["pump", "spofing"]])
def test_a_misspelt_pattern_is_refused(given):
    with pytest.raises(OperatorFault, match=r"live_patterns: 'spofing' .* did you mean spoofing"):
        convert({"live_patterns": given}, Config)


def test_only_settings_without_a_live_pattern_get_a_notice():
    limits = Thresholds(bait_size=2, ring_laps=3, wash_same_member=False, disabled=("outlier",))
    key = "surveillance.live_patterns"
    assert list(idle_settings(limits, {"layering"}, has_model=True)) == [
        "no live alert uses the model, because outlier is off; remove it from thresholds.disabled",
        f"no live alert uses ring_laps, because wash_trade is off; add it to {key}",
    ]


@pytest.mark.slow
async def test_a_new_edition_applies_to_later_events_and_keeps_earlier_cases(tmp_path):
    config = {"surveillance": {"thresholds": {"bait_size": 3.9}}}
    async with stage(tmp_path, live_patterns=None, edition="0.4", config=config) as v:
        await play(v, "spoofing", 0)
        (old,) = await alerts(v)
        await exctl(v, "surveillance", "close", old.id, "--reason", "a hedge")
        assert not notices(v)
        await v.admin.set_edition("0.6")
        (notice,) = await eventually(lambda: notices(v))
        assert "bait_size, because spoofing is off" in notice
        for pattern in ("spoofing", "front_running"):
            await play(v, pattern, 0)
        await v.stop("surveillance")
        for path in (tmp_path / "services/surveillance").glob("store.sqlite*"):
            path.unlink()
        await v.restart("surveillance")
        new, again = await alerts(v)
        assert (new.pattern, again.id, again.status) == ("front_running", old.id, "closed")
        assert await backtest(v) == ["front_running", "spoofing"]
        assert await backtest(v, "--patterns", "spoofing, layering") == ["spoofing"] * 2
        refusal = await exctl(v, "surveillance", "backtest", "--patterns", "pmup", code=2)
        assert "did you mean pump" in refusal
        await v.admin.set_edition("0.4")
        await eventually(lambda: notice not in notices(v))


async def test_the_setting_wins_over_the_edition_also_in_a_backtest(tmp_path):
    async with stage(tmp_path, live_patterns=["spoofing"]) as v:
        for pattern in ("spoofing", "front_running"):
            await play(v, pattern, 0)
        assert [one.pattern for one in await alerts(v)] == await backtest(v) == ["spoofing"]
        assert "spoofing" in await exctl(v, "edition", "show")
