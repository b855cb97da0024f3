"""A restore drill reaches nothing that the original's configuration names."""

from __future__ import annotations

import asyncio
import re
import select
import socket

import pytest
from msgspec import inspect

from exchange.client import Client
from exchange.errors import OperatorFault
from exchange.services.runtime import drill
from exchange.services.runtime.definition import load_service, service_names
from tests.cli.conftest import exchange
from tests.e2e.test_venue_backup import in_thread, up
from tests.exchange.services.audit.rig import trade
from tests.service_rig import venue

HARMLESS = {
    "funding.networks",
    "identity.console_url",
    "identity.oidc",
    "identity.webhook_networks",
    "web.hosts",
}


def reaches_out(name, kind):
    match kind:
        case inspect.StructType():
            return any(reaches_out(one.name, one.type) for one in kind.fields)
        case inspect.UnionType():
            return any(reaches_out(name, one) for one in kind.types)
        case inspect.CollectionType(item_type=inner) | inspect.DictType(value_type=inner):
            return reaches_out(name, inner)
    is_text = isinstance(kind, inspect.StrType) and (name == "url_file" or "_file" not in name)
    return is_text and re.search("url|host|broker|address|endpoint|webhook|listen|store", name)


def test_every_setting_that_names_a_server_is_accounted_for():
    found = {
        f"{name}.{field.name}"
        for name in {*service_names()} - {*drill.IGNORED[""].split()}
        for field in inspect.type_info(load_service(name).config).fields
        if reaches_out(field.name, field.type)
        and field.name not in drill.IGNORED.get(name, "").split()
    }
    assert found == HARMLESS, "add the new setting to IGNORED in runtime/drill.py"


@pytest.mark.promise("reference/backup.md", "A drill calls no production server")
@pytest.mark.slow
async def test_a_drill_with_the_originals_configuration_trades_and_calls_nobody(
    tmp_path, monkeypatch
):
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_EC2_METADATA_DISABLED"):
        monkeypatch.setenv(name, "true")
    async with venue(tmp_path):
        pass
    await in_thread("venue", "backup", tmp_path / "night", "--data", tmp_path / "node")
    await in_thread(
        "venue", "restore", tmp_path / "night", "--data", tmp_path / "d/node", "--drill"
    )
    (tmp_path / "d/secret").write_text("s" * 40)
    with socket.create_server(("127.0.0.1", 0)) as production:
        port = production.getsockname()[1]
        url, smtp = (
            f"http://127.0.0.1:{port}",
            {"host": "127.0.0.1", "port": port, "sender": "a@b.c"},
        )
        tables = {
            "history": {"store": "s3://prod/history", "s3_endpoint": url},
            "kafka": {"brokers": f"127.0.0.1:{port}"},
            "funding": {"custodians": [{"name": "bank", "url": url, "secret_file": "secret"}]},
            "identity": {"smtp": smtp, "console_url": url, "webhooks": True},
            "surveillance": {"halt_webhook_urls": [url], "halt_webhook_secret_file": "secret"},
        }
        config = tables | {"data_dir": "node/services"}
        async with venue(tmp_path / "d", *tables, config=config, demo=False) as v:
            await in_thread(
                "--endpoints", v.endpoint, "resume", "--market", "--reason", "x", "--yes"
            )
            await trade(v)
            await v.caught_up()
            assert not select.select([production], [], [], 0)[0]
            assert not v.context("funding").config.custodians
            assert not (v.context("identity").config.smtp.host)
            assert not (v.context("identity").config.webhooks)
            assert all(drill.NOTICE in one.notices for one in v.host.statuses())
            database = {"database": f"postgresql://127.0.0.1:{port}/prod"}
            with pytest.raises(OperatorFault, match="not one of this drill's"):
                await v.start_services("orders", config=config | {"orders": database})


@pytest.mark.slow
@pytest.mark.timeout(400)
async def test_the_services_of_a_drill_run_on_a_cluster(tmp_path):
    async with venue(tmp_path) as original:
        await trade(original)
        await in_thread("--endpoints", original.endpoint, "venue", "backup", tmp_path / "night")
    data = tmp_path / "d"
    await in_thread("venue", "restore", tmp_path / "night", "--data", data, "--drill", "--cluster")

    def fills():
        try:
            with Client(up(data).endpoint, member="alice", timeout=60) as alice:
                return alice.fills()
        finally:
            exchange("down", "--data", str(data))

    assert len(await asyncio.to_thread(fills)) == 1


@pytest.mark.promise("reference/backup.md", "A drill refuses the original's nodes")
@pytest.mark.slow
async def test_a_drills_services_refuse_the_originals_nodes(tmp_path):
    async with venue(tmp_path) as original:
        await in_thread("--endpoints", original.endpoint, "venue", "backup", tmp_path / "night")
        await in_thread("venue", "restore", tmp_path / "night", "--data", tmp_path / "d", "--drill")
        with pytest.raises(OperatorFault, match="not this drill's"):
            await original.start_services("orders", config={"data_dir": "d/services"})
