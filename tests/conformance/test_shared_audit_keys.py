"""The audit trail's signing keys move into PostgreSQL and out, and never start a second chain."""

from __future__ import annotations

import shutil

import psycopg
import pytest

from exchange.rpc.access.sealed_secrets import create_key_file
from exchange.services.audit.keyring import KEY_FILE, Keyring
from tests.conformance.postgres import postgres
from tests.exchange.services.audit.rig import exctl, trade
from tests.service_rig import venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


async def test_the_keys_follow_the_configuration(tmp_path):
    for name in ("old", "new"):
        create_key_file(tmp_path / name)
    file_of = {host: tmp_path / host / "audit" / KEY_FILE for host in "bcd"}

    async def run(host, *commands, key="", former=""):
        """Returns the public keys, or why the service failed."""
        keys = {"personal_data_key_file": key, "former_personal_data_key_file": former}
        started = await v.start_services("audit", config={"data_dir": host, "database": url} | keys)
        try:
            if error := started.runners["audit"].error:
                return str(error)
            await trade(v)
            for command in (*commands, "check"):
                await exctl(
                    v, "audit", command, *["--key", tmp_path / "first"] * (command == "check")
                )
            return await exctl(v, "audit", "key")
        finally:
            await started.stop()

    def stored_keys():
        with psycopg.connect(url) as db:
            return db.execute("SELECT content FROM service_files WHERE name ~ 'keys'").fetchall()

    with postgres() as url:
        async with venue(tmp_path) as v:
            first = await v.start_services("audit", config={"data_dir": "b", "database": url})
            await exctl(v, "audit", "key", "--out", tmp_path / "first")
            assert "audit-keys" in {one.check for one in first.statuses()[0].findings}
            await first.stop()
            assert "key file is missing" in await run("c", key="old")
            Keyring(file_of["c"]).rotate(0)
            assert "unknown key" in await run("c", key="old")
            assert not stored_keys()
            shutil.rmtree(tmp_path / "c")

            await run("b", key="old")
            rotated = await run("c", "rotate", key="old")
            assert not file_of["c"].exists()
            assert await run("b", key="old") == rotated
            assert len(Keyring(file_of["b"]).public) == 2
            for wrong in ("", "new"):
                assert "personal_data_key_file" in await run("d", key=wrong)
            assert await run("d", key="new", former="old") == rotated
            assert await run("c", key="new") == rotated
            assert await run("d", former="new") == rotated
            assert not stored_keys()
            assert len(Keyring(file_of["d"]).public) == 2
