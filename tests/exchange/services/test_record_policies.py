"""Each outcome that the registry gives an unreadable record, on a running venue."""

from __future__ import annotations

import ast
import asyncio
import time
from fractions import Fraction

import msgspec
import pytest

from cli.framework.exit_codes import UNHEALTHY
from cli.local.ports import free_port
from exchange.client import ClientError, kill_target
from exchange.config.node_config import OuchConfig, RetentionConfig
from exchange.errors import OperatorFault
from exchange.feeds.market.adjustments import adjustment_record
from exchange.feeds.refdata.records import UnreadableRecord, decode_record, read_record
from exchange.model.store import namespaces
from exchange.model.store.shards import MirrorProgress
from exchange.model.versions.rules_version import RULES_10
from exchange.node.data.forking import ForkDecision
from exchange.node.market import host, pruner
from exchange.node.market.active_rules import ActiveRules
from exchange.services.surveillance.watch_lists import unreadable_row
from tests.exchange.node.market.test_risk_reducing import is_killed
from tests.exchange.node_api.test_unreadable_records import alarms_of, is_rejected
from tests.exchange.services.algos.rig import Algos
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.test_former_terms import before_and_after, trade
from tests.ouch_rig import OuchClient, ouch_endpoint
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.tidy_source import PACKAGES, sources
from tests.waiting import eventually
from tests.web_rig import web_venue

UNREADABLE = "UNREADABLE_RECORD"
BAD = {"is damaged": b'{"a": \xff', "has format version 2": b'{"format": 2}'}
bad_values = pytest.mark.parametrize(("problem", "value"), BAD.items(), ids=["damaged", "newer"])


@pytest.fixture(autouse=True)
def quick_alarms(monkeypatch):
    monkeypatch.setattr(host, "DISK_CHECK_PERIOD_S", 0.01)


def node_alarm(v):
    return v.node.core.alarms.text_of("unreadable")


async def delete(v, namespace, key):
    await exctl(v, "record", "delete", namespace, key, "--yes")
    await v.caught_up()


async def first_of(stream):
    async with stream as items:
        return await anext(items)


async def first_page(v, after_seq):
    return await first_of(v.admin.events(after_seq))


async def damage_the_fork(v, value=b"?"):
    """Returns the record as it was."""
    await v.rewound()
    (good,) = await v.admin.list_records("history")
    await v.admin.put_record("history", good.key, value)
    await v.restart_node()
    return good


def test_the_registry_decides_the_outcome_and_the_known_versions(monkeypatch):
    newer = BAD["has format version 2"]
    assert read_record(namespaces.INDICES, "a", newer, dict) is None
    for name in (namespaces.USERS, "desk"):
        with pytest.raises(UnreadableRecord, match=f"{name} 'a'.*exctl record delete"):
            read_record(name, "a", newer, dict)

    row = namespaces.REGISTRY[namespaces.USERS]._replace(version=2)
    monkeypatch.setitem(namespaces.REGISTRY, namespaces.USERS, row)
    assert decode_record(namespaces.USERS, "a", newer, dict) == {"format": 2}


def test_no_handler_of_an_unreadable_record_logs_it():
    logging = [
        f"{source.path}:{node.lineno}"
        for source in sources(*PACKAGES)
        if "UnreadableRecord" in source.text
        for node in source.statements
        if isinstance(node, ast.ExceptHandler)
        and "UnreadableRecord" in ast.unparse(node.type)
        and ".warning(" in ast.unparse(node)
    ]
    assert logging == []


@bad_values
async def test_a_refused_call_names_the_record_and_the_doctor_shows_it(tmp_path, problem, value):
    async with venue(tmp_path) as v:
        await v.admin.put_record("desk", "note", value)
        await v.admin.put_record("auth.user", "rita", value)
        with pytest.raises(ClientError, match=f"auth.user 'rita' {problem}.*exctl record put"):
            await v.admin.list_users()
        await eventually(lambda: node_alarm(v))
        assert f"auth.user 'rita' {problem}" in " ".join(
            (await exctl(v, "doctor", code=UNHEALTHY)).split()
        )
        assert not await is_rejected(v)

        await delete(v, "auth.user", "rita")
        assert await v.admin.list_users() == []
        await eventually(lambda: not node_alarm(v))
        assert (await v.admin.get_record("desk", "note")).value == value


