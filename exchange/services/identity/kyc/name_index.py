"""Fuzzy lookup of names, regardless of script, word order, middle names and legal form.

A search scores only the names that share similar words with the query. Similar words are found
through the hashes of their sound, whole and with one letter left out.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Sequence
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray
from rapidfuzz import fuzz, process

from exchange.files.sanctions import FIRM, PERSON
from exchange.services.identity.kyc.names import Spelling, sound_of, spellings, words_of

WORD_SCORE_MIN = 65
SAME_SOUND_SCORE = 80
FIRM_WORD_SLACK = 10
FRAGMENT_WORDS = 2
RESPACED_SCORE_MIN, RESPACED_FIRM_SCORE_MIN = 88, 93
"""The least score of names that are similar only as a whole, not word by word."""
ROTATIONS_MAX = 5
TYPO_LETTERS_MIN = 4
LONG_NAME_WORDS = 4
"""From this length, a name is a candidate although one word has no similar one."""
RARE_NAMES = 20
"""A word in no more names than this makes each of them a candidate."""
COMMON_SHARE = 0.001
"""A word in a larger share of the names, such as "trading", does not identify a firm."""

Numbers = NDArray[np.int32]


class _Multimap:
    """Integer keys with any number of values each, in two sorted arrays."""

    def __init__(self, keys: array[int], values: array[int]) -> None:
        order = np.argsort(keys, kind="stable")
        self._keys, self._values = np.asarray(keys)[order], np.asarray(values, np.int32)[order]

    def get(self, keys: Sequence[int]) -> Numbers:
        """The values of all keys, with repeats."""
        wanted = np.array(keys, self._keys.dtype)
        starts, ends = (self._keys.searchsorted(wanted, side) for side in ("left", "right"))
        spans = zip(starts.tolist(), ends.tolist(), strict=True)
        return np.concatenate([self._values[:0], *(self._values[a:b] for a, b in spans if a < b)])


class NameIndex:
    """An immutable fuzzy search index of names, for sanctions screening.

    `kinds` says of each whether it is a person's, a firm's or "".
    """

    def __init__(self, names: Sequence[str], kinds: Sequence[str] = ()) -> None:
        self._texts: list[str] = []
        self._positions, self._is_firm, sizes = array("i"), bytearray(), array("i")
        self._word_ids: dict[str, int] = {}
        word_ids, numbers, sounds = array("i"), array("i"), array("q")
        for position, name in enumerate(names):
            kind = kinds[position] if kinds else ""
            read = [Spelling(words_of(name))] if kind == PERSON else spellings(name)
            for words, is_firm in read[: 1 if kind else None]:
                for word in dict.fromkeys(words):
                    word_ids.append(self._word_ids.setdefault(word, len(self._word_ids)))
                    numbers.append(len(self._texts))
                self._texts.append(" ".join(words))
                self._positions.append(position)
                self._is_firm.append(is_firm or kind == FIRM)
                sizes.append(len(words))
                sounds.append(hash(sound_of("".join(words))))
        self._sizes, self._words = np.asarray(sizes), list(self._word_ids)
        self._counts = np.bincount(word_ids)
        self._by_word = _Multimap(word_ids, numbers)
        self._by_sound = _Multimap(sounds, array("i", range(len(sounds))))
        keys, owners = array("q"), array("i")
        for word_id, word in enumerate(self._words):
            found = _keys(word)
            keys.extend(found)
            owners.extend([word_id] * len(found))
        self._similar_words = _Multimap(keys, owners)

    def search(self, name: str, threshold: int, *, scan: bool = False) -> list[tuple[int, int]]:
        """(position in the list, score up to 100) of similar names, best first.

        `scan` scores every name, to measure what the index misses.
        """
        best: dict[int, tuple[float, int]] = {}
        for is_fallback, query in enumerate(spellings(name)):
            words = query.words
            turns = range(min(len(words), ROTATIONS_MAX))  # the surname may come first
            joined = ["".join(words[-turn:] + words[:-turn]) for turn in turns]
            for number in range(len(self._texts)) if scan else self._candidates(words, joined):
                listed, is_firm = self._texts[number].split(), bool(self._is_firm[number])
                score = self._score(query, joined, listed, is_firm=is_firm)
                if score >= threshold and not (is_fallback and is_firm):
                    position, rank = (
                        self._positions[number],
                        (-score, abs(len(listed) - len(words))),
                    )
                    best[position] = min(rank, best.get(position, rank))
        return [(at, round(-best[at][0])) for at in sorted(best, key=lambda at: (best[at], at))]

    def _candidates(self, words: list[str], joined: list[str]) -> Iterable[int]:
        """Names with a partner for each word of the shorter, a rare word, or the same sound."""
        hits = [self._names_like(word) for word in words]
        found = [numbers for numbers in hits if len(numbers) <= RARE_NAMES]
        found.append(self._by_sound.get([hash(sound_of(text)) for text in joined]))
        pairs = (self._word_ids.get(first + second) for first, second in pairwise(words))
        hits.append(self._by_word.get([word_id for word_id in pairs if word_id is not None]))
        numbers, counts = np.unique(np.concatenate(hits), return_counts=True)
        if len(words) > 1:
            numbers, counts = numbers[counts > 1], counts[counts > 1]
            needed = np.minimum(self._sizes[numbers], len(words))
            found.append(numbers[counts >= needed - (needed >= LONG_NAME_WORDS)])
        else:
            found.append(numbers[self._sizes[numbers] == 1])
        return set(np.concatenate(found).tolist())

    def _names_like(self, word: str) -> Numbers:
        near = list(set(self._similar_words.get(_keys(word)).tolist()))
        choices = [self._words[word_id] for word_id in near]
        close = process.extract(
            word, choices, scorer=fuzz.ratio, score_cutoff=WORD_SCORE_MIN, limit=None
        )
        return self._by_word.get([near[at] for _, _, at in close])

    def _score(
        self, query: Spelling, joined: list[str], listed: list[str], *, is_firm: bool
    ) -> float:
        words, is_firm = query.words, is_firm or query.is_firm
        whole = "".join(listed)
        respaced = max(fuzz.ratio(text, whole) for text in joined)
        shorter, longer = (words, listed) if len(words) <= len(listed) else (listed, words)
        partners = [] if len(shorter) == 1 < len(longer) else _partners(shorter, longer)
        mean = sum(score for score, _ in partners) / max(len(partners), 1)
        if not is_firm:
            return max(mean, respaced if partners or respaced >= RESPACED_SCORE_MIN else 0)
        # A firm is known by its uncommon words, so each of them must be close.
        telling = [score for score, pair in partners if not any(map(self._is_common, pair))]
        is_fragment = len(shorter) <= FRAGMENT_WORDS and len(longer) > 2 * FRAGMENT_WORDS + 1
        if len(shorter) < len(longer) and (is_fragment or not telling):
            mean = 0
        by_words = min([mean, *(score + FIRM_WORD_SLACK for score in telling)])
        return max(by_words, respaced if respaced >= RESPACED_FIRM_SCORE_MIN else 0)

    def _is_common(self, word: str) -> bool:
        word_id = self._word_ids.get(word)
        limit = max(RARE_NAMES, len(self._texts) * COMMON_SHARE)
        return word_id is not None and bool(self._counts[word_id] > limit)


def _keys(word: str) -> list[int]:
    sound = sound_of(word)
    places = range(len(sound) if len(sound) >= TYPO_LETTERS_MIN else 0)
    return [hash(sound), *(hash(sound[:at] + sound[at + 1 :]) for at in places)]


def _partners(shorter: list[str], longer: list[str]) -> list[tuple[float, tuple[str, str]]]:
    """Each word of the shorter name with its own partner in the longer; none if one has none."""
    unused, pairs = list(longer), []
    for word in shorter:
        score, partner = max((fuzz.ratio(word, other), other) for other in unused)
        if score < WORD_SCORE_MIN:
            return []
        if score < SAME_SOUND_SCORE and sound_of(word) == sound_of(partner):
            score = SAME_SOUND_SCORE
        unused.remove(partner)
        pairs.append((score, (word, partner)))
    return pairs
