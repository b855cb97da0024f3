"""`exctl venue backup` and `restore`: all shards at one cut, with the services' stores and keys."""

from __future__ import annotations

import asyncio
import itertools
import shutil
import tomllib
from contextlib import AsyncExitStack
from datetime import UTC, datetime
from pathlib import Path

import pytest

from cli.recovery.backup_writer import VenueBackupWriter
from exchange.client import AsyncClient, Client
from exchange.config.node_config import EncryptionConfig
from exchange.engine.build import AUTO, build_engine
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import InstrumentStatus, Phase
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.store.namespaces import MOVES, OUTBOX, PARCELS, RECEIVED
from exchange.model.store.shard_moves import RUNNING, SymbolMove, TransferTotal
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.model.units import CASH_DECIMALS
from exchange.node.backup.create import create_backup
from exchange.node.backup.cut import ShardTimeline, consistent_cut
from exchange.node.backup.layout import BackupError
from exchange.node.market.active_rules import ActiveRules
from storage.marker import MARKER_FILE
from tests.cli.conftest import Exctl, Up, exchange, run
from tests.e2e.test_backup import holding, offline, settings
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.shards.test_shard_repair import funded_book, send
from tests.node_rig import STOCK, running, trade
from tests.node_rig import send as send_commands
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually, until

pytestmark = pytest.mark.slow


def in_thread(*arguments, code=0):
    return asyncio.to_thread(offline, *arguments, code=code)


async def restored_state(data):
    """The cash of alice and bob, what is in flight, and where ABC is halted."""
    cash, in_flight, holders = {"alice": 0, "bob": 0}, 0, []
    async with AsyncExitStack() as stack:
        for name in ("s1", "s2"):
            node = await stack.enter_async_context(running(settings(data / "shards" / name)))
            client = AsyncClient(node.endpoint, operator="root", routed=False, timeout=60)
            await stack.enter_async_context(client)
            for member in cash:
                (row,) = await client.portfolios(member=member)
                cash[member] += sum(int(one.cash) for one in row.balances)
            in_flight += sum(int(row.amount) for row in await client.outbox())
            listed = node.core.directory.instrument_by_symbol("ABC")
            if listed and node.core.directory.phase(listed.instrument_id) == Phase.HALTED:
                holders.append(name)
    return cash, in_flight, holders


async def copy_shard(rig, name, target):
    await rig.stop_shard(name)
    create_backup(Path(rig.shards[name].node.config.data_dir), target)
    await rig.start_shard(name)


@pytest.mark.parametrize("order", [("s1", "s2"), ("s2", "s1")])
async def test_a_transfer_and_a_move_between_two_copies_are_cut_off(tmp_path, order):
    (tmp_path / "backup").mkdir()
    writer = VenueBackupWriter(tmp_path / "backup", "")
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        await rig.admin.adjust_cash("alice", "alice", "USD", "500", reason="wire")
        await send(rig, "1")
        floors = rig.points()
        await copy_shard(rig, order[0], writer.shard_path(int(order[0][1]) - 1))
        await send(rig, "30")
        await rig.admin.create_member("dave")
        await rig.admin.move_symbol("ABC", "s2")
        await copy_shard(rig, order[1], writer.shard_path(int(order[1][1]) - 1))
    writer.finish(floors, single=True)
    offline("venue", "restore", tmp_path / "backup", "--data", tmp_path / "new", "--port", 0)
    cash, in_flight, holders = await restored_state(tmp_path / "new")
    assert (cash["alice"] + in_flight, cash["bob"]) == (500 - 396, 1000)  # she bought 4 at 99
    assert (in_flight, holders) == (30 if order[0] == "s2" else 0, ["s1"])