@bad_values
async def test_a_guard_fails_closed_with_an_alarm(tmp_path, problem, value):
    async with venue(tmp_path) as v:
        await v.admin.put_record("auth.policy", "approvals", value)
        assert "cash" in (await v.admin.list_approvals()).kinds
        assert f"auth.policy 'approvals' {problem}" in await eventually(lambda: node_alarm(v))
        assert not await is_rejected(v)

        await exctl(v, "record", "put", "auth.policy", "approvals", "[]")
        assert not (await v.admin.list_approvals()).kinds
        await eventually(lambda: not node_alarm(v))


@bad_values
async def test_a_service_stops_until_the_repair(tmp_path, problem, value):
    async with venue(tmp_path, "algos") as v:
        await v.admin.put_record("algos.parents", "p", value)
        await v.caught_up()
        await v.restart("algos")
        runner = v.host.runners["algos"]
        assert f"algos.parents 'p' {problem}" in str(runner.error)
        assert not runner.status().healthy
        assert not await is_rejected(v)

        await exctl(v, "record", "delete", "algos.parents", "p", "--yes")
        await eventually(lambda: runner.status().healthy)
        runner.error = None


@bad_values
@pytest.mark.parametrize(
    ("service", "name", "spaces"),
    [
        ("marketdata", "record 7", "marketdata.index"),
        ("marketdata", "unreadable", "marketdata.adjustment"),
        ("clearing", "unreadable", "clearing.request clearing.engine"),
        ("identity", "records", "auth.user auth.key auth.session auth.invitation"),
        ("identity", "records", "auth.approval kyc.status"),
        ("surveillance", "lists", "surveillance.owners surveillance.insiders"),
        ("surveillance", "lists", "surveillance.announcements auth.sub_accounts"),
    ],
)
async def test_a_watched_record_alarms_its_owner_alone(
    tmp_path, *, service, name, spaces, problem, value
):
    async with venue(tmp_path, "itch", service) as v:
        for namespace in spaces.split():
            await v.admin.put_record(namespace, "7", value)
            await v.caught_up()
            assert list(alarms_of(v, service)) == [name]
            alarm = alarms_of(v, service)[name]
            assert f"{namespace} '7'" in alarm
            assert problem in alarm or namespace == "clearing.request"  # which is not JSON
            assert not alarms_of(v, "itch")
            assert v.context(service).state == "running"
            await delete(v, namespace, "7")
            assert not alarms_of(v, service)


async def test_an_unreadable_row_is_found_without_the_service(tmp_path):
    async with venue(tmp_path) as v:
        await v.admin.put_record("marketdata.index", "7", b"?")
        assert unreadable_row(v.node.core.directory) == ""
        await v.admin.put_record("surveillance.owners", "7", b"?")
        assert "surveillance.owners '7' is damaged" in unreadable_row(v.node.core.directory)


async def test_a_replaced_clearing_request_leaves_a_notice(tmp_path):
    async with venue(tmp_path) as v:
        seq = await v.admin.put_record("clearing.request", "RunSettlementRequest", b"\xff")
        await v.admin.put_record("clearing.request", "RunSettlementRequest", b"")
        late = await v.start_services("clearing", config={"data_dir": "late"})

        (notice,) = await eventually(lambda: late.runners["clearing"].status().notices)
        assert f"'RunSettlementRequest' at seq {seq - 1} is damaged" in notice


@bad_values
async def test_a_skipped_announcement_alarms_the_web_service(tmp_path, problem, value):
    async with web_venue(tmp_path, orders=False) as v:
        await v.admin.put_record("announcement", "a", value)
        await v.caught_up()

        assert await (await v.http()).get("/announcements") == {"announcements": []}
        assert f"announcement 'a' {problem}" in alarms_of(v, "web")["announcement"]
        assert "unreadable" not in alarms_of(v, "web")


@pytest.mark.slow
@bad_values
async def test_adjusted_prices_need_every_adjustment(tmp_path, problem, value):
    async with venue(tmp_path, "marketdata", "history") as v:
        await trade(v, "alice", "bob", "ABC", "1")
        await v.admin.put_record("marketdata.adjustment", "dividend", value)
        await v.caught_up()
        query = "-o", "csv", "history", "query", "SELECT price::INT FROM adjusted_trades"
        with pytest.raises(ClientError, match=f"adjustment 'dividend' {problem}"):
            await v.admin.candles("ABC", adjusted=True)
        assert problem in await exctl(v, *query, code=1)
        (plain,) = await v.admin.candles("ABC")

        await v.admin.put_record(*adjustment_record("dividend", 1, price=Fraction(1, 2)))
        await v.caught_up()
        assert (await v.admin.candles("ABC", adjusted=True))[0].close * 2 == plain.close
        assert (await exctl(v, *query)).splitlines()[1:] == ["50"]


