"""What an engine foresees of an operator's command is what comes of it (port, `foresee`)."""

from __future__ import annotations

from collections import Counter

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE, Foresight
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CancelOrder, CommandKind, EngageKillSwitch
from exchange.model.enums import CancelReason, KillScope
from exchange.model.event import AdminAccepted, AdminRejected, Canceled, Expired
from exchange.model.market.auction_event import Uncrossed
from exchange.model.orders.retirement import TradesRetired
from exchange.model.reject import RejectReason
from exchange.model.wire.codec import encode_command
from tests.effort import often
from tests.fuzz.course import Course
from tests.fuzz.steps import Entry
from tests.fuzz.twins import Twins
from tests.recorder import START_NS

pytestmark = pytest.mark.skipif(
    NATIVE not in BUILT_ENGINES, reason="the native engine is not built: no C++20 compiler"
)
SESSION_OPENED = CommandKind.SESSION_OPENED.value  # before it: orders
ENTRIES, RUNS = often(600, thorough=1_000), often(1, thorough=3)
"""Several runs, since the state grows in each and is digested around each command."""

BY_COMMAND = frozenset(
    {
        CancelReason.KILL_SWITCH,
        CancelReason.CANCELED_BY_OPERATOR,
        CancelReason.CANCEL_ON_TRADING_HALT,
        CancelReason.EMERGENCY_CLOSE,
        CancelReason.CORPORATE_ACTION,
        CancelReason.DARK_BOOK_CLOSED,
        CancelReason.INSTRUMENT_RETIRED,
        CancelReason.END_OF_DAY,
        CancelReason.MOVED,
        CancelReason.CANCEL_ON_DISCONNECT,
    }
)


class Prophet:
    """Asks both engines about each command, then lets it happen."""

    def __init__(self, seed: int) -> None:
        self.twins = Twins()
        self.course = Course(seed, self.twins)
        for step in self.course.opening():
            self.twins.take(step)
        self.told: Counter[str] = Counter()

    def foresee(self, record: bytes) -> Foresight | None:
        """What both foresee; the state stays as it is."""
        before = self.twins.reference.digest()
        foreseen = self.twins.reference.foresee(record)
        assert self.twins.native.foresee(record) == foreseen
        assert self.twins.reference.digest() == before
        return foreseen

    def send(self, entry: Entry) -> EventBatch:
        """Apply it to both."""
        batch = self.twins.take(entry)
        assert batch is not None
        self.course.learn(batch)
        return batch

    def judge(self, foreseen: Foresight, events: list[object]) -> None:
        """Hold what was foreseen against what came."""
        # Any entry may begin by retiring a bounded number of old trades.
        first = next(event for event in events if not isinstance(event, TradesRetired))
        assert isinstance(first, AdminAccepted | AdminRejected)
        if not first.request_id:
            assert isinstance(first, AdminRejected)
            return  # a question needs no request_id, a command does
        reason, detail = (0, "")
        if isinstance(first, AdminRejected):
            reason, detail = first.reason, first.detail
        assert (foreseen.reason, foreseen.detail) == (reason, detail)
        if first.command_kind == CommandKind.IMPORT_SYMBOL:
            return  # it has no dry run, and its orders are in no book before it
        ended = sum(
            isinstance(event, Canceled | Expired) and event.reason in BY_COMMAND for event in events
        )
        if any(isinstance(event, Uncrossed) for event in events):  # which ended some too
            assert ended <= foreseen.ended_count
        else:
            assert ended == foreseen.ended_count, events
        self.told["refused" if reason else "ending" if ended else "accepted"] += 1


@pytest.mark.parametrize("run", range(1 + RUNS))
@pytest.mark.slow
def test_what_is_foreseen_comes(run: int, seed: int) -> None:
    """The first run is the same every time: it shows that all is drawn."""
    prophet = Prophet(seed if run else 0)
    for _ in range(ENTRIES):
        ts_ns, records = prophet.course.entry()
        for record in records:
            if record[2] >= SESSION_OPENED:  # timers first, also those of the command before
                prophet.send(Entry(ts_ns, ()))
            foreseen = prophet.foresee(record) if record[2] >= SESSION_OPENED else None
            batch = prophet.send(Entry(ts_ns, (record,)))
            if foreseen is not None:
                prophet.judge(foreseen, [told.event for told in batch.events])
    assert run or min(prophet.told[kind] for kind in ("refused", "accepted", "ending")) > 0


def test_a_repeat_is_foreseen_to_do_nothing() -> None:
    """R10.1: the first outcome, and no order ended again."""
    prophet = Prophet(1)
    record = encode_command(EngageKillSwitch(KillScope.MARKET, 0, "k", "op", "drill"))
    other = encode_command(EngageKillSwitch(KillScope.MARKET, 0, "k", "op", "other"))
    prophet.send(Entry(START_NS, (record,)))

    assert prophet.foresee(record) == (0, "", 0)
    assert prophet.foresee(other) == (RejectReason.DUPLICATE_REQUEST_ID, "", 0)


def test_only_commands_of_operators_are_foreseen() -> None:
    prophet = Prophet(1)
    record = encode_command(EngageKillSwitch(KillScope.MARKET, 0, "k", "op", "drill"))
    cancel = encode_command(CancelOrder(1, 1, "c", ""))

    for none in (cancel, b"", record[:-1], record + b"x", record + record):
        assert prophet.foresee(none) is None
