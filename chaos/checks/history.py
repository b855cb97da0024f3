"""The clients' history: every command sent and its known outcome.

Commands are keyed by (member, cl_ord_id); a retry is another attempt of the same command.

    SENT ──answer──▶ ACKNOWLEDGED        SENT ──connection lost──▶ UNKNOWN ──resent──▶ SENT
    SENT ──never reached the log, the server says so──▶ REFUSED (may be sent again)
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

from chaos.checks.facts import ReportFacts


class CommandKey(NamedTuple):
    """The idempotency key of a command (RULEBOOK R10.1)."""

    member: str
    cl_ord_id: str


class CommandState(Enum):
    """What a chaos client knows of a command: sent, unknown, refused or acknowledged."""

    SENT = "sent"
    UNKNOWN = "unknown"
    REFUSED = "refused"
    ACKNOWLEDGED = "acknowledged"


@dataclass(slots=True)
class SentCommand:
    """A command that a chaos client has sent, with its attempts and answers.

    Attributes:
        key: its name.
        kind: submit, cancel or replace.
        attempts: how often it went out.
        state: what the client knows.
        answers: one for each attempt that was answered; facts in the order of the reports.
    """

    key: CommandKey
    kind: str
    attempts: int = 0
    state: CommandState = CommandState.SENT
    answers: list[tuple[ReportFacts, ...]] = field(default_factory=list)


class ClientHistory:
    """The record of all commands that the clients of a chaos run sent, and their outcomes.

    One thread only.

    Attributes:
        newest_index: newest log index that any answer told.
    """

    def __init__(self) -> None:
        self._commands: dict[CommandKey, SentCommand] = {}
        self._acknowledged: list[CommandKey] = []
        self.newest_index = 0

    def sent(self, key: CommandKey, kind: str) -> None:
        """The command goes out now, for the first time or again."""
        command = self._commands.setdefault(key, SentCommand(key, kind))
        command.attempts += 1
        if command.state is not CommandState.ACKNOWLEDGED:
            command.state = CommandState.SENT

    def acknowledged(self, key: CommandKey, facts: Sequence[ReportFacts]) -> None:
        """An answer came. Raises ValueError for one without reports, which answers nothing."""
        if not facts:
            raise ValueError(f"an answer to {key} without reports")
        command = self._commands[key]
        if command.state is not CommandState.ACKNOWLEDGED:
            self._acknowledged.append(key)
        command.state = CommandState.ACKNOWLEDGED
        command.answers.append(tuple(facts))
        self.newest_index = max(self.newest_index, facts[0].log_index)

    def unknown(self, key: CommandKey) -> None:
        """The connection was lost before an answer."""
        command = self._commands[key]
        if command.state is not CommandState.ACKNOWLEDGED:
            command.state = CommandState.UNKNOWN

    def refused(self, key: CommandKey) -> None:
        """The server says that this attempt did not reach the log."""
        command = self._commands[key]
        if command.state is CommandState.SENT:
            # An earlier attempt whose answer was lost may have got there all the same.
            command.state = CommandState.REFUSED if command.attempts == 1 else CommandState.UNKNOWN

    @property
    def acknowledged_count(self) -> int:
        """Commands with an answer; `since(n)` gives the later ones."""
        return len(self._acknowledged)

    def since(self, count: int) -> list[SentCommand]:
        """Commands acknowledged after the first `count`, in the order of their first answer."""
        return [self._commands[key] for key in self._acknowledged[count:]]

    def in_state(self, *states: CommandState) -> list[SentCommand]:
        """Commands in any of the states."""
        return [command for command in self._commands.values() if command.state in states]

    def __iter__(self) -> Iterator[SentCommand]:
        return iter(self._commands.values())

    def __len__(self) -> int:
        return len(self._commands)

    def __getitem__(self, key: CommandKey) -> SentCommand:
        return self._commands[key]