@pytest.mark.promise("reference/backup.md", "Shards are cut where cash and symbols agree")
async def test_wherever_the_copies_end_the_cut_conserves_cash_and_symbols(tmp_path):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        await rig.admin.adjust_cash("alice", "alice", "USD", "500", reason="wire")
        floors = rig.points()
        for name in ("s2", "s1"):
            await send(rig, "7")
            await rig.admin.move_symbol("ABC", name)
    backups = {name: create_backup(tmp_path / name, tmp_path / f"{name}.copy") for name in floors}
    states = {name: list(states_of(backup)) for name, backup in backups.items()}
    ends = [range(floors[name], len(states[name])) for name in floors]
    for pair in itertools.product(*ends):
        lines = {
            x: ShardTimeline(backups[x], floors[x], end)
            for x, end in zip(floors, pair, strict=True)
        }
        cut = consistent_cut(lines)
        moved, held = map(sum, zip(*(states[x][at] for x, at in cut.items()), strict=True))
        home, other = lines.values()
        credited = other.get(RECEIVED, "s1/alice/alice/USD", TransferTotal) or TransferTotal()
        waiting = [x for x in home.records[OUTBOX] if int(x.rpartition("/")[2]) > credited.seq]
        move = home.get(MOVES, "ABC", SymbolMove)
        if not held:
            assert move.state == RUNNING, pair
            assert lines[move.from_shard].records[PARCELS], pair
        assert (held, moved) in {(1, -7 * len(waiting)), (0, -7 * len(waiting) - 990)}, pair
    assert cut == {name: len(states[name]) - 1 for name in floors}


def states_of(backup):
    """After each entry: the net cash from other shards, and whether ABC is listed."""
    engine, moved = build_engine(AUTO), 0
    yield 0, False
    for _, entry, _ in backup.entries(1, backup.manifest.last_index):
        for _, _, event in EventBatch(engine.apply(entry)).events:
            if isinstance(event, CashAdjusted) and event.operator == SHARD_OPERATOR:
                moved += event.amount // 10**CASH_DECIMALS
        listed = {(x.instrument.symbol, x.instrument.status) for x in engine.instruments()}
        yield moved, ("ABC", InstrumentStatus.ACTIVE) in listed


async def test_a_shard_of_another_venue_is_refused(tmp_path):
    writer = VenueBackupWriter(tmp_path, "")
    for number, name in enumerate(("s1", "s2")):
        (tmp_path / name).mkdir()
        async with sharded(tmp_path / name, demo=False) as rig:
            await copy_shard(rig, name, writer.shard_path(number))
    with pytest.raises(BackupError, match="is not shard s2 of this venue"):
        writer.finish({"s1": 0, "s2": 0}, single=True)


@pytest.mark.promise(
    "reference/backup.md", "A member gets no backup; a damaged or mixed one is refused"
)
async def test_a_backup_through_the_api_has_the_stores_that_are_elsewhere(tmp_path):
    config = {
        "history": {"store": "past", "flush_s": 0.05},
        "audit": {"key_file": "audit-keys.json"},
    }
    good, other, new = tmp_path / "good", tmp_path / "other", tmp_path / "new"
    async with sharded(tmp_path, "audit", "history", "backup", config=config, secure=True) as rig:
        access = "--endpoints", rig.endpoint, "--token-file", tmp_path / "root.token"
        await rig.client("alice").submit_order("ABC", "buy", 1, "99")
        await rig.caught_up()
        await eventually(lambda: list(tmp_path.glob("past/events/*/*.parquet")))
        await eventually(lambda: _running(rig, {"audit", "history", "backup"}))
        made = await in_thread(*access, "venue", "backup", good)
        assert (made["services"], list(made["cut"])) == (["s1/audit", "s1/history"], ["s1", "s2"])
        (tmp_path / "alice.token").write_text("alice-token")
        member = *access[:3], tmp_path / "alice.token"
        await in_thread(*member, "venue", "backup", other, code=4)
        assert not other.exists()
        await rig.start_services("algos", config={"data_dir": "without-backup"})
        await eventually(lambda: _running(rig, {"audit", "history", "backup", "algos"}))
        told = await in_thread(*access, "venue", "backup", other, code=6)
        assert "lacks the state of algos" in told
        assert "systemctl start lockstep-backup" in told
        (here := tmp_path / "services.toml").write_text('data_dir = "without-backup"\n')
        made = await in_thread(*access, "venue", "backup", tmp_path, "--dated", "--services", here)
        assert made["services"] == ["s1/algos", "s1/audit", "s1/history"]

    (tmp_path / "host").mkdir()
    (toml := tmp_path / "host/services.toml").write_text('[audit]\nkey_file = "k.json"\n')
    restore = "venue", "restore", good, "--services", toml, "--shard", "s1"
    offline(*restore)
    assert (tmp_path / "host/k.json").read_bytes() == (tmp_path / "audit-keys.json").read_bytes()
    assert list((tmp_path / "host/var/services/history").glob("events/*/*.parquet"))
    assert "exists" in offline(*restore, code=1)

    def refused(copy, code=5):
        told = offline("venue", "restore", copy, "--data", new, "--port", 0, code=code)
        assert not new.exists()
        return told

    for file in holding(good, b""):
        sound = file.read_bytes()
        file.write_bytes(sound[:-1])
        assert file.name in refused(good)
        file.unlink()
        assert file.name in refused(good)
        file.write_bytes(sound)
    assert "one cluster" in refused(good / "shards/1", code=1)
    shutil.rmtree(good / "shards/1")
    shutil.copytree(other / "shards/1", good / "shards/1")
    shutil.copy(other / "shards/0/manifest.json", good / "shards/1")
    assert "another backup" in refused(good)


