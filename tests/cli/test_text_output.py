"""The tables say what a command has done. CSV keeps its columns."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from tests.exchange.services.audit.rig import exctl as exctl_on
from tests.exchange.services.funding.rig import funded

WHY = "--reason", "test"


def test_resume_names_its_auction(exctl):
    for options, has_auction in ((["--direct"], False), ([], True)):
        exctl("halt", "XYZ", *WHY, "--yes")
        assert ("auction" in exctl("resume", "XYZ", *options, *WHY, "--yes").stdout) == has_auction


def test_an_adjustment_does_not_read_as_a_balance(exctl):
    adjust = "cash", "adjust", "bob", "bob", "USD"
    assert "credited  USD 5" in exctl(*adjust, "5", *WHY).stdout
    assert "debited  USD 2.50" in exctl(*adjust, "-2.50", *WHY).stdout
    assert exctl("-o", "csv", *adjust, "1", *WHY).stdout.split() == ["account,USD", "bob/bob,1"]


def test_the_list_of_schedules_has_the_day_ends(exctl, tmp_path):
    at = f"{datetime.now(UTC) + timedelta(days=1):%Y-%m-%dT%H:%M:%SZ}"
    text = f'symbol = "ABC"\nday_ends = ["{at}"]\n[[steps]]\nat = "{at}"\nphase = "closed"\n'
    (file := tmp_path / "schedule.toml").write_text(f"format = 1\n{text}")
    exctl("schedule", "set", str(file), "--yes")
    assert "day ends: 1, next" in exctl("schedule", "list").stdout


async def test_no_limit_and_no_policy_read_as_none(tmp_path):
    async with funded(tmp_path) as d:
        assert "daily limit none" in " ".join(
            (await exctl_on(d.v, "funding", "set", "USD")).split()
        )
        assert "policy: none; some requests" in await exctl_on(d.v, "approval", "list")
