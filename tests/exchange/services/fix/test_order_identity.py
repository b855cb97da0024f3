"""Whose ids a FIX session uses, and what stays with an order."""

from __future__ import annotations

import sqlite3
import time
from contextlib import closing

import pytest
from msgspec.msgpack import encode

from cli.local.ports import free_port
from exchange.client import new_order
from exchange.protocols.fix.codec import FIX44, frame, parse
from exchange.services.fix.application.fields import parties
from exchange.services.fix.application.fields.values import RefusalError
from exchange.services.fix.application.translation import order_ids
from tests.exchange.services.fix.test_gateway import trader
from tests.service_rig import refusal, venue

ABC, XYZ = "55=ABC|54=1|40=2|38=10|44=100", "55=XYZ|54=2|40=2|38=10|44=25"


def gateway(path, *services, **settings):
    config = {"fix": {"listen": f"127.0.0.1:{free_port()}", **settings}}
    return venue(path, "fix", *services, secure=True, config=config)


def message(body):
    return parse(frame(FIX44, f"35=D|{body}|".replace("|", "\x01")))


def test_tags_leave_out_personal_data_and_come_back_as_they_were_sent():
    sent = (
        "453=3|448=a,%b|447=D|452=3|802=2|523=Jo Doe|803=5|523=desk|803=10|"
        "448=078-05-1120|447=8|452=5|802=1|523=x|803=10|448=FIRM|452=1"
    )
    tags = parties.encode_order_tags(message(sent))
    assert tags == "448=a%2C%25b,D,3|523=desk,10|448=FIRM,,1"
    kept = parties.decode_parties(tags, "fix:A", is_fix44=True, names_session=False, routing=False)
    assert [f"{tag}={value}" for tag, value in kept.parties if value] == [
        *("453=2", "448=a,%b", "447=D", "452=3", "802=1", "523=desk", "803=10", "448=FIRM", "452=1")
    ]
    assert parties.decode_parties(
        "523=x,1|448=,,|=|35=8", "fix:", is_fix44=True, names_session=False, routing=False
    ) == (
        [],
        [],
    )
    with pytest.raises(RefusalError, match="take 204 bytes"):
        parties.encode_order_tags(message("526=" + "x" * 200))
    long = message(f"526={'x' * 196}|50=trader")
    assert parties.encode_order_tags(long, must_fit=False) == "526=" + "x" * 196


@pytest.mark.slow
async def test_two_sessions_use_the_same_ids_and_a_cancel_must_agree(tmp_path):
    async with gateway(tmp_path) as v:
        one, two, alice = await trader(v), await trader(v, "B" * 64), v.client("alice")
        first = (await one.ask(f"35=D|11=1|{ABC}", "150=0"))[37]
        await two.ask("35=F|11=x|41=1|55=XYZ|54=2", f"35=9|37={first}|39=0")
        assert (await alice.get_order("1")).order_id == int(first)
        second = (await two.ask(f"35=D|11=1|{XYZ}", "150=0"))[37]
        assert await refusal(alice.get_order("1")) == "AMBIGUOUS_CL_ORD_ID"
        await two.ask("35=H|11=1|55=XYZ|54=2", f"150=I|37={second}")
        for n, wrong in enumerate(("55=XYZ", "55=NOPE", "54=2", f"37={second}", "37=999")):
            await one.ask(f"35=F|11=w{n}|41=1|{wrong}", f"35=9|37={first}|39=0|41=1")
        await one.ask(f"35=G|11=w|41=1|37={second}|{ABC}", f"35=9|37={first}|39=0|434=2")

        for fix, terms in ((one, ABC), (two, XYZ)):
            fix.send(f"35=G|11=2|41=1|{terms.replace('38=10', '38=9')}")
            fix.send(f"35=G|11=3|41=2|{terms}.001")
        for fix, order_id in ((one, first), (two, second)):
            await fix.expect(f"150=5|11=2|37={order_id}")
            await fix.expect(f"35=9|11=3|37={order_id}|39=0")
        one.send(f"35=F|11=4|41=1|37={first}|55=ABC|54=1")  # the id before the replace
        two.send("35=F|11=4|41=3|55=XYZ|54=2")  # that of the rejected replace
        await one.expect(f"150=4|11=4|37={first}")
        await two.expect(f"150=4|11=4|37={second}")

        await alice.submit_order("ABC", "buy", 1, "99", cl_ord_id="grpc")
        await one.ask("35=F|11=5|41=grpc|55=ABC|54=1", "150=4|11=5|41=grpc")
        for fix in (one, two):
            await fix.expect_nothing_more()


