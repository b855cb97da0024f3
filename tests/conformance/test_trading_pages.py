"""The examples of docs/trading that need an outside client. tests/e2e runs the others."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.conformance.browser import console, rows
from tests.conformance.forms import click, fill
from tests.conformance.isolation import run_isolated
from tests.conformance.judges import judge_python, missing, public_data
from tests.manual.trading_pages import PAGES, block_with, blocks, reading
from tests.tidy_source import ROOT
from tests.waiting import eventually, until
from tests.web_rig import web_venue

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


async def test_ccxt_opens_the_position_that_the_page_shows(tmp_path):
    python, page = judge_python("ccxt"), blocks("binance-futures")
    at = page.index(block_with("binance-futures", "with_ccxt"))
    shutil.copy(ROOT / "examples/bots/with_ccxt.py", tmp_path)
    with reading(tmp_path) as reader:
        reader.follow(block_with("bots", "exchange up"), *page[:at])
        url, code = reader.local("http://127.0.0.1:8080"), reader.local(page[at].text)
        command = python, "-c", code
        reader.printed = await run_isolated(url, *command, folder=tmp_path, env=reader.key)
        reader.follow(page[at + 1])


def test_quickfix_places_the_order_that_the_page_shows(tmp_path):
    if not Path("/usr/include/quickfix").exists():
        missing("libquickfix-dev is not installed")
    folder = shutil.copytree(
        ROOT / "examples/quickfix",
        tmp_path / "quickfix",
        ignore=shutil.ignore_patterns("spec", "store"),
    )
    (folder / "spec").symlink_to(public_data("fix"))
    config, log = folder / "client.cfg", folder / "client.log"
    typed = re.search(r"type\s`(.+?)`", PAGES["fix"].read_text("utf-8"))[1]
    with reading(tmp_path) as reader, log.open("w") as output:
        reader.follow(block_with("fix", "exchange up"))
        port = f"SocketConnectPort={reader.ports['9878']}"
        config.write_text(re.sub(r"SocketConnectPort=\d+", port, config.read_text()))
        with subprocess.Popen(  # the client ends when its input is closed
            ["/bin/sh", "-ec", block_with("fix", "g++").text],
            cwd=folder,
            env={"PATH": os.environ["PATH"], **reader.key},
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
            text=True,
        ) as client:
            until(lambda: "CLIENT44 logon" in log.read_text(), log.read_text, seconds=180)
            print(typed, file=client.stdin, flush=True)
            until(lambda: "|150=0|" in log.read_text(), log.read_text)


async def test_the_console_asks_before_a_large_or_far_amendment(tmp_path):
    async with web_venue(tmp_path, secure=True) as rig:
        alice = await rig.http("alice")
        await alice.order("BUY", 1, 99)

        async def rests_at(price):
            (order,) = (await alice.get("/orders?open=true"))["orders"]
            return (order["quantity"], order["price"]) == ("1", price)

        async with console(rig.url, alice.token) as page:
            await click(rows(page, "Open orders"), "Amend")
            form = page.get_by_role("dialog", name="Amend buy order in ABC")
            for quantity, price, warning, answer in (
                ("2000", "99", "198,000.00 USD", "Back"),
                ("1", "70", "30% below", "Back"),
                ("1", "109", "9% above", "Send order"),
            ):
                await fill(form, {"Total quantity": quantity, "Limit price": price})
                await click(form, "Amend order")
                question = page.get_by_role("dialog").filter(has_text=warning)
                await question.wait_for()
                assert await rests_at("99")
                await click(question, answer)
            await eventually(lambda: rests_at("109"))