async def test_an_adjustment_refuses_only_what_it_can_concern(tmp_path):
    async with venue(tmp_path, "marketdata", "algos") as v:
        await before_and_after(v)
        await trade(v, "alice", "bob", "ABC", "1")
        await v.admin.put_record("marketdata.adjustment", key := "dividend", b"?")
        await v.caught_up()
        alice, terms = Algos(v.client("alice")), {"duration": "2h", "interval": "1h"}

        assert await refusal(v.admin.candles("ABC", adjusted=True)) == UNREADABLE
        await asyncio.sleep(1)  # the next candle
        start_ns = time.time_ns()
        await trade(v, "alice", "bob", "NEW", "1")
        await v.caught_up()
        assert await refusal(v.admin.candles("NEW", "1s", adjusted=True)) == UNREADABLE
        assert await v.admin.candles("NEW", "1s", start_ns=start_ns, adjusted=True)

        await trade(v, "alice", "bob", "ABC", "1")
        await v.admin.put_record("marketdata.adjustment", key, b"??")
        await v.caught_up()
        with pytest.raises(ClientError, match=r"vwap .*adjustment '.*' is damaged"):
            await alice.submit("vwap", 100, **terms)


@bad_values
async def test_earlier_trades_need_their_terms(tmp_path, problem, value):
    async with venue(tmp_path) as v:
        await before_and_after(v)
        key = (await v.admin.list_records("instrument.former"))[0].key
        await v.admin.put_record("instrument.former", key, value)
        await v.restart_node()

        for command in (("trades", "NEW"), ("ledger", "show", "alice")):
            assert f"instrument.former '{key}' {problem}" in await exctl(v, *command, code=1)
        assert problem in await eventually(lambda: node_alarm(v))
        assert await refusal(first_of(v.admin.trades("NEW", 1))) == UNREADABLE
        assert await refusal(first_of(v.client("alice").executions(1))) == UNREADABLE
        assert await refusal(v.client("alice").list_orders()) == UNREADABLE
        seq = v.node.core.last_seq
        await trade(v, "alice", "bob", "NEW", "1")
        assert await first_of(v.admin.trades("NEW", seq))
        assert await first_of(v.client("alice").executions(seq))
        await exctl(v, "trades", "ABC")

        await exctl(v, "record", "delete", "instrument.former", key, "--yes")
        assert len(await v.admin.list_trades("NEW")) == 4


async def test_fix_trade_capture_needs_the_terms(tmp_path):
    config = {"fix": {"listen": f"127.0.0.1:{free_port()}"}}
    async with venue(tmp_path, "fix", "orders", secure=True, config=config) as v:
        await before_and_after(v)
        for record in await v.admin.list_records("instrument.former"):
            await v.admin.put_record("instrument.former", record.key, b"?")
        await v.caught_up()
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()

        await fix.ask("35=AD|568=t|569=1|580=2|75=20200101|75=20990101", "35=AQ|750=0")
        assert "instrument.former" in (await fix.expect("35=AQ|750=2"))[58]
        await fix.ask("35=D|55=NEW|54=1|40=2|38=1|44=100|11=b", "150=0")


@bad_values
async def test_a_node_starts_and_trades_with_an_unreadable_fork(tmp_path, problem, value):
    async with venue(tmp_path) as v:
        point = v.fork_point()
        await trade(v, "alice", "bob", "ABC", "1")
        lost = v.node.core.last_seq
        await v.fork(point)
        good = await damage_the_fork(v, value)

        async def refusals():
            streams = v.client("alice").executions(lost + 1), v.admin.trades("ABC", lost + 1)
            return {await refusal(first_of(x)) for x in (*streams, v.admin.events(lost))}

        assert f"history '{good.key}' {problem}" in await eventually(lambda: node_alarm(v))
        assert "delete" not in node_alarm(v)
        assert not await is_rejected(v)
        assert await refusals() == {UNREADABLE}
        assert await first_page(v, v.node.core.last_seq - 1)
        with pytest.raises(OperatorFault, match=problem):
            await v.start_services("itch", config={"data_dir": "more"})

        async with v.admin.events(int(good.key) - 1) as pages:
            fork = await anext(batch.fork async for page in pages for batch in page.batches)
        assert msgspec.json.encode(fork) == good.value
        await exctl(v, "record", "put", "history", good.key, good.value.decode())
        assert await refusals() == {"HISTORY_DIVERGED"}
        await eventually(lambda: not node_alarm(v))


