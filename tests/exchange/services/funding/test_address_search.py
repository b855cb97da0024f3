"""A seeded search for an imported deposit address that two customers are shown.

Staff are honest but careless: they import old files and release holds out of habit, but never
confirm what is false. LOCKSTEP_ADDRESS_SEEDS sets the number of seeds.
"""

from __future__ import annotations

import os
import random
import re
import shutil
from pathlib import Path

import pytest
from msgspec.structs import replace

from exchange.client import ClientError
from exchange.services.runtime.state.rewinding import OtherLog
from tests.exchange.services.funding.rig import call
from tests.service_rig import venue

pytestmark = pytest.mark.slow
SEEDS = range(int(os.environ.get("LOCKSTEP_ADDRESS_SEEDS", "2")))
STARTS, CUSTOMERS, FILE_ROWS = 5, 40, 8
HOLD = "ETH-addresses:start"
OLD_GAP = "2020-01-01T00:00:00Z/2020-01-01T00:05:00Z"


class Search:
    """`shown` is the oracle. `has_lost_time` is what honest staff know about the present hold."""

    def __init__(self, v, seed, config):
        self.v, self.random, self.config = v, random.Random(seed), config
        self.files, self.snapshots, self.shown, self.trace = [], [], {}, []
        self.customers, self.has_lost_time = 0, False

    async def attempt(self, rpc, **fields):
        """The answer, or None if the venue refuses."""
        try:
            return await call(self.v.admin, rpc, **fields)
        except ClientError as error:
            if error.reason not in {"FAILED_PRECONDITION", "INVALID_FIELD"}:
                raise
            self.trace[-1] += " (refused)"
            return None

    async def ask(self, number=None):
        if number is None:
            number, self.customers = self.customers % CUSTOMERS, self.customers + 1
        self.trace.append(f"c{number} asks")
        owner = {"member": "alice", "account": f"c{number}"}
        if answer := await self.attempt("GetDepositAddress", asset="ETH", **owner):
            first = self.shown.setdefault(answer.address, number)
            assert first == number, f"c{first} has that address: {'; '.join(self.trace)}"

    async def ask_again(self):
        await self.ask(self.random.randrange(min(self.customers + 1, CUSTOMERS)))

    def next_file(self):
        first = 0xA00 + len(self.files) * FILE_ROWS
        return [f"0x{number:040x}" for number in range(first, first + FILE_ROWS)]

    async def top_up(self):
        """Import the wallet's full export. Staff notice only a list that has vanished."""
        lists = (await call(self.v.admin, "ListAddressLists")).lists
        if any(row.unassigned + row.assigned + row.retired for row in lists):
            self.trace.append("import all files and a new one --fresh")
            export = [address for file in (*self.files, self.next_file()) for address in file]
            if await self.attempt(
                "ImportDepositAddresses", network="ETH", addresses=export, fresh=True
            ):
                self.files.append(self.next_file())

    async def import_new(self):
        self.files.append(self.next_file())
        self.trace.append(f"import file {len(self.files)} --fresh")
        done = await self.attempt(
            "ImportDepositAddresses", network="ETH", addresses=self.files[-1], fresh=True
        )
        assert done, self.trace
        self.has_lost_time = False
        shown = len(self.shown)
        await self.ask()
        assert len(self.shown) > shown, f"a fresh list is not in use: {self.trace}"

    async def import_old(self):
        for number, addresses in enumerate(self.files, 1):
            self.trace.append(f"import file {number}")
            await self.attempt("ImportDepositAddresses", network="ETH", addresses=addresses)

    async def release(self):
        for stop in (await call(self.v.admin, "ListPayoutStops", target=HOLD)).stops:
            gaps = ["", OLD_GAP]
            if not self.has_lost_time:
                gaps += re.findall(r"\((\S+Z/\S+Z)\)", stop.reason)
            for gap in gaps:
                self.trace.append(f"release {gap}")
                if await self.attempt("ReleasePayouts", target=HOLD, version=stop.version, gap=gap):
                    break

    async def start(self, log="kept", store="kept"):
        """Stop the venue, take a snapshot, and start it with older data or its own."""
        v, store_dir = self.v, self.v.path / "services"
        await v.host.stop()
        node_dir, index = v.fork_point()
        await v.stop_node()
        taken = v.path / f"snapshot-{len(self.snapshots)}"
        shutil.copytree(node_dir, taken / "node")
        shutil.copytree(store_dir, taken / "services")
        number = self.random.randrange(len(self.snapshots) or 1)
        self.snapshots.append((taken, index))
        snapshot, index = self.snapshots[number]
        self.trace.append(f"start: log {log}, store {store}, snapshot {number}")
        if store == "old":
            _put_back(snapshot / "services", store_dir)
        if log == "old":
            _put_back(snapshot / "node", node_dir)
        await v.start_node(replace(v.node.config, listen=v.endpoint))
        if log == "restored":
            await v.fork((snapshot / "node", index))
        self.has_lost_time |= log != "kept"
        v.host = await v.start_services("funding", config=self.config)
        if isinstance(v.host.runners["funding"].error, OtherLog):
            self.trace.append("move the store aside")
            await v.stop("funding")
            shutil.rmtree(store_dir / "funding")
            await v.restart("funding")

    async def run(self):
        await self.start()
        await self.import_new()
        await self.start()
        await self.release()
        await self.ask()
        await self.top_up()
        work = [self.ask, self.ask_again, self.import_old, self.release, self.import_new]
        for _ in range(STARTS):
            log = self.random.choices(["kept", "old", "restored"], [4, 4, 1])[0]
            await self.start(log, self.random.choices(["kept", "old"], [2, 3])[0])
            for step in self.random.choices(work, [2, 1, 3, 3, 1], k=4):
                await step()
            await self.top_up()
            await self.ask()


def _put_back(snapshot: Path, folder: Path):
    shutil.rmtree(folder)
    shutil.copytree(snapshot, folder)


@pytest.mark.promise(
    "back-office/custody.md",
    "No restart, restore or snapshot gives an address to two accounts, unless staff confirm "
    "something false",
)
@pytest.mark.parametrize("seed", SEEDS)
async def test_no_address_is_shown_to_two_customers(tmp_path, seed):
    config = {"funding": {"confirm_start": bool(seed % 2)}}
    async with venue(tmp_path, "funding", config=config) as v:
        for number in range(CUSTOMERS):
            await v.admin.create_account("alice", f"c{number}")
        await call(v.admin, "SetFundingAsset", terms={"asset": "ETH"})
        await Search(v, seed, config).run()
