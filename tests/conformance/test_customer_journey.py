"""From sign-up with a passkey to a token paid out on Anvil, on a phone and on a desktop.

The venue has the public tutorial's templates. Staff begin each step on their home page.
With LOCKSTEP_PICTURES set to a folder, a picture of each page is saved there.
"""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import subprocess
import sys
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace

import pytest
import tomlkit
from playwright.async_api import expect

from cli.local.ports import free_port
from tests.conformance.browser import check_accessible, console, figure, rows, show_menu
from tests.conformance.customer_steps import (
    ask_for_link,
    attach_authenticator,
    enrol,
    enrol_with_passkey,
    go,
    upload_document,
)
from tests.conformance.ethereum import CONFIRMATIONS, OUTSIDE, ethereum
from tests.conformance.forms import click, complete, fill
from tests.tidy_source import ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(1500)]

NAME = "Ada <i>Example</i>"
PDF = b"%PDF-1.4\n%%EOF\n"
GENERATED_ID = re.compile(r"\bc[0-9a-f]{12}\b")
SETUP = """
funding set USDT --custodian chain --network ETH --decimals 6 --confirmations 3 --withdrawal-fee 1
funding set ETH --custodian chain --network ETH --decimals 18 --confirmations 3
funding set EUR --network SEPA --deposit-address DE89370400440532013000
user add second --role admin
user invite second
export --template public --out venue.toml
apply -f venue.toml
session open
deposit request EUR 5000 --member dealer
announcement publish "Smaller ticks from Monday" --symbol ETH-USDT
deposit address ETH --member dealer
"""


@pytest.fixture
async def venue(tmp_path):
    data, listen = tmp_path / "data", f"127.0.0.1:{free_port()}"
    url, port = f"http://{listen}", free_port()
    env = os.environ | {"PYTHONPATH": str(ROOT), "EXCTL_TIMEOUT": "120"}

    def run(program, arguments):
        command = [sys.executable, "-m", f"cli.{program}", *shlex.split(arguments)]
        return asyncio.to_thread(subprocess.check_output, command, cwd=tmp_path, env=env, text=True)

    data.mkdir()
    await run("exctl", "encryption keygen personal.key")
    async with ethereum(tmp_path) as chain:
        settings = tomlkit.parse(await run("exctl", "export --template public-services"))
        settings["personal_data_key_file"] = "../personal.key"
        settings["web"] = {"listen": listen}
        settings["identity"]["documents"] = {"required": True}
        settings["funding"]["custodians"] = [chain.settings]
        (data / "services.toml").write_text(tomlkit.dumps(settings))
        chain.configure(url, poll_s=0.5)
        await chain.start()
        try:
            options = "--edition 0.6 --auth --single --no-demo-setup --detach"
            printed = await run("exchange", f"up {options} --data data --port {port}")
            env["EXCTL_ENDPOINTS"] = f"127.0.0.1:{port}"
            env["EXCTL_TOKEN_FILE"] = str(data / "auth/local.token")
            for line in SETUP.strip().splitlines():
                printed += await run("exctl", line)
            chain.pay("10", "ETH", re.findall(r"0x\w{40}", printed)[-1])
            chain.mine(CONFIRMATIONS)
            links = {
                name: link for link, name in re.findall(r"(http\S+#invitation=(\w+):\w+)", printed)
            }
            yield SimpleNamespace(url=url, links=links, chain=chain, run=run, folder=tmp_path)
        finally:
            await run("exchange", "down --data data")


async def save_picture(page, path):
    """The whole page, although on a desktop only its main part scrolls."""
    screen = page.viewport_size
    hidden = await page.evaluate(
        """() => Math.max(...[...document.querySelectorAll('html, main, dialog')]
            .map(part => part.scrollHeight - part.clientHeight))"""
    )
    await page.set_viewport_size(screen | {"height": screen["height"] + hidden})
    await page.screenshot(path=path)
    await page.set_viewport_size(screen)


async def inspect(page, name):
    await expect(page.get_by_text("Loading…")).to_have_count(0)
    width = page.viewport_size["width"]
    if folder := os.environ.get("LOCKSTEP_PICTURES"):
        await save_picture(page, Path(folder, f"{width}-{name}.png"))
    await check_accessible(page)
    assert await page.evaluate("document.documentElement.scrollWidth") <= width, name


async def start_task(staff, queue):
    """Follow the home page's link to what waits."""
    await go(staff, "Home")
    link = staff.get_by_role("region", name="Waiting for you").get_by_role("link", name=queue)
    await link.wait_for()
    await inspect(staff, f"step-staff-home-{queue.split()[0].lower()}")
    await link.click()


