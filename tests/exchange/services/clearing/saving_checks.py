"""Each save of the books must write all that has changed, or a restart would lose it."""

from __future__ import annotations

from weakref import WeakKeyDictionary

import msgspec

from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.stored import TrackedTable


def _tables(books):
    owners = (books, books.market, books.general)
    parts = [part for owner in owners for part in vars(owner).values()]
    parts += map(books.holds_on, books.shards.values())
    return [part for part in parts if isinstance(part, TrackedTable)]


def _bodies(books):
    return {
        (table.kind, key): msgspec.json.encode(value)
        for table in _tables(books)
        for key, value in table.items()
    }


def check_each_save(patch):
    """Make the service fail if it has changed a record in place and not marked it for saving."""
    save = ClearingBooks.save
    take_changes = TrackedTable.take_changes
    saved = WeakKeyDictionary()
    written = set()

    def noting_take_changes(table):
        written.update((table.kind, key) for key in table.changed)
        return take_changes(table)

    def checked_save(books):
        written.clear()
        save(books)
        now = _bodies(books)
        before = saved.get(books, now)
        saved[books] = now
        unsaved = {key for key, _ in now.items() ^ before.items()} - written
        assert not unsaved, [(key, before.get(key), now.get(key)) for key in unsaved]

    patch.setattr(TrackedTable, "take_changes", noting_take_changes)
    patch.setattr(ClearingBooks, "save", checked_save)
