"""Who may see what, bad requests, and exctl."""

from __future__ import annotations

import asyncio
import json
import shlex
from functools import partial

import openpyxl
import pytest

from exchange.client.messages import FeeSchedule
from tests.cli.conftest import Exctl
from tests.exchange.services.clearing.rig import confirmation, january, open_desk
from tests.web_rig import web_venue


async def test_members_and_investors_get_only_their_own_over_rest(tmp_path):
    async with open_desk(tmp_path, start=web_venue, secure=True) as desk:
        await desk.admin.create_account("alice", "client")
        await desk.admin.adjust_cash("alice", "client", "USD", "300", reason="wire")
        await desk.trade("alice bob 10 ABC 100")
        await desk.trade("alice bob 3 ABC 100", "client")
        token = await desk.venue.user_token("ivy", "investor", member="alice", account="client")
        alice, ivy = await desk.venue.http("alice"), await desk.venue.http(token=token)
        for http, qty in ((alice, "13"), (ivy, "3")):
            assert [
                o["netQty"] for o in (await http.get("/clearing/obligations"))["obligations"]
            ] == [qty]
        assert [t["qty"] for t in (await ivy.get("/clearing/trades"))["trades"]] == ["3"]
        for path in (
            "obligations",
            "trades",
            "balances",
            "entries",
            "lots",
            "performance",
            "statement",
        ):
            await alice.get(f"/clearing/{path}?member=bob", status=403)
            await ivy.get(f"/clearing/{path}?account=alice", status=403)
        await ivy.get("/clearing/exposures", status=403)
        await alice.post("/clearing/settlements", {}, status=403)
        await alice.post("/clearing/exercises", {"member": "bob"}, status=403)
        async with ivy.session.get("/api/v1/clearing/statement") as response:
            assert (await response.read()).startswith(b"%PDF")


async def test_bad_requests_are_named_and_never_logged(desk):
    for problem, rules in {
        "penalti": {"penalti": 1},
        "-1": {"penalty_bp": -1},
        "NaN": {"penalty_bp": "NaN"},
        "Mars": {"zone": "Mars"},
        r"T\+3": {"instruments": {"ABC": {"cycle": 3}}},
        "NOPE": {"instruments": {"NOPE": {}}},
        "eve": {"buy_in_agent": "eve"},
    }.items():
        await desk.refused(problem, "SetClearingRules", rules_json=json.dumps(rules))
    split = {"symbol": "ABC", "kind": "split", "ratio": "2:1", "ex_date": "2040-01-10"}
    for problem, change in {
        "2:0": {"ratio": "2:0"},
        "or later": {"ex_date": "2040-01-08"},
        "not a date": {"ex_date": "2040-02-30"},
        "takes ratio": {"amount": "1"},
        "in order": {"pay_date": "2040-01-09"},
    }.items():
        await desk.refused(problem, "AnnounceCorporateAction", action=split | change)
    assert await desk.admin.list_records("clearing.request") == []


@pytest.fixture
def exctl(desk, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "absent.toml"))

    async def run(line, code=0):
        result = await asyncio.to_thread(Exctl(desk.venue.endpoint), *shlex.split(line), code=code)
        return result.output

    return run


async def test_an_announcement_without_an_answer_says_to_halt_the_share(desk, exctl):
    await desk.venue.stop("clearing")
    announce = "--timeout 0.3 action announce abc split --ratio 2:1 --ex 2040-02-01"
    assert "run `exctl halt ABC " in await exctl(announce, 3)
    await desk.venue.restart("clearing")