async def test_an_unreadable_fork_is_not_given_up_again(tmp_path, monkeypatch):
    async with venue(tmp_path) as v:
        monkeypatch.setattr(host, "ForkDecision", lambda halt_below, _: ForkDecision(halt_below, 2))
        await v.restart_node()
        good = await damage_the_fork(v)

        assert not await is_rejected(v)
        assert [x.key for x in await v.admin.list_records("history")] == [good.key]


async def test_retention_waits_for_an_unreadable_fork(tmp_path, monkeypatch):
    monkeypatch.setattr(pruner, "CHECK_PERIOD_S", 0.02)
    monkeypatch.setattr(host, "consumer_positions", lambda _: {"slow": 1})
    async with venue(tmp_path, node={"retention": RetentionConfig(bytes=1)}) as v:
        await v.fork(v.fork_point())
        good = await damage_the_fork(v)
        core = v.node.core
        await core.create_snapshot()

        alarm = await eventually(lambda: core.alarms.text_of("retention"))
        assert f"kept for a consumer from before a fork: record history '{good.key}'" in alarm
        await v.admin.put_record("history", good.key, good.value)
        await eventually(lambda: not core.alarms.text_of("retention"))
        assert core.first_seq <= 2


async def test_an_ouch_session_ends_at_an_unreadable_fork(tmp_path):
    async with venue(tmp_path, node={"ouch": OuchConfig("127.0.0.1:0")}) as v:

        async def log_in(**position):
            ouch = await OuchClient.connect(await ouch_endpoint(v.admin), "alice", **position)
            v.cleanup.callback(ouch.close)
            return ouch

        first = await log_in()
        await v.fork(v.fork_point())
        await damage_the_fork(v)

        assert (await log_in(session=first.session)).rejected
        assert (await log_in()).session != first.session


@pytest.mark.slow
async def test_the_mirror_outlasts_stray_records(tmp_path):
    async with sharded(tmp_path) as v:
        await v.stop_mirror()
        home = v.shards["s1"].operator(routed=False)
        for name in (("history", "stray"), ("shard.compared", "s2"), ("shard.taking-back", "s2")):
            await home.put_record(*name, b"?")
        v.start_mirror()

        async def problem():
            return next(x.problem for x in (await home.shard_status()).shards if x.name == "s2")

        assert "shard.taking-back 's2' is damaged" in await eventually(problem)
        await home.delete_record("shard.taking-back", "s2")
        records = v.shards["s1"].node.core.directory.records
        await eventually(lambda: records.decoded("shard.copied", "s2", MirrorProgress).seq)
        await v.admin.create_member("carol")
        assert "carol" in {
            x.name for x in await v.shards["s2"].operator(routed=False).list_members()
        }


@bad_values
async def test_a_kill_switch_reaches_all_sub_accounts(tmp_path, monkeypatch, problem, value):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: RULES_10)
    async with venue(tmp_path) as v:
        for name in ("alice.a", "alice.b"):
            await v.admin.create_account("alice", name)
        await v.admin.put_record("auth.sub_accounts", "alice/alice", b'["alice.a", "alice.b"]')
        await v.admin.put_record("auth.inherited_stops", "killed/alice/alice.a", value)

        target = kill_target("account", member="alice", account="alice")
        await v.admin.engage_kill_switch(target, problem)

        assert is_killed(v, "alice.b")
        assert {x.value for x in await v.admin.list_records("auth.inherited_stops")} == {b"true"}


async def test_an_alarm_names_further_records(tmp_path):
    async with venue(tmp_path) as v:
        for key in ("1.1", "1.2", "1.3"):
            await v.admin.put_record("instrument.former", key, b"?")

        await eventually(lambda: "2 more cannot be read: instrument.former '1.2'," in node_alarm(v))


async def test_identity_finds_an_unreadable_user_at_its_start(tmp_path):
    async with venue(tmp_path) as v:
        await v.admin.put_record("auth.user", "rita", b'{"role": 7}')
        late = await v.start_services("identity", config={"data_dir": "late"})

        (alarm,) = await eventually(lambda: late.runners["identity"].status().alarms)
        assert "auth.user 'rita' is damaged" in alarm


@pytest.mark.slow
async def test_the_alarm_of_a_mirrored_record_names_the_home_shard(tmp_path):
    async with sharded(tmp_path, "identity") as v:
        await v.admin.put_record("auth.user", "rita", b"?")
        for shard in v.context("identity").shards:
            records = shard.directory.records
            records.watch("auth.user")
            await eventually(records.unreadable.copy)

        assert alarms_of(v, "identity")["records"].startswith("shard s1: record auth.user 'rita'")
