"""Clearing as judged by PostgreSQL, QuantLib, the ISO 20022 schemas, Poppler and Chromium."""

from __future__ import annotations

import asyncio
import csv
import itertools
import json
import subprocess
from contextlib import ExitStack
from datetime import datetime

import psycopg
import pytest
import sqlalchemy as sa
from lxml import etree
from msgspec.structs import replace
from playwright.async_api import expect

from cli.local.ports import free_port
from exchange.model.enums import DayCount
from exchange.model.market.instrument import BondTerms
from exchange.services.clearing.assets.bonds import accrued_amount
from tests.conformance.browser import check_accessible, console
from tests.conformance.judges import judge_python, program, public_data
from tests.conformance.postgres import postgres
from tests.exchange.services.clearing.accounting.test_accounting import (
    check_lost_commits,
    earn_fees,
)
from tests.exchange.services.clearing.defaults.test_defaults import debts, exposed, set_type
from tests.exchange.services.clearing.fortnight import calm_books, fortnight, stormy_books
from tests.exchange.services.clearing.quarter import reconcile_quarter
from tests.exchange.services.clearing.rig import confirmation, january, open_desk, status_advice
from tests.exchange.services.funding.rig import call
from tests.recorder import ABC
from tests.web_rig import web_venue

pytestmark = pytest.mark.conformance

QUANTLIB = """
import json, sys, QuantLib as ql
results = []
for dates, per_year, name in json.load(sys.stdin):
    issue, maturity = map(ql.DateParser.parseISO, dates)
    schedule = ql.Schedule(issue, maturity, ql.Period(per_year), ql.NullCalendar(), ql.Unadjusted,
        ql.Unadjusted, ql.DateGeneration.Backward, ql.Date.isEndOfMonth(maturity))
    count = {"ACT_ACT": ql.ActualActual(ql.ActualActual.ISMA), "ACT_360": ql.Actual360(),
        "ACT_365": ql.Actual365Fixed(), "THIRTY_360": ql.Thirty360(ql.Thirty360.BondBasis),
        "THIRTY_E_360": ql.Thirty360(ql.Thirty360.European)}[name]
    bond = ql.FixedRateBond(0, 100, schedule, [0.04375], count, ql.Unadjusted)
    days = (issue + n for n in range(maturity - issue + 1))
    results.append({day.ISO(): bond.accruedAmount(day) for day in days})
json.dump(results, sys.stdout)
"""


@pytest.mark.covers("QuantLib")
def test_accrued_interest_agrees_with_quantlib_on_every_day():
    lives = [
        ("2027-05-15", "2029-05-15"),
        ("2027-03-10", "2028-08-31"),
        ("2027-01-31", "2029-02-28"),
        ("2027-07-04", "2029-08-30"),
    ]
    cases = list(itertools.product(lives, (1, 2, 4, 12), DayCount.__members__))
    judged = subprocess.check_output(
        [judge_python("QuantLib"), "-c", QUANTLIB], input=json.dumps(cases), text=True
    )
    for (dates, per_year, name), expected in zip(cases, json.loads(judged), strict=True):
        issue, maturity = (
            int(datetime.fromisoformat(f"{d}T00Z").timestamp()) * 10**9 for d in dates
        )
        bond = replace(
            ABC, expiry_ts_ns=maturity, bond=BondTerms(100, 43_750, per_year, DayCount[name], issue)
        )
        ours = {day: float(accrued_amount(bond, 1, day) / 10**18) for day in expected}
        assert ours == pytest.approx(expected, abs=1e-10), (dates, per_year, name)


@pytest.mark.timeout(400)
async def test_postgresql_under_kills_has_the_books_of_sqlite(tmp_path):
    with postgres() as url:
        assert await stormy_books(tmp_path / "storm", 3, 2, url) == await calm_books(tmp_path)


async def test_a_lossy_postgres_failover_pays_no_move_twice(tmp_path, monkeypatch):
    def fail_over():
        with psycopg.connect(second) as db:  # blocks the loop, so the service sees no outage
            db.execute("SELECT pg_promote()")
        primary.close()

    with ExitStack() as primary, ExitStack() as standby:
        first, port = primary.enter_context(postgres()), free_port()
        hosts = f"host=127.0.0.1:{sa.make_url(first).port}&host=127.0.0.1:{port}"
        url = f"postgresql://lockstep@/postgres?{hosts}&target_session_attrs=read-write"
        async with open_desk(tmp_path, config={"clearing": {"database": url}}) as desk:
            await earn_fees(desk)
            second = await asyncio.to_thread(standby.enter_context, postgres(port, first))
            await check_lost_commits(desk, monkeypatch, fail_over)