@pytest.mark.slow
async def test_a_setting_restores_the_members_ids(tmp_path):
    async with gateway(tmp_path, id_scope="member", keep_parties=False) as v:
        one, two = await trader(v), await trader(v, "TWO")
        first = (await one.ask(f"35=D|11=1|526={'x' * 300}|{ABC}", "150=0|526="))[37]
        await two.ask(f"35=D|11=1|{XYZ}", "150=8|103=6")
        await two.ask("35=F|11=2|41=1|55=XYZ|54=2", f"35=9|37={first}|39=0")


@pytest.mark.slow
async def test_parties_and_a_bust_are_the_same_for_every_session(tmp_path):
    async with gateway(tmp_path, "orders") as v:
        fix, copy = await trader(v), await trader(v, "COPY", (9406, "Y"))
        kept = "448=C1,T7|447=D,D|452=3,36|523=A9|803=10|526=s"
        sent = "453=1|448=C1|447=D|452=3|802=1|523=A9|803=10|526=s"
        order = await fix.ask(f"35=D|50=T7|11=a|{sent}|{ABC}", f"150=0|{kept}")
        await v.client("bob").submit_order("ABC", "sell", 10, "100")
        fill = await fix.expect(f"150=F|39=2|{kept}")
        named = "448=C1,T7,ALICE|452=3,36,7|526=s"
        await copy.expect(f"150=0|{named}")
        await copy.expect(f"150=F|{named}")
        await copy.ask("35=AD|568=t|569=0", "35=AQ|750=0")
        await copy.expect(f"35=AE|{named}")
        await v.admin.bust_trade(int(fill[527]), "error")
        await fix.expect("150=H|39=4|14=0")
        await fix.ask("35=F|11=b|41=a|55=ABC|54=1", f"35=9|102=0|39=4|37={order[37]}")
        await (await trader(v, "NEW")).ask("35=H|11=a|55=ABC|54=1", f"150=I|39=4|14=0|{kept}")
        refused = await fix.ask(f"35=D|11=c|526={'x' * 200}|{ABC}", "150=8")
        assert "204 bytes" in refused[58]


@pytest.mark.slow
async def test_no_request_runs_twice_when_the_form_of_commands_changes(tmp_path, monkeypatch):
    async with gateway(tmp_path) as v:
        with monkeypatch.context() as patch:
            patch.setattr(order_ids, "RULES_10", 99)  # as before `cluster upgrade`
            fix = await trader(v)
            await fix.ask(f"35=D|11=old|{ABC}", "150=0")
            await v.admin.set_id_window(recent=1)
            for name in ("retired", "recent"):
                await fix.ask(f"35=D|11={name}|59=3|{ABC}", "150=0")
                await fix.expect("150=4")
            await fix.logout()
        # A stored request that has reached the market under the member's ids, unseen so far.
        await v.client("alice").submit_order("ABC", "buy", 10, "100", cl_ord_id="sent")
        await v.stop("fix")
        pending = message(f"11=sent|{ABC}").raw
        with closing(sqlite3.connect(v.context("fix").data_dir / "store.sqlite")) as db, db:
            db.execute("UPDATE fix_sessions SET unanswered = ?", [encode({pending: time.time()})])
        await v.restart("fix")
        await fix.logon()
        await fix.expect("150=8|103=6|11=sent|39=0")
        await fix.logout()
        await fix.logon()
        await fix.ask(f"35=D|97=Y|11=old|{ABC}", "150=I|39=0")
        for name in ("retired", "recent"):
            await fix.ask(f"35=D|97=Y|11={name}|59=3|{ABC}", "150=I|39=4")
        await fix.ask(f"35=D|11=new|{ABC}", "150=0")
        await fix.ask("35=F|11=c|41=old|55=ABC|54=1", "150=4|41=old")
        orders = await v.client("alice").list_orders()
        assert [bool(order.id_scope) for order in orders] == [False] * 4 + [True]


@pytest.mark.slow
async def test_a_retired_id_is_found_by_member(tmp_path):
    async with gateway(tmp_path) as v:
        fix, alice = await trader(v), v.client("alice")
        order = await fix.ask(f"35=D|11=a|59=3|{ABC}", "150=0")
        await fix.expect("150=4")
        async with v.client("bob").order_session() as session:
            while not (await v.node.core.query(lambda engine: engine.usage())).retired_ids:
                await session.send(
                    [new_order("ABC", "buy", 1, "99", tif="ioc") for _ in range(2000)]
                )
        assert (await alice.get_order("a")).order_id == int(order[37])
