"""Find the balances of one account, or in one unit, without reading all the others."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from itertools import chain

import sqlalchemy as sa

from exchange.services.clearing.books.stored import TrackedTable

Key = tuple[int, str]
"""Account and unit."""


class BalanceIndex:
    """An index of clearing's balances by account and by asset, built at its first use.

    It may still list keys that its tables no longer have.
    """

    def __init__(self) -> None:
        self.tables: list[Iterable[Key]] = []
        self._is_built = False
        self._units: defaultdict[int, list[str]] = defaultdict(list)
        self._accounts: defaultdict[str, set[int]] = defaultdict(set)

    def note(self, key: Key) -> None:
        """Take a key that is new to its table."""
        account, unit = key
        if self._is_built and account not in self._accounts[unit]:
            self._accounts[unit].add(account)
            self._units[account].append(unit)

    def units_of(self, account: int) -> Iterable[str]:
        """In which an account may have a balance."""
        self._build()
        return self._units.get(account, ())

    def accounts_in(self, unit: str) -> Iterable[int]:
        """The accounts that may have a balance in a unit."""
        self._build()
        return self._accounts.get(unit, ())

    def _build(self) -> None:
        if not self._is_built:
            self._is_built = True
            for key in chain(*self.tables):
                self.note(key)


class StoredBalances(TrackedTable[Key, int]):
    """A stored table of clearing's balances that keeps a `BalanceIndex` up to date."""

    def __init__(self, db: sa.Connection, kind: str, index: BalanceIndex) -> None:
        super().__init__(db, kind, tuple[int, str], int)
        self._index = index
        index.tables.append(self)

    def put(self, key: Key, value: int) -> int:
        """Insert or replace a balance."""
        if key not in self:
            self._index.note(key)
        return super().put(key, value)


class SummedBalances(dict[Key, int]):
    """A table of balances, changed only with `+=`, that keeps a `BalanceIndex` up to date."""

    def __init__(self, index: BalanceIndex) -> None:
        self._index = index
        index.tables.append(self)

    def __missing__(self, key: Key) -> int:
        self._index.note(key)
        return 0