@pytest.mark.promise("reference/backup.md", "FIX clients must reset")
async def test_a_fix_session_from_a_backup_must_reset_and_then_misses_nothing(tmp_path):
    backup = tmp_path / "backup"
    async with venue(tmp_path, "fix") as v:
        key = await v.api_key("alice")
        trader = await Trader(v.endpoints["fix"], key).logon()
        await trader.ask("35=D|11=kept|55=@|54=1|38=5|40=2|44=99", "150=0")
        (old := tmp_path / "old.toml").write_text('data_dir = "services"\n')
        access = "--endpoints", v.endpoint, "--operator", "root"
        await in_thread(*access, "venue", "backup", backup, "--services", old)
        point = v.fork_point()
        await trader.ask("35=D|11=lost|55=@|54=1|38=6|40=2|44=98", "150=0")
        await trader.logout()
        await v.host.stop()
        await v.fork(point)
        (new := tmp_path / "new.toml").write_text('data_dir = "restored"\n')
        await in_thread("venue", "restore", backup, "--services", new)
        v.host = await v.start_services("fix", config={"data_dir": "restored"})
        trader.address = v.endpoints["fix"]

        with pytest.raises(ConnectionError, match="ResetSeqNumFlag=Y"):
            await trader.logon()
        await (await trader.logon(reset=True)).expect("35=B|148=History forked")
        await trader.logout()
        await (await trader.logon()).expect_nothing_more()
        await trader.logout()
        assert [x.cl_ord_id for x in await v.admin.list_orders(member="alice")] == ["kept"]


NAMING = """
personal_data_key_file = "personal.key"
audit.key_file = "audit-keys.json"
clearing.font_dirs = ["fonts"]
funding.custodians = [{ name = "a", url = "http://127.0.0.1:1", secret_file = "vault.secret" }]
kafka.properties = { "ssl.key.location" = "kafka.pem", "ssl.key.password" = "hidden" }
"""


@pytest.mark.promise("reference/backup.md", "What is left out is listed")
async def test_every_backup_has_or_lists_each_file_that_the_services_need(tmp_path):
    data = tmp_path / "node"
    secrets, others = {"personal.key", "vault.secret"}, {"fonts", "kafka.pem", "old.unreadable"}

    def named(told):
        return {x for x in (*secrets, *others, "audit-keys.json", "hidden") if x in str(told)}

    async with venue(tmp_path, "audit", "backup", config=tomllib.loads(NAMING)) as v:
        (toml := tmp_path / "services.toml").write_text(f'data_dir = "services"{NAMING}')
        (tmp_path / "services/audit/old.unreadable").touch()
        await eventually(lambda: _running(v, {"audit", "backup"}))
        backup = "--endpoints", v.endpoint, "--operator", "root", "venue", "backup"
        for name, options in {"agent": (), "direct": ("--services", toml)}.items():
            made = await in_thread(*backup, tmp_path / name, *options)
            assert named(made["left_out"]) == secrets | others
    told = run("venue", "restore", f"{tmp_path}/agent", "--data", f"{tmp_path}/a", "--port", "0")
    assert f"personal_data_key_file: {tmp_path}/personal.key. KEEP A COPY" in told.stderr
    told = run("backup", "create", f"{tmp_path}/one", "--data", str(data), "--services", str(toml))
    assert named(told.stderr) == {*secrets, *others, "audit-keys.json"}

    for name in ("services", "services.toml", "audit-keys.json"):
        (tmp_path / name).rename(data / name)
    for name in (*secrets, "paper"):
        (data / name).write_text(name if name in secrets else "")
    made = offline("venue", "backup", tmp_path / "local", "--data", data)
    assert named(made["left_out"]) == others
    offline("venue", "restore", tmp_path / "local", "--data", tmp_path / "new", "--port", 0)
    assert {one.read_text() for one in (tmp_path / "new/keys").iterdir()} == secrets
    assert (tmp_path / "new/paper").exists()


