"""Parsed scenario statements with their line numbers."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple


class StatementKind(Enum):
    """The category of a scenario statement: set-up, command, or check of state."""

    SETUP = "setup"
    COMMAND = "command"
    LOOK = "look"


@dataclass(frozen=True, slots=True)
class LineTokens:
    """A tokenised scenario line.

    `trade A1 B7 50 @ 10.00 id=T1` has the args A1, B7, 50 and 10.00.

    `args` are the words in their fixed places, `keys` the `key=value` parts in the order written,
    `flags` the bare words that may follow.
    """

    word: str
    args: tuple[str, ...] = ()
    keys: Mapping[str, str] = field(default_factory=dict)
    flags: tuple[str, ...] = ()


class Expectation(NamedTuple):
    """An expected event in a scenario file: one line that starts with `<`."""

    line_no: int
    words: LineTokens


class LevelLine(NamedTuple):
    """An expected price level in a scenario's `book` block, with numbers as written."""

    line_no: int
    side: str
    price: str
    qty: str
    order_count: int


@dataclass(frozen=True, slots=True)
class Statement:
    """One statement of a scenario file, with its expectation and level lines.

    `text` is the line without comment and outer blanks. `wildcard_line` is the line of `< ...`,
    0 where there is none. `levels` belong to `book`.
    """

    line_no: int
    kind: StatementKind
    text: str
    words: LineTokens
    expectations: tuple[Expectation, ...] = ()
    wildcard_line: int = 0
    levels: tuple[LevelLine, ...] = ()

    @property
    def attached_lines(self) -> list[int]:
        """Numbers of the lines that stand below it and belong to it."""
        found = [expectation.line_no for expectation in self.expectations]
        found += [level.line_no for level in self.levels]
        return [*found, self.wildcard_line] if self.wildcard_line else found


@dataclass(frozen=True, slots=True)
class Scenario:
    """A parsed scenario file. `lines` are its raw lines; joined by line feeds they are the file."""

    path: str
    lines: tuple[str, ...]
    statements: tuple[Statement, ...]
