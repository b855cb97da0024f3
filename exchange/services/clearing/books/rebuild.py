"""Sets the books aside. They are a function of the log, so reading it again restores them."""

from __future__ import annotations

import sqlalchemy as sa

from exchange.services.clearing.books.stored import TrackedTable
from exchange.services.clearing.books.tables import NOTICES, STATE
from exchange.services.runtime.state.rewinding import Rewind
from exchange.services.runtime.state.store_rewind import RewindResult, start_over


def set_books_aside(db: sa.Connection, rewind: Rewind) -> RewindResult:
    """Start over, and remember how far members have had their notices."""
    unsent = [f"{row.channel} {row.event_id}" for row in db.execute(NOTICES.select())]
    carried = STATE.c.kind.in_(["booked_before", "unsent_notice"])  # by an unfinished rebuild
    earlier = [dict(row) for row in db.execute(STATE.select().where(carried)).mappings()]
    rewound = start_over("clearing", db, rewind, is_own=False)
    if earlier:
        db.execute(STATE.insert(), earlier)
    booked = TrackedTable(db, "booked_before", int, int)
    for shard, position in rewind.held.items():
        is_reissued = shard in rewind.reissued  # so the former position says nothing
        booked.put(shard, 0 if is_reissued else max(position.seq, booked.get(shard, 0)))
    notices = TrackedTable(db, "unsent_notice", str, int)
    for key in unsent:
        notices.put(key, 1)
    booked.save(db)
    notices.save(db)
    return rewound
