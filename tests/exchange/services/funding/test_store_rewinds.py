"""The store goes back under a running service, and no payment happens twice."""

from __future__ import annotations

import json
import random
import sqlite3
from collections import Counter
from contextlib import aclosing, closing
from decimal import Decimal
from functools import partial

import pytest

from exchange.client import ClientError, RefusedError
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.record_store import RecordChanged
from exchange.services.funding.schema import MIGRATIONS, PAYMENTS
from exchange.services.runtime.hosting import runner
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreWentBack
from tests.exchange.services.funding.rig import call, funded, incoming
from tests.service_rig import refusal
from tests.waiting import eventually


class Commits:
    """Keeps the database after each commit. Once `due` counts down, it goes back to one of them."""

    def __init__(self, monkeypatch):
        self.images, self.due, self.depth, self.rewinds = [], 0, 1, 0
        write = Store.write

        async def recorded(store, *args, **options):
            result = await write(store, *args, **options)
            self.path = store.engine.url.database
            with closing(sqlite3.connect(self.path)) as db:
                db.backup(image := sqlite3.connect(":memory:"))
            self.images.append(image)
            self.due -= 1
            if not self.due:
                self.go_back(max(len(self.images) - self.depth, 1))
            return result

        monkeypatch.setattr(Store, "write", recorded)
        for name in ("STANDBY_S", "BACKOFF_S_FIRST", "BACKOFF_S_MAX"):
            monkeypatch.setattr(runner, name, 0.01)

    def go_back(self, kept):
        del self.images[kept:]
        self.rewinds += 1
        with closing(sqlite3.connect(self.path, timeout=30)) as db:
            self.images[-1].backup(db)


@pytest.fixture
def commits(monkeypatch):
    return Commits(monkeypatch)


async def answer(request):
    """Repeat a request until the service decides. None if it refuses."""

    async def attempt():
        try:
            return [await request()]
        except ClientError as error:
            return isinstance(error, RefusedError) and [None]

    return (await eventually(attempt))[0]


async def recovered(d):
    service = d.v.host.runners["funding"]
    await answer(partial(d.staff, "ListWithdrawals"))
    assert isinstance(service.error, StoreWentBack)
    service.error = None
    assert any("went back in time" in x for x in service.context.notices.current())


async def postings(d):
    """All that the log has, in order."""
    found, kinds, end = [], kinds_of(RecordChanged), d.v.node.core.last_seq
    async with aclosing(d.v.context("funding").events(0, kinds=kinds)) as pages:
        async for page in pages:
            for batch in page.batches:
                for _, _, event in batch.of_kinds(kinds):
                    if event.record.namespace == "funding.posting":
                        found += json.loads(event.record.value)
            if page.position.seq >= end:
                break
    return found


async def posted(d, asset):
    """Custody, bookings and fees by the newest posting of each payment."""
    store = d.v.context("funding").stores[0]

    async def is_done():
        return not await store.rows(PAYMENTS.select().filter_by(is_unposted=True))

    await eventually(is_done)
    newest = {x["id"]: x for x in await postings(d) if x["asset"] == asset}.values()
    return [Decimal(sum(x[name] for x in newest)) / 10**18 for name in ("custody", "booked", "fee")]


async def test_a_paid_withdrawal_is_not_refunded_nor_a_wire_credited_again(tmp_path, commits):
    async with funded(tmp_path) as d:
        await d.terms(asset="USD", custodian="manual", deposit_address="Bank", withdrawal_fee="5")
        await d.wire("5000")
        await d.review(key := await d.withdraw("1200", asset="USD"), "approve")
        kept = len(commits.images)
        await d.review(key, "claim")
        await d.settle(key, "completed", reference="out")
        await d.wire("7", "from Ann Smith")
        before = await postings(d)
        commits.go_back(kept)
        assert not await answer(partial(call, d.ann, "CancelWithdrawal", id=key))
        await recovered(d)
        assert await postings(d) == before
        assert "Smith" not in str(before)
        assert await refusal(d.wire("7", "from Ann Smith")) == "ALREADY_EXISTS"
        assert (await d.cash("USD"), await posted(d, "USD")) == ("3807", [3812, 3807, 5])


class Traffic:
    """Customers, staff and a bank. A bank transfer is made for each successful claim."""

    def __init__(self, d):
        self.d, self.transfers = d, Counter()

    async def claim(self, key):
        await self.d.review(key, "claim")
        self.transfers[key] += 1

    async def finish(self, key):
        await self.d.settle(key, "completed" if self.transfers[key] else "failed", reference="out")

    async def by_hand(self, step, n):
        d = self.d
        key = await step(partial(d.withdraw, "10", asset="USD", request_id=f"m{n}"))
        await step(partial(d.review, key, "approve"))
        rivals = [partial(self.claim, key), partial(call, d.ann, "CancelWithdrawal", id=key)]
        for request in (*rivals[n % 2 :], *rivals, partial(self.finish, key), *rivals):
            await step(request)

    async def automatic(self, step, n):
        d = self.d
        for report in (incoming(f"tx{n}", "2"),) * 2:
            await step(partial(d.report, report))
        key = await step(partial(d.withdraw, "1", request_id=f"a{n}"))
        await step(partial(d.wire, "100", f"wire {n}"))
        await step(partial(call, d.ann, "CancelWithdrawal", id=key))
        await step(partial(d.wire, "100", f"wire {n}"))


