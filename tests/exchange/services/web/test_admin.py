"""Administration over REST, checked through the gRPC client."""

from __future__ import annotations

import base64
import io
from datetime import UTC, datetime, timedelta

from openpyxl import Workbook

from tests.web_rig import pick, web_venue

PAIR = {
    "symbol": "SOL/EUR",
    "asset_class": "crypto",
    "base_asset": "SOL",
    "currency": "EUR",
    "tick_size": "0.01",
    "lot_size": "0.001",
}
INSTRUMENTS = "/admin/settings/instruments"


def upload(name, content):
    raw = content.encode() if isinstance(content, str) else content
    return {"name": name, "content": base64.b64encode(raw).decode()}


async def staff(rig, role):
    return await rig.http(token=await rig.user_token(role, role))


async def test_a_listed_pair_is_funded_traded_corrected_and_busted(rig, alice, bob):
    operator, risk = await staff(rig, "market-operator"), await staff(rig, "risk")
    preview = await operator.post(INSTRUMENTS, {"entry": PAIR, "validateOnly": True})
    assert pick(preview["changes"][0], "kind name before") == ["instrument", "SOL/EUR", None]
    await alice.get("/instruments/SOL/EUR", status=404)
    for count in (1, 0):
        done = await operator.post(INSTRUMENTS, {"entry": PAIR, "previewId": preview["previewId"]})
        assert len(done["changes"]) == count
    listed = await rig.admin.get_instrument("SOL/EUR")
    assert (listed.tick_size, listed.lot_size, listed.qty_decimals) == (10**7, 1, 3)
    assert (await risk.get(f"{INSTRUMENTS}?search=sol"))["entries"][0].items() >= PAIR.items()
    await operator.post("/admin/sessions/open", {"symbol": "SOL/EUR"})

    async def balances():
        (own,) = await rig.admin.portfolios("bob")
        return {row.currency: row.cash for row in own.balances if row.cash != "0"}

    deposit = {"member": "bob", "currency": "sol", "amount": 5, "reason": "in", "requestId": "d"}
    assert [(await risk.post("/admin/cash", deposit))["possDup"] for _ in "12"] == [False, True]
    await bob.order("SELL", 3, 100, symbol="SOL/EUR")
    (fill,) = (await alice.order("BUY", 3, 100, symbol="SOL/EUR"))["fills"]
    trade, terms = f"/admin/trades/{fill['tradeId']}", {"price": 99.5, "quantity": 2, "reason": "x"}
    seen = await operator.post(f"{trade}/correction", terms | {"validateOnly": True})
    assert pick(seen["trade"], "price quantity seller") == ["100", "3", "bob/bob"]
    await operator.post(f"{trade}/correction", terms)
    assert await balances() == {"SOL": "3", "EUR": "199"}
    await operator.post(f"{trade}/bust", {"reason": "x"})
    assert await balances() == {"SOL": "5"}

    await rig.admin.require_approval(["cash"])
    held = await risk.post("/admin/cash", deposit | {"requestId": "e"}, status=422)
    assert (held["code"], await balances()) == ("APPROVAL_REQUIRED", {"SOL": "5"})


async def test_a_refused_request_changes_nothing(rig, tmp_path):
    admin, operator = await staff(rig, "admin"), await staff(rig, "market-operator")
    before = await admin.get("/admin/venue")
    for key, value in (("tick_size", "abc"), ("lot_size", [1]), ("rules", 5), ("colour", None)):
        wrong = await admin.post(INSTRUMENTS, {"entry": PAIR | {key: value}}, status=400)
        assert wrong["field"] == key
    mixed = {"instruments": [PAIR], "members": [{"name": "carl"}]}
    await operator.post("/admin/venue", {"venue": mixed}, status=403)
    await admin.post("/admin/venue", {"venue": mixed, "previewId": "older"}, status=409)
    (tmp_path / "own.toml").write_text("format = 1")
    local = {"schedules": [{"file": str(tmp_path / "own.toml")}]}
    assert (await admin.post("/admin/venue", {"venue": local}, status=400))["field"] == "schedules"
    for content, why in (("Symbol,Tick\nA,1\nB,x", "row 3, column tick_size"), ("", "no header")):
        body = {"kind": "instruments", "file": upload("list.csv", content)}
        assert why in (await admin.post("/admin/imports", body, status=400))["detail"]
    assert await admin.get("/admin/venue") == before
    assert not (await admin.post("/admin/venue", before))["changes"]


