"""After a month with every kind of mishap, the balance sheet equals the chain to the last unit.

It runs `exchange up --shards 2`, with funding and clearing on PostgreSQL and its money on Anvil.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
from contextlib import AsyncExitStack, ExitStack
from decimal import Decimal

import psycopg
import pytest
import tomli_w

from cli.local.cluster_files import read_nodes
from cli.local.local_exchange import running
from cli.local.ports import free_port
from exchange.client import AsyncClient, RefusedError, new_id
from exchange.model.market.default_fence import DEFAULT_DUE
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.model.units import NS_PER_S
from tests.cli.conftest import Up, exchange
from tests.conformance.ethereum import OUTSIDE, ethereum
from tests.conformance.postgres import postgres
from tests.e2e.checked_load import exctl
from tests.e2e.test_payment_kills import insist
from tests.exchange.services.funding.rig import call
from tests.perpetual_rig import TIERS, set_index, set_terms, trade
from tests.waiting import eventually

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(900)]

SPOT, PERP = "ETH-USDT", "ETH-PERP"
DEPOSITS = {
    "ann": {"USDT": "50000.000001"},
    "bob": {"USDT": "6500"},
    "dealer": {"USDT": "500000", "ETH": "100.000000000000000001"},
    "eve": {"USDT": "100"},
    "finance": {"ETH": "1"},
    "insurance": {"USDT": "10000"},
}
TERMS = {"currency": "USDT", "tick_size": 0.01, "lot_size": 0.001, "reference_price": 3000}
VENUE = {
    "format": 1,
    "edition": "0.6",
    "instruments": [
        {"symbol": SPOT, "asset_class": "crypto", "base_asset": "ETH", "shard": "s1", **TERMS},
        {"symbol": PERP, "asset_class": "future", "shard": "s2", **TERMS},
    ],
    "fees": [{"maker_ppm": 200, "taker_ppm": 500}],
    "members": [{"name": name} for name in DEPOSITS],
}


class Month:
    def __init__(self, data, chain, admin, members):
        self.data, self.chain, self.admin, self.members = data, chain, admin, members

    def ctl(self, line):
        return exctl("--endpoints", Up(self.data).endpoint, "--timeout", 60, *line.split())

    def staff(self, rpc, **fields):
        return insist(lambda: call(self.admin, rpc, **fields))

    async def reaches(self, rpc, state, count=1, **which):
        async def found():
            return len((await self.staff(rpc, states=[state], **which)).payments) == count

        await self.chain.mine_until(found)

    async def pay_in(self, member, asset, amount):
        to = await self.staff("GetDepositAddress", member=member, asset=asset)
        self.chain.pay(amount, asset, to.address)

    async def request(self, member, asset, amount):
        terms = {"member": member, "asset": asset, "amount": amount, "address": OUTSIDE}
        return (await self.staff("CreateWithdrawal", request_id=new_id(), **terms)).payment.id

    async def pay_out(self, key):
        await self.staff("ReviewPayment", id=key, decision="approve", request_id=new_id())
        await self.reaches("ListWithdrawals", "completed", ids=[key])

    async def trade(self, buyer, seller, qty, symbol, price="3000"):
        await trade(self.members[buyer], self.members[seller], qty, price, symbol)

    async def days(self, count):
        for day in range(count):
            await self.trade("ann", "dealer", "0.137", SPOT, f"3000.{day}7")
            await self.trade("dealer", "ann", "0.011", PERP, f"2999.{day}3")
            await self.ctl("clearing advance")

    async def open(self):
        (file := self.data.with_name("venue.toml")).write_text(tomli_w.dumps(VENUE))
        await self.ctl(f"apply -f {file} --yes")
        await set_terms(
            self.admin, PERP, insurance_member="insurance", tiers=TIERS, default_leverage=5
        )
        await set_index(self.admin, "3000", PERP)
        await self.admin.open_session()
        await self.ctl("ledger own finance")
        for terms in (
            "ETH --decimals 18 --withdrawal-fee 0.001",
            "USDT --decimals 6 --withdrawal-fee 2 --deposit-fee 1",
        ):
            await self.ctl(f"funding set {terms} --custodian chain --network ETH --confirmations 3")
        for member, amounts in DEPOSITS.items():
            for asset, amount in amounts.items():
                await self.pay_in(member, asset, amount)
        await self.reaches("ListDeposits", "completed", 7)
        await self.chain.swept()
        for member, margin in (("ann", "5000"), ("bob", "6200"), ("dealer", "100000")):
            await self.members[member].move_margin(PERP, margin)
        await self.trade("bob", "dealer", "10", PERP)
        await self.ctl("clearing collateral 2000 USDT --member dealer --purpose default_fund")

    async def pay_funding(self):
        await set_terms(self.admin, PERP, funding_interval_ns=NS_PER_S)
        await eventually(lambda: self.admin.perpetual_income(member="bob", kind="funding"))
        await set_terms(self.admin, PERP, funding_cap="0")

    async def reverse_a_spent_deposit(self):
        height = self.chain.web3.eth.block_number
        await self.pay_in("eve", "USDT", "9000")
        await self.reaches("ListDeposits", "completed", 2, member="eve")
        await self.trade("eve", "dealer", "1", SPOT)
        await self.chain.swept()
        self.chain.reorganise(height)
        await self.reaches("ListDeposits", "reversed", member="eve")
        with pytest.raises(RefusedError, match="revers"):
            await self.request("eve", "ETH", "0.5")

    async def fail_a_node_over(self, shard):
        async def primary():
            nodes = (await self.admin.pinned(shard).status()).nodes
            is_safe = any(x.role == "standby" and x.in_sync for x in nodes)
            return is_safe and [x.name for x in nodes if x.role == "primary"]

        names, key = await insist(primary), await self.request("ann", "ETH", "0.25")
        (node,) = (x for x in read_nodes(self.data / "shards" / shard) if x.name in names)
        os.kill(running(node.data).pid, signal.SIGKILL)
        await self.pay_out(key)
        assert await insist(primary) != names

    async def fail_the_database_over(self, make_standby, stop_primary):
        """The standby knows a withdrawal as in review, and lacks another, a deposit and a day."""
        key = await self.request("ann", "USDT", "1200")
        url = await asyncio.to_thread(make_standby)
        await self.pay_in("ann", "USDT", "77")
        await self.pay_out(key)
        await self.pay_out(await self.request("dealer", "USDT", "300"))
        await self.days(1)
        stop_primary()
        with psycopg.connect(url) as db:
            db.execute("SELECT pg_promote()")
        with pytest.raises(RefusedError, match="no longer be canceled"):
            await self.staff("CancelWithdrawal", id=key)
        await self.staff("GetBalanceSheet")

    async def default(self):
        """Bob loses 7,000, and has less than 6,500."""

        async def debts():
            return (await self.staff("GetClearingStatus")).default_debts

        async def is_fence_lifted():
            shards = map(self.admin.pinned, ("s1", "s2"))
            return not any([await x.list_records(CLEARING_DUE, DEFAULT_DUE) for x in shards])

        await self.ctl(f"clearing default bob --successor ann --price {PERP}=2300 --yes")
        assert [x.party for x in await eventually(debts)] == ["dealer"]
        await eventually(is_fence_lifted)

    async def withdraw_fees(self):
        await self.ctl("ledger move house:fees finance USDT 12 --reason profit")
        await self.pay_out(await self.request("finance", "USDT", "12"))

    async def audit(self):
        await self.chain.swept()

        async def matches():
            results = (await self.staff("ReconcileCustody")).results
            return [x.result for x in results] == ["matched"] * 2

        await eventually(matches, every=1)
        sheets = {x.asset: x for x in (await self.staff("GetBalanceSheet")).sheets}
        proof = json.loads((await self.staff("PublishLiabilities")).signed.statement)["assets"]
        assert sheets.keys() == proof.keys() == {"ETH", "USDT"}
        for asset, sheet in sheets.items():
            held = {x.name: Decimal(x.amount) for x in sheet.lines if x.section == "assets"}
            assert held == {"custody:chain": self.chain.holds(asset)}
            assert Decimal(sheet.liabilities) + Decimal(sheet.equity) == self.chain.holds(asset)
            assert Decimal(proof[asset]["total"]) == Decimal(sheet.customers)
        assert not (await self.staff("VerifyClearing")).breaks
        return {x.name: x.amount for x in sheets["USDT"].lines}


async def start(path, database, cleanup):
    chain, web = await cleanup.enter_async_context(ethereum(path)), f"127.0.0.1:{free_port()}"
    chain.configure(f"http://{web}")
    await chain.start()
    services = {
        "web": {"listen": web},
        "clearing": {"database": database, "sandbox": True},
        "funding": {
            "database": database,
            "poll_s": 0.5,
            "hold_hours": 0,
            "custodians": [chain.settings],
        },
    }
    (data := path / "data").mkdir()
    (data / "services.toml").write_text(tomli_w.dumps(services))
    cleanup.callback(exchange, "down", "--data", str(data), timeout=200)
    options = "--shards 2 --port 0 --no-demo-setup --detach"
    done = exchange("up", "--data", str(data), *options.split(), timeout=300)
    assert done.returncode == 0, done.stderr

    def connect(**who):
        return cleanup.enter_async_context(AsyncClient(Up(data).endpoint, timeout=30, **who))

    return Month(data, chain, await connect(), {x: await connect(member=x) for x in DEPOSITS})


async def test_the_balance_sheet_equals_the_chain_after_a_month(tmp_path):
    ports = free_port(), free_port()
    hosts = "".join(f"host=127.0.0.1:{port}&" for port in ports)
    either = f"postgresql://lockstep@/postgres?{hosts}target_session_attrs=read-write"
    async with AsyncExitStack() as cleanup:
        primary, standby = cleanup.enter_context(ExitStack()), cleanup.enter_context(ExitStack())
        first = primary.enter_context(postgres(ports[0]))
        month = await start(tmp_path, either, cleanup)
        await month.open()
        await month.days(6)
        await month.pay_funding()
        await month.withdraw_fees()
        await month.days(6)
        await month.reverse_a_spent_deposit()
        await month.audit()
        for shard in ("s1", "s2"):
            await month.fail_a_node_over(shard)
            await month.days(3)
        await month.fail_the_database_over(
            lambda: standby.enter_context(postgres(ports[1], first)), primary.close
        )
        await month.days(6)
        await month.default()
        await month.days(6)
        await month.request("ann", "USDT", "40")
        lines = await month.audit()

        assert month.chain.holds("ETH", OUTSIDE) == 2 * Decimal("0.249")
        assert month.chain.holds("USDT", OUTSIDE) == 10 + 1198 + 298
        assert lines["custody:chain"] == "565171.000001"  # 566,677.000001 came in
        assert lines["house:payment-fees"] == "12"  # six deposits at 1, three withdrawals at 2
        assert lines["house:bad-debt"] == "-2902.5"  # eve had 99, and spent 3,000 and a fee of 1.5
        assert lines["owed:withdrawals"] == "40"