async def test_a_second_copy_of_a_service_and_a_databases_key_are_listed(tmp_path):
    async with venue(tmp_path, "orders") as v:
        second = await v.start_services("orders", config={"data_dir": "second"})
        await second.shared.link.report()
        options = ["--endpoints", v.endpoint, "--operator", "root", "venue", "backup"]
        unused = 'clearing.database = "postgresql:///x?password=hidden&sslkey=/db.key"'
        for name in ("services", "second"):
            (toml := tmp_path / f"{name}.toml").write_text(f'data_dir = "{name}"\n{unused}')
            options += ["--services", toml]
        told = str((await in_thread(*options, tmp_path / "backup"))["left_out"])
    assert f"orders: {tmp_path}/second/orders" in told
    assert "orders: all but one of its 2 copies" in told
    assert (told.count("/db.key"), told.count("hidden")) == (1, 0)


async def _running(rig, names):
    return {one.name for one in await rig.admin.services() if one.state == "running"} == names


@pytest.mark.promise("reference/backup.md", "An encrypted venue's stores are encrypted")
async def test_the_stores_of_an_encrypted_venue_are_encrypted(tmp_path):
    data, key, backup = tmp_path / "data", tmp_path / "key", tmp_path / "backup"
    offline("encryption", "keygen", key)
    async with running(settings(data, encryption=EncryptionConfig(str(key)))) as node:
        await send_commands(node, *STOCK)
        await trade(node, 0)
    (data / "services/audit").mkdir(parents=True)
    (data / "services/audit/signing-keys.json").write_text("secret")
    assert offline("venue", "backup", backup, "--data", data)["encrypted"]
    assert (backup / "stores/0").read_bytes().startswith(b"LSCRYPT1")
    restore = "venue", "restore", backup, "--data", tmp_path / "new", "--port", 0
    assert "KEY_REQUIRED" in offline(*restore, code=1)
    offline(*restore, "--encryption-key", key)
    assert (tmp_path / "new/services/audit/signing-keys.json").read_text() == "secret"


async def test_a_market_on_older_rules_is_told_that_it_cannot_fork(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 9)
    async with venue(tmp_path, edition=None):
        pass
    offline("venue", "backup", tmp_path / "backup", "--data", tmp_path / "node")
    restore = "venue", "restore", str(tmp_path / "backup"), "--data", str(tmp_path / "new")
    assert "rules version 9 and CANNOT FORK" in run(*restore, "--port", "0").stderr


def up(data, *options):
    done = exchange("up", "--detach", "--port", "0", "--data", str(data), *options, timeout=200)
    assert done.returncode == 0, done.stderr
    return Exctl(Up(data).endpoint)


def cash_on(exctl, shard):
    with Client(exctl.endpoint, operator="root", timeout=60) as client:
        (row,) = client.shard(shard).portfolios(member="alice")
    return row.balances[0].cash