async def test_the_ledger_verbs(desk, exctl):
    await desk.cash("mm1", "1200")
    await desk.cash("bob", "0.000000000000000001", "ETH")
    assert "holds 1200 USD, as the venue's own" in await exctl("ledger own mm1")
    assert "moved 1000 USD" in await exctl("ledger move mm1 capital usd 1000 --reason =1+1")
    assert "mm1/mm1 has 200 USD" in await exctl("ledger move mm1 capital USD 201 --reason r", 1)

    sheet = " ".join((await exctl("ledger balance-sheet")).split())
    assert "USD equity own:mm1/mm1 200" in sheet
    assert "ETH liabilities of which customers 0.000000000000000001" in sheet
    assert "1200 USD came through no custodian" in sheet
    journal = (await exctl("ledger journal --from today -o csv")).splitlines()
    assert journal[0] == "date,entry,kind,reference,account,asset,debit,credit"
    assert "2040-01-09,2,move,'=1+1,house:capital,USD,,1000" in journal
    assert "2040-01-09,3,deposit,,owed:balances,ETH,,0.000000000000000001" in journal
    assert "as a customer's" in await exctl("ledger own mm1 --remove")


async def test_reconcile_lists_the_breaks_of_csv_and_xlsx(desk, exctl, tmp_path):
    await desk.trade("alice bob 10 ABC 100.25")
    await desk.trade("alice bob 4 XYZ 25")
    file = tmp_path / "f.csv"
    for listing in ("obligations", "trades", "balances"):
        file.write_text(await exctl(f"clearing {listing} -o csv"))
        assert "no breaks" in await exctl("clearing reconcile f.csv")
    file.write_text("Symbol;Net Qty;Net Amount\nabc;10;-1.002,40\nQQQ;1;5\n", "utf-8-sig")
    found = await exctl("clearing reconcile f.csv --member alice -o csv", 5)
    assert found.splitlines()[1:4] == [
        "ABC,net_amount,-1002.5,-1002.4",
        "QQQ,row,missing,present",
        "XYZ,row,present,missing",
    ]
    file.write_text("symbol,net_qty\nABC,ten\n")
    assert "row 2, column net_qty" in await exctl("clearing reconcile f.csv", 2)
    book, day = openpyxl.Workbook(), january(9).date()
    for row in (
        ("Trade ID", "Side", "Price", "Trade date"),
        (1, "B", 100.25, day),
        *[(2, "B", 25, day)] * 2,
    ):
        book.active.append(row)
    book.save(tmp_path / "f.xlsx")
    response = await desk.of("alice").call(
        "ReconcileFile", content=(tmp_path / "f.xlsx").read_bytes()
    )
    assert [(row.item, row.theirs) for row in response.breaks] == [("2 buy", "2 times")]


@pytest.mark.slow
async def test_every_verb(desk, exctl, tmp_path):
    await desk.option("C", "95")
    await desk.bond(january(12).replace(month=7))
    await desk.shares("mm1", "ABC", 4)
    await desk.trade("alice bob 10 ABC 100")
    await desk.trade("alice bob 2 C 6")
    (tmp_path / "rules.toml").write_text(
        'holidays = [2040-01-16]\n[instruments.ABC]\ncycle = "T+0"\n'
    )
    (tmp_path / "c.xml").write_bytes(confirmation(5, 100, -9500))
    for line, expected in (
        ("clearing settle --through 2040-01-11", "2 failing"),
        ("clearing fails", "lacks securities"),
        ("clearing buy-in 2 --seller mm1 --price 101", "bought in 4"),
        ("clearing compensate 2", "compensated 6"),
        ("clearing configure --file rules.toml depository=external penalty-bp=0.5", "changed"),
        ("clearing configure --symbol abc scan_range_bp=900", "changed"),
        ("clearing rules", 'cycle = "T+0"\nscan_range_bp = 900'),
        ("clearing exercise C 1 --member alice", "exercised 1"),
        ("clearing settle", "2 pending"),
        ("clearing instructions out", "sese.023-5.xml"),
        ("clearing confirm c.xml", "5: settled"),
        ("clearing final-price C 99", "ABC at 99"),
        ("clearing accrued BND --qty 6", "179"),
        ("clearing collateral 100 USD --member mm1", "posted 100"),
        ("clearing collateral 40 USD --member mm1 --release", "returned 40"),
        ("clearing margin", "uncovered"),
        (
            "action announce ABC cash-dividend --amount 1 --ex 2040-01-09 --pay 2040-02-01",
            "action 1",
        ),
        ("action announce XYZ split --ratio 2:1 --ex 2040-02-01", "action 2"),
        ("action cancel 2", "canceled"),
        ("action list", "cash_dividend"),
        ("action entitlements --member alice", "104"),
        ("clearing select-lots --method lifo --member alice", "lifo"),
        ("clearing lots --member alice --closed", "T1"),
        ("clearing pnl --member alice", "USD"),
        ("clearing journal --member bob", "buy-in"),
        ("clearing statement s.pdf --member alice", "s.pdf"),
        ("clearing default bob --successor mm2 --yes", "in default"),
        ("clearing retry", "0 queued"),
        ("clearing status", "2040-01-09"),
        ("clearing reconcile", "no breaks"),
    ):
        assert expected in await exctl(line), line
    assert "duplicate confirmation" in await exctl("clearing confirm c.xml", 1)


