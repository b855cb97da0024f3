"""Finds customers by the words of their names, which are stored encrypted like the profile.

Each pair of words is a term too, so that two common words cost one index lookup.
"""

from __future__ import annotations

from itertools import combinations

import sqlalchemy as sa

from exchange.services.identity.kyc.names import words_of
from exchange.services.identity.schema import NAME_TERMS

WORDS_MAX = 12


def terms_of(name: str) -> list[str]:
    """The words of a name and their pairs."""
    words = _words(name)
    return [*words, *map(" ".join, combinations(words, 2))]


def index_name(db: sa.Connection, customer: int, name: str) -> None:
    """Replace a customer's terms."""
    db.execute(NAME_TERMS.delete().filter_by(account_id=customer))
    if rows := [{"account_id": customer, "term": term} for term in terms_of(name)]:
        db.execute(NAME_TERMS.insert(), rows)


def with_name(db: sa.Connection, text: str, before: int, limit: int) -> list[int]:
    """The newest customers below an id whose names have all the words of a text."""
    words, whose = _words(text), NAME_TERMS.c.account_id
    query = sa.select(whose).filter_by(term=" ".join(words[:2])).where(whose > 0, whose < before)
    for word in words[2:]:
        other = NAME_TERMS.alias()
        query = query.where(sa.exists().where(other.c.term == word, other.c.account_id == whose))
    return list(db.scalars(query.order_by(whose.desc()).limit(limit)))


def _words(name: str) -> list[str]:
    return sorted(set(words_of(name)[:WORDS_MAX]))
