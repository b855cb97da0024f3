"""A perpetual on the trading page, from the first transfer to a liquidation."""

from __future__ import annotations

import re

import pytest
from playwright.async_api import expect

from exchange.client.messages import AccountLimits
from tests.conformance.browser import check_accessible, console, figure, rows, tab
from tests.conformance.forms import click, complete, fill
from tests.perpetual_rig import PERP, list_perpetual, set_index, set_terms
from tests.web_rig import web_venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


async def prepare(admin):
    await list_perpetual(admin, fund="mm1")
    tier = {"notional_cap": "8000", "max_leverage": 20, "maintenance_rate": "0.02"}
    await set_terms(admin, tiers=[tier], default_leverage=5, basis_cap="0")
    await set_index(admin, "")
    await admin.set_account_limits(
        "alice", "alice", AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
    )
    for member in ("alice", "bob"):
        await admin.adjust_cash(member, member, "USD", "5000", reason="deposit")
    await admin.move_margin(PERP, "5000", member="bob", account="bob")


async def fund_and_size(page):
    await click(page, "Transfer")
    await fill(page, {"Amount in USD": "5001"})
    await click(page, "Move money")
    await expect(page.get_by_role("alert")).to_contain_text(re.compile(r"5,?000"))
    await complete(page, {"Amount in USD": "1000"}, "Move money")
    await expect(figure(page, "Available in wallet")).to_have_text("1,000.00 USD")
    await expect(figure(page, "Mark")).to_have_text("100.00")
    await fill(page, {"Limit price": "102"})
    await click(page, "100%")  # each needs 102 / 5 and an open loss of 2, so 44 fit
    await expect(figure(page, "Estimated margin")).to_have_text("985.60 USD")
    await click(page, "Cross 5\N{MULTIPLICATION SIGN}")
    await fill(page, {"Leverage": "21"})
    await click(page, "Change leverage")
    await expect(page.get_by_role("alert")).to_contain_text("from 1 to 20")
    mode = "Isolated: only its own margin is at risk"
    await complete(page, {"Leverage": "10x", "Margin mode": mode}, "Change leverage")
    await page.get_by_role("button", name="Isolated 10").wait_for()
    await click(page, "100%")  # the wallet would allow 81, but the tier ends at 8,000
    await expect(page.locator("[name=quantity]")).to_have_value("78")


async def test_a_trader_funds_a_wallet_opens_a_position_and_is_liquidated(tmp_path):
    async with web_venue(tmp_path) as rig:
        await prepare(rig.admin)
        alice = await rig.http("alice")
        assert (await alice.get(f"/trading-costs/{PERP}"))["initialMargin"] is None
        async with console(rig.url, alice.token) as page:
            await page.get_by_role("link", name=PERP).click()
            await expect(page.get_by_text("There is no current index price")).to_be_visible()
            await set_index(rig.admin, "100")
            await rig.client("bob").submit_order(PERP, "sell", 10, "100")
            await fund_and_size(page)
            await fill(page, {"Quantity": "10", "Limit price": "100"})
            await click(page, f"Buy {PERP}")
            await tab(page, "Perpetuals")
            await click(page, "Margin")
            await set_index(rig.admin, "95")
            await complete(page, {"Amount in USD": "18"}, "Move money")
            await expect(
                rows(page, "Perpetuals").locator("td:not(:first-child, :last-child)")
            ).to_have_text(["10", "100.00", "95.00", "90.00", "118.00", "-50.00", "1 of 1"])
            await expect(figure(page, "Account value")).to_have_text("4,950.00 USD")
            await expect(figure(page, "Open interest")).to_have_text("10")
            await check_accessible(page)

            await set_index(rig.admin, "91")
            await expect(page.get_by_text("Margin warning. Account alice has")).to_be_visible()
            await rig.client("bob").submit_order(PERP, "buy", 10, "89")
            await set_index(rig.admin, "89")
            await expect(page.get_by_text(f"Liquidation. Sell 10 {PERP}")).to_be_visible()
            await tab(page, "Fills")
            await expect(rows(page, "Fills").first).to_contain_text("Liquidation")
            await tab(page, "Income")
            await expect(rows(page, "Income")).to_contain_text(
                ["Liquidation fee-4.45 USD", "Realised P&L-110.00 USD", "Transfer1,000.00 USD"]
            )
            await tab(page, "Wallets")
            await click(rows(page, "Wallets"), "Transfer")
            await complete(
                page,
                {"Direction": "From the wallet to cash", "Amount in USD": "885.55"},
                "Move money",
            )
            await expect(figure(page, "Available in wallet")).to_have_text("0.00 USD")
            await expect(figure(page, "Account value")).to_have_text("4,885.55 USD")


