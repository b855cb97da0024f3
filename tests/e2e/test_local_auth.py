"""`exchange up --auth`."""

from __future__ import annotations

import subprocess
import sys

import pytest

from cli.local.backups import restore
from cli.local.local_auth import TOKENS_FILE, has_auth, local_token, restore_auth, turn_on_auth
from cli.local.local_exchange import running
from cli.recovery.local_backup import back_up_files
from exchange.client import AuthenticationError, Client


@pytest.mark.promise("reference/backup.md", "Authentication stays on")
@pytest.mark.slow
def test_authentication_stays_on_after_a_restore_without_the_flag(tmp_path):
    exchange, data = [sys.executable, "-m", "cli.exchange"], tmp_path / "data"
    up = [*exchange, "up", "--single", "--detach", "--no-services", "--port=0", "--data", data]
    for flags in (["--auth"], []):
        if not flags:
            token, backup = local_token(data), back_up_files(data, tmp_path / "backup").shards[""]
            data.rename(tmp_path / "lost")
            restore(backup, data, backup.manifest.last_index, port=None, cluster_id="", key="")
            assert local_token(data) == token
        try:
            assert "authentication is on" in subprocess.check_output([*up, *flags], text=True)
            endpoint = running(data).endpoint
            with Client(endpoint, token=local_token(data), timeout=60) as operator:
                assert [user.role for user in operator.list_users()] == ["admin"]
            with (
                Client(endpoint, operator="local", timeout=60) as nobody,
                pytest.raises(AuthenticationError),
            ):
                nobody.list_users()
        finally:
            subprocess.run([*exchange, "down", "--data", data], check=True)


def test_only_the_token_file_of_an_auth_venue_turns_authentication_on(tmp_path):
    turn_on_auth(old := tmp_path / "old", 0, single=True)
    added = f'[[token]]\nname = "desk"\nrole = "operator"\nsha256 = "{"a" * 64}"\n'
    tokens, new = tmp_path / "tokens.toml", tmp_path / "new"
    without_comment = (old / TOKENS_FILE).read_text().partition("\n")[2]
    for text, is_on in ((added, False), (without_comment + added, True)):
        tokens.write_text(text)
        restore_auth(new, tokens, [])
        assert has_auth(new) == is_on
    assert added in (new / TOKENS_FILE).read_text()
