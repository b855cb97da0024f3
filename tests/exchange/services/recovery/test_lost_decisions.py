"""What people and services decided in a lost tail: payments, cases, KYC, keys and algos."""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.api.v1 import identity_service_pb2 as identity
from exchange.api.v1 import surveillance_service_pb2 as surveillance
from exchange.api.v1.identity_service_pb2_grpc import KycServiceStub
from exchange.api.v1.surveillance_service_pb2_grpc import SurveillanceServiceStub
from exchange.client.errors import ClientError, ignoring
from exchange.errors import OperatorFault
from exchange.model.store.namespaces import COMPARED, KEYS, REVOCATIONS
from exchange.services.clearing.books.tables import NOTICES
from exchange.services.clearing.notices import NoticeQueues
from exchange.services.identity.schema import PROFILES
from tests.exchange.services.algos.rig import Algos
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.clearing.rig import open_desk
from tests.exchange.services.recovery.records import notices
from tests.exchange.services.surveillance.agents import alerts, play, stage
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def cash(admin, member):
    balances = (await admin.ledger_balances(member)).balances
    return sum(Decimal(one.amount) for one in balances if one.currency == "USD")


async def dividend(desk, symbol="ABC"):
    dates = {"record_date": "2040-01-10", "pay_date": "2040-01-11"}
    await desk.announce(symbol, "cash_dividend", 10, amount="0.25", **dates)


@pytest.mark.parametrize("is_payment_lost", [True, False])
async def test_a_dividend_is_paid_once(tmp_path, is_payment_lost):
    async with open_desk(tmp_path) as desk:
        v = desk.venue
        await desk.shares("alice", "ABC", 100)
        await dividend(desk)
        before, point = await cash(v.admin, "alice"), v.fork_point()
        await desk.go(12)
        point = point if is_payment_lost else v.fork_point()
        await desk.trade("mm1 mm2 1 ABC 100")
        await desk.idle()
        await v.fork(point)
        await v.rewound()
        await desk.go(13)
        assert await cash(v.admin, "alice") == before + 25
        assert "clearing/store.sqlite" in notices(v, "clearing")


async def test_one_shard_of_clearing_goes_back(tmp_path):
    async with open_desk(tmp_path, start=sharded) as desk:
        v, s2 = desk.venue, desk.venue.shards["s2"]
        desk.client = lambda member: v.client(member, routed=True)
        await desk.trade("alice bob 1 XYZ 20")
        point = s2.fork_point()
        await desk.trade("alice bob 2 XYZ 20")
        await desk.trade("alice bob 4 ABC 100")
        await desk.reconcile()
        await s2.fork(point)
        await v.rewound()
        await desk.trade("alice bob 8 XYZ 20")
        held = await desk.balances("alice")
        assert (held["XYZ"], held["ABC"]) == ("9", "4")
        assert "shard s2 lost" in notices(v, "clearing")


async def test_a_command_that_outlived_its_cause_is_not_repeated_unasked(tmp_path):
    async with open_desk(tmp_path, start=sharded) as desk:
        v = desk.venue
        await desk.shares("alice", "XYZ", 10, "20")
        await desk.idle()
        point = v.fork_point()
        await desk.announce("XYZ", "split", 9, ratio="2:1")
        assert (await desk.balances("alice"))["XYZ"] == "20"
        await v.fork(point)
        await v.rewound()
        action = {"symbol": "XYZ", "kind": "split", "ex_date": "2040-01-09", "ratio": "2:1"}
        await desk.call("AnnounceCorporateAction", action=action)
        (held, *_) = (await desk.call("GetClearingStatus")).refused_commands
        assert "before another shard was restored" in str(held)
        await desk.do("RetryClearingCommands", discard=True)
        assert (await desk.balances("alice"))["XYZ"] == "20"


async def test_a_dividend_that_outlived_its_announcement_counts_as_paid(tmp_path):
    async with open_desk(tmp_path, start=sharded) as desk:
        v = desk.venue
        await desk.shares("alice", "XYZ", 10, "20")
        await desk.idle()
        point = v.fork_point()
        dates = dict.fromkeys(("ex_date", "record_date", "pay_date"), "2040-01-09")
        action = {"symbol": "XYZ", "kind": "cash_dividend", "amount": "0.5", **dates}
        await desk.do("AnnounceCorporateAction", action=action)
        paid = await desk.balances("alice")
        await v.fork(point)
        await v.rewound()
        await desk.call("AnnounceCorporateAction", action=action)
        await desk.do("RetryClearingCommands", discard=True)  # the adjustment of orders and prices
        await desk.reconcile()
        assert await desk.balances("alice") == paid
        assert await cash(v.shards["s2"].admin.with_routing(routed=False), "alice") == 5