async def test_a_stop_loss_watches_the_mark_and_shows_that_it_has_triggered(tmp_path):
    async with web_venue(tmp_path, edition="0.3") as rig:
        await prepare(rig.admin)
        await set_index(rig.admin, "100")
        await rig.client("alice").move_margin(PERP, "1000")
        await rig.client("bob").submit_order(PERP, "sell", 10, "100")
        async with console(rig.url, (await rig.http("alice")).token) as page:
            await page.get_by_role("link", name=PERP).click()
            await expect(figure(page, "Mark")).to_have_text("100.00")
            await page.get_by_label("Add exits").check()
            await fill(page, {"Quantity": "10", "Limit price": "100", "Stop loss": "97"})
            await click(page, f"Buy {PERP}")
            await expect(page.get_by_text("On mark")).to_be_visible()
            await set_index(rig.admin, "96")
            await expect(page.get_by_text("stop triggered, limit")).to_be_visible()
            await expect(page.get_by_text("Triggered, waits in the book")).to_be_visible()
            await click(page, "Amend")
            form = page.get_by_role("dialog")
            await expect(form.get_by_label("Limit price")).to_be_visible()
            await expect(form.get_by_label("Stop price")).to_have_count(0)
            await complete(page, {"Limit price": "95.5"}, "Amend order")
            (stop,) = await rig.client("alice").list_orders(live_only=True)
            assert stop.price == 95_500_000_000


async def test_a_trader_holds_a_long_and_a_short_and_closes_one_of_them(tmp_path):
    async with web_venue(tmp_path) as rig:
        await prepare(rig.admin)
        await set_index(rig.admin, "100")
        await rig.client("alice").move_margin(PERP, "1000")
        await rig.client("bob").submit_order(PERP, "sell", 10, "101")
        await rig.client("bob").submit_order(PERP, "buy", 14, "99")
        async with console(rig.url, (await rig.http("alice")).token) as page:
            await page.get_by_role("link", name=PERP).click()
            await click(page, "One-way")
            mode = "Hedge: a sale opens a short, unless it is reduce-only"
            await complete(page, {"Position mode": mode}, "Change position mode")
            await fill(page, {"Quantity": "10", "Limit price": "101"})
            await click(page, f"Buy {PERP}, open long")
            await tab(page, "Perpetuals")
            await expect(rows(page, "Perpetuals")).to_have_count(1)
            await page.get_by_role("group", name="Side").get_by_role("button", name="Sell").click()
            await fill(page, {"Quantity": "4", "Limit price": "99"})
            await click(page, f"Sell {PERP}, open short")
            held = rows(page, "Perpetuals")
            await expect(held).to_contain_text([f"{PERP} Long", f"{PERP} Short"])
            await expect(held.locator("td:nth-child(2)")).to_have_text(["10", "-4"])
            await check_accessible(page)

            await click(held.first, "Close")
            await click(page, "Close position")
            await expect(held).to_contain_text([f"{PERP} Short"])
            await expect(held.locator("td:nth-child(2)")).to_have_text(["-4"])
