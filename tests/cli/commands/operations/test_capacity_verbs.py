"""`exctl capacity`, and the rules versions of a new market."""

from __future__ import annotations


def test_set_changes_only_what_is_given(exctl):
    assert "600 s" in exctl("capacity", "set", "--retry-horizon", "10m").stdout
    window = exctl.json("capacity", "show")["window"]
    assert window == {"ids_per_member": 5_000_000, "horizon_s": 600, "recent": 32_768}
    assert "0 of 5,000,000 (0%)" in exctl("capacity", "show").stdout


def test_a_value_out_of_range_is_refused_with_its_bound(exctl):
    assert "1s to 24h" in exctl("capacity", "set", "--retry-horizon", "25h", code=2).stderr
    assert "at most 1000000" in exctl("capacity", "set", "--recent", "1000001", code=1).stderr


def test_a_new_market_runs_the_newest_rules(exctl):
    version = exctl.json("version")
    assert (version["rules_version"], version["newest_rules_version"]) == (13, 13)
    assert "13/13" in exctl("status", "--wide").stdout
    assert "active already" in exctl("cluster", "upgrade").stdout
