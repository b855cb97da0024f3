"""Moves the files of a lost tail aside. A run that was interrupted can be repeated.

The events go last and newest first, since their end is what says that a rewind is due.
"""

from __future__ import annotations

from exchange.client.feeds.events import Position
from exchange.model.batches.event_columns import rows
from exchange.model.event import Trade
from exchange.services.history.writer import GAPS
from exchange.services.runtime.history import tables
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.files import TABLES, Store, file_name, seq_of, time_of


def stored_position(store: Store) -> Position:
    """The newest stored event."""
    archive = HistoryArchive(store)
    found = [Position(), *(Position(seq_of(name)) for name in archive.images[-1:])]
    for name in archive.segments[-1:]:
        head = archive.batches(name)[-1].head
        found.append(Position(head.last_seq, head.ts_ns))
    return max(found)


def set_aside_after(store: Store, seq: int, folder: str) -> None:
    """Move everything after an event into a folder of the store, which is laid out like it."""
    archive = HistoryArchive(store)
    kept = [name for name in archive.segments if seq_of(name) <= seq]
    last = archive.batches(kept[-1]) if kept else []
    head = [batch for batch in last if batch.head.last_seq <= seq]
    if kept:
        amended = set(tables.amendments_in(last[len(head) :]))
        for name in archive.segments[len(kept) :]:
            amended.update(tables.amendments_in(archive.batches(name)))
        _undo_amendments(store, archive, kept, seq, amended)
    is_cut = len(head) < len(last)
    for table in (*(one for one in TABLES if one != "events"), GAPS, "events"):
        is_derived_again = is_cut and table not in {"events", "images", GAPS}
        first = seq_of(kept[-1]) if is_derived_again else seq + 1
        for name in reversed(store.names(table)):
            if seq_of(name) >= first:
                store.move(name, f"{folder}/{name}")
    if is_cut:
        store.write(f"{folder}/{kept[-1]}", store.read(kept[-1]))
        store.write(kept[-1], tables.to_parquet(tables.events_table(head)))


def _undo_amendments(
    store: Store, archive: HistoryArchive, segments: list[str], seq: int, trade_ids: set[int]
) -> None:
    """Derive the trades again that a lost bust or correction has rewritten."""
    amendments: tables.Amendments = {}
    for name in reversed(segments):
        if not trade_ids:
            return
        batches = [batch for batch in archive.batches(name) if batch.head.last_seq <= seq]
        amendments = {**tables.amendments_in(batches), **amendments}
        made = {trade_id for (trade_id,) in rows(batches, Trade, "trade_id")}
        if made & trade_ids:
            directory = archive.directory(seq_of(name), batches[-1].head.ts_ns)
            trades = tables.amended(tables.trades_table(batches, directory), amendments)
            for table, content in (("candles", tables.candles_table(trades)), ("trades", trades)):
                start = seq_of(name), time_of(name)
                store.write(file_name(table, *start), tables.to_parquet(content))
        if made:
            trade_ids = {trade_id for trade_id in trade_ids if trade_id < min(made)}
