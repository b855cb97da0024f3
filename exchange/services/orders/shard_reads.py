"""The documents of OrderShardService: what the home copy asks the copy on another shard.

Each kind of `ShardRead` is one lookup in that copy's store. Copies of different releases meet, so
a field may be added with a default, but none may change its meaning.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import dropwhile, islice, takewhile
from typing import Annotated, Any, ClassVar

import msgspec
import sqlalchemy as sa
from msgspec import Meta

from exchange.model.store.shards import id_base, shard_number
from exchange.services.orders import client_id_index, records, time_index, trades
from exchange.services.orders.blocks import load_documents
from exchange.services.orders.catalog import INSTRUMENT, last_version_place
from exchange.services.orders.client_id_index import ClientIdEntry
from exchange.services.orders.config import Days
from exchange.services.orders.paging import Entry, PageWindow, in_order
from exchange.services.orders.retention import EXECUTED, UNFILLED, OldPlaces
from exchange.services.orders.schema import HORIZONS, LINKS, LOST, REFERENCE
from exchange.services.orders.seed import SEEDED_NS, SKIPPED_SEQ, SNAPSHOT_SEQ
from exchange.services.orders.time_index import IndexList, TimeIndex
from exchange.services.runtime import Position
from exchange.services.runtime.cold.lists import cold_of

INCOMPLETE = "ORDERS_INCOMPLETE"
ROWS_MAX = 4096
"""Of one read or deletion."""

Number = Annotated[int, Meta(ge=-(1 << 63) + 1, le=(1 << 63) - 1)]
Numbers = Annotated[list[Number], Meta(max_length=ROWS_MAX)]
Count = Annotated[int, Meta(ge=1, le=ROWS_MAX)]
LostRow = tuple[int, int, str, str, bytes]
VersionRow = tuple[int, int, bytes]


class Retention(msgspec.Struct, frozen=True):
    """The settings of a home copy that has handed a shard over after its event `hand_over_seq`."""

    unfilled_days: Days
    executed_days: Days
    hand_over_seq: Number


class SyncRequest(msgspec.Struct, frozen=True):
    """Asks for a CopyState; with `catch_up`, once the store has all that the primary has."""

    catch_up: bool = False
    retention: Retention | None = None


class Progress(msgspec.Struct, frozen=True):
    """What a shard's store holds.

    Attributes:
        seq: the last event whose rows it has.
        version_place: of its newest version of an instrument. Every move makes one.
        horizons: its rows of HORIZONS, by kind.
    """

    shard: int
    seq: int
    version_place: int
    horizons: dict[str, int]

    @classmethod
    def read(cls, db: sa.Connection, shard: int, seq: int) -> Progress:
        """Of a store that had reached `seq` before this transaction."""
        rows = db.execute(HORIZONS.select().filter_by(shard=shard))
        return cls(shard, seq, last_version_place(db, shard), {x.kind: x.ts_ns for x in rows})

    @property
    def skipped_seq(self) -> int:
        """The last event that was pruned before the store could read it."""
        return self.horizons.get(SKIPPED_SEQ, 0)

    @property
    def snapshot_seq(self) -> int:
        """The event of the snapshot that it began with; 0 if it began at the first event."""
        return self.horizons.get(SNAPSHOT_SEQ, 0)

    def horizon(self, kind: str, hand_over: Position) -> int:
        """As `retention.horizon`, where the home store has the rows up to the hand-over."""
        since = self.horizons.get(kind, 0)
        covered_ns = max(hand_over.ts_ns, self.horizons.get(SEEDED_NS, 0))
        return 0 if self.skipped_seq <= hand_over.seq and since <= covered_ns else since


class CopyState(msgspec.Struct, frozen=True):
    """The answer to a SyncRequest.

    Attributes:
        fork: `first_seq` of the shard's newest fork that the copy knows; 0 for none.
        lost_rows: how many rows its list of losses has.
        expired: orders that it keeps until the home copy deletes them, with their kind of horizon.
        is_in_use: some home copy has handed the shard over to it.
    """

    progress: Progress
    fork: int
    lost_rows: int
    has_database: bool
    has_cold_storage: bool
    expired: dict[int, str] = {}
    is_in_use: bool = False


class Deletion(msgspec.Struct, frozen=True):
    """Orders to delete, and the horizons that follow from that."""

    keys: Numbers
    unfilled_ns: Number = 0
    executed_ns: Number = 0

    @property
    def horizons(self) -> dict[str, int]:
        """By kind."""
        return {UNFILLED: self.unfilled_ns, EXECUTED: self.executed_ns}


class ShardRead(msgspec.Struct, frozen=True, tag=True):
    """One lookup in a shard's store. `run` returns a value of the type `RESULT`."""

    RESULT: ClassVar[Any]

    def run(self, db: sa.Connection) -> Any:
        """Do the lookup."""
        raise NotImplementedError


class Entries(ShardRead, frozen=True):
    """The first entries of some lists in a window, whose events are after and up to some places.

    With `order_id`, only the fills of that order.
    """

    RESULT = list[Entry]
    lists: Annotated[list[IndexList], Meta(min_length=1, max_length=ROWS_MAX)]
    window: PageWindow
    after: Number
    through: Number
    order_id: Number = 0

    def run(self, db: sa.Connection) -> list[Entry]:
        has_fills = TimeIndex.FILLS_OF_MEMBER <= self.lists[0].kind <= TimeIndex.FILLS_OF_ORDERS

        def is_inside(entry: Entry) -> bool:
            return self.after < entry[1] >> has_fills <= self.through

        def is_before(entry: Entry) -> bool:
            place = entry[1] >> has_fills
            return place <= self.after if self.window.oldest_first else place > self.through

        entries = time_index.read_all(db, self.lists, self.window)
        inside = takewhile(is_inside, dropwhile(is_before, entries))
        wanted = (entry for entry in inside if self.order_id in {0, entry[2]})
        return list(islice(wanted, min(max(self.window.size, 0), ROWS_MAX)))


