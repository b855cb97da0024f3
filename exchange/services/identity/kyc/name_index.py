"""Fuzzy lookup of names, regardless of script, accents, word order and middle names."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence

from anyascii import anyascii
from rapidfuzz import fuzz, process

WORD_SCORE_MIN = 65
MATCHES_MAX = 20


def words_of(name: str) -> list[str]:
    """A name as lower-case ASCII words."""
    return re.findall(r"[a-z0-9]+", re.sub(r"['`]", "", anyascii(name).lower()))


class NameIndex:
    """An immutable list of names."""

    def __init__(self, names: Sequence[str]) -> None:
        self._names = [words_of(name) for name in names]
        self._joined = ["".join(words) for words in self._names]
        self._by_word: defaultdict[str, list[int]] = defaultdict(list)
        for number, words in enumerate(self._names):
            for word in words:
                self._by_word[word].append(number)
        self._vocabulary = list(self._by_word)

    def search(self, name: str, threshold: int) -> list[tuple[int, int]]:
        """(position in the list, score up to 100) of similar names, best first."""
        words = words_of(name)
        scores: dict[int, float] = {}
        for rotation in range(min(len(words), 5)):  # spacing may differ, and the surname be first
            joined = "".join(words[-rotation:] + words[:-rotation])
            for _, score, number in _similar(joined, self._joined, threshold):
                scores[number] = max(scores.get(number, 0), score)
        close = {
            found for word in words for found, _, _ in _similar(word, self._vocabulary, threshold)
        }
        for number in {number for word in close for number in self._by_word[word]}:
            scores[number] = max(scores.get(number, 0), _word_score(words, self._names[number]))
        ranked = sorted((-score, number) for number, score in scores.items() if score >= threshold)
        return [(number, round(-score)) for score, number in ranked[:MATCHES_MAX]]


def _similar(text: str, choices: list[str], threshold: int) -> list[tuple[str, float, int]]:
    return process.extract(text, choices, scorer=fuzz.ratio, score_cutoff=threshold, limit=None)


def _word_score(first: list[str], second: list[str]) -> float:
    """The mean similarity of each word of the shorter name to its own partner in the longer."""
    shorter, longer = sorted((first, second), key=len)
    if len(shorter) <= 1:
        return 0
    unused, total = list(longer), 0.0
    for word in shorter:
        score, partner = max((fuzz.ratio(word, other), other) for other in unused)
        if score < WORD_SCORE_MIN:
            return 0
        unused.remove(partner)
        total += score
    return total / len(shorter)
