"""The channel of an account's margin calls and warnings."""

from __future__ import annotations

import asyncio
from collections import deque

from google.protobuf.timestamp_pb2 import Timestamp

from exchange.feeds.members.margin_alerts import MarginAlert
from exchange.services.runtime import Permission
from exchange.services.web.channels.account import Owner
from exchange.services.web.gateway import Call
from exchange.services.web.market.units import stamp_text
from exchange.services.web.streaming.topic import Topic, TopicUpdate
from exchange.services.web.websocket import Updates, channel

SNAPSHOT_ROWS = 100
Row = dict[str, str | None]


@channel("margin", Permission.ACCOUNT_READ)
async def margin(call: Call, params: Owner, _: Topic) -> Updates:
    """Each alert as it happens. A reader who falls behind gets the latest in a snapshot."""
    member, account = call.member(params.member), call.account(params.account)
    if account:
        await call.require_account(member, account)
    waiting, recent = asyncio.Queue[Row](), deque[Row](maxlen=SNAPSHOT_ROWS)

    def take(alert: MarginAlert, ts_ns: int) -> None:
        moment = Timestamp()
        moment.FromNanoseconds(ts_ns)
        head = {"kind": alert.kind, "account": alert.account, "time": stamp_text(moment)}
        waiting.put_nowait({**head, **alert.data, "title": alert.subject, "text": alert.text})

    with call.gateway.margins.listening(member, account, take):
        yield TopicUpdate([])
        while True:
            rows = [await waiting.get(), *(waiting.get_nowait() for _ in range(waiting.qsize()))]
            recent.extend(rows)
            yield TopicUpdate(rows, snapshot=list(recent))