async def test_messages_are_valid_iso_20022(tmp_path):
    async with open_desk(tmp_path) as desk:
        await desk.configure(depository="external")
        await desk.bond(january(31))
        for trade in ("alice bob 7 BND 99.99", "alice bob 1 ABC 100", "mm1 alice 1 ABC 101"):
            await desk.trade(trade)
        await desk.do("RunSettlement")
        sent = [row.xml for row in await desk.rows("ListSettlementInstructions")]
    assert len(sent) == 5
    assert "<FaceAmt>7000<" in sent[0]
    for name, messages in (
        ("023.001.11", sent),
        ("024.001.12", [status_advice(1)]),
        ("025.001.11", [confirmation(1, 4, -400)]),
    ):
        schema = etree.XMLSchema(file=str(public_data(f"iso20022/sese.{name}.xsd")))
        for message in messages:
            schema.assertValid(etree.fromstring(message))


def pdf_text(path):
    return subprocess.check_output([program("pdftotext"), "-layout", path, "-"], text=True)


async def submit(page, label, fields):
    await page.get_by_role("button", name=label, exact=True).click()
    dialog = page.get_by_role("dialog")
    for name, value in fields.items():
        await dialog.get_by_label(name).fill(value)
    await dialog.get_by_role("button", name=label, exact=True).click()
    await expect(dialog).to_be_hidden()


async def test_the_console_pages_and_a_downloaded_statement(tmp_path):
    async with open_desk(tmp_path, start=web_venue) as desk:
        await fortnight(desk)
        await desk.admin.open_session()
        await desk.trade("alice bob 40 ABC 104")
        await desk.admin.adjust_cash("alice", "alice", "USD", "1", reason="<b>Müller</b> & Co")
        both = await desk.venue.http("alice", operator="root", scopes=("trade", "operate"))
        async with console(desk.venue.url, both.token, "clearing") as page:
            await submit(page, "Run settlement", {"through": "2040-01-25"})
            await submit(
                page,
                "Announce",
                {"Symbol": "ABC", "Cash per share": "0.75", "Ex-date": "2040-02-01"},
            )
            await expect(page.get_by_role("table", name="Corporate actions")).to_contain_text(
                "0.75"
            )
            await page.get_by_role("button", name="Fails").click()
            await page.get_by_role("button", name="Reconcile with engine").click()
            await expect(page.get_by_text("No breaks.")).to_be_visible()
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "clearing.png")
            await submit(page, "Buy in", {"Selling member": "mm1"})
            await expect(page.get_by_text("No fails.")).to_be_visible()
            await page.get_by_role("link", name="Statements").click()
            await page.get_by_role("button", name="Open lots").click()
            await page.get_by_role("button", name="Trades").click()
            await submit(page, "Select lots", {})
            await submit(page, "Reporting currency", {"Currency": "USD"})
            async with page.expect_download() as download:
                await submit(page, "Download", {})
            await (await download.value).save_as(tmp_path / "statement.pdf")
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "statements.png")
            (tmp_path / "own.csv").write_text("asset,total\nABC,285\n")
            await page.locator("input[type=file]").set_input_files(tmp_path / "own.csv")
            await expect(page.get_by_role("table", name="Breaks")).to_contain_text("286")
    text = pdf_text(tmp_path / "statement.pdf")
    assert all(part in text for part in ("<b>Müller</b> & Co", "16.65", "-5,000.00"))


async def test_a_quarter_of_real_corporate_actions_reconciles_on_postgresql(tmp_path):
    with postgres() as url:
        await reconcile_quarter(tmp_path, url)


async def test_the_console_asks_before_a_far_price(tmp_path):
    async with open_desk(tmp_path, start=web_venue) as desk:
        await desk.trade("alice bob 10 ABC 100")
        await desk.go(12)
        both = await desk.venue.http("alice", operator="root", scopes=("trade", "operate"))
        async with console(desk.venue.url, both.token, "clearing") as page:
            form = page.get_by_role("dialog")
            await page.get_by_role("button", name="Fails").click()
            await page.get_by_role("button", name="Compensate").click()
            await form.get_by_label("Price").fill("150")
            await form.get_by_role("button", name="Compensate").click()
            await expect(page.get_by_text("would pay 1500 USD instead of 1000")).to_be_visible()
            assert not await desk.entries("compensation")
            await page.get_by_role("button", name="Confirm", exact=True).click()
            await expect(page.get_by_text("No fails.")).to_be_visible()
            await page.locator("nav a[href='#/instruments']").click()
            await page.get_by_role("row", name="ABC equity").get_by_role("button").click()
            await form.get_by_label("Reference price").fill("10")
            await form.get_by_role("button", name="Review").click()
            await expect(page.get_by_text("below the valuation price 100")).to_be_visible()


