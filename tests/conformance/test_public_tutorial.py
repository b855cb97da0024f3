"""Follow docs/tutorials/public-venue.md after the demo. Its pictures are saved in `tmp_path`."""

from __future__ import annotations

import asyncio
import re

import pytest
from playwright.async_api import expect

from tests.conformance.browser import check_accessible, console, figure, rows
from tests.conformance.customer_steps import approve, ask_for_link, enrol, go, send_details
from tests.conformance.forms import click, complete, fill
from tests.customer_rig import code_of
from tests.e2e.test_tutorials import install_wheel
from tests.manual.shell import Shell
from tests.tidy_source import ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(900)]

REFERENCE = "Reference at the bank or chain"

OWN_WALLET = "0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb"


@pytest.fixture
def run_blocks(tmp_path):
    """Runs the page's next blocks of commands, and returns their output."""
    text = (ROOT / "docs/tutorials/public-venue.md").read_text().partition("## Start your own")[2]
    blocks = re.findall(r"```sh\n(.*?)```", text, re.DOTALL)
    shell = Shell(tmp_path / "venue", install_wheel(tmp_path))

    async def run(count):
        printed = ""
        for line in "".join(blocks.pop(0) for _ in range(count)).splitlines():
            command = line.replace("exchange up", "exchange up --port 0")
            status, output = await asyncio.to_thread(shell.run, command)
            refusal = line.partition("# answers ")[2]
            assert (refusal in output) if refusal else (status == 0), f"$ {command}\n{output}"
            printed += output
        return printed

    yield run
    shell.run("exchange down")


async def with_approval(admin, second, button, fields):
    await click(admin, button)
    await complete(admin, fields, "Confirm")
    await approve(second)


async def join(page, admin, picture):
    await page.get_by_role("link", name="ETH-USDT").wait_for()
    await picture(page, "sign-in")
    await ask_for_link(page, "Open an account", "first@example.com")
    await page.get_by_role("link", name="Mailbox").click()
    link = await page.get_by_role("link", name="#invitation=").inner_text()
    secret, _ = await enrol(page, link, {"I accept the terms": True})
    await click(page, "I have saved them")
    await send_details(page, "Example Holdings")
    await picture(page, "identity")
    await go(admin, "KYC")
    await click(admin, "Decide")
    await complete(admin, {"Reason": "documents checked"}, "Save decision")
    await expect(page.get_by_role("link", name="See what is needed")).to_have_count(0)
    await go(page, "Wallet")
    await click(page, "Deposit USDT")
    await expect(page.get_by_role("dialog")).to_contain_text("Send only USDT on Sepolia testnet")
    await expect(page.get_by_role("dialog")).not_to_contain_text("memo")
    await fill(page, {"Amount": "1000"})
    await picture(page, "deposit")
    await complete(page, {}, "Announce deposit")
    return secret


async def trade_and_withdraw(page, secret):
    await expect(rows(page, "Deposits")).to_contain_text("Completed")
    await go(page, "Markets")
    await page.get_by_role("link", name="ETH-USDT").click()
    await fill(page, {"Quantity": "0.1", "Limit price": "3,000"})
    await click(page, "Buy ETH-USDT")
    await expect(figure(page, "Holding")).to_have_text("0.1000 ETH")
    await go(page, "Wallet")
    await click(page, "Withdraw ETH")
    await fill(page, {"Amount": "0.05", "Address or bank account": "bc1-typo"})
    await click(page.get_by_role("dialog"), "Withdraw")
    await expect(page.get_by_role("dialog")).to_contain_text("0x and 40 hex digits")
    await expect(page.get_by_text("Confirm withdrawal")).to_have_count(0)
    to = {"Address or bank account": OWN_WALLET, "Authenticator code": code_of(secret, 30)}
    await complete(page, {"Amount": "0.05"} | to, "Withdraw", "Confirm")


@pytest.mark.promise("README.md", "A customer gets from sign-up to a paid withdrawal")
async def test_the_tutorial_leads_to_a_paid_withdrawal(run_blocks, tmp_path):
    async def picture(page, name):
        await check_accessible(page)
        await page.screenshot(path=tmp_path / f"{name}.png")

    printed = await run_blocks(4)
    url = re.findall(r"console: (http\S+)/", printed)[-1]
    async with (
        console(url, viewport={"width": 1200, "height": 900}) as admin,
        console(url) as second,
        console(url, viewport={"width": 390, "height": 760}) as page,
    ):
        for name, staff in (("admin", admin), ("second", second)):
            await enrol(staff, re.findall(rf"http\S+#invitation={name}:\w+", printed)[-1])
            await click(staff, "I have saved them")
        await go(admin, "Payments")
        await with_approval(admin, second, "Credit", {REFERENCE: "in 1"})
        await run_blocks(1)
        await approve(second)
        await run_blocks(1)
        secret = await join(page, admin, picture)
        await go(admin, "Customers")
        await admin.get_by_role("link", name="Example Holdings").click()
        await admin.get_by_role("button", name="Credit").wait_for()
        await picture(admin, "support-desk")
        await with_approval(admin, second, "Credit", {REFERENCE: "in 2"})
        await trade_and_withdraw(page, secret)
        await click(admin, "Approve")
        await complete(admin, {}, "Confirm")
        await click(admin, "Claim")
        await complete(admin, {}, "Confirm", "Done")
        await with_approval(admin, second, "Mark paid", {REFERENCE: "out 1"})
        await expect(rows(page, "Withdrawals")).to_contain_text("Completed")
        await with_approval(admin, second, "Reset login", {})
        await page.goto(f"{url}/#mailbox")
        await expect(page.get_by_role("link", name="@recovery")).to_be_visible()
    await run_blocks(1)