@pytest.mark.promise(
    "back-office/funding.md", "A store that goes back pays, refunds and credits once"
)
@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize("seed", range(4))
async def test_money_is_conserved_with_a_rewind_at_every_step(tmp_path, commits, seed):
    dice = random.Random(seed)
    async with funded(tmp_path) as d:
        await d.terms(auto_limit="100")
        del commits.images[:-1]
        traffic = Traffic(d)

        async def step(request):
            commits.depth, commits.due = dice.choice((1, 1, 2, 3, 5, 30)), dice.randrange(5)
            if not commits.due:
                commits.go_back(max(len(commits.images) - commits.depth, 1))
            return await answer(request)

        for n in range(3):
            await traffic.automatic(step, n)
            await traffic.by_hand(step, n)
        for status in ("completed", "failed", "failed", "completed"):
            await step(partial(d.report, incoming("orphan", "50", status=status)))
        commits.due = 0
        await recovered(d)

        async def is_quiet():
            return not (await d.staff("ListWithdrawals", states=["open"])).payments

        await eventually(is_quiet)
        assert commits.rewinds > 15
        assert max(traffic.transfers.values(), default=0) <= 1
        usd, paid = 300 - 10 * traffic.transfers.total(), len(d.wallet.paid())
        assert (await d.booked("USD"), await d.cash()) == (str(usd), str(6 - paid))
        assert await posted(d, "USD") == [usd, usd, 0]
        assert await posted(d, "BTC") == [6 - paid * Decimal("0.9"), 6 - paid, Decimal(paid) / 10]


@pytest.mark.slow
async def test_lost_postings_are_repeated_after_a_fork(tmp_path):
    async with funded(tmp_path) as d:
        point = d.v.fork_point()
        await d.report(incoming("a", "10"))
        await d.reaches(await d.withdraw("2"), "completed")
        await d.terms(deposits_paused=True)
        await d.review((await d.report(incoming("b", "1"))).id, "reject", note="no")
        await d.v.fork(point)
        await d.v.rewound()
        assert await d.booked() == "8"
        assert await posted(d, "BTC") == [Decimal("9.1"), 8, Decimal("0.1")]


@pytest.mark.slow
@pytest.mark.parametrize("is_stale", [False, True])
async def test_the_payments_of_a_released_store_are_posted_once(tmp_path, is_stale):
    async with funded(tmp_path) as d:
        await d.wire("100")
        await d.review(key := await d.withdraw("10", asset="USD"), "approve")
        ctx = d.v.context("funding")
        await d.v.stop("funding")
        (path := ctx.data_dir / "store.sqlite").rename(source := tmp_path / "new.sqlite")
        old = Store("funding", f"sqlite:///{path}")
        await old.migrate(MIGRATIONS[:2])
        await old.write(lambda _: None, position=ctx.stores[0].position)
        await old.close()
        with closing(sqlite3.connect(path)) as db, closing(sqlite3.connect(source)) as new, db:
            width = len(db.execute("SELECT * FROM funding_payments").description)
            rows = [x[:width] for x in new.execute("SELECT * FROM funding_payments")]
            rows += [(n, f"D{n:024}", *rows[0][2:]) for n in range(3, 201)]
            db.executemany(
                "INSERT INTO funding_payments VALUES (?)".replace("?", ",".join("?" * width)), rows
            )
        if is_stale:  # a hand-over by release 0.3.0 that the store does not have
            await d.admin.put_record("funding.mark", "handover", b"{}")
        known = len(await postings(d))
        await d.v.restart("funding")
        assert await posted(d, "USD") == [19_900, 19_890, 0]
        assert len(await postings(d)) == known + 200
        await d.reaches(key, "unknown" if is_stale else "approved")
        if not is_stale:  # release 0.3.0 trusts a store only if `previous` is its own mark
            await d.review(key, "claim")
            mark = await d.admin.get_record("funding.mark", "handover")
            assert json.loads(mark.value) == {"id": "", "previous": -1}


async def test_an_emptied_store_raises_the_alarm_and_gets_its_payments_back(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "3"))
        await d.reaches(paid := await d.withdraw("2"), "completed")
        await d.wire("7", "wire 1")
        await d.staff("PublishLiabilities")
        await d.v.stop("funding")
        (d.v.context("funding").data_dir / "store.sqlite").unlink()
        await d.v.restart("funding")
        assert "went back" in d.v.context("funding").alarms
        await d.reaches(paid, "completed")
        await d.report(incoming("a", "3"))
        assert (await d.cash(), d.wallet.paid()) == ("1", ["1.9"])
        assert await refusal(d.wire("7", "wire 1")) == "ALREADY_EXISTS"
        await d.staff("PublishLiabilities")
        assert "signed with a new one" in str(d.v.context("funding").notices.current())