async def open_the_market(venue, admin, second):
    for name, staff in (("admin", admin), ("second", second)):
        await enrol(staff, venue.links[name])
        await click(staff, "I have saved them")
    await start_task(admin, "Deposits")
    await click(rows(admin, "Deposits").filter(has_text="EUR"), "Credit")
    await complete(admin, {"Reference at the bank or chain": "SEPA 4711"}, "Confirm")
    with pytest.raises(subprocess.CalledProcessError):  # it waits for a second person
        await venue.run("exctl", "apikey create --member dealer")
    await start_task(second, "Approvals")
    waiting = rows(second, "Approvals").filter(has=second.get_by_role("button", name="Approve"))
    await expect(waiting).to_have_count(2)
    await expect(waiting.filter(has_text="EUR")).to_contain_text("SEPA 4711")
    await inspect(second, "step-staff-approvals")
    for left in (1, 0):
        await click(waiting.first, "Approve")
        await complete(second, {}, "Confirm")
        await expect(waiting).to_have_count(left)
    key = await venue.run("exctl", "apikey create --member dealer")
    (venue.folder / "dealer.key").touch(0o600)
    (venue.folder / "dealer.key").write_text(
        ":".join(re.findall(r"(?m)^(?:key|secret) +(\S+)", key))
    )
    await venue.run("exctl", "--token-file dealer.key order submit ETH-USDT sell 5 3000")


async def sign_up(page):
    await attach_authenticator(page)
    await page.get_by_role("link", name="ETH-USDT").wait_for()
    await inspect(page, "step-sign-in")
    await ask_for_link(page, "Open an account", "ada@example.com")
    await page.get_by_role("link", name="Mailbox").click()
    link = await page.get_by_role("link", name="#invitation=").inner_text()
    await enrol_with_passkey(page, link, {"I accept the terms": True})
    await inspect(page, "step-first-page")
    await click(page, "I have saved them")


async def apply(page):
    await page.get_by_role("link", name="See what is needed").click()
    place = {"Country of residence": "Germany", "Postal address": "1 Example Street, Berlin"}
    await fill(page, {"Full name": NAME, "Identity document": "Passport C01X00T47", **place})
    await inspect(page, "step-details")
    await click(page, "Send for review")
    await page.get_by_text("Upload a document so that").wait_for()
    photo = await page.screenshot(type="jpeg")
    for name, content in (("passport.jpg", photo), ("bill.pdf", PDF)):
        await upload_document(page, content, name)
        await expect(page.get_by_role("dialog")).to_have_count(0)
    await expect(page.get_by_role("button", name="Remove")).to_have_count(2)
    await expect(page.get_by_text("are being reviewed")).to_be_visible()
    await expect(figure(page, "Country of residence")).to_have_text("Germany")
    await inspect(page, "step-applied")


async def review(staff):
    await start_task(staff, "KYC applications")
    await expect(rows(staff, "Reviews")).to_contain_text(NAME)
    await inspect(staff, "step-staff-queue")
    await click(staff, "Decide")
    await expect(staff.get_by_role("dialog")).to_contain_text("not scanned for malware")
    await inspect(staff, "step-staff-decide")
    async with staff.expect_download() as saved:
        await click(staff, "Download")
    assert (await (await saved.value).path()).read_bytes() == PDF
    await click(staff, "View")
    viewer = staff.get_by_role("dialog", name="Passport or ID card")
    await expect(viewer.get_by_role("img")).not_to_have_js_property("naturalWidth", 0)
    await expect(viewer).to_contain_text("not scanned for malware")
    await inspect(staff, "step-staff-document")
    await click(viewer, "Back")
    await complete(staff, {"Reason": "documents checked"}, "Save decision")


async def deposit(page, chain):
    await expect(page.get_by_role("link", name="See what is needed")).to_have_count(0)
    await go(page, "Wallet")
    await inspect(page, "step-empty-wallet")
    await click(page, "Deposit USDT")
    dialog = page.get_by_role("dialog")
    await expect(dialog).to_contain_text("Send only USDT on Ethereum")
    await expect(dialog).not_to_contain_text("memo")
    await inspect(page, "step-deposit")
    chain.pay("1000.000001", "USDT", await dialog.locator(".secret").inner_text())
    await complete(page, {}, "Done")
    chain.mine()
    await expect(rows(page, "Deposits")).to_contain_text("1 of 3 confirmations")
    await inspect(page, "step-deposit-seen")
    chain.mine(CONFIRMATIONS)
    await expect(rows(page, "Deposits")).to_contain_text("Completed")
    await expect(rows(page, "Assets").filter(has_text="USDT").last).to_contain_text("1,000.000001")
    await chain.swept()


