"""What each edition selects, on running nodes and services."""

from __future__ import annotations

import json

import pytest

from exchange.config.node_config import NodeConfig, OuchConfig, check_config
from exchange.errors import OperatorFault
from exchange.model.venue.editions import DEFAULTS, default_of, parse_edition
from exchange.node.market.active_rules import ActiveRules
from exchange.rpc.catalogue import request_for
from exchange.services.runtime.definition import load_service
from tests.binance_rig import ETH, crypto_venue
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.fix.test_gateway import trader
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually
from tests.web_rig import web_venue

FIX = {"listen": "127.0.0.1:0"}


async def select(v, edition):
    await v.admin.set_edition(edition)
    await v.host.shared.reference.sync()


async def edition_of(client):
    answer = await client.get_edition()
    return answer.edition, answer.is_named


@pytest.mark.parametrize("given", ["0.4", 0.4, " v0.4 ", "0.4.0", '"0.4"'])
def test_ordinary_spellings_name_an_edition(given):
    assert parse_edition(given) == "0.4"


@pytest.mark.parametrize("given", ["0.9", "0.40", 4, "latest", True, ["0.4"]])
def test_an_unknown_edition_is_refused_with_the_known_ones(given):
    with pytest.raises(OperatorFault, match=r"not a known edition; choose 0\.2, 0\.3, 0\.4"):
        check_config(NodeConfig("data", edition=given))


def test_edition_03_has_the_defaults_of_the_services_tables():
    """The compatibility tests hold those to release 0.3.0."""
    for key in DEFAULTS:
        table, _, name = key.partition(".")
        if name and table != "ouch":
            assert getattr(load_service(table).config(), name) == default_of("0.3", key), key


async def test_a_sanctioned_customer_is_held_once_the_edition_is_set(tmp_path):
    async with venue(tmp_path, "identity", edition=None) as v:

        def call(rpc, **fields):
            return v.admin.call(request_for(rpc, **fields))

        def book(amount):
            return v.admin.adjust_cash("bob", "bob", "USD", amount, reason="wire")

        async def has_alert():
            return (await call("ListAmlAlerts")).alerts

        async def is_held():
            return (await call("GetKycStatus", member="bob")).status == "pending"

        await call("SubmitProfile", member="bob", profile={"full_name": "Example Holdings"})
        await call("DecideReview", member="bob", status="approved", note="checked")
        await call("ImportSanctions", list="test", total=1, names=[{"name": "Example Holdings"}])
        await eventually(has_alert)
        await book("10")
        await book("-1")
        await select(v, "0.4")
        await eventually(is_held)
        assert await refusal(book("-1")) == "KYC_REQUIRED"


async def test_fix_follows_at_the_next_logon_and_explicit_settings_win(tmp_path):
    sessions = {"LAX": {"member": "alice", "strict_fields": False}}
    config = {"fix": FIX | {"fill_details": False, "sessions": sessions}}
    coin = "35=D|11={}|55=BTC-USD|{}|54=1|40=2|38=1|44=50000"
    async with venue(tmp_path, "fix", secure=True, config=config, edition=None) as v:
        early = await trader(v, "EARLY")
        await early.ask(coin.format(1, "167=CS|460=5|461=ESXXXX"), "150=0")
        await early.ask(coin.format(2, "167=FUT"), "150=8")
        preview = await exctl(v, "edition", "set", "0.4", "--dry-run")
        assert "fix.strict_fields false -> true" in preview
        assert "fix.fill_details" not in preview
        await select(v, "0.4")
        await early.ask(coin.format(3, "167=CS"), "150=0")
        await (await trader(v, "LAX")).ask(coin.format(4, "167=CS"), "150=0")
        refused = await (await trader(v, "LATE")).ask(coin.format(5, "167=CS"), "150=8")
        assert "cannot be verified" in refused[58]
        assert not v.context("fix").config.fill_details
        shown = json.loads(await exctl(v, "-o", "json", "edition", "show"))["settings"]
        assert {"setting": "fix.fill_details", "value": False, "source": "explicit"} in shown
        assert {"setting": "fix.routing_ids", "value": True, "source": "edition"} in shown


