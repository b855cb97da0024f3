"""The delivery loops of notices on a virtual clock, with fake mail and webhook senders."""

from __future__ import annotations

import asyncio
import json
from concurrent.futures import Future
from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, call

import msgspec
import pytest

from exchange.errors import OperatorFault
from exchange.services.clearing import notices
from exchange.services.clearing.books.tables import NOTICES
from exchange.services.clearing.config import Config, Recipient
from exchange.services.runtime.outbound.mail import Mail, Smtp
from tests.exchange.services.clearing.service_fakes import FakeVenue, settle, virtual_time

ADDRESS, HOOK, SECRET = "ops@bob.test", "https://bob.test/hook", "0123456789abcdef"


class Rig(FakeVenue):
    def __init__(self, patch, folder):
        super().__init__()
        note, ctx, self.db = self.calls.note, self.ctx, self.books.history.db
        (folder / "secret").write_text(SECRET)
        ctx.path, ctx.cleanup = folder.joinpath, ExitStack()
        ctx.directory = SimpleNamespace(member_by_name={"bob": 2}.get)
        self.keeper.store = SimpleNamespace(rows=self._rows, execute=self._execute)
        self.answers["keeper.moved_on"] = lambda _: asyncio.sleep(1000)
        self.answers["Webhooks"] = SimpleNamespace(send=self.calls.stub("post"))
        threads = SimpleNamespace(submit=self._run_at_once, shutdown=partial(note, "shutdown"))
        patch.setattr(notices, "ThreadPoolExecutor", lambda *_: threads)
        patch.setattr(notices, "Webhooks", partial(note, "Webhooks"))
        patch.setattr(notices, "send_mail", partial(note, "send_mail"))

    async def _rows(self, query):
        return self.db.execute(query).all()

    async def _execute(self, statement):
        self.db.execute(statement)

    def _run_at_once(self, work, *args):
        done = Future()
        done.set_result(work(*args))
        return done

    def queue(self, channel, event_id, kind="trade.confirmed", **data):
        body = json.dumps({"type": kind, "data": data})
        self.books.history.add(NOTICES, channel, event_id, body)
        self.books.history.flush()
        return body

    def queued(self):
        return [row.event_id for row in self.db.execute(NOTICES.select())]

    def queues(self, *recipients):
        smtp = Smtp(host="mail.test", sender="venue@venue.test")
        self.ctx.config = Config(smtp=smtp, notify=recipients)
        return notices.NoticeQueues(self.ctx)

    async def start(self, *recipients):
        self.queues(*recipients).start(self.keeper)
        await settle()


@pytest.fixture
def rig(monkeypatch, tmp_path):
    return Rig(monkeypatch, tmp_path)


@virtual_time()
async def test_a_batch_is_one_mail_and_leaves_the_queue_when_it_is_sent(rig, monkeypatch):
    monkeypatch.setattr(notices, "BATCH", 3)
    rig.queue("someone@else.test", "other")
    rig.queue(ADDRESS, "a", trade_id=1, net_amount="-5")
    rig.queue(ADDRESS, "b", "margin.called")
    rig.queue(ADDRESS, "c")
    rig.queue(ADDRESS, "d")
    await rig.start(Recipient("bob", ADDRESS), Recipient("alice", ADDRESS))
    text = "Trade confirmed\n  Trade id: 1\n  Net amount: -5\n\nMargin called\n\nTrade confirmed\n"
    assert rig.calls.take() == [
        call.send_mail(
            ANY, ANY, Mail("a.3", ADDRESS, "Trade confirmed (2), Margin called (1)", text)
        ),
        call.send_mail(ANY, ANY, Mail("d.1", ADDRESS, "Trade confirmed (1)", "Trade confirmed\n")),
        call.keeper.moved_on(rig.keeper.positions),
    ]
    assert rig.queued() == ["other"]


@virtual_time()
async def test_a_member_with_both_channels_gets_each_notice_by_webhook_and_the_batch_by_mail(rig):
    bodies = {key: rig.queue(HOOK, key, number=key) for key in "ab"}
    rig.queue(ADDRESS, "c")
    await rig.start(Recipient("bob", ADDRESS, HOOK, "secret"))
    assert rig.calls.take("Webhooks", "post", "send_mail") == [
        call.Webhooks(rig.ctx, {HOOK: SECRET}),
        *(call.post(HOOK, key, msgspec.Raw(body)) for key, body in bodies.items()),
        call.send_mail(ANY, ANY, ANY),
    ]
    assert rig.queued() == []


@virtual_time()
async def test_failures_back_off_up_to_five_minutes_and_start_over_after_a_success(rig):
    rig.queue(HOOK, "a")
    rig.answers["post"] = OSError("refused")
    await rig.start(Recipient("bob", webhook=HOOK, secret_file="secret"))
    await asyncio.sleep(900)
    assert rig.calls.times("post") == [0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811]
    assert rig.ctx.alarms == {"notices-0": "notices are not being delivered: OSError: refused"}
    rig.answers["post"] = None
    await asyncio.sleep(300)
    assert (rig.ctx.alarms, rig.queued()) == ({}, [])
    rig.queue(HOOK, "b")
    rig.answers["post"] = OSError("refused")
    await asyncio.sleep(915)
    assert rig.calls.times("post")[11:] == [1111, 2111, 2112, 2114]


@virtual_time()
async def test_webhooks_with_a_weak_secret_wait(rig, tmp_path):
    (tmp_path / "secret").write_text("short")
    rig.queue(HOOK, "a")
    await rig.start(Recipient("bob", webhook=HOOK, secret_file="secret"))
    assert rig.ctx.alarms["notices-0"].startswith("the webhooks of bob wait: ")
    assert (rig.calls.take(), rig.queued()) == ([], ["a"])


async def test_the_start_checks_each_recipient_and_the_end_waits_for_no_mail(rig, caplog):
    queues = rig.queues(Recipient("bob", ADDRESS, HOOK, "secret"), Recipient("eve", ADDRESS))
    assert queues.channels == {"bob": [ADDRESS, HOOK], "eve": [ADDRESS]}
    assert caplog.messages == ["clearing.notify names 'eve', which is not a member yet"]
    rig.ctx.cleanup.close()
    assert rig.calls.take() == [call.shutdown(wait=False, cancel_futures=True)]
    with pytest.raises(OperatorFault, match="must start with https://"):
        rig.queues(Recipient("bob", webhook="http://bob.test/hook", secret_file="secret"))
