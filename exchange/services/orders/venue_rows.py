"""Look up the rows of all shards, whether the home store or a shard's own has them.

The home store keeps a shard's rows up to its hand-over, and the shard's store is asked for the
later ones. Only an order can be in both, if it changed after the hand-over.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.model.store.shards import id_base, shard_number
from exchange.services.orders import moves, records, retention, time_index, trades
from exchange.services.orders import shard_reads as reads
from exchange.services.orders.client_id_index import ClientIdEntry
from exchange.services.orders.paging import Entry, PageWindow
from exchange.services.orders.records import LIVE, OrderRow, StoredOrder
from exchange.services.orders.shard_reads import ROWS_MAX, Progress, ShardRead, in_parts
from exchange.services.orders.time_index import NEIGHBOUR_BITS, IndexList, TimeIndex
from exchange.services.orders.trades import StoredTrade
from exchange.services.runtime import Position
from exchange.services.runtime.cluster.venue_directory import local_id
from exchange.services.runtime.cold.lists import cold_of

_OPTION = "order_copies"
_BY_LISTING = TimeIndex.ORDERS_IN_LISTING, TimeIndex.FILLS_IN_LISTING


@dataclass
class CopyView:
    """What one query knows of a shard's store.

    Attributes:
        hand_over: the last event whose rows the home store has.
        through: the place up to which the query lists that store's rows.
        progress: as of its last answer; None before the first.
        is_left_out: the query does without that store.
    """

    shard: int
    hand_over: Position
    through: int
    progress: Progress | None
    is_left_out: bool = False

    @property
    def after(self) -> int:
        """The place of `hand_over`."""
        return id_base(self.shard) + self.hand_over.seq

    @property
    def has_gap(self) -> bool:
        """Whether neither store has read some events after the hand-over."""
        return self.progress is not None and self.progress.skipped_seq > self.hand_over.seq


Asked = tuple[CopyView, ShardRead]
Ask = Callable[[Sequence[Asked]], list[Any]]
"""Runs some reads at once, and blocks until it has their results."""


def attach_copies(db: sa.Connection, copies: Mapping[int, CopyView], ask: Ask) -> None:
    """Let the `VenueRows` of a connection read the shards' stores."""
    db.execution_options(**{_OPTION: (copies, ask)})


def combined(
    earlier: StoredOrder | None, later: StoredOrder | None, copy: CopyView
) -> StoredOrder | None:
    """An order from its records in the home store and in its shard's store."""
    if later is None:  # if it was open at the hand-over, it has since ended and expired
        is_final = earlier and (earlier.left_in or earlier.order.ord_status not in LIVE)
        return earlier if is_final or copy.is_left_out else None
    if earlier is None or later.entry_seq:
        return later
    if later.seq <= copy.hand_over.seq and not copy.has_gap:
        return earlier
    return replace(  # the shard's store has not seen its entry
        earlier,
        order=later.order,
        seq=max(later.seq, earlier.seq),
        ts_ns=later.ts_ns,
        reason=later.reason or earlier.reason,
        is_triggered=later.is_triggered or earlier.is_triggered,
        terms=later.terms or earlier.terms,
        left_in=later.left_in,
    )