async def test_a_members_file_as_its_back_office_writes_it(desk, exctl, tmp_path):
    await desk.admin.set_fee_schedule(FeeSchedule(taker_ppm=278))
    await desk.add("US", "equity", "100", isin="US0378331005")
    await desk.trade("bob alice 1200 US 99.37")

    async def reconcile(text, options="--member alice", code=0):
        (tmp_path / "f.csv").write_text(text)
        return await exctl(f"clearing reconcile f.csv {options}", code)

    assert "column qty is empty" in await reconcile("Trade ID,Symbol,Quantity\n1,US,\n")
    assert "no breaks" in await reconcile('ISIN,Net Quantity\nUS0378331005,"(1,200)"\n')
    trades = "Ref,Side,Trade Date,Fee,Net Amount\n1,BOT,01/09/2040,33.15,119277.15-\n"
    options = "--member bob --column Ref=trade_id"
    assert "--date-order" in await reconcile(trades, options, 2)
    assert "33.149832" in await reconcile(trades, f"{options} --date-order mdy", 5)
    await reconcile(trades, f"{options} --date-order mdy --tolerance 0.005")
    stated = {"date_order": "mdy", "tolerance": "0.0001", "columns": ["Ref=trade_id"]}
    found = await desk.of("bob").call("ReconcileFile", content=trades.encode(), **stated)
    assert [row.field for row in found.breaks] == ["fee", "net_amount"]


@pytest.mark.slow
async def test_a_sandbox_from_the_equity_template_settles_at_t_plus_1(tmp_path):
    async with open_desk(tmp_path, config={"clearing": {"sandbox": True}}) as desk:
        exctl = partial(asyncio.to_thread, Exctl(desk.venue.endpoint), "--timeout", "120s")
        await desk.go(january(4).replace(month=10))
        template = (await exctl("export", "--template", "equity")).stdout
        assert (
            "default_cycle T+2 -> T+1" in (await exctl("apply", "-f", "-", stdin=template)).stdout
        )
        assert (await exctl("apply", "-f", "-", stdin=template)).output == "exctl: no changes\n"
        exported = (await exctl("export")).stdout
        await desk.configure(default_cycle="T+2")
        assert "T+2 -> T+1" in (await exctl("apply", "-f", "-", stdin=exported)).stdout
        assert "2040-10-05" in (await exctl("clearing", "advance", "--to", "5 Oct 2040")).stdout
        await desk.admin.open_session("ACME")
        await desk.trade("broker maker 10 ACME 100")
        assert await desk.obligations("settlement_date") == ["2040-10-09"] * 2  # after Columbus Day
        await exctl("clearing", "advance", "--days", "5")
        assert await desk.obligations() == []
