"""Hands margin calls and warnings to the connections of the account's owner."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from exchange.feeds.members.margin_alerts import MarginAlert, margin_alert
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.perpetual import MarginWarning
from exchange.model.money.risk_event import MarginCall
from exchange.services.runtime.context import Context
from exchange.services.runtime.peers.live_events import follow_live
from exchange.services.runtime.shard import Shard

Listener = Callable[[MarginAlert, int], None]
"""Takes an alert and its time in nanoseconds."""

_KINDS = kinds_of(MarginCall, MarginWarning)


class MarginFeed:
    """Hands margin calls and warnings to a gateway's connections of the account's owner.

    Follows every shard once for the whole process, from its first listener on.
    """

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self._is_following = False
        self._listeners: dict[tuple[str, str], list[Listener]] = {}

    @contextmanager
    def listening(self, member: str, account: str, listener: Listener) -> Iterator[None]:
        """Deliver the alerts of an account; "" = of all the member's."""
        if not self._is_following:
            self._is_following = True
            for shard in self._ctx.shards:
                seq = max(shard.heard_seq, shard.directory_position.seq)
                self._ctx.spawn(follow_live(shard, seq, _KINDS, self._take))
        listeners = self._listeners.setdefault((member, account), [])
        listeners.append(listener)
        try:
            yield
        finally:
            listeners.remove(listener)
            if not listeners:
                del self._listeners[member, account]

    def _take(self, shard: Shard, batch: EventBatch) -> None:
        for _, _, event in batch.of_kinds(_KINDS):
            if isinstance(event, MarginCall | MarginWarning):
                alert = margin_alert(event, shard.directory)
                for account in ("", alert.account) if alert.account else ():
                    for listener in self._listeners.get((alert.member, account), ()):
                        listener(alert, batch.head.ts_ns)