async def trade(page):
    await go(page, "Markets")
    await page.get_by_role("link", name="ETH-USDT").click()
    await fill(page, {"Quantity": "0.1", "Limit price": "3000"})
    await click(page, "Buy ETH-USDT")
    await expect(figure(page, "Holding")).to_have_text("0.1000 ETH")
    await fill(page, {"Quantity": "0.02", "Limit price": "2990"})
    await click(page, "Buy ETH-USDT")
    await expect(rows(page, "Open orders")).to_have_count(1)


async def withdraw(page, staff, chain):
    await go(page, "Wallet")
    await click(page, "Withdraw USDT")
    await fill(page, {"Amount": "250.000001", "Address or bank account": OUTSIDE})
    await inspect(page, "step-withdraw")
    await click(page.get_by_role("dialog"), "Withdraw")
    await expect(page.get_by_role("dialog").last).to_contain_text("249.000001 USDT is paid")
    await inspect(page, "step-withdraw-confirm")
    await complete(page, {}, "Confirm")
    await expect(rows(page, "Withdrawals")).to_contain_text("Being checked")
    await expect(rows(page, "Withdrawals").locator("[data-title=Fee]")).to_have_text("1 USDT")
    await inspect(page, "step-withdrawal-waits")
    await start_task(staff, "Withdrawals")
    await expect(rows(staff, "Withdrawals")).to_contain_text(NAME)
    await inspect(staff, "step-staff-withdrawal")
    await click(rows(staff, "Withdrawals"), "Approve")
    await complete(staff, {}, "Confirm")
    await chain.mine_until(lambda: chain.holds("USDT", OUTSIDE))
    chain.mine(CONFIRMATIONS)
    await expect(rows(page, "Withdrawals")).to_contain_text("Completed")


async def save_in_a_sub_account(page):
    await go(page, "Account")
    await click(page, "Open sub-account")
    await complete(page, {"Name": "savings"}, "Confirm")
    await click(page, "Transfer")
    accounts = {"From account": "Main account", "To account": "savings"}
    await complete(page, accounts | {"Amount": "20", "Asset": "USDT"}, "Confirm")
    await expect(rows(page, "Accounts").filter(has_text="savings")).to_contain_text("20.00 USDT")


async def follow(link):
    """Returns the last part of the link's address."""
    await link.click()
    await expect(link).to_have_attribute("aria-current", "page")
    return (await link.get_attribute("href")).rpartition("/")[2]


async def see_customer_pages(page):
    async def see(name):
        await inspect(page, f"customer-{name}")
        # The Security section gives the id as the reference for support.
        assert name == "profile" or not GENERATED_ID.search(await page.inner_text("body")), name

    for menu in ("Pages", "Sections"):
        for link in await page.get_by_role("navigation", name=menu).get_by_role("link").all():
            await see(await follow(link))
    tools = page.get_by_role("region", name="More tools").get_by_role("link")
    for title in await tools.all_inner_texts():
        await tools.get_by_text(title, exact=True).click()
        await expect(tools).to_have_count(0)
        await see(title.lower())
        await page.go_back()


async def see_staff_pages(staff):
    for link in await staff.locator("nav[aria-label=Pages] a").all():
        await show_menu(staff)
        await inspect(staff, f"staff-{await follow(link)}")
    await go(staff, "Access")
    await rows(staff, "Users").get_by_role("link", name=GENERATED_ID).click()
    await expect(staff.get_by_role("heading", name=NAME)).to_be_visible()
    await expect(figure(staff, "Login")).to_have_text("Passkey")
    await rows(staff, "Withdrawals").wait_for()
    await inspect(staff, "staff-customer")


@pytest.mark.parametrize("width", [390, 1440])
async def test_a_new_customer_deposits_a_token_trades_and_withdraws(venue, width):
    screen = {"viewport": {"width": width, "height": 860}}
    async with console(venue.url, **screen) as admin, console(venue.url, **screen) as page:
        async with console(venue.url, **screen) as second:
            await open_the_market(venue, admin, second)
        await sign_up(page)
        await apply(page)
        await review(admin)
        await deposit(page, venue.chain)
        await trade(page)
        await withdraw(page, admin, venue.chain)
        assert venue.chain.holds("USDT", OUTSIDE) == Decimal("249.000001")
        assert venue.chain.holds("USDT") == 751
        await save_in_a_sub_account(page)
        await see_customer_pages(page)
        await see_staff_pages(admin)
