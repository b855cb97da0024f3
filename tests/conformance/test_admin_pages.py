"""Staff run a venue from the administration pages."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest
from playwright.async_api import expect

from exchange.model.store.namespaces import DELIVERABLES
from tests.conformance.browser import check_accessible, console, rows
from tests.conformance.forms import click, complete, fill
from tests.exchange.services.fix.dialogues import list_options
from tests.session_rig import extended_hours
from tests.web_rig import web_venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]

WHY = {"Reason (recorded in the log)": "agreed"}


def csv_file(text):
    return {"name": "table.csv", "mimeType": "text/csv", "buffer": text.encode()}


async def list_a_pair(page, rig):
    await click(page, "List an instrument")
    terms = {"Symbol": "sol-usd", "Asset class": "Crypto", "Base asset": "SOL", "Lot size": "0.001"}
    await fill(page, terms | {"Tick size": "-1", "Open for trading at once": True})
    await click(page, "Review")
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("Tick size: -1")
    await check_accessible(page)
    await complete(page, {"Tick size": "0,01"}, "Review", "Apply")
    await click(rows(page, "Listed instruments").filter(has_text="SOL-USD"), "Edit")
    await fill(page, {"Show all settings": True, "Rules volatility call": "45s"})
    await complete(page, {"Show all settings": False}, "Review", "Apply")
    assert (await rig.admin.trading_state("SOL-USD")).rules.volatility_call_ns == 45 * 10**9
    await click(page, "Set fees")
    await complete(page, {"Taker (millionths)": "1,000"}, "Review", "Apply")
    await expect(rows(page, "Fees")).to_contain_text("0.10%")
    await check_accessible(page)


async def fund_a_member(page, rig):
    await click(page, "Import members")
    await page.get_by_label("File").set_input_files(csv_file("Name,Credit limit,Note\ncarl,500,x"))
    await click(page, "Review")
    await expect(page.get_by_text('"Columns to skip" skips it')).to_be_visible()
    await fill(page, {"Columns to skip": "Note"})
    await click(page, "Review")
    await expect(rows(page, "Changes").last).to_contain_text("Credit limit: 0 → 500")
    await check_accessible(page)
    await complete(page, {}, "Apply")
    carl = rows(page, "Accounts and limits").filter(has_text="carl")
    await click(carl, "Edit")
    await complete(page, {"Credit limit": ""}, "Review", "Apply")
    await click(carl, "Cash")
    await complete(page, {"Currency or coin": "sol", "Amount": "2"} | WHY, "Review", "Confirm")
    await click(carl, "Securities")
    shares = {"Symbol": "ABC", "Quantity": "7", "Cost price": "90"}
    await complete(page, shares | WHY, "Review", "Confirm")
    (own,) = await rig.admin.portfolios("carl")
    assert (own.balances[0].cash, own.holdings[0].cost) == ("2", "630")
    assert own.limits.credit_limit in {"", "0"}
    await check_accessible(page)


async def control_the_market(page, rig):
    await click(rows(page, "Latest trades"), "Bust")
    await fill(page, WHY)
    await click(page, "Review")
    await expect(page.get_by_text("alice/alice bought 1.5 SOL-USD at 20 from bob")).to_be_visible()
    await complete(page, {}, "Confirm")
    await expect(rows(page, "Latest trades")).to_contain_text("Busted")
    await click(page, "Add a step")
    later = f"{datetime.now(UTC) + timedelta(days=30):%Y-%m-%dT%H:%M}"
    await complete(page, {"Time (UTC)": later, "Phase": "Closed"}, "Review", "Apply")
    await expect(rows(page, "Schedule")).to_contain_text(later.replace("T", " "))
    pair = rows(page, "Phases").filter(has_text="SOL-USD")
    await click(pair, "Change phase")
    await complete(page, {"New phase": "Closing auction"}, "Confirm")
    await expect(pair).to_contain_text("Closing auction")
    await check_accessible(page)


async def set_policies(page, rig):
    await click(rows(page, "Policies").first, "Switch on")
    await complete(page, {}, "Confirm")
    await expect(rows(page, "Policies").first).to_contain_text("Switch off")
    await click(page, "Add a restriction")
    await complete(page, {"Member": "bob", "Symbol": "abc"} | WHY, "Confirm")
    assert (await rig.client("bob").submit_order("ABC", "buy", 1, "100")).is_rejected
    await click(page, "Import a list")
    await page.get_by_label("Files").set_input_files(csv_file("Name\nExample Shipping"))
    await complete(page, {}, "Review", "Confirm")
    await expect(rows(page, "Sanctions lists")).to_have_count(1)
    await check_accessible(page)


async def test_an_admin_runs_the_venue_from_a_phone(tmp_path):
    phone = {"viewport": {"width": 390, "height": 800}}
    async with (
        web_venue(tmp_path, "identity", secure=True) as rig,
        console(rig.url, await rig.user_token("ada", "admin"), **phone) as page,
    ):

        async def visit(name, work):
            await page.goto(f"{rig.url}/#/{name}")
            await work(page, rig)
            assert await page.evaluate("document.documentElement.scrollWidth") == 390

        await page.get_by_role("button", name="Sign out").wait_for()
        await visit("instruments", list_a_pair)
        await visit("members", fund_a_member)
        for member, side in (("bob", "sell"), ("alice", "buy")):
            await rig.client(member).submit_order("SOL-USD", side, "1.5", "20")
        await visit("market-control/SOL-USD", control_the_market)
        await visit("policies", set_policies)


async def test_adding_a_step_keeps_the_sessions(tmp_path):
    async with web_venue(tmp_path, secure=True) as rig:
        await extended_hours(rig.admin)
        async with console(rig.url, (await rig.http(operator="olga")).token) as page:
            await page.get_by_role("button", name="Sign out").wait_for()
            await page.goto(f"{rig.url}/#/market-control/ABC")
            await click(page, "Add a step")
            step = {"Time (UTC)": "2036-01-02T09:25", "Phase": "Opening auction"}
            step |= {"Length of the call": "5m", "Period without cancels": "1m"}
            await complete(page, step | {"Session": "Regular"}, "Review", "Apply")
            await expect(rows(page, "Schedule")).to_contain_text(
                ["Extended session", "Opening auction", "Regular session, no cancels"]
            )


async def test_the_form_of_an_option_names_its_further_shares(tmp_path):
    async with web_venue(tmp_path, secure=True) as rig:
        call = await rig.admin.get_instrument(await list_options(rig.admin, "ABC"))
        share = await rig.admin.get_instrument("XYZ")
        value = b"%d 25" % share.instrument_id
        await rig.admin.put_record(DELIVERABLES, str(call.instrument_id), value)
        async with console(rig.url, (await rig.http(operator="olga")).token) as page:
            await page.get_by_role("button", name="Sign out").wait_for()
            await page.goto(f"{rig.url}/#/instruments")
            await click(rows(page, "Listed instruments").filter(has_text=call.symbol), "Edit")
            await expect(page.get_by_role("dialog")).to_contain_text("also delivers 25 XYZ.")
