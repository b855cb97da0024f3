"""The report feed that a member's FIX sessions share."""

from __future__ import annotations

from exchange.services.fix.application.execution_reports.report_pages import ReportStretch
from exchange.services.fix.application.execution_reports.shared_feeds import MemberFeeds
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.waiting import eventually


async def test_a_position_that_moves_back_ends_the_feed_and_doubles_no_report(
    tmp_path, monkeypatch
):
    subscriptions, join = [], MemberFeeds.join

    def watched_join(*arguments):
        subscriptions.append(join(*arguments))
        return subscriptions[-1]

    monkeypatch.setattr(MemberFeeds, "join", watched_join)
    async with venue(tmp_path, "fix") as v:
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        acknowledgement = await fix.ask("35=D|55=ABC|54=1|40=2|38=10|44=100|11=a", "150=0")
        await v.client("bob").submit_order("ABC", "sell", 1, "100")
        await fix.expect("150=F|32=1")
        (subscription,) = subscriptions
        feed, journal = subscription.feed, subscription.reader.peer.journal
        await eventually(lambda: feed.seq > int(acknowledgement[17]))
        positions = feed.seq, journal.position(0)

        stale = ReportStretch([], int(acknowledgement[17]) - 1, feed.epoch, 0)
        feed._hand_over(stale, {})  # noqa: SLF001 - no node sends this

        assert (feed.seq, journal.position(0)) == positions
        assert feed.has_ended
        await v.client("bob").submit_order("ABC", "sell", 2, "100")
        await fix.expect("150=F|32=2")
        await fix.expect_nothing_more()