async def test_the_console_shows_who_pays_before_it_declares_a_default(tmp_path):
    async with open_desk(tmp_path, start=web_venue) as desk:
        await exposed(desk)
        await desk.cash("bob", "800", "EUR")
        await set_type(desk, "CASH", "mm2", "mm2")
        both = await desk.venue.http("alice", operator="root", scopes=("trade", "operate"))
        async with console(desk.venue.url, both.token, "clearing") as page:
            await page.get_by_role("row", name="bob USD").get_by_text("Declare default").click()
            form = page.get_by_role("dialog", name="Declare default")
            await form.get_by_label("Exchange rates").fill("eur/usd=1.25")
            for successor, prices, answer in (
                ("mm1", "S", "must be SYMBOL=PRICE"),
                ("mm2", "S=70", "lacks 71000 USD of cash"),
                ("mm1", "S = 70, ABC=100", "below the valuation price 100"),
            ):
                await form.get_by_label("Member that takes over").fill(successor)
                await form.get_by_label("Prices").fill(prices)
                await form.get_by_role("button", name="Preview").click()
                await expect(page.get_by_text(answer)).to_be_visible()
            question = page.get_by_role("dialog", name="Close bob out to mm1?")
            await expect(question.get_by_role("row", name="assessment mm2 2000")).to_be_visible()
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "default.png")
            await question.get_by_role("button", name="Back").click()
            assert not await desk.admin.list_kill_switches()
            await form.get_by_role("button", name="Preview").click()
            await question.get_by_role("button", name="Declare default").click()
            await expect(page.get_by_text("bob is in default")).to_be_visible()
            owed = page.get_by_role("row", name="bob assessment mm2 2000")
            await expect(owed).to_be_visible(timeout=15_000)
            await page.get_by_role("button", name="Declare default").first.click()
            await form.get_by_label("Member in default").fill("mm2")
            await form.get_by_label("Member that takes over").fill("mm1")
            await form.get_by_role("button", name="Preview").click()
            await expect(page.get_by_role("dialog", name="Close mm2 out to mm1?")).to_be_visible()
        assert (await debts(desk))[-1] == "assessment mm2 2000 USD"


async def test_the_balance_sheet_page_moves_funds_and_downloads_the_journal(tmp_path):
    async with open_desk(tmp_path, start=web_venue, secure=True) as desk:
        await earn_fees(desk)
        await desk.cash("bob", "1.000000000000000001", "ETH")
        await desk.go(10)
        staff = await desk.venue.user_token("ada", "admin")
        async with console(desk.venue.url, staff, "balance-sheet") as page:
            usd = page.get_by_role("table", name="Accounts in USD")
            totals = page.get_by_role("table", name="Totals")
            await expect(totals).to_contain_text("1.000000000000000001")
            move = {
                "From": "fees",
                "To": "capital",
                "Amount": "7",
                "Asset": "USD",
                "Reason": "=1,2",
            }
            await submit(page, "Move funds", move)
            (held,) = (await call(desk.admin, "ListApprovals")).approvals
            await call(desk.admin, "DecideApproval", id=held.id, approve=True)
            await page.get_by_role("button", name="Refresh").click()
            await expect(usd.get_by_role("row", name="house:fees 33 40")).to_be_visible()
            await check_accessible(page)
            await page.screenshot(path=tmp_path / "sheet.png")
            async with page.expect_download() as download:
                await page.get_by_role("button", name="Download journal").click()
            rows = csv.DictReader((await (await download.value).path()).read_text().splitlines())
            moved = [
                (x["reference"], x["account"], x["debit"]) for x in rows if x["kind"] == "move"
            ]
            assert moved == [("'=1,2", "house:fees", "7"), ("'=1,2", "house:capital", "")]
            await submit(page, "Choose period", {"At the end of": "2040-01-09"})
            await expect(usd.get_by_role("row", name="house:fees 40 40")).to_be_visible()