@pytest.mark.promise(
    "reference/backup.md", "A restored venue starts halted, with profiles and audit keys"
)
@pytest.mark.timeout(400)
def test_a_local_venue_restored_to_an_earlier_time_keeps_what_the_log_does_not_hold(tmp_path):
    data, new, backup = tmp_path / "data", tmp_path / "new", tmp_path / "backup"
    data.mkdir()
    (data / "services.toml").write_text(f'[audit]\nkey_file = "{tmp_path}/audit-keys.json"\n')
    patient = "--operator", "root", "--timeout", "60"
    try:
        exctl = up(data, "--shards", "2", "--single")
        exctl(*patient, "cash", "adjust", "alice", "alice", "USD", "100", "--reason", "wire")
        exctl(*patient, "shard", "transfer", "alice", "alice", "USD", "30", "--to", "s2")
        keys = exctl(*patient, "--shard", "s1", "audit", "key").stdout
        exctl(*patient, "kyc", "submit", "mm2", "--full-name", "Example Ltd", "--country", "DE")
        early = datetime.now(UTC).isoformat()
        exctl(*patient, "shard", "transfer", "alice", "alice", "USD", "5", "--to", "s2")
        made = offline("venue", "backup", backup, "--data", data)
        assert {"s1/identity", "s1/clearing", "s2/audit"} <= {*made["services"]}
        one = run("backup", "create", str(tmp_path / "one"), "--data", str(data / "shards/s2"))
        assert "covers only shard s2" in one.stderr
        assert exchange("down", "--data", str(data)).returncode == 0
        shutil.rmtree(data)
        (tmp_path / "audit-keys.json").unlink()

        offline("venue", "restore", backup, "--data", new, "--port", 0, "--to-time", early)
        exctl = up(new)
        assert "edition is not known" not in (new / "shards/s2/exchange.log").read_text()
        assert exctl(*patient, "phase", "show").stdout.lower().count("halted") >= 3
        exctl(*patient, "shard", "settle")
        assert cash_on(exctl, "s1") == "70"
        assert exctl(*patient, "--shard", "s1", "audit", "key").stdout == keys
        reviews = "--endpoints", exctl.endpoint, *patient, "-o", "json", "kyc", "list"
        while (listed := run(*reviews)).exit_code:  # identity waits for its lease
            assert "SERVICE_NOT_RUNNING" in listed.stderr
        assert "Example Ltd" in listed.stdout
        services = "--endpoints", exctl.endpoint, *patient, "service", "list"
        until(lambda: not run(*services).exit_code, "healthy services", seconds=120, every=0.2)
        exctl(*patient, "resume", "--market", "--direct", "--reason", "checked", "--yes")
        assert "halted" not in exctl(*patient, "phase", "show").stdout.lower()
    finally:
        for path in (data, new):
            exchange("down", "--data", str(path))


@pytest.mark.promise("reference/backup.md", "A restored venue never uses the original's shards")
@pytest.mark.timeout(400)
@pytest.mark.parametrize(
    ("broken", "how"), [("s1", "--port=0"), ("s2", "--port=0"), ("s2", "--drill")]
)
def test_a_restored_venue_never_takes_the_originals_shard_for_its_own(tmp_path, broken, how):
    data, new, backup = tmp_path / "data", tmp_path / "new", tmp_path / "backup"
    start = "up", "--detach", "--no-services", "--port", "0", "--data", str(new)
    marker = new / "shards" / broken / MARKER_FILE
    try:
        original = up(data, "--shards", "2", "--single", "--no-services").endpoint.split(",")
        offline("venue", "backup", backup, "--data", data)
        offline("venue", "restore", backup, "--data", new, how)
        intact = marker.read_bytes()
        marker.write_bytes(b"damaged")
        refused = exchange(*start, timeout=200)
        assert refused.returncode == 1, refused.stdout
        assert f"shard {broken} did not start" in refused.stdout + refused.stderr

        marker.write_bytes(intact)
        own = up(new, "--no-services").endpoint
        assert not {*own.split(",")} & {*original}
        assert exchange("down", "--data", str(new)).returncode == 0
        marker.write_bytes(b"damaged")
        exchange(*start, timeout=200)  # from now on, the others trade without it
        assert Up(new).endpoint == own
    finally:
        for path in (data, new):
            exchange("down", "--data", str(path))


async def test_a_shard_s_copy_of_surveillance_has_nothing_to_back_up(tmp_path):
    async with sharded(tmp_path, "surveillance", "backup", secure=True) as rig:
        await rig.shards["s2"].start_services("surveillance", config={"data_dir": "services-s2"})
        await eventually(lambda: _running(rig, {"surveillance", "backup"}))
        access = "--endpoints", rig.endpoint, "--token-file", tmp_path / "root.token"
        made = await in_thread(*access, "venue", "backup", tmp_path / "backup")
    assert made["services"] == ["s1/surveillance"]
