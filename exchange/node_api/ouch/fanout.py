"""Send each entry's events to the logins that they concern, in one pass over the batch."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.native.topics import CODEC
from exchange.node_api.ouch.reports import CANCEL_CODES, DAY_END, OuchReportEncoder


class Receiver(Protocol):
    """An OUCH connection that has caught up, and gets its reports live."""

    def send(self, packets: bytes, count: int) -> None:
        """Send sequenced packets."""


Login = tuple[int, Callable[[bytes], bytes], Receiver]
"""What the native pass needs: the member, `OuchReportEncoder.template`, and whom it answers for."""


class ReportFanout:
    """Sends each entry's events to the live OUCH connections that they concern.

    Event loop thread only.
    """

    def __init__(self, directory: Directory, *, native: bool) -> None:
        self._versions = directory.versions
        self._reports: dict[Receiver, OuchReportEncoder] = {}
        self._by_prefix: dict[bytes, list[Login]] = {}
        self._adopters: set[Receiver] = set()  # some of their orders lack the prefix
        self._is_native = native

    def __len__(self) -> int:
        return len(self._reports)

    def add(self, receiver: Receiver, reports: OuchReportEncoder) -> None:
        """Send a connection the events from now on."""
        self._reports[receiver] = reports
        login = reports.port.member_id, reports.template, receiver
        self._by_prefix.setdefault(reports.port.prefix.encode(), []).append(login)
        if reports.adopted.pattern:
            self._adopters.add(receiver)

    def remove(self, receiver: Receiver) -> None:
        """Forget a connection, if it was added."""
        if reports := self._reports.pop(receiver, None):
            prefix = reports.port.prefix.encode()
            if others := [one for one in self._by_prefix.pop(prefix) if one[2] is not receiver]:
                self._by_prefix[prefix] = others
            self._adopters.discard(receiver)

    def on_batch(self, batch: EventBatch) -> None:
        """Send the messages of a committed entry."""
        if not self._reports:
            return
        # The templates have the present symbols.
        is_rare = batch.head.first_seq < self._versions.changed_seq or batch.kinds & DAY_END.mask
        if not self._is_native or is_rare:
            self._send_each(batch, list(self._reports))
            return
        adopters = self._adopters
        others = list(adopters)
        for receiver, packets, count in CODEC.ouch_fanout(batch.raw, self._by_prefix, CANCEL_CODES):
            if receiver in adopters:
                continue
            if packets is None:
                others.append(receiver)
            else:
                receiver.send(packets, count)
        if others:
            self._send_each(batch, others)

    def _send_each(self, batch: EventBatch, receivers: list[Receiver]) -> None:
        members = set(batch.overview.concerned.members)
        for receiver in receivers:
            reports = self._reports[receiver]
            is_concerned = reports.port.member_id in members or reports.ends_day(batch)
            if is_concerned and (packets := reports.packets(batch)):
                receiver.send(b"".join(packets), len(packets))
                if reports.adopted.pattern:
                    self._adopters.add(receiver)