async def test_a_rebuild_repeats_only_the_notices_that_were_not_delivered(tmp_path, monkeypatch):
    monkeypatch.setattr(NoticeQueues, "start", lambda *_: None)
    smtp = {"host": "127.0.0.1", "sender": "clearing@example.com", "security": "none"}
    config = {"clearing": {"smtp": smtp, "notify": [{"member": "alice", "email": "a@example.com"}]}}
    async with open_desk(tmp_path, config=config) as desk:
        v = desk.venue

        async def queued():
            await desk.idle()
            return [
                row.body for row in await v.context("clearing").stores[0].rows(NOTICES.select())
            ]

        await desk.trade("alice bob 1 ABC 100")
        assert await queued()
        await v.context("clearing").stores[0].execute(NOTICES.delete())  # delivered
        await desk.trade("alice bob 2 ABC 100")
        waiting, point = await queued(), v.fork_point()
        await desk.trade("alice bob 3 ABC 100")
        assert len(await queued()) > len(waiting) > 0
        await v.fork(point)
        await v.rewound()
        assert await queued() == waiting


async def test_a_case_outlives_its_events_and_an_untouched_alert_does_not(tmp_path):
    async with stage(tmp_path) as v:
        await play(v, "spoofing", 0)
        point = v.fork_point()
        await play(v, "layering", 0)
        await play(v, "layering", 1)
        _, worked, kept = await alerts(v)
        for alert in (worked, kept):
            await exctl(v, "surveillance", "assign", alert.id, "analyst1")
        await v.fork(point)
        await v.rewound()
        v.api = await v.admin.service("surveillance", SurveillanceServiceStub)
        await v.caught_up()
        lost, same = (await v.api.ListAlerts(surveillance.ListAlertsRequest())).alerts
        assert (same.id, same.assignee, same.explanation) == (kept.id, "analyst1", kept.explanation)
        assert (lost.id, lost.assignee, lost.symbol) == (worked.id, "analyst1", worked.symbol)
        assert lost.accounts == worked.accounts
        assert lost.explanation.startswith("These events were lost")


@pytest.mark.promise("reference/backup.md", "A surviving `identity` store repeats revocations")
async def test_identity_repeats_restrictions_and_gives_no_profile_to_a_new_owner(tmp_path):
    async with venue(tmp_path, "identity", secure=True) as v:

        async def kyc(rpc, **fields):
            api = await v.admin.service("identity", KycServiceStub)
            return await getattr(api, rpc)(getattr(identity, f"{rpc}Request")(**fields))

        key = await v.api_key("alice")
        tom = await v.user_token("tom", "trader", member="alice")
        await kyc("SubmitProfile", member="mm1", profile={"full_name": "Kept Holdings"})
        point = v.fork_point()
        await v.admin.revoke_api_key(key[0])
        await v.admin.update_user("tom", disabled=True)
        await kyc("DecideReview", member="mm1", status="approved", note="fine")
        await kyc("DecideReview", member="bob", status="suspended", note="fraud")
        await v.admin.create_member("gone")
        await kyc("SubmitProfile", member="gone", profile={"full_name": "Gone Holdings"})
        await v.caught_up()
        await v.stop("identity")
        await v.fork(point)
        await v.admin.create_member("successor")
        await v.restart("identity")
        await v.rewound()

        for token in (":".join(key), tom):
            assert await refusal(v.client(token=token).list_orders()) == "INVALID_TOKEN"
        await kyc("DecideReview", member="successor", status="pending", note="new")
        reviews = (await kyc("ListReviews")).reviews
        assert {one.member: (one.status, one.profile.full_name) for one in reviews} == {
            "bob": ("suspended", ""),
            "mm1": ("pending", "Kept Holdings"),
            "successor": ("pending", ""),
        }
        for text in (f"{key[0]} revoked", "KYC of mm1/mm1 approved", "accounts gone/gone"):
            assert text in notices(v, "identity")
        (store,) = v.context("identity").stores
        assert len(await store.rows(PROFILES.select())) == 2
        await kyc("EraseProfile", member="gone")
        assert len(await store.rows(PROFILES.select())) == 1


async def test_an_algo_that_was_canceled_in_the_lost_tail_does_not_trade_again(tmp_path):
    async with venue(tmp_path, "algos") as v:
        algos = Algos(v.client("alice"))
        parent = await algos.submit("twap", 100, duration="1h", limit="99")
        point = v.fork_point()
        lost = await algos.submit("twap", 100, duration="1h", limit="99")
        for one in (parent, lost):
            await algos.call("CancelParent", parent_id=one)
            await algos.until(one, state="canceled")
        await v.fork(point)
        await v.rewound()
        assert "restored" in str(await algos.until(parent, state="canceled"))
        assert "topic lost-0-" in notices(v, "algos")
        assert await refusal(algos.call("GetParent", parent_id=lost)) == "NOT_FOUND"