async def test_the_itch_feed_restarts_only_if_its_settings_change(tmp_path):
    async with venue(tmp_path, "itch", edition=None) as v:
        first = v.context("itch")
        await select(v, "0.2")
        assert first.state == "running"
        await select(v, "0.4")
        await eventually(lambda: v.context("itch").state == "running")
        assert (first.config.messages, v.context("itch").config.messages) == ("basic", "full")


@pytest.mark.parametrize(("day_events", "first_kind"), [(None, "S"), (False, "A")])
async def test_ouch_follows_the_edition_unless_it_is_set(tmp_path, day_events, first_kind):
    async with venue(
        tmp_path, node={"ouch": OuchConfig("127.0.0.1:0", day_events=day_events)}, edition=None
    ) as v:
        for member, kind in (("alice", "A"), ("bob", first_kind)):
            session = await OuchClient.connect(await ouch_endpoint(v.admin), member)
            assert (await session.ask(enter("a")))[0] == kind
            session.close()
            await select(v, "0.4")


@pytest.mark.parametrize(("rules", "orders"), [(8, 1), (9, 1), (10, 2)])
async def test_an_upgraded_venue_keeps_one_id_for_fix_and_rest(
    tmp_path, monkeypatch, rules, orders
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: rules)
    is_old = rules < 10
    async with venue(tmp_path, secure=True, edition=None) as v:
        assert await edition_of(v.admin) == ("0.2" if is_old else "0.3", False)
        if is_old:
            assert await refusal(v.admin.set_edition("0.4")) == "RULES_VERSION_TOO_OLD"
        await v.admin.upgrade_rules()
    async with web_venue(tmp_path, "fix", secure=True, config={"fix": FIX}, edition=None) as v:
        assert await edition_of(v.admin) == (("0.2", True) if is_old else ("0.3", False))
        await (await trader(v)).ask("35=D|11=same|55=ABC|54=1|40=2|38=10|44=100", "150=0")
        rest = await v.http("alice")
        repeated = await rest.order("BUY", "10", "100", clientOrderId="same")
        assert repeated["orderId"] == str(orders)
        assert len(await v.client("alice").list_orders(live_only=True)) == orders


async def test_edition_02_restores_binance_ids_and_stops(tmp_path):
    async with crypto_venue(tmp_path) as v:
        await v.dealer.limit("BUY", "5", "3000")
        await v.trader.limit("SELL", "0.1", "3000")
        for edition, symbol, repeated, stop in (
            ("0.4", "ETHUSDT", "NEW", -2010),
            ("0.3", "ETH-USDT", "NEW", -2010),
            ("0.2", "ETH-USDT", "CANCELED", "FILLED"),
        ):
            await select(v, edition)
            first = await v.trader.limit("BUY", "1", "2000", newClientOrderId=edition)
            await v.trader.delete("order", symbol=ETH, orderId=first["orderId"])
            again = await v.trader.limit("BUY", "1", "2000", newClientOrderId=edition)
            assert (again["symbol"], again["status"]) == (symbol, repeated)
            passed = await v.trader.limit(
                "SELL", "1", "2990", type="STOP_LOSS_LIMIT", stopPrice="3100"
            )
            assert passed.get("code", passed.get("status")) == stop


async def test_a_nodes_edition_is_only_for_a_new_venue(tmp_path):
    async with venue(tmp_path, node={"edition": "0.4"}, edition=None) as v:
        assert await edition_of(v.admin) == ("0.4", True)
        assert (await v.client("bob").submit_order("ABC", "buy", 1, "99")).reports[0].reject_reason
        await select(v, "0.3")
        await v.restart_node()
        assert await edition_of(v.admin) == ("0.3", True)
        assert not await v.admin.requires_cash_accounts()


async def test_an_unreadable_edition_turns_every_safeguard_on(tmp_path):
    async with venue(tmp_path) as v:

        async def alarms():
            return (await v.admin.status()).nodes[0].alarms

        for value in (b'"9.9"', b"{"):
            await v.admin.put_record("auth.policy", "edition", value)
            assert await edition_of(v.admin) == ("0.6", False)
        assert "exctl edition set" in " ".join(await eventually(alarms))
        await exctl(v, "edition", "set", "0.4", "--yes")
        assert await edition_of(v.admin) == ("0.4", True)