class SeededEntries(ShardRead, frozen=True):
    """As `Entries`, for the orders of a member or account that came from the store's snapshot."""

    RESULT = list[Entry]
    member_id: Number
    account_id: Number
    window: PageWindow

    def run(self, db: sa.Connection) -> list[Entry]:
        own = LINKS.c.member_id == self.member_id
        if self.account_id:
            own = LINKS.c.account_id == self.account_id
        rows = in_order(db, LINKS.c.place, own & (LINKS.c.place == LINKS.c.id), self.window)
        entries = ((row.ts_ns, row.place, row.id) for row in rows)
        return list(islice(entries, min(max(self.window.size, 0), ROWS_MAX)))


class Orders(ShardRead, frozen=True):
    """The documents of orders, by key."""

    RESULT = dict[int, bytes]
    keys: Numbers

    def run(self, db: sa.Connection) -> dict[int, bytes]:
        return load_documents(db, records.BLOCKS, records.COLD, self.keys)


class OrderUpTo(ShardRead, frozen=True):
    """The highest order id of a shard up to one."""

    RESULT = int | None
    order_id: Number

    def run(self, db: sa.Connection) -> int | None:
        return records.key_up_to(db, id_base(shard_number(self.order_id)), self.order_id)


class Aliases(ShardRead, frozen=True):
    """The last ids that replaces and cancels gave an order after a place."""

    RESULT = list[str]
    key: Number
    after: Number
    limit: Count
    is_live: bool

    def run(self, db: sa.Connection) -> list[str]:
        return records.aliases_after(db, self.key, self.after, self.limit, is_live=self.is_live)


class Uses(ShardRead, frozen=True):
    """The uses of a client order id. With `recent`, none that may be in cold storage."""

    RESULT = list[ClientIdEntry]
    member_id: Annotated[int, Meta(ge=0, lt=1 << 32)]
    cl_ord_id: str
    recent: bool

    def run(self, db: sa.Connection) -> list[ClientIdEntry]:
        uses = client_id_index.find(db, self.member_id, self.cl_ord_id)
        if not cold_of(db):
            return uses
        if self.recent:
            old = OldPlaces(db)
            return [one for one in uses if one.place not in old]
        return uses + client_id_index.find(db, self.member_id, self.cl_ord_id, moved=True)


class Trades(ShardRead, frozen=True):
    """The documents of trades, busts and corrections, by place."""

    RESULT = dict[int, bytes]
    places: Numbers

    def run(self, db: sa.Connection) -> dict[int, bytes]:
        return load_documents(db, trades.BLOCKS, trades.COLD, self.places)


class TradeUpTo(ShardRead, frozen=True):
    """The place of a shard's trade with the highest id up to one; 0 if there is none."""

    RESULT = int
    trade_id: Number

    def run(self, db: sa.Connection) -> int:
        row = trades.up_to(db, self.trade_id)
        return row.place if row else 0


class Revisions(ShardRead, frozen=True):
    """The places of the busts and corrections of some trades."""

    RESULT = list[int]
    trade_ids: Numbers

    def run(self, db: sa.Connection) -> list[int]:
        return list(trades.revision_places(db, self.trade_ids))


class Versions(ShardRead, frozen=True):
    """The next versions of instruments after a place and listing, up to a place."""

    RESULT = list[VersionRow]
    after: tuple[Number, Number]
    through: Number

    def run(self, db: sa.Connection) -> list[VersionRow]:
        key = REFERENCE.c.place, REFERENCE.c.number
        inside = REFERENCE.c.place.between(self.after[0], self.through)
        query = sa.select(*key, REFERENCE.c.doc).where(inside, sa.tuple_(*key) > self.after)
        return _rows(db, query.filter_by(kind=INSTRUMENT).order_by(*key))


class MovedOrders(ShardRead, frozen=True):
    """The keys and documents of the next orders that left, or else arrived, in a parcel."""

    RESULT = list[tuple[int, bytes]]
    parcel: str
    have_left: bool
    after: Number = 0

    def run(self, db: sa.Connection) -> list[tuple[int, bytes]]:
        side = LINKS.c.left_in if self.have_left else LINKS.c.arrived_in
        query = sa.select(LINKS.c.id).where(side == self.parcel, LINKS.c.id > self.after)
        keys = db.scalars(query.order_by(LINKS.c.id).limit(ROWS_MAX)).all()
        return sorted(load_documents(db, records.BLOCKS, records.COLD, keys).items())


class Losses(ShardRead, frozen=True):
    """The next rows of the list of losses, after a time and item."""

    RESULT = list[LostRow]
    after: tuple[Number, Number]

    def run(self, db: sa.Connection) -> list[LostRow]:
        key = LOST.c.ts_ns, LOST.c.item
        return _rows(db, LOST.select().where(sa.tuple_(*key) > self.after).order_by(*key))


AnyRead = (
    Entries
    | SeededEntries
    | Orders
    | OrderUpTo
    | Aliases
    | Uses
    | Trades
    | TradeUpTo
    | Revisions
    | Versions
    | MovedOrders
    | Losses
)


def in_parts(numbers: list[int]) -> Iterator[list[int]]:
    """Split keys into what one read or deletion takes."""
    return (numbers[at : at + ROWS_MAX] for at in range(0, len(numbers), ROWS_MAX))


def _rows(db: sa.Connection, query: sa.Select[Any]) -> list[Any]:
    return list(map(tuple, db.execute(query.limit(ROWS_MAX))))
