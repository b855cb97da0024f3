"""Give each submission of an applied entry its outcome."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from exchange.feeds.index.retired import RETIRED_RETRIES, RetiredLookup
from exchange.model.batches.batch import EventBatch, Outcome
from exchange.sequencer.applier import AppliedEntry
from exchange.sequencer.submission import Submission


class OutcomeDispatcher:
    """Gives each submission of an applied log entry its outcome.

    Answers at once, except for retries about retired orders, which wait for the event index.
    """

    def __init__(
        self, retired: Callable[[], RetiredLookup], on_fault: Callable[[BaseException], None]
    ) -> None:
        self._retired = retired
        self._on_fault = on_fault
        self._tasks: set[asyncio.Task[None]] = set()

    def answer(self, applied: AppliedEntry) -> None:
        """Answer the submissions of an entry. Event loop thread."""
        batch = applied.batch
        has_retries = batch.kinds & RETIRED_RETRIES.mask
        waiting = []
        for submission, first in applied.draft.submissions:
            outcome = Outcome(batch, first, submission.command_count)
            if has_retries and outcome.count_of(RETIRED_RETRIES):
                waiting.append((submission, first))
            else:
                submission.done(outcome)
        if waiting:
            task = asyncio.create_task(self._answer_later(batch, waiting), name="retries")
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def finish(self) -> None:
        """Wait until everything is answered."""
        await asyncio.gather(*self._tasks)

    async def _answer_later(self, batch: EventBatch, waiting: list[tuple[Submission, int]]) -> None:
        try:
            completed = await self._retired().complete_retries(batch)
            for submission, first in waiting:
                submission.done(Outcome(completed, first, submission.command_count))
        except Exception as error:  # outermost: a node that cannot answer must stop
            self._on_fault(error)
