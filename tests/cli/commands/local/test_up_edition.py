"""`exchange up` says which edition a venue has, and sets only its first."""

from __future__ import annotations

from tests.cli.conftest import exchange


def test_the_flag_sets_a_first_edition_and_changes_no_named_one(tmp_path):
    data = ("--data", str(tmp_path / "data"))
    up = ("up", "--detach", "--no-services", "--single", "--port", "0", *data)
    refused = exchange(*up, "--edition", "4")
    assert (refused.returncode, list(tmp_path.iterdir())) == (2, [])
    assert "choose 0.2, 0.3, 0.4, 0.5, 0.6" in refused.stderr
    try:
        assert exchange(*up).stdout.count("no edition is set") == 1
        again = exchange(*up, "--edition", "0.6").stdout
        assert "WAS NOT APPLIED" in again
        assert "no edition is set" not in again
        exchange("down", *data)
        assert "edition 0.6" in exchange(*up, "--edition", "0.6").stdout.splitlines()
        exchange("down", *data)
        kept = exchange(*up, "--edition", "0.3").stdout
        assert "0.3 WAS NOT APPLIED: this venue runs with edition 0.6" in kept
    finally:
        assert exchange("down", *data).returncode == 0
