"""Fair access: hold members' orders for a speed bump and a randomised batch window.

No I/O; times are monotonic nanoseconds. Only the log records the resulting order, so the
randomness never reaches the engine.
"""

from __future__ import annotations

import random
from collections import deque
from itertools import zip_longest

import msgspec

from exchange.model.command import CommandKind
from exchange.model.wire.records import COMMANDS
from exchange.sequencer.submission import Submission

DELAY_US_MAX = 100_000
SEARCH_BYTES_MAX = 1 << 20
"""Cancels times the member's held bytes. Beyond it they wait in line instead of being checked."""


class SpeedBumpSettings(msgspec.Struct, frozen=True):
    """A market's speed bump and randomised batch window for orders; 0 = off."""

    speed_bump_us: int = 0
    exempt_cancels: bool = False
    batch_window_us: int = 0


class DelayLine:
    """The speed bump: a queue that delays members' orders before they are sequenced.

    Those of one member stay in order, except for exempt cancels.
    """

    def __init__(self) -> None:
        self.settings = SpeedBumpSettings()
        self._chance = random.SystemRandom()
        self._batches: deque[tuple[int, dict[int, list[Submission]]]] = deque()
        self._window_ends_ns = 0
        self._held: dict[int, bytearray] = {}

    @property
    def due_ns(self) -> int | None:
        """When the next batch is released; None if nothing is held."""
        return self._batches[0][0] if self._batches else None

    @property
    def is_on(self) -> bool:
        """Whether members' orders are held."""
        return bool(self.settings.speed_bump_us or self.settings.batch_window_us or self._batches)

    def hold(self, submission: Submission) -> bool:
        """Take a submission if it has to wait."""
        settings, now_ns = self.settings, submission.arrived_ns
        if not (self.is_on and submission.is_order_entry):
            return False
        if settings.exempt_cancels and self._may_overtake(submission):
            return False
        if not self._batches or now_ns >= self._window_ends_ns:
            half_ns = settings.batch_window_us * 500
            self._window_ends_ns = now_ns + (half_ns and self._chance.randint(half_ns, 2 * half_ns))
            self._batches.append((self._window_ends_ns + settings.speed_bump_us * 1000, {}))
        self._batches[-1][1].setdefault(submission.owner, []).append(submission)
        self._held.setdefault(submission.owner, bytearray()).extend(submission.body)
        return True

    def release(self, now_ns: float) -> list[Submission]:
        """Pop due submissions, round-robin over shuffled members so that flooding cannot win."""
        due: list[Submission] = []
        while self._batches and self._batches[0][0] <= now_ns:
            queues = list(self._batches.popleft()[1].values())
            self._chance.shuffle(queues)
            due += [one for turn in zip_longest(*queues) for one in turn if one is not None]
        for one in due:
            del self._held[one.owner][: len(one.body)]
        return due

    def _may_overtake(self, submission: Submission) -> bool:
        """Whether it has only cancels, and none that would miss an order that is still held."""
        held, body, at = self._held.get(submission.owner), submission.body, 0
        if held and len(held) * submission.command_count > SEARCH_BYTES_MAX:
            return False
        while at < len(body):
            kind, end = body[at + 2], at + int.from_bytes(body[at : at + 2], "little")
            if kind == CommandKind.CANCEL_ORDER:
                target = COMMANDS[kind].decode(body, at + 8, end).orig_cl_ord_id if held else ""
                if held and target and bytes([len(target)]) + target.encode() in held:
                    return False
            elif kind != CommandKind.MASS_CANCEL or held:
                return False
            at = end
        return True
