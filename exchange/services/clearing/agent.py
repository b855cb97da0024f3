"""Act on the books: send their commands, keep withdrawal holds, raise alarms and move time on."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from copy import copy
from functools import partial
from typing import NamedTuple

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import (
    InvalidRequestError,
    OutcomeUnknownError,
    OverloadedError,
    RefusedError,
    ShardsUnconfirmedError,
    UnavailableError,
    new_id,
)
from exchange.client.calls.service import SERVICE_NOT_RUNNING
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.store.namespaces import CLEARING_PROGRESS, CLEARING_REQUESTS
from exchange.model.store.namespaces import CLEARING_RULES as RULES_NAMESPACE
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import RULES_10
from exchange.services.clearing import due_records, timetable
from exchange.services.clearing.accounting.solvency import insolvency, real_assets
from exchange.services.clearing.amounts import text
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.chart_of_accounts import UNEXPLAINED
from exchange.services.clearing.books.open_state import HOLD_PREFIX, ClearingBooks
from exchange.services.clearing.books.records import QueuedCommand
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.incident_executor import IncidentExecutor
from exchange.services.clearing.progress import (
    ClearingProgress,
    ProgressWriter,
    Unsettled,
    hold_securities,
    progress_of,
    unsettled_securities,
)
from exchange.services.clearing.risk.debts import debt_alarms
from exchange.services.clearing.sender import EngineCommandSender
from exchange.services.clearing.succession import fence
from exchange.services.clearing.succession.commands import DefaultCommands
from exchange.services.runtime import Shard

ROUND_MAX = 200
HOLDS_AT_ONCE = 32
RETRY_S = 1.0
DEBT_SCAN_S = 1.0
DEBT_SCAN_SHARE = 0.05
"""The most of its time that the service spends on looking for debts."""
TICK_S = 30.0
FIRST_TICK_S = 0.1
"""The pause after a clock record doubles between these while the log's clock lags this host's."""

_TICK = "tick"
"""A key that nothing reads. Its record only moves the time of the log."""
_ALREADY_DONE = frozenset({"NO_CHANGE", "INSTRUMENT_RETIRED", "UNKNOWN_RECORD", "ALREADY_ENGAGED"})
_PER_CUSTOMER = frozenset({"copy_controls", "link_accounts", "port_balances"})
_UNLOGGED = frozenset({"merge_indices", "empty_wallets", "fund_writer", "fund_assignment"})


class _PendingWork(NamedTuple):
    """What clearing's books currently need done: commands, holds, alarms and due times."""

    effects: list[tuple[str, QueuedCommand]]
    holds: list[tuple[int, int, str, int]]
    alarms: dict[str, str]
    date: str
    due_ns: int
    progress: ClearingProgress
    has_incidents: bool
    records: due_records.DueRecords
    unsettled: Unsettled
    exercises_read: int


def stale_holds(books: ClearingBooks) -> list[tuple[int, int, str, int]]:
    """Shard, account, asset and new amount of each withdrawal hold that must change."""
    pending = books.pending if books.rules.hold_unsettled else {}
    found = []
    for shard in books.shards.values() or [0]:
        holds = books.holds_on(shard)
        for key in {*holds, *(key for key in pending if not key[1].startswith("#"))}:
            current, manual = holds.get(key, (0, 0))
            if (wanted := max(pending.get(key, 0), manual)) != current:
                found.append((shard, *key, wanted))
    return found


