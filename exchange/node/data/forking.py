"""Whether a new leadership forks the history (R17), and the commands that do it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from exchange.model.command import Command, EpochStarted, Halt
from exchange.model.store.histories import Fork, StartHistory
from exchange.model.versions.rules_version import RULES_10
from replication.protocol.disaster_recovery import LOSS_EPOCHS, PROMOTION_EPOCHS
from storage.meta import LmdbMeta

HALT_KEY: Final = "halt_below_epoch"
"""In a directory's metadata: a log whose last entry has a lower epoch forks under a halt."""

OPERATOR: Final = "recovery"
HALT_REASON: Final = "the market was restored or promoted; check it, then resume"


def halt_fact(epoch: int, *, halted: bool) -> dict[str, bytes]:
    """The metadata that says how the history starts that is to begin at or after an epoch."""
    return {HALT_KEY: (epoch if halted else 0).to_bytes(8, "little")}


def halt_below(meta: LmdbMeta) -> int:
    """The epoch of `halt_fact`; 0 if no halt was asked for."""
    return int.from_bytes(meta.get(HALT_KEY) or b"", "little")


class ForkDecision(NamedTuple):
    """Decides whether a new leadership must fork the log, after a restore or DR promotion.

    Attributes:
        halt_below: see `HALT_KEY`.
        given_up: the cluster's setting.
    """

    halt_below: Callable[[], int] = lambda: 0
    given_up: int = 0

    def first_commands(
        self,
        started: EpochStarted,
        logged_epoch: int,
        rules_version: int,
        forks: Sequence[Fork] | None,
    ) -> list[Command]:
        """The first entry of a leadership, after a log that ends in `logged_epoch`.

        A restore and a promotion both skip PROMOTION_EPOCHS, so whoever leads first sees them, also
        after a crash. Giving up a promoted node loses its log too. `forks` is None while one is
        unreadable, which may be the one that recorded `given_up`.
        """
        skipped = started.epoch - logged_epoch
        is_recovery = skipped >= PROMOTION_EPOCHS
        is_halted = skipped >= LOSS_EPOCHS or (is_recovery and logged_epoch < self.halt_below())
        commands: list[Command] = [started]
        if is_halted:
            commands.append(Halt(0, 0, 0, f"{OPERATOR}-{started.epoch}", OPERATOR, HALT_REASON))
        gave_up = forks is not None and self.given_up > max((x.given_up for x in forks), default=0)
        if (is_recovery or gave_up) and rules_version >= RULES_10:
            commands.insert(0, StartHistory(int(is_halted), self.given_up))
        return commands