async def test_a_change_of_edition_can_need_a_second_admin(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        one, two = [v.client(token=await v.user_token(name, "admin")) for name in ("one", "two")]
        await v.admin.require_approval(["terms"])
        assert await refusal(one.put_record("auth.policy", "edition", b"1")) == "PERMISSION_DENIED"
        assert await refusal(one.set_edition("0.3")) == "APPROVAL_REQUIRED"
        (held,) = (await two.list_approvals()).approvals
        assert "edition 0.3" in held.summary
        await two.decide_approval(held.id, approve=True)
        assert await edition_of(one) == ("0.3", True)


async def test_every_shard_follows(tmp_path):
    async with sharded(tmp_path, edition=None) as v:
        await v.admin.set_edition("0.4")
        assert await edition_of(v.admin.pinned("s2")) == ("0.4", True)


@pytest.mark.parametrize("module", ["node.market.host", "services.runtime.hosting.runner"])
@pytest.mark.parametrize(
    ("release", "edition"), [("0.3.0", "0.4"), ("0.4.0", "0.5"), ("0.5.0", "0.6")]
)
async def test_a_change_is_refused_while_an_older_release_runs(
    tmp_path, monkeypatch, module, release, edition
):
    monkeypatch.setattr(f"exchange.{module}.__version__", release)
    async with venue(tmp_path, "marketdata", edition=None) as v:
        refused = await exctl(v, "edition", "set", edition, "--yes", code=1)
        assert f"({release}) would not follow edition {edition}" in refused
        assert await edition_of(v.admin) == ("0.3", False)


async def test_a_log_that_release_0_4_can_apply_never_names_edition_0_5(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 11)
    async with venue(tmp_path, node={"edition": "0.5"}, edition=None) as v:
        assert await edition_of(v.admin) == ("0.4", True)
        assert await refusal(v.admin.set_edition("0.5")) == "RULES_VERSION_TOO_OLD"
        preview = await exctl(v, "edition", "set", "0.5", "--dry-run", code=2)
        assert "needs rules version 12" in preview
        await v.admin.upgrade_rules()
        await v.admin.set_edition("0.5")
        assert await edition_of(v.admin) == ("0.5", True)


async def test_a_shard_takes_edition_0_5_only_once_its_rules_are_upgraded(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 11)
    async with sharded(tmp_path, edition=None) as v:
        shard = v.admin.pinned("s2")

        async def has_followed():
            return await edition_of(shard) == ("0.5", True)

        await v.admin.pinned("s1").upgrade_rules()
        await v.admin.set_edition("0.5")
        assert await edition_of(shard) == ("0.4", True)
        await shard.upgrade_rules()
        await eventually(has_followed)


async def test_edition_0_6_needs_rules_version_13(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 12)
    async with venue(tmp_path, node={"edition": "0.6"}, edition=None) as v:
        assert await edition_of(v.admin) == ("0.5", True)
        assert await refusal(v.admin.set_edition("0.6")) == "RULES_VERSION_TOO_OLD"
        await v.admin.upgrade_rules()
        await v.admin.set_edition("0.6")
        assert await edition_of(v.admin) == ("0.6", True)


EXTENDED_ORDER = "35=D|11={}|55=ABC|54=1|40=2|38=1|44=100|336=6"


@pytest.mark.parametrize("edition", [None, "0.4"])
@pytest.mark.parametrize(("rules", "opts_in"), [(11, False), (12, True)])
async def test_an_upgrade_keeps_what_tag_336_means_until_the_edition_changes(
    tmp_path, monkeypatch, edition, rules, opts_in
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: rules)
    sessions = {
        "LAX": {"member": "alice", "strict_fields": False},
        "STRICT": {"member": "alice", "strict_fields": True},
    }
    config = {"fix": FIX | {"sessions": sessions}}
    async with venue(tmp_path, "fix", secure=True, config=config, edition=edition) as v:
        lax = await trader(v, "LAX")
        assert (336 in await lax.ask(EXTENDED_ORDER.format(1), "150=0")) == opts_in

        await v.admin.upgrade_rules()
        await eventually(lambda: v.context("fix").home.directory.rules_version > rules)
        assert (336 in await lax.ask(EXTENDED_ORDER.format(2), "150=0")) == opts_in
        await (await trader(v, "STRICT")).ask(EXTENDED_ORDER.format(3), "150=0|336=6")

        await select(v, "0.5")
        await lax.ask(EXTENDED_ORDER.format(4), "150=0|336=6")
