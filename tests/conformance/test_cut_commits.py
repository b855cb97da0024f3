"""A commit that no synchronous standby has confirmed is never acknowledged, nor acted upon."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import psycopg
import pytest
import sqlalchemy as sa

from exchange.client import ClientError
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreUnavailable
from tests.conformance.postgres import postgres
from tests.exchange.services.funding.rig import call, funded, incoming
from tests.waiting import eventually

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]

WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
ENDINGS = ["pg_cancel_backend", "pg_terminate_backend"]


def query(url, sql):
    with psycopg.connect(url, autocommit=True) as db:
        cursor = db.execute(sql)
        return cursor.fetchall() if cursor.description else []


async def await_standby(url, name):
    """Make commits wait for a standby that does not exist; for "" they wait for none."""
    query(url, f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
    query(url, "SELECT pg_reload_conf()")
    await eventually(lambda: query(url, "SHOW synchronous_standby_names") == [(name,)])
    await asyncio.sleep(0.5)  # the checkpointer tells the other processes


@pytest.mark.parametrize("ending", ENDINGS)
async def test_a_store_does_not_show_a_commit_whose_wait_was_cut_off(ending):
    rows = sa.text("SELECT * FROM numbers")
    with postgres() as url:
        store = Store("s", url)
        await store.migrate([lambda op: op.create_table("numbers", sa.Column("n", sa.Integer))])
        await await_standby(url, "absent")
        write = asyncio.create_task(store.execute(sa.text("INSERT INTO numbers VALUES (1)")))
        await eventually(lambda: query(url, f"SELECT {ending}(pid) {WAITING}"))
        with pytest.raises(StoreUnavailable):
            await write
        await eventually(lambda: query(url, rows.text) == [(1,)])
        with pytest.raises(StoreUnavailable, match="not confirmed"):
            await store.rows(rows)
        await store.close()


@pytest.mark.parametrize("ending", ENDINGS)
async def test_a_retried_withdrawal_waits_for_the_standby(tmp_path, ending):
    request = {"request_id": "once", "asset": "BTC", "amount": "1", "address": "home"}
    with postgres() as url:
        async with funded(tmp_path, database=url, config={"database_timeout_s": 1}) as d:
            await d.report(incoming("a", "10"))
            await d.booked()
            hasty = d.v.client(token=d.token, timeout=2)

            async def is_acknowledged():
                with suppress(ClientError):
                    return await call(hasty, "CreateWithdrawal", **request)

            await await_standby(url, "absent")
            retries = asyncio.create_task(eventually(is_acknowledged, seconds=200))
            for _ in range(40):
                query(url, f"SELECT {ending}(pid) {WAITING}")
                await asyncio.sleep(0.2)
            assert query(url, "SELECT 1 FROM funding_payments WHERE request_id ~ 'once'")
            assert not retries.done()
            assert not d.wallet.sends
            await await_standby(url, "")
            key = (await retries).payment.id
            await d.reaches(key, "completed")
            assert (list(d.wallet.orders), await d.booked()) == ([key], "9")
            d.v.host.runners["funding"].error = None
