"""Make and send the ExecutionReports of a FIX session's parent orders, and recover them.

After a recovery, the session knows its parents by their first and newest ClOrdIDs. It no longer
knows one that has ended and whose reports the client has had.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import partial
from typing import Any

from msgspec.structs import replace

from exchange.api.v1.algo_service_pb2 import ParentOrder
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import PRICE_DECIMALS
from exchange.protocols.fix.codec import Field
from exchange.services.fix.application.execution_reports import checkpoint_writer, recovery_news
from exchange.services.fix.application.execution_reports.recovery import SessionRecovery
from exchange.services.fix.application.execution_reports.rejects import new_report_id
from exchange.services.fix.application.parent_checkpoints import (
    END_STATUSES,
    ENDED_KEPT,
    ParentNote,
    ParentReport,
)
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.store import SessionNotes

_STATUSES = {"": "A", "paused": "9", "canceling": "6", **END_STATUSES}


class ReportDraft:
    """A parent's reports that are yet to be sent, and its note as of the last of them."""

    def __init__(self, peer: FixPeer, note: ParentNote) -> None:
        self._peer = peer
        self.note = note
        self.reports: list[ParentReport] = []

    def add(self, exec_type: str, parent: ParentOrder, *extra: Field) -> None:
        """Add a report of a parent's state."""
        peer = self._peer
        note = self.note = replace(self.note, last=parent.SerializeToString())
        left = Decimal(parent.qty) - Decimal(parent.filled_qty)
        pairs = (
            *((37, parent.parent_id), (11, note.names[-1]), (17, new_report_id())),
            *((150, exec_type), (39, status(parent)), (1, parent.account), (55, parent.symbol)),
            *((54, note.side), (38, parent.qty), (44, parent.limit), (14, parent.filled_qty)),
            *((151, 0 if note.has_ended else f"{left:f}"), (6, parent.avg_price or 0)),
            *((60, peer.timestamp()), (58, parent.note), *extra),
        )
        texts = [(tag, str(value)) for tag, value in pairs if value not in {None, ""}]
        self.reports.append(ParentReport(peer.journal.position(peer.ctx.home.number), texts))

    def add_start(self, parent: ParentOrder) -> None:
        """Acknowledge a parent, and report what has happened to it since."""
        self.note = replace(self.note, names=[parent.parent_id, self.note.names[1]], request=b"")
        unfilled = changed(parent, filled_qty="0", filled_value="0", avg_price="")
        self.add("0", changed(unfilled, state="working", note=""))
        self.add_changes(parent)

    def add_answer(self, exec_type: str, parent: ParentOrder, cl_ord_id: str) -> None:
        """Answer a cancel or replace, after the fills that came before it."""
        self._add_fills(parent)
        names = self.note.names
        self.note = replace(self.note, names=[*names, cl_ord_id])
        self.add(exec_type, parent, (41, names[-1]))

    def add_changes(self, parent: ParentOrder) -> None:
        """Report the fills and the change of state or terms since the last report."""
        self._add_fills(parent)
        last = self.note.parent
        if (status(last), last.qty, last.limit) != (status(parent), parent.qty, parent.limit):
            exec_type = status(parent) if status(parent) in "469C" else "D"
            self.add(exec_type, parent, (378, 8 if exec_type == "D" else None))
        self.note = replace(self.note, last=parent.SerializeToString())

    def _add_fills(self, parent: ParentOrder) -> None:
        """One report for everything that was filled since the last."""
        last = self.note.parent
        if (qty := Decimal(parent.filled_qty) - Decimal(last.filled_qty)) > 0:
            listed = self._peer.ctx.directory.instrument_by_symbol(parent.symbol)
            decimals = listed.price_decimals if listed else PRICE_DECIMALS
            price = round((_value(parent) - _value(last)) / Fraction(qty) * 10**decimals)
            filled = changed(parent, state=last.state, note="")
            self.add("F", filled, (32, f"{qty:f}"), (31, decimal_text(price, decimals)))


