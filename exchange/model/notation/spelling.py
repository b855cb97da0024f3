"""Tolerant matching of typed words, and suggestions for mistyped ones."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from difflib import get_close_matches

from exchange.errors import invalid

LISTED_MAX = 30
WORD_MAX = 64


def folded(word: str) -> str:
    """The word without case and punctuation: `Tick Size`, `tick-size` and `tickSize` are equal."""
    return re.sub(r"[\W_]", "", word.casefold())


def suggestion(word: str, known: Iterable[str]) -> str:
    """`; did you mean NAME?` to append to an error, or "" if no name is close."""
    names = {folded(name): name for name in known if name != word}
    close = get_close_matches(folded(word[:WORD_MAX]), names, 1)
    return f"; did you mean {names[close[0]]}?" if close else ""


def choose(word: str, known: Collection[str]) -> str:
    """The known word that was typed in any spelling. Raises ValueError listing the choices."""
    if word in known:
        return word
    if (upper := word.upper()) in known:
        return upper
    names = {folded(name): name for name in known}
    for spelling in (word, word.replace("30", "thirty")):  # day counts: 30/360 is thirty_360
        if folded(spelling) in names:
            return names[folded(spelling)]
    listed = ", ".join(list(names.values())[:LISTED_MAX])
    raise ValueError(f"{word[:WORD_MAX]!r} is not one of {listed}{suggestion(word, known)}")


def one_of(word: str, known: Collection[str], field: str) -> str:
    """The known word in a request field. Raises ClientFault."""
    try:
        return choose(word, known)
    except ValueError as error:
        raise invalid(field, str(error)) from None
