"""Reports of the basic profile through exctl, against figures worked out from the orders."""

from __future__ import annotations

import csv
import json
import time

import pytest
from lxml import etree

from exchange.client import instrument
from exchange.model.enums import OrderFlag
from exchange.model.notation.identifiers import is_lei
from tests.conformance.judges import public_data
from tests.exchange.services.audit.rig import exctl, trade
from tests.service_rig import venue

ALICE, BOB, CLIENT = (
    next(filter(is_lei, (f"TEST00{letter * 12}{n:02}" for n in range(2, 99)))) for letter in "ABC"
)
BASIC = {"profile": "basic"}


async def test_figures_and_missing_identifiers(tmp_path):
    async with venue(tmp_path, "history", "reporting", config={"reporting": BASIC}) as v:

        async def report(*words):
            return (await exctl(v, "report", *words)).splitlines()

        bob, period = v.client("bob"), ("--from", "-1h")
        for side, price in (("buy", "99.90"), ("sell", "100.10"), ("sell", "100.20")):
            await bob.submit_order("ABC", side, 10, price)
        quoted_ns = time.time_ns()
        await v.client("alice").submit_order("ABC", "buy", 20, tif="ioc")
        await bob.cancel_order(order_id=1)
        (row,) = csv.DictReader(await report("execution-quality", "--from", quoted_ns))
        assert ",".join(row.values()).startswith("ABC,market,1000,1,20,0,20,0,10,10,0.2,0.3,-0.05,")
        assert (await report("order-to-trade", *period, "--threshold", 1))[1:] == [
            "bob,ABC,4,2,1.00,40,20,1.00"
        ]
        assert (await report("large-positions"))[1:] == [
            "alice,,ABC,20,0,20,100.00",
            "bob,,ABC,0,20,-20,100.00",
        ]
        assert not (await report("large-positions", "--threshold", 21))[1:]
        events = map(json.loads, await report("lifecycle", *period, "--member", "alice"))
        assert [(one["type"], one["leavesQty"]) for one in events] == [
            ("ACCEPTED", "20"),
            ("TRADE", "10"),
            ("TRADE", "0"),
        ]
        for kind in ("transactions", "orders"):
            text = await exctl(v, "report", kind, *period, "--out", tmp_path / "r.xml", code=1)
            assert "ABC has no ISIN; member alice has no LEI; member bob has no LEI" in text
        assert not (tmp_path / "r.xml").exists()


@pytest.mark.conformance
async def test_the_xml_is_valid_against_the_iso_schemas(tmp_path):
    config = BASIC | {"client_leis": {"alice/alice": CLIENT}, "executors": {"bob": "GB:ID1"}}
    async with venue(
        tmp_path, "history", "reporting", demo=False, config={"reporting": config}
    ) as v:

        async def valid(kind, message):
            text = await exctl(v, "report", kind, "--from", "-1h")
            document = etree.fromstring(text.encode())
            etree.XMLSchema(file=str(public_data(f"iso20022/{message}.xsd"))).assertValid(document)
            return lambda name: [one.text for one in document.iter(f"{{*}}{name}")]

        await v.admin.require_cash_accounts(False)  # bob sells short
        await v.admin.create_member("alice", lei=ALICE)
        await v.admin.create_member("bob", lei=BOB)
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "isin": "US0378331005"}
        await v.admin.create_instrument(instrument("ABC", "equity", **terms))
        await v.admin.open_session()
        assert "nothing to report" in await exctl(v, "report", "transactions", code=1)
        await trade(v, cl_ord_id="algo:<A&B>:1", flags=OrderFlag.AGENCY)
        await trade(v)
        await v.admin.correct_trade(1, "typo", price="100.20")
        await v.admin.bust_trade(2, "error")
        bob = v.client("bob")
        await bob.submit_order("ABC", "buy", 2**62, "99")
        await bob.submit_order("ABC", "buy", 5, "99")
        await bob.replace_order(order_id=5, qty=4)
        await bob.cancel_order(order_id=5)
        found = await valid("transactions", "auth.016.001.03")
        assert found("Amt") == ["100.25"] * 4 + ["100.2"] * 2
        assert found("LEI")[:4] == [CLIENT, BOB, ALICE, BOB]
        assert (len(found("Cxl")), found("Algo")[0]) == (4, "<A&B>")
        assert found("TradDt")[0] == found("TradDt")[-1]
        found = await valid("orders", "auth.113.001.01")
        events = [code for code in found("Cd") if code != "NIDN"]
        assert events[-6:] == ["FILL", "FILL", "REMO", "NEWO", "REME", "CAME"]