class VenueRows:
    """The lookups of a query, on a connection to the home store and its attached `copies`."""

    def __init__(self, db: sa.Connection) -> None:
        self._db = db
        self.copies: Mapping[int, CopyView]
        self.copies, self._ask_all = db.get_execution_options().get(_OPTION, ({}, None))
        self.has_cold_rows = cold_of(db) is not None
        self._horizons: dict[tuple[Any, ...], int] = {}

    def horizon(self, *kinds: str, shard: int | None = None) -> int:
        """As `retention.horizon`. It can rise with each lookup in a shard's store."""
        if (kinds, shard) not in self._horizons:
            self._horizons[kinds, shard] = retention.horizon(self._db, *kinds, shard=shard)
        of_copies = (
            copy.progress.horizon(kind, copy.hand_over)
            for copy in self.copies.values()
            if copy.progress and shard in {None, copy.shard}
            for kind in kinds
        )
        return max([self._horizons[kinds, shard], *of_copies])

    def entries(
        self, lists: Sequence[IndexList], window: PageWindow, *, order_id: int = 0
    ) -> list[Iterable[Entry]]:
        """Ranges with the entries of some lists. With `order_id`, only that order's fills."""
        local = time_index.read_all(self._db, lists, window)
        asked: list[tuple[CopyView, reads.Entries | reads.SeededEntries]] = []
        for copy in self._asked():
            if own := [one for one in lists if _shard_of(one) == copy.shard]:
                low = max(window.low, (copy.hand_over.ts_ns, 0))
                first = window._replace(low=low, size=window.size + 1)
                asked.append((copy, reads.Entries(own, first, copy.after, copy.through, order_id)))
        return [(entry for entry in local if order_id in {0, entry[2]}), *self._ranges(asked)]

    def seeded_entries(
        self,
        member_id: int,
        accounts: Sequence[int],
        reaches: Callable[[int], bool],
        window: PageWindow,
    ) -> list[Iterable[Entry]]:
        """Ranges with the orders of a snapshot from after the hand-over, which no index lists."""
        first = window._replace(size=window.size + 1)
        return self._ranges(
            [
                (copy, reads.SeededEntries(member_id, account_id, first))
                for copy in self._asked()
                if copy.progress and copy.progress.snapshot_seq > copy.hand_over.seq
                if reaches(copy.shard)
                for account_id in accounts or [0]
            ]
        )

    def is_listed_at(self, row: OrderRow, entry: Entry) -> bool:
        """False for one of the `seeded_entries` whose order has another entry too."""
        if (row.ts_ns, row.place) == entry[:2]:
            return True
        copy, record = self.copies.get(shard_number(abs(row.id))), row.record
        is_new = copy is not None and record.entry_seq > copy.hand_over.seq
        return is_new and entry[1] == row.id and not record.arrived_in

    def orders(self, keys: Iterable[int]) -> dict[int, OrderRow]:
        """As `records.rows`."""
        wanted = set(keys)
        found, by_shard = records.load(self._db, wanted), self._by_shard(wanted)
        docs = self._documents(by_shard, reads.Orders)
        for shard, own in by_shard.items():
            for key in own:
                later = records.decode(docs[key]) if key in docs else None
                if record := combined(found.pop(key, None), later, self.copies[shard]):
                    found[key] = record
        return records.identified(self._db, found)

    def rows_of(self, row: OrderRow) -> list[OrderRow]:
        """As `moves.rows_of`; none if the order has expired. Only its last row can still change."""
        *earlier, last = moves.rows_of(self._db, row)
        current = row if last.id == row.id else self.orders([last.id]).get(last.id)
        return [*earlier, current] if current else []

    def key_up_to(self, order_id: int) -> int | None:
        """The highest order id of a shard up to one."""
        read = reads.OrderUpTo(order_id)
        keys = [read.run(self._db), *self._ask_shard(order_id, read)]
        return max(filter(None, keys), default=None)

    def aliases(self, row: OrderRow, limit: int) -> list[str]:
        """As `records.aliases`."""
        names = records.aliases(self._db, row, limit)
        if copy := self.copies.get(shard_number(abs(row.id))):
            read = reads.Aliases(row.id, copy.after, limit, row.record.order.ord_status in LIVE)
            for later in self._ask_shard(row.id, read):
                names += later
        return names[-limit:]

    def uses(
        self, member_id: int, cl_ord_id: str, reaches: Callable[[int], bool], *, recent: bool
    ) -> list[ClientIdEntry]:
        """The uses of a client order id on some shards. One may be listed twice."""
        read = reads.Uses(member_id, cl_ord_id, recent)
        found = [one for one in read.run(self._db) if reaches(shard_number(abs(one.key)))]
        copies = [copy for copy in self._asked() if reaches(copy.shard)]
        for copy, uses in zip(copies, self._ask([(one, read) for one in copies]), strict=True):
            found += (x for x in uses if x.place > copy.after or (x.place < 0 and copy.has_gap))
        return found

    def trades(self, places: Iterable[int]) -> dict[int, StoredTrade]:
        """As `trades.load`."""
        wanted = set(places)
        later = {
            shard: [place for place in own if place > self.copies[shard].after]
            for shard, own in self._by_shard(wanted).items()
        }
        docs = self._documents(later, reads.Trades)
        found = trades.load(self._db, wanted.difference(*later.values()))
        return found | {place: StoredTrade.of(place, doc) for place, doc in docs.items()}

    def trade_up_to(self, trade_id: int) -> StoredTrade | None:
        """As `trades.up_to`."""
        for place in self._ask_shard(trade_id, reads.TradeUpTo(trade_id)):
            if place > self.copies[shard_number(trade_id)].after:
                return self.trades([place]).get(place)
        return trades.up_to(self._db, trade_id)

    def revisions(self, rows: Iterable[StoredTrade]) -> Mapping[int, Any]:
        """As `trades.revisions`."""
        trade_ids = {row.event.trade_id for row in rows}
        places = list(trades.revision_places(self._db, trade_ids))
        asked = self._in_parts(self._by_shard(trade_ids), reads.Revisions)
        for (copy, _), found in zip(asked, self._ask(asked), strict=True):
            places += (place for place in found if copy.after < place <= copy.through)
        return trades.last_revisions(self.trades(places))

    def _asked(self) -> list[CopyView]:
        return [copy for copy in self.copies.values() if not copy.is_left_out]

    def _ask(self, asked: Sequence[Asked]) -> list[Any]:
        return self._ask_all(asked) if asked else []

    def _ask_shard(self, key: int, read: ShardRead) -> list[Any]:
        """The result from the store of an id's shard, if that has one."""
        return self._ask([(x, read) for x in self._asked() if x.shard == shard_number(abs(key))])

    def _by_shard(self, keys: Iterable[int]) -> dict[int, list[int]]:
        found = defaultdict(list)
        for key in keys if self.copies else ():
            if (shard := shard_number(abs(key))) in self.copies:
                found[shard].append(key)
        return found

    def _in_parts(
        self, keys: Mapping[int, list[int]], read: Callable[[list[int]], ShardRead]
    ) -> list[Asked]:
        return [(x, read(part)) for x in self._asked() for part in in_parts(keys.get(x.shard, []))]

    def _documents(
        self, keys: Mapping[int, list[int]], read: Callable[[list[int]], ShardRead]
    ) -> dict[int, bytes]:
        parts = self._ask(self._in_parts(keys, read))
        return {key: doc for part in parts for key, doc in part.items()}

    def _ranges(
        self, asked: Sequence[tuple[CopyView, reads.Entries | reads.SeededEntries]]
    ) -> list[Iterable[Entry]]:
        """The first part of each is read at once, and further ones when they are reached."""

        def rest(
            copy: CopyView, read: reads.Entries | reads.SeededEntries, entries: list[Entry]
        ) -> Iterator[Entry]:
            yield from entries
            while len(entries) == read.window.size:
                size = min(4 * read.window.size, ROWS_MAX)
                read = replace(read, window=read.window.after(entries[-1][:2])._replace(size=size))
                (entries,) = self._ask([(copy, read)])
                yield from entries

        return [rest(*one, first) for one, first in zip(asked, self._ask(asked), strict=True)]


def _shard_of(own: IndexList) -> int:
    if own.kind == TimeIndex.TRADES:
        return local_id(own.owner)[0]
    if own.kind == TimeIndex.FILLS_OF_ORDERS:
        return shard_number(own.owner << NEIGHBOUR_BITS)
    return local_id(own.part)[0] if own.kind in _BY_LISTING else own.part