async def test_spreadsheets_schedules_and_sanctions_are_imported(tmp_path):
    async with web_venue(tmp_path, "identity", secure=True) as rig:
        admin, book, file = await staff(rig, "admin"), Workbook(), io.BytesIO()
        book.active.append(["Name", "Account Type", "Currency", "Deposit"])
        book.active.append(["carl", "cash", "USD", 1250.5])
        book.save(file)
        members = {"kind": "members", "file": upload("members.xlsx", file.getvalue())}
        for _ in range(2):
            await admin.post("/admin/imports", members)
        assert (await rig.admin.portfolios("carl"))[0].balances[0].cash == "1250.5"

        large = "Ticker;Tick;Name\n" + "".join(f"S{n};0,05;{'x' * 20_000}\n" for n in range(50))
        await admin.post("/admin/imports", {"kind": "instruments", "file": upload("a.csv", large)})
        assert (await rig.admin.get_instrument("S49")).tick_size == 5 * 10**7

        day = str(datetime.now(UTC).date() + timedelta(days=30))
        days = {"calendar": "24/7", "firstDay": day, "lastDay": day, "symbol": "S1"}
        await admin.post("/admin/schedules", days)
        (step,) = (await admin.get("/admin/instruments/S1"))["steps"]
        assert (step["at"][:16], step["phase"]) == (f"{day}T00:00", "continuous")
        assert not (await rig.admin.trading_state("S2")).steps

        names = "Name\n" + "".join(f"Example Company {n}\n" for n in range(600))
        await admin.post("/admin/sanctions", {"files": [upload("own.csv", names)]})
        fewer = {"files": [upload("own.csv", "Name\nExample Company 1")], "validateOnly": True}
        assert pick(await admin.post("/admin/sanctions", fewer), "added removed") == [0, 599]
        assert await admin.get("/admin/sanctions") == {
            "lists": [{"list": "sanctions", "names": 600}]
        }


async def test_an_import_asks_for_the_approval_of_each_row(rig, monkeypatch):
    monkeypatch.setattr("exchange.venue.state.CALLS_AT_ONCE", 1)
    admin = await staff(rig, "admin")
    await admin.post("/admin/settings/accounts", {"entry": {"member": "bob", "credit_limit": 1}})
    await rig.admin.require_approval(["terms"])
    body = {"kind": "members", "file": upload("m.csv", "Name,Credit limit\nbob,5\ndora,6")}
    await admin.post("/admin/imports", body, status=502)
    assert {row.summary for row in (await rig.admin.list_approvals()).approvals} == {
        "Replace the limits of bob/bob with: credit limit 5.",
        "Replace the limits of dora/dora with: account type cash, credit limit 6.",
    }


async def test_an_import_that_waits_for_approval_says_so_and_books_its_deposit_once(rig):
    admin = await staff(rig, "admin")
    await rig.admin.require_approval(["cash"])
    body = {"kind": "members", "file": upload("m.csv", "Name,Currency,Deposit\ncarl,USD,5")}
    stopped = await admin.post("/admin/imports", body, status=502)
    assert pick(stopped, "code cause") == ["PARTLY_FAILED", "APPROVAL_REQUIRED"]
    (held,) = (await rig.admin.list_approvals()).approvals
    await rig.admin.decide_approval(held.id, approve=True)
    await admin.post("/admin/imports", body)
    assert (await rig.admin.portfolios("carl"))[0].balances[0].cash == "5"