@pytest.mark.promise(
    "reference/backup.md", "Members' and staff's keys wait until revocations are repeated"
)
async def test_no_revoked_key_works_before_identity_has_run(tmp_path):
    async with venue(tmp_path, "identity", secure=True) as v:
        stolen, kept = [await v.api_key("alice") for _ in range(2)]
        admin = v.client(token=await v.user_token("eve", "admin"))
        point = v.fork_point()
        await v.admin.revoke_api_key(stolen[0])
        await v.caught_up()
        await v.stop("identity")
        await v.fork(point)
        assert await refusal(v.client(token=":".join(stolen)).portfolios()) == "INVALID_TOKEN"
        assert await admin.list_members()
        with pytest.raises(ClientError, match="use an operator's token"):
            await admin.adjust_cash("bob", "bob", "USD", "1", reason="gift")
        await v.host.shared.reference.sync()
        await v.restart("identity")
        assert await refusal(v.client(token=":".join(stolen)).portfolios()) == "INVALID_TOKEN"
        assert await v.client(token=":".join(kept)).portfolios()
        await admin.adjust_cash("bob", "bob", "USD", "1", reason="gift")


async def test_a_revoked_service_key_changes_nothing_before_identity_has_run(tmp_path):
    async with venue(tmp_path, "identity", secure=True) as v:
        stolen, kept = [await v.user_token(name, "service") for name in ("old", "services")]
        point = v.fork_point()
        await v.admin.revoke_api_key(stolen.partition(":")[0])
        await v.caught_up()
        await v.host.stop()
        await v.fork(point)
        gift = "bob", "bob", "USD", "1"
        for token in (stolen, kept):
            with pytest.raises(ClientError, match="a key that an operator creates now"):
                await v.client(token=token).adjust_cash(*gift, reason="gift")
        on_key = {"cluster": {"token_file": "services.token"}}
        (tmp_path / "services.token").write_text(kept)
        with pytest.raises(OperatorFault, match="a key that an operator creates now"):
            await v.start_services("identity", config=on_key | {"data_dir": "refused"})

        new = await v.admin.create_api_key(user="services", scopes=("read", "operate"))
        (tmp_path / "services.token").write_text(f"{new.key}:{new.secret}")
        v.host = await v.start_services("identity", config=on_key)
        assert await refusal(v.client(token=stolen).list_members()) == "INVALID_TOKEN"
        await v.client(token=kept).adjust_cash(*gift, reason="gift")


@pytest.mark.promise(
    "reference/backup.md", "Keys on other shards wait until revocations are repeated"
)
@pytest.mark.parametrize("restored", [["s1"], ["s1", "s2"]])
async def test_no_revoked_key_works_on_another_shard_before_identity_has_run(tmp_path, restored):
    async with sharded(tmp_path, "identity", secure=True) as v:
        s2 = v.shards["s2"]
        stolen, kept = [":".join(await v.api_key("alice")) for _ in range(2)]
        await eventually(lambda: s2.node.core.directory.records.count(REVOCATIONS))
        points = v.points()
        await v.admin.revoke_api_key(stolen.partition(":")[0])
        await v.caught_up()
        await v.stop("identity")
        await v.stop_mirror()
        for name in restored:
            await v.take_back(name, points[name])
        v.start_mirror()
        await eventually(lambda: v.node.core.directory.records.count(COMPARED))
        assert await refusal(s2.client(token=stolen).portfolios()) == "INVALID_TOKEN"
        await v.host.shared.reference.sync()
        await v.restart("identity")
        await eventually(lambda: works(s2.client(token=kept)))
        assert await refusal(s2.client(token=stolen).portfolios()) == "INVALID_TOKEN"


async def works(client):
    with ignoring("INVALID_TOKEN"):
        return await client.portfolios()
    return False


@pytest.mark.promise("reference/backup.md", "Repairing a record undoes no revocation")
async def test_a_revoked_key_does_not_work_after_the_repair_of_its_record(tmp_path):
    async with venue(tmp_path, "identity", secure=True) as v:
        key, secret = await v.api_key("alice")
        whole = (await v.admin.get_record(KEYS, key)).value
        point = v.fork_point()
        await v.admin.revoke_api_key(key)
        await v.caught_up()
        await v.stop("identity")
        await v.fork(point)
        await v.admin.put_record(KEYS, key, b"damaged")
        await v.host.shared.reference.sync()
        await v.restart("identity")
        await v.stop("identity")
        await v.admin.put_record(KEYS, key, whole)
        assert not await works(v.client(token=f"{key}:{secret}"))
        await v.restart("identity")
        assert not await works(v.client(token=f"{key}:{secret}"))
        assert len(await v.admin.list_records(REVOCATIONS)) == 1