class ClearingAgent:
    """Clearing's acting half: it sends the books' commands and holds, and raises their alarms.

    It runs while this copy of the service holds the lease.
    """

    def __init__(self, keeper: Bookkeeper) -> None:
        self._keeper, self._ctx = keeper, keeper.ctx
        self._verified_date = ""
        self._next_tick = self._next_scan = 0.0
        self._tick_s = FIRST_TICK_S
        self._asked: set[int] = set()
        self._progress = ProgressWriter(keeper)
        self._incidents = IncidentExecutor(keeper)
        self._owes_batch = False  # of busts, which the last round put off

    async def learn_rules(self) -> None:
        """Log the rules version of each shard that started under version 10 or later."""
        for shard in self._ctx.shards:
            if shard.number not in self._asked:
                await shard.if_up(self._learn_rules(shard))

    async def _learn_rules(self, shard: Shard) -> None:
        status = await shard.client.status()
        if not status.last_seq:  # its first entry, which sets the version, is still to come
            return
        version = max(node.rules_version for node in status.nodes)
        known = await self._keeper.look(lambda books: shard.number in books.engine_rules)
        if version >= RULES_10 and not known:
            await self._ctx.client.put_record(RULES_NAMESPACE, str(shard.number), b"%d" % version)
        self._asked.add(shard.number)

    async def run(self) -> None:
        """Work whenever the books change or something falls due."""
        while True:
            self._keeper.changed.clear()
            try:
                async with self._keeper.acting:
                    with self._keeper.round():
                        if self._owes_batch:  # those who wait for a round need the queue sent
                            await self._round()
                        pause_s = await self._round()
                pause_s = await self._watch_debts(pause_s)
                self._ctx.alarm("engine", "")
            except (
                UnavailableError,
                OutcomeUnknownError,
                OverloadedError,
                ShardsUnconfirmedError,
            ) as error:
                self._ctx.alarm("engine", f"commands are waiting: {error.message}")
                pause_s = RETRY_S
            with suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._keeper.changed.wait()

    async def show_health(self) -> None:
        """Raise the alarms of the books, so that a start does not look healthy at first."""
        self._raise_alarms(await self._keeper.look(_work))

    async def _watch_debts(self, pause_s: float) -> float:
        """The scan reads every balance, so a busy market defers it. Returns the next pause."""
        if (wait_s := self._next_scan - (began := time.monotonic())) > 0:
            return min(pause_s, wait_s)
        scan = partial(_debt_alarms, real_assets(self._ctx.records))
        for name, problem in (await self._keeper.look(scan)).items():
            self._ctx.alarm(name, problem)
        self._next_scan = began + max(DEBT_SCAN_S, (time.monotonic() - began) / DEBT_SCAN_SHARE)
        return pause_s

    def _raise_alarms(self, work: _PendingWork) -> None:
        for name, problem in work.alarms.items():
            self._ctx.alarm(name, problem)

    async def _round(self) -> float:
        keeper = self._keeper
        if keeper.standstill():
            self._plan_tick(backs_off=False)  # the last tick has served its purpose
            return RETRY_S
        await self.learn_rules()
        read = keeper.positions
        work = await keeper.look(_work)
        is_outdated = any(due_records.outdated(x, work.records) for x in self._ctx.shards)
        if work.effects or work.holds or is_outdated or self._owes_batch:
            # The engine forgets request ids after a day. Only the log says what is still unsent.
            await keeper.sync()
            read = keeper.positions
            work = await keeper.look(_work)
        self._raise_alarms(work)
        up = {shard.number: shard for shard in self._ctx.shards if not shard.is_down}
        holds = [(up[hold[0]], *hold[1:]) for hold in work.holds if hold[0] in up]
        for start in range(0, len(holds), HOLDS_AT_ONCE):
            await asyncio.gather(*(self._hold(*h) for h in holds[start : start + HOLDS_AT_ONCE]))
        down = [shard.name for shard in self._ctx.shards if shard.number not in up]
        for shard in up.values():
            await shard.if_up(self._report_progress(shard, work, down, read[shard.number].seq))
        if self._owes_batch:  # in a round of its own, or a stream of exercises would hold it up
            self._owes_batch = False
            keeper.changed.set()  # the queue has the next turn, even if the batch fails
            await self._incidents.send_batch()
        else:
            await self._send_queue(work, list(up.values()))
        if down:  # a comparison needs them all
            await self._reach_standstill()
            return RETRY_S
        await keeper.open_ledger()
        if self._verified_date and self._verified_date != work.date:
            await keeper.verify()
        self._verified_date = work.date
        pause_s = max(work.due_ns / NS_PER_S, self._next_tick) - time.time()
        if pause_s <= 0:
            await keeper.sync()
            if await keeper.look(timetable.next_due_ns) == work.due_ns:
                await keeper.submit(pb.ClearingCommandOutcome(request_id=new_id()))
                is_early = await keeper.look(timetable.next_due_ns) == work.due_ns
                self._plan_tick(backs_off=is_early)
        return pause_s

    def _plan_tick(self, *, backs_off: bool) -> None:
        self._tick_s = min(2 * self._tick_s, TICK_S) if backs_off else FIRST_TICK_S
        self._next_tick = time.time() + self._tick_s

    async def _reach_standstill(self) -> None:
        """A quiet log would get there only with the next request, which then hangs."""
        for shard in (one for one in self._ctx.shards if one.is_down):
            limit_ns = await self._keeper.limit_without(shard.number)
            if limit_ns and max(limit_ns / NS_PER_S, self._next_tick) <= time.time():
                await self._ctx.client.put_record(CLEARING_PROGRESS, _TICK, b"")
                self._plan_tick(backs_off=True)

    async def _report_progress(
        self, shard: Shard, work: _PendingWork, down: list[str], seq: int
    ) -> None:
        await hold_securities(shard, work.unsettled)
        await self._progress.confirm_exercises(shard, work.exercises_read, seq)
        await due_records.raise_payoffs(shard, work.records.payoffs)  # an adjustment converts them
        await self._progress.write(shard, work.progress, down)

    async def _send_queue(self, work: _PendingWork, up: list[Shard]) -> None:
        """The queued commands, then the records and the busts that follow them."""
        keeper = self._keeper
        if await self._send_all(work.effects):
            for shard in up:
                await shard.if_up(due_records.write(shard, work.records))
        if any(effect.sequence or effect.action == "hold_ex_date" for _, effect in work.effects):
            await keeper.sync()  # a fence waits for the next round
        if work.effects:
            await keeper.hurry()  # the next commands may depend on their results
        await fence.lift(keeper)
        if work.has_incidents:
            self._owes_batch = any(self._leaves_mark(effect) for _, effect in work.effects)
            if not self._owes_batch:
                await self._incidents.send_batch()

    async def _send_all(self, effects: list[tuple[str, QueuedCommand]]) -> bool:
        """Whether the queue was applied. It ends early where the books must see a result.

        Exercises do not count: no due record depends on one, and members could keep some queued.
        """
        unapplied = {key for key, effect in effects if effect.action != "exercise"}
        for key, effect in effects:
            error = await self._send(key, effect)
            if not (error or effect.later_legs):
                unapplied.discard(key)
            if effect.later_legs or self._leaves_mark(effect) or (error and effect.sequence):
                break
        return not unapplied and len(effects) < ROUND_MAX

    def _leaves_mark(self, effect: QueuedCommand) -> bool:
        """An exercise's mark keeps debits from fetching cash on its shard until the next round."""
        return effect.action == "exercise" and self._ctx.is_sharded

    async def _hold(self, shard: Shard, account: int, asset: str, amount: int) -> None:
        await shard.client.set_withdrawal_hold(
            asset=asset,
            amount=text(amount),
            request_id=HOLD_PREFIX + new_id()[-24:],
            **owner(self._keeper.market, account),
        )

    async def _send(self, key: str, effect: QueuedCommand) -> str:
        """Returns why the command was refused, or ""."""
        outcome = pb.ClearingCommandOutcome(request_id=new_id(), command_id=key)
        sender = EngineCommandSender(self._ctx, self._keeper.market, key, effect)
        of_default = getattr(DefaultCommands(self._keeper, effect, outcome), effect.action, None)
        try:
            is_skipped = await (of_default or getattr(sender, effect.action))(**effect.arguments)
            if effect.action == "rename":  # later commands need the new symbol
                await self._keeper.sync()
            if not (is_skipped or of_default or effect.action in _UNLOGGED):
                return ""
        except (RefusedError, InvalidRequestError) as error:
            is_moot = error.reason in _ALREADY_DONE or effect.action == "close"
            outcome.error = "" if is_moot and not (effect.legs or of_default) else error.message
            if effect.action == "exercise" or error.reason == "AWAITS_CLEARING":
                outcome.reason, outcome.error = error.reason, error.message
        except UnavailableError as error:
            if error.reason != SERVICE_NOT_RUNNING:
                raise
            outcome.error = error.message  # payments must not wait for the marketdata service
        except (ValueError, UnreadableRecord) as error:  # ValueError: a number out of range
            outcome.error = str(error)
        if effect.action in _PER_CUSTOMER:  # the next round waits for the books
            record = outcome.DESCRIPTOR.name, outcome.SerializeToString()
            await self._ctx.client.put_record(CLEARING_REQUESTS, *record)
        else:
            await self._keeper.submit(outcome)
        return outcome.error


