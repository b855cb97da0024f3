"""A session that resumes at a primary which is still copying its older events."""

from __future__ import annotations

from tests.exchange.services.fix.test_gateway import ORDER, trader
from tests.service_rig import venue
from tests.waiting import eventually


async def test_it_waits_for_the_copy_and_gets_its_fills(tmp_path):
    async with venue(tmp_path, "fix", secure=True) as v:
        fix = await trader(v)
        await fix.ask(ORDER + "a", "150=0")
        await fix.logout()
        for _ in range(3):
            await v.client("bob").submit_order("ABC", "sell", 1, "100")
        history, asked = v.node.core.feeds.history, []
        await history.settle()
        *older, newest = history.read_from(1, 1 << 30)
        while await history.forget_some(newest.head.first_seq):
            pass
        history.expect = lambda first_seq: asked.append(first_seq) or 1
        await fix.logon()
        await eventually(lambda: len(asked) > 2)
        await history.add_older([batch.raw for batch in older], {})
        for filled in 1, 2, 3:
            await fix.expect(f"150=F|11=a|14={filled}")
        await fix.expect_nothing_more()