class ParentReporter:
    """Keeps a FIX session's notes of its parent orders, and sends their reports through the log.

    Attributes:
        notes: a ParentNote for each parent, under a number from 1.
        records: their copies in the log.
    """

    def __init__(self, peer: FixPeer, recovery: SessionRecovery, notes: SessionNotes) -> None:
        self._peer = peer
        self._recovery = recovery
        self.notes = notes
        self.records = recovery.checkpoints.parents
        self._has_ended = asyncio.Event()

    def new_key(self) -> int:
        """The number for a further note."""
        return max(self.notes, default=0) + 1

    async def publish(self, key: int, draft: ReportDraft) -> bool:
        """Send reports once the log has them. Returns False and sends none if it has not."""
        note = draft.note
        if draft.reports:
            note = note.with_reports(draft.reports, self._confirmed_seq())
            if not await self.records.write(note):
                return False
            await self._peer.stop_if_over()
        self.notes.put(key, note)
        self._send(note, draft.reports)
        if note.has_ended:
            self._has_ended.set()
        return True

    def send_status(self, key: int, *extra: Field) -> None:
        """Answer a status request with what was last reported."""
        draft = ReportDraft(self._peer, self.notes[key])
        draft.add("I", draft.note.parent, *extra)
        self._send(draft.note, draft.reports)

    def recover(self) -> None:
        """Replace the notes by those in the log, and repeat their reports.

        This must not await, so that its changes reach the commit of the session's recovery.
        """
        peer = self._peer
        trace = self._recovery.checkpoints.trace(peer.ctx.home)
        confirmed_seq = (trace and trace.start_seq) or 1
        keys = {self.records.key_of(note): key for key, note in self.notes.items()}
        unconfirmed_ends = 0
        for record_key, version in self.records.versions().items():
            key = keys.pop(record_key, 0)
            note = self.records.read(record_key)
            if note is None:
                recovery_news.parent_unknown(peer)
            elif peer.login.principal.account in {"", note.parent.account}:
                if note.dropped_seq >= confirmed_seq:
                    recovery_news.parent_incomplete(peer, note.names[0], note.parent.filled_qty)
                unconfirmed_ends += note.has_ended and version > confirmed_seq
                self._adopt(key or self.new_key(), note)
        if unconfirmed_ends >= ENDED_KEPT:
            recovery_news.parents_dropped(peer, unconfirmed_ends)
        for key in keys.values():
            if self.notes[key].reports and not self.notes[key].has_ended:
                self.notes.put(key, None)  # It has ended, and its record is gone.

    def _adopt(self, key: int, note: ParentNote) -> None:
        peer = self._peer
        if key in self.notes:
            note = replace(note, kept=self.notes[key].kept)
        self.notes.put(key, note)
        peer.mark_repeats(partial(self._recovery.announce, peer.ctx.home))
        self._send(note, note.reports)
        peer.mark_repeats(None)

    async def keep_pruning(self) -> None:
        """Delete the records that are no longer needed, until cancelled."""
        await self._recovery.check(self._peer.ctx.home)
        while True:
            self._has_ended.clear()
            for key, version in self._obsolete_records():
                await self.records.delete(key, version)
            with suppress(TimeoutError):
                async with asyncio.timeout(checkpoint_writer.PERIOD_S):
                    await self._has_ended.wait()

    def _obsolete_records(self) -> list[tuple[str, int]]:
        confirmed_seq = self._confirmed_seq()
        versions = self.records.versions()
        if len(versions) <= ENDED_KEPT and all(x > confirmed_seq for x in versions.values()):
            return []
        notes = {self.records.key_of(note): note for note in self.notes.values()}
        sees_all_accounts = not self._peer.login.principal.account
        ended = [key for key in versions if key in notes and notes[key].has_ended]
        unnoted = [key for key in versions if key not in notes and sees_all_accounts]
        passed = [key for key in ended + unnoted if versions[key] <= confirmed_seq]
        return [(key, versions[key]) for key in dict.fromkeys(passed + ended[:-ENDED_KEPT])]

    def _confirmed_seq(self) -> int:
        checkpoint = self._recovery.checkpoints.own(self._peer.ctx.home)
        return checkpoint.seq if checkpoint else 0

    def _send(self, note: ParentNote, reports: list[ParentReport]) -> None:
        echoed = [(tag, note.kept.get(tag)) for tag in self._peer.config.echo_tags]
        for report in reports:
            self._peer.reply(note.kept, "8", *report.fields, *echoed)


def changed(parent: ParentOrder, **changes: Any) -> ParentOrder:
    """A copy of a parent with some other values."""
    return ParentOrder(**{field.name: value for field, value in parent.ListFields()} | changes)


def status(parent: ParentOrder) -> str:
    """OrdStatus (39)."""
    if parent.state and parent.filled_qty == parent.qty:
        return "2"
    return _STATUSES.get(parent.state, "0" if parent.filled_qty == "0" else "1")


def _value(parent: ParentOrder) -> Fraction:
    """The value of a parent's fills. A note or an answer of 0.2.0 has only the rounded average."""
    if parent.filled_value:
        return Fraction(parent.filled_value)
    return Fraction(parent.avg_price or 0) * Fraction(parent.filled_qty)
