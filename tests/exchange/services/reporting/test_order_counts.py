"""Reports count an order once: not while it is suspended, and not again after a shard move."""

from __future__ import annotations

import csv
import json

import pytest
from lxml import etree

from exchange.client import Terms, instrument
from exchange.model.enums import OrderFlag
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.reporting.test_reports import ALICE
from tests.service_rig import venue
from tests.shard_rig import sharded

CONFIG = {"history": {"flush_s": 0.05}}
PROFILES = ("basic", "regulatory")


async def quoted_market(v):
    """Bob quotes Q at 99 to 101. Returns Alice and Bob."""
    terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "isin": "US0378331005"}
    await v.admin.create_instrument(instrument("Q", "equity", reference_price="100", **terms))
    await exctl(v, "member", "update", "alice", "--lei", ALICE)
    await v.admin.open_session("Q")
    bob = v.client("bob")
    await bob.submit_order("Q", "buy", 50, "99")
    await bob.submit_order("Q", "sell", 50, "101")
    return v.client("alice"), bob


async def report(v, kind, *words, shard=""):
    where = ("--shard", shard) if shard else ()
    return await exctl(v, *where, "report", kind, "--from", "-1h", "--member", "alice", *words)


async def totals(v, kind, profile, columns, shard=""):
    text = await report(v, kind, "--profile", profile, shard=shard)
    rows = list(csv.DictReader(text.splitlines()))
    return [sum(int(row[name]) for row in rows) for name in columns.split()]


async def records(v, *paths, shard=""):
    document = etree.fromstring((await report(v, "orders", shard=shard)).encode())
    return [
        tuple(order.findtext(f".//{path}", namespaces=document.nsmap) for path in paths)
        for order in document.iter("{*}Ordr")
    ]


@pytest.mark.parametrize("profile", PROFILES)
async def test_a_bracket_exit_counts_as_far_as_its_entry_has_filled(tmp_path, profile):
    async with venue(tmp_path, "history", "reporting", config=CONFIG) as v:
        alice, bob = await quoted_market(v)
        figures = v, "execution-quality", profile, "orders ordered executed"
        await alice.submit_order("Q", "buy", 10, "100", cl_ord_id="entry")
        await alice.submit_order("Q", "sell", 10, "100.50", terms=Terms(parent="entry"))
        assert await totals(*figures) == [1, 10, 0]
        for qty in (3, 4):
            await bob.submit_order("Q", "sell", qty, "100")
        await bob.submit_order("Q", "buy", 7, "100.50")
        assert await totals(*figures) == [2, 17, 14]


async def test_both_kinds_of_post_only_order_are_passive_only(tmp_path):
    async with venue(tmp_path, "history", "reporting", config=CONFIG) as v:
        alice, _ = await quoted_market(v)
        for flags in (0, OrderFlag.POST_ONLY, OrderFlag.POST_ONLY_REPRICE):
            await alice.submit_order("Q", "buy", 1, "100", flags=flags)
        assert await records(v, "PssvOnlyInd") == [("false",), ("true",), ("true",)]


@pytest.mark.slow
async def test_a_shard_move_neither_enters_nor_cancels_an_order(tmp_path):
    async with sharded(tmp_path, "history", "reporting", config=CONFIG) as v:
        config = CONFIG | {"data_dir": "services-s2"}
        await v.shards["s2"].start_services("history", "reporting", config=config)
        alice, bob = await quoted_market(v)
        await alice.submit_order("Q", "buy", 7, "100")
        await alice.submit_order(
            "Q", "buy", 5, "100", ord_type="stop_limit", terms=Terms(stop="101")
        )
        await v.client("mm1").submit_order("Q", "buy", 1, "101")
        await v.admin.move_symbol("Q", "s1")  # it was listed on the emptier shard
        await bob.submit_order("Q", "sell", 7, "100")

        for profile in PROFILES:
            volumes = [
                await totals(v, "order-to-trade", profile, "order_volume", x) for x in ("s2", "s1")
            ]
            assert volumes == [[12], [0]]
            assert await totals(v, "execution-quality", profile, "canceled", "s2") == [0]
            assert await totals(v, "execution-quality", profile, "orders", "s1") == [0]
        lives = {}
        for shard in ("s2", "s1"):
            for key, *what in await records(v, "OrdrId", "EvtTp/Cd", "RmngQty/Unit", shard=shard):
                lives.setdefault(key, []).append(" ".join(what))
        assert list(lives.values()) == [
            ["NEWO 7", "CHMO 7", "REMA 7", "FILL 0"],
            ["NEWO 5", "TRIG 5", "CHMO 5", "REMA 5"],
        ]
        first = json.loads((await report(v, "lifecycle", shard="s1")).splitlines()[0])
        assert (first["type"], str(first["firstOrderID"])) == ("ACCEPTED", next(iter(lives)))
