"""Take back the rows after a fork, and keep them for the members to read."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from itertools import islice
from typing import Any

import sqlalchemy as sa

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.model.store.shard_transfer import ID_BITS
from exchange.model.store.shards import id_base, shard_number
from exchange.services.orders import records, trades, undo
from exchange.services.orders.catalog import ACCOUNT, INSTRUMENT, MEMBER, InstrumentCatalog
from exchange.services.orders.messages import MessageBuilder
from exchange.services.orders.moves import link, same_order
from exchange.services.orders.paging import Key, PageWindow, in_order
from exchange.services.orders.queries import fill_messages
from exchange.services.orders.records import OrderRow, StoredOrder
from exchange.services.orders.retention import BLOCKS_AT_ONCE, in_shard
from exchange.services.orders.schema import KEYS_AT_ONCE, LINKS, LOST, PAGES, REFERENCE, insert


class LostTail:
    """Takes back the stored orders and fills of one shard that a fork of the log has lost.

    They are the rows after its last kept event. Take the fills first.

    `kept` has that event for each shard that goes back now. A store that `is_shard_copy` lists
    every lost arrival of a moved order, and the home copy then looks for its earlier row by
    the parcel in `arrived_in`.
    """

    def __init__(
        self,
        db: sa.Connection,
        shard: int,
        catalog: InstrumentCatalog,
        kept: Mapping[int, int],
        fork_ns: int,
        *,
        is_shard_copy: bool = False,
    ) -> None:
        self._is_shard_copy = is_shard_copy
        self._db, self._shard, self._kept, self._fork_ns = db, shard, kept[shard], fork_ns
        self._all_kept = kept
        self._parcels: set[str] = set()
        own = in_shard(REFERENCE.c.place, shard) & (REFERENCE.c.kind != INSTRUMENT)
        rows = db.execute(REFERENCE.select().where(own))
        names = {(row.kind, row.number): row.doc.decode() for row in rows}

        def named(member_id: int, account_id: int) -> tuple[str, str]:
            return names.get((MEMBER, member_id), ""), names.get((ACCOUNT, account_id), "")

        self._messages = MessageBuilder(catalog, named)

    def take_fills(self) -> int:
        """Move the fills to the list of losses. Returns how many there were."""
        db, count, after = self._db, 0, self._kept
        while rows := trades.first_rows(db, self._shard, after, BLOCKS_AT_ONCE):
            after = rows[-1].place - id_base(self._shard)
            fills = [(row, 2 * row.place + side) for row in rows for side in (0, 1)]
            shown = zip(fills, fill_messages(db, self._messages, fills), strict=True)
            lost = [self._row(pb.LostActivity(fill=x), key, row.ts_ns) for (row, key), x in shown]
            insert(db, LOST, lost)
            trades.delete(db, rows)
            count += len(fills)
        return count

    def take_orders(self, held: int = (1 << ID_BITS) - 1) -> int:
        """List and undo the changes of orders, and delete all other rows. Returns how many.

        `held` is the store's position until now. Versions after it were imported from the shard's
        copy, and stay until `forget_lost_versions` takes them back with their moves.
        """
        db, shard, kept, count = self._db, self._shard, self._kept, 0
        first = PAGES.select().where(in_shard(PAGES.c.id, shard, kept)).order_by(PAGES.c.id)
        remaining: list[undo.Change] = []
        while page := db.execute(first.limit(1)).first():
            entries = list(undo.decode(page.undo))
            remaining += (entry for entry in entries if entry[0] <= kept)
            # An order's first entry after the fork has its state at the fork.
            states = {key: before for seq, key, before in reversed(entries) if seq > kept}
            keys = list(states)
            for at in range(0, len(keys), KEYS_AT_ONCE):
                count += self._restore({key: states[key] for key in keys[at : at + KEYS_AT_ONCE]})
            db.execute(PAGES.delete().filter_by(id=page.id))
        if remaining:
            insert(db, PAGES, [(id_base(shard) + kept, self._fork_ns, undo.encode(remaining))])
        link(db, self._parcels)
        folded = REFERENCE.c.place.between(id_base(shard) + kept + 1, id_base(shard) + held)
        db.execute(REFERENCE.delete().where(folded))
        return count

    def _restore(self, states: dict[int, StoredOrder | None]) -> int:
        db, show = self._db, partial(self._messages.order, is_current=False)
        rows, deleted, restored = [], {}, {}
        for key, row in records.rows(db, states).items():
            now, before = row.record, states[key]
            if now.seq <= self._kept:  # an earlier page has restored it
                continue
            lost = pb.LostActivity(order=show(row))
            if before:
                lost.restored.CopyFrom(show(row._replace(record=before)))
                restored[key] = before
            else:
                deleted[key] = now
                if earlier := self._kept_export(row):
                    lost.restored.CopyFrom(show(earlier))
            is_listed_earlier = now.arrived_in and not lost.HasField("restored")
            if self._is_shard_copy and is_listed_earlier:
                lost.arrived_in = now.arrived_in
            if self._is_shard_copy or not is_listed_earlier:
                rows.append(self._row(lost, -2 * abs(key) - (key < 0), now.ts_ns))
            self._parcels.update(filter(None, (now.arrived_in, now.left_in)))
        insert(db, LOST, rows)
        records.delete(db, deleted)
        records.delete_aliases(db, restored, id_base(self._shard) + self._kept)
        db.execute(
            LINKS.update().where(LINKS.c.id.in_(restored)).values(left_in=None, superseded=0)
        )
        records.save(db, restored)
        return len(deleted) + len(restored)

    def _kept_export(self, row: OrderRow) -> OrderRow | None:
        """The order as it left another shard for this one, unless that is taken back too."""
        if parcel := row.record.arrived_in:
            for earlier in same_order(self._db, row, left_in=parcel):
                seq = earlier.record.seq
                if seq <= self._all_kept.get(shard_number(earlier.id), seq):
                    return earlier
        return None

    def _row(self, lost: pb.LostActivity, item: int, ts_ns: int) -> tuple[Any, ...]:
        lost.fork_time.FromNanoseconds(self._fork_ns)
        if lost.HasField("fill"):
            owner = lost.fill.member, lost.fill.report.account
        else:
            owner = lost.order.order.member, lost.order.order.account
        return ts_ns, item, *owner, lost.SerializeToString()


def list_lost(
    db: sa.Connection, member: str, account: str, window: PageWindow
) -> tuple[pb.ListLostActivityResponse, Key | None]:
    """A page of what a member ("" = any) has lost, and where the next begins."""
    given = {LOST.c.member: member, LOST.c.account: account}
    own = sa.and_(sa.true(), *(column == name for column, name in given.items() if name))
    rows = list(islice(in_order(db, LOST.c.item, own, window), window.size + 1))
    page = rows[: window.size]
    found = [pb.LostActivity.FromString(row.message) for row in page]
    following = (page[-1].ts_ns, page[-1].item) if len(rows) > len(page) else None
    return pb.ListLostActivityResponse(rows=found), following
