"""Suggest commands for an unknown one, from all names and summaries and a table of guesses.

This imports every command, so it is itself imported only after an error.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import NamedTuple

import click

from exchange.model.notation.spelling import WORD_MAX

Guesses = Mapping[str, Sequence[str]]
"""Full command lines, by words that people type for them."""

SHOWN_MAX = 4
SUMMARY_WIDTH = 64
NEAR_BEST = 0.75
"""A command is left out if its score is below this share of the best."""
PREFIX_MIN = 3
TWO_TYPOS_MIN = 8
"""Only a word of this length may be two edits from a name: `leader` is no typo of `ledger`."""

NAME_SCORE = 10
PREFIX_SCORE = 8
SYNONYM_SCORE = 8
RELATED_SCORE = 7
TYPO_SCORE = 6
SUMMARY_SCORE = 4

_WORD = re.compile(r"[a-z][a-z_-]{0,31}")
_LIST = {"list", "ls"}
_SHOW = {"show", "status", "get", "view", "info", "print", "describe"}
_REMOVE = {"remove", "delete", "rm", "del", "drop"}
_SYNONYMS = (
    _LIST,
    _SHOW,
    _REMOVE,
    {"add", "create", "new", "make", "register", "submit", "place", "send", "define"},
    {"set", "update", "edit", "change", "modify", "amend", "replace", "configure"},
    {"verify", "check", "validate", "test"},
    {"engage", "enable", "on", "activate"},
    {"release", "disable", "off", "deactivate"},
    {"open", "start", "begin"},
    {"close", "stop", "end"},
    {"instrument", "symbol", "ticker", "product", "security", "pair"},
    {"member", "firm", "participant", "trader", "broker"},
    {"apikey", "key", "token", "credential"},
    {"cluster", "node", "replica"},
)
_RELATED = (_LIST | _SHOW, _REMOVE | {"revoke", "clear", "cancel", "disable"})
_COMMON_WORDS = frozenset[str]().union(*_SYNONYMS, *_RELATED)


class _Entry(NamedTuple):
    line: str
    summary: str
    path: tuple[str, ...]
    name_words: frozenset[str]
    summary_words: frozenset[str]


def with_suggestions(
    error: click.NoSuchCommand | click.NoSuchOption,
    root: click.Context,
    typed: Sequence[str],
    guesses: Guesses,
) -> click.UsageError:
    """The error with the commands that may have been meant; itself if there are none."""
    path = _path_of(error.ctx)
    if isinstance(error, click.NoSuchOption):
        words = [*path, error.option_name]
    else:
        words = [*path, _folded(error.command_name), *_words_after(error.command_name, typed)]
    lines = _guessed(words, len(path), guesses)
    if not lines and isinstance(error, click.NoSuchOption):
        return error
    entries = list(_entries(root.command, root, ()))
    lines = lines or _search(words, len(path), entries)
    lines = lines or _nearly_guessed(words[len(path)], guesses)
    if not lines:
        return click.UsageError(error.message, error.ctx)
    summaries = {entry.line: entry.summary for entry in entries}
    width = max(map(len, lines))
    rows = [f"  {line:<{width}}  {summaries.get(line, '')}".rstrip() for line in lines]
    return click.UsageError("\n".join([f"{error.message} Did you mean:", *rows]), error.ctx)


def _path_of(ctx: click.Context | None) -> tuple[str, ...]:
    if ctx is None or ctx.parent is None:
        return ()
    return (*_path_of(ctx.parent), ctx.command.name or "")


def _folded(word: str) -> str:
    return word[:WORD_MAX].lower().replace("_", "-")


def _words_after(unknown: str, typed: Sequence[str]) -> list[str]:
    """The next two arguments, as far as they could be names of commands rather than values."""
    folded = [_folded(word) for word in typed]
    unknown = _folded(unknown)
    if unknown not in folded:
        return []
    following = typed[folded.index(unknown) + 1 :]
    return list(takewhile(_WORD.fullmatch, following[:2]))


def _guessed(words: Sequence[str], known_count: int, guesses: Guesses) -> Sequence[str]:
    """The lines for the longest phrase in the table that includes the unknown word.

    After a common word such as `cancel`, the next word decides, so that is left to the search.
    """
    for count in range(len(words), known_count, -1):
        is_decisive = count == len(words) or words[count - 1] not in _COMMON_WORDS
        if is_decisive and (lines := guesses.get(" ".join(words[:count]))):
            return lines
    return ()


def _nearly_guessed(word: str, guesses: Guesses) -> Sequence[str]:
    """The lines for a word of the table that was mistyped, or typed in the wrong place."""
    return guesses.get(word) or next((guesses[key] for key in guesses if _is_typo(word, key)), ())


def _entries(group: click.Command, root: click.Context, path: tuple[str, ...]) -> Iterator[_Entry]:
    """Every command below a group, in the order of the help."""
    if not isinstance(group, click.Group):
        return
    for name in group.list_commands(root):
        command = group.get_command(root, name)
        if command is None or command.hidden:
            continue
        own_path = (*path, name)
        first_paragraph = (command.help or "").partition("\n\n")[0]
        yield _Entry(
            " ".join((root.command.name or "", *own_path)),
            command.get_short_help_str(SUMMARY_WIDTH),
            own_path,
            frozenset(_stems(" ".join(own_path))),
            frozenset(_stems(first_paragraph)),
        )
        yield from _entries(command, root, own_path)


def _split(text: str) -> list[str]:
    return re.findall(r"[a-z0-9]+", text.lower())


def _stems(text: str) -> list[str]:
    return [_singular(word) for word in _split(text)]


def _singular(word: str) -> str:
    is_plural = len(word) > PREFIX_MIN and word.endswith("s") and not word.endswith(("ss", "us"))
    return word[:-1] if is_plural else word


def _search(words: Sequence[str], known_count: int, entries: Sequence[_Entry]) -> list[str]:
    """The best matches of all words. A command must match the unknown one."""
    names = {name for entry in entries for name in entry.name_words}
    unknown = _split(words[known_count])
    scores = {word: _name_scores(word, names) for word in _split(" ".join(words))}
    matched = {name for by_name in scores.values() for name in by_name}

    def score(entry: _Entry, word: str) -> int:
        of_name = max(scores[word].get(name, 0) for name in entry.name_words)
        return of_name or SUMMARY_SCORE * (_singular(word) in entry.summary_words)

    ranked = []
    for entry in entries:
        if any(score(entry, word) for word in unknown):
            unmatched_count = len(entry.name_words - matched)
            total = sum(score(entry, word) for word in scores)
            ranked.append((total - unmatched_count, entry))
    ranked.sort(key=lambda row: -row[0])
    shown: list[_Entry] = []
    for total, entry in ranked:
        is_in_shown_group = any(entry.path[: len(one.path)] == one.path for one in shown)
        is_group_of_shown = any(one.path[: len(entry.path)] == entry.path for one in shown)
        if total >= ranked[0][0] * NEAR_BEST and not (is_in_shown_group or is_group_of_shown):
            shown.append(entry)
    return [entry.line for entry in shown[:SHOWN_MAX]]


def _name_scores(typed: str, names: set[str]) -> dict[str, int]:
    """How well a typed word matches each word of a command's name that it matches at all."""
    word = _singular(typed)
    scores = {}
    if word not in names | _COMMON_WORDS:
        for name in names:
            if len(word) >= PREFIX_MIN and name.startswith(word):
                scores[name] = PREFIX_SCORE
            elif _is_typo(typed, name) or _is_typo(typed, f"{name}s"):
                scores[name] = TYPO_SCORE
    for groups, score in ((_RELATED, RELATED_SCORE), (_SYNONYMS, SYNONYM_SCORE)):
        for group in groups:
            if word in group:
                scores |= dict.fromkeys(group, score)
    return scores | {word: NAME_SCORE}


def _is_typo(word: str, name: str) -> bool:
    edits_max = 2 if len(word) >= TWO_TYPOS_MIN else 1
    is_comparable = len(word) >= PREFIX_MIN and abs(len(word) - len(name)) <= edits_max
    return is_comparable and _edits(word, name) <= edits_max


def _edits(one: str, other: str) -> int:
    """The Damerau-Levenshtein distance: insertions, deletions, changes and swaps of neighbours."""
    rows = [list(range(len(other) + 1))]
    for i, letter in enumerate(one, 1):
        row = [i]
        for j, wanted in enumerate(other, 1):
            cost = min(row[-1] + 1, rows[-1][j] + 1, rows[-1][j - 1] + (letter != wanted))
            if i > 1 and j > 1 and letter == other[j - 2] and one[i - 2] == wanted:
                cost = min(cost, rows[-2][j - 2] + 1)
            row.append(cost)
        rows.append(row)
    return rows[-1][-1]
