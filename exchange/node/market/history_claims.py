"""Raise an alarm when a client has seen more of this history than the primary's log holds.

A client sees only what is committed. So either the cluster has gone back in time, as when most of
its hosts return from disk snapshots, or the client is wrong. The node cannot tell which. It goes on
trading, and an operator who finds the client wrong ends the alarm with a record.

Only the primary judges, once it has a lease and has applied its log: any other node may lag. A
position that a known fork has lost lies below the new history, and is never beyond it.

These count as claims: an OUCH login that names its session and a number beyond the next one, a
stream that starts beyond the log, and an event reader that saw another event at its position. An
OUCH login with a blank session does not, since it may mean a session that has ended.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from itertools import islice
from typing import Final, Protocol

from exchange.cancellation import cancel_until_done
from exchange.engine.port import Engine
from exchange.feeds.refdata.directory import Directory
from exchange.model.store.namespaces import DISMISSED_CLAIMS
from exchange.model.versions.rules_version import RULES_10
from exchange.node.market.alarms import Alarms
from exchange.node.market.leadership import Leadership
from exchange.sequencer.ports import PRIMARY, ReplicatedLog

ALARM = "WENT_BACK_IN_TIME_CLIENT"
LOOK_PERIOD_S: Final = 0.05
CLAIMS_SHOWN: Final = 3


class Market(Protocol):
    """What the check of a client's position needs from the running market."""

    alarms: Alarms
    directory: Directory
    leadership: Leadership
    applied_index: int

    @property
    def last_seq(self) -> int:
        """Newest event sequence number delivered."""

    async def query[T](self, read: Callable[[Engine], T]) -> T:
        """Run `read` between two entries, and deliver all that the engine has applied."""


class HistoryClaims:
    """The clients that claim a longer history than this node has. Event loop thread only.

    A `client` is a name from `witness_name`; "" does not count.
    """

    def __init__(self, market: Market, log: ReplicatedLog) -> None:
        self._market = market
        self._log = log
        self._claims: dict[str, str] = {}
        self._checks: dict[str, asyncio.Task[None]] = {}

    def report(self, client: str, claim: str) -> None:
        """Raise the alarm for what a client says, if this node is the primary."""
        # Under older rules a restore makes no fork, so every restore would look like this.
        has_forks = self._market.directory.rules_version >= RULES_10
        if client and has_forks and self._market.leadership.is_open:
            self._claims.setdefault(client, claim)
            self.review()

    def check_position(self, client: str, seq: int) -> None:
        """Judge, in the background, a client that has seen an event which is not here yet."""
        if client and client not in self._checks and client not in self._claims:
            task = self._checks[client] = asyncio.create_task(
                self._check(client, seq), name="claim"
            )
            task.add_done_callback(lambda _: self._checks.pop(client))

    def review(self) -> None:
        """Drop the claims that an operator has dismissed, and update the alarm."""
        records = self._market.directory.records
        self._claims = claims = {
            client: claim
            for client, claim in self._claims.items()
            if not records.version(DISMISSED_CLAIMS, client)
        }
        shown = [f"{client} {claim}" for client, claim in islice(claims.items(), CLAIMS_SHOWN)]
        if len(claims) > CLAIMS_SHOWN:
            shown.append(f"{len(claims) - CLAIMS_SHOWN} more clients are ahead too")
        text = (
            f"this cluster may have gone back in time and lost acknowledged orders: "
            f"{'; '.join(shown)}. Stop trading and keep every data directory, because a node that "
            "is down may hold the only whole copy. If a client is wrong, or of another venue, "
            f"`exctl record put {DISMISSED_CLAIMS} CLIENT REASON` dismisses it"
        )
        self._market.alarms.set(ALARM, text if claims else "")

    async def stop(self) -> None:
        """End the checks that are under way."""
        if checks := list(self._checks.values()):
            for task in checks:
                cancel_until_done(task)
            await asyncio.wait(checks)

    async def _check(self, client: str, seq: int) -> None:
        market = self._market
        logged_index = 0
        while self._log.view.role == PRIMARY and seq > market.last_seq:
            if market.leadership.is_open and market.leadership.may_read:
                if 0 < logged_index <= market.applied_index:
                    claim = f"has seen event {seq}, but the log ends at event {market.last_seq}"
                    self.report(client, claim)
                    return
                # A follower may have applied, and served, an entry before this node has.
                self._log.catch_up()
                logged_index = logged_index or self._log.last_index
            await asyncio.sleep(LOOK_PERIOD_S)
            await market.query(lambda _: None)