def _debt_alarms(assets: set[str], books: ClearingBooks) -> dict[str, str]:
    return {
        **debt_alarms(books),
        "insolvent": insolvency(assets, books),
    }


def _work(books: ClearingBooks) -> _PendingWork:
    first = fenced.sendable(books)[:ROUND_MAX]
    refused = sum(bool(effect.error) for effect in books.effects.values())
    overdue = sum(cover.is_overdue for cover in books.covers.values())
    is_external = books.rules.depository == "external"
    rejected = is_external and sum(one.is_rejected for one in books.obligations.values())
    see = "exctl clearing obligations --status rejected"
    waits = valuation_price.waits(books)
    unexplained = sorted(asset for name, asset in books.general.balances if name == UNEXPLAINED)
    alarms = {
        "ledger": "".join(
            f"the general ledger differs from the balances in {asset}: "
            "exctl service rebuild clearing"
            for asset in unexplained[:1]
        ),
        "price": "".join(waits[:1]) + (f" ({len(waits) - 1} more wait)" if waits[1:] else ""),
        "depository": f"the depository refused {rejected} instructions: {see}" if rejected else "",
        "refused": f"{refused} commands were refused: exctl clearing status" if refused else "",
        "margin": f"{overdue} margin calls are overdue: exctl clearing margin" if overdue else "",
    }
    effects = [(key, copy(effect)) for key, effect in first]
    return _PendingWork(
        effects,
        stale_holds(books),
        alarms,
        books.head.date,
        timetable.next_due_ns(books),
        progress_of(books),
        bool(books.incidents),
        due_records.due_records(books),
        unsettled_securities(books),
        books.exercises_read,
    )
