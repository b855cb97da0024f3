"""What busting a selection would do. The preview, the approval and the log all use this."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable

from exchange.api.v1.incident_service_pb2 import IncidentSelection
from exchange.model.store.shards import shard_number
from exchange.model.venue.findings import some_of
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import TradeRow
from exchange.services.clearing.incidents.finality import FinalityCheck, changed_units
from exchange.services.clearing.incidents.selection import select


class BustPreview:
    """What busting an incident's selected trades would do, and which cannot be busted.

    It raises ClientFault for a bad selection.

    Attributes:
        late: the ids of the trades whose trading day has ended.
        refusals: why a trade cannot be busted, by its id.
        to_bust: the other trades, newest first.
    """

    def __init__(
        self, books: ClearingBooks, selection: IncidentSelection, last_late_ids: Iterable[int]
    ) -> None:
        self._books, self._selection = books, selection
        self.trades, self.references = select(books, selection)
        last_late = {shard_number(trade_id): trade_id for trade_id in last_late_ids}
        self.late = {x.id for x in self.trades if x.id <= last_late.get(shard_number(x.id), 0)}
        self.refusals: dict[int, str] = {}
        self.to_bust: list[TradeRow] = []
        finality = FinalityCheck(books, self.trades)
        for trade in reversed(self.trades):
            if refusal := self._refusal(trade, finality):
                self.refusals[trade.id] = refusal
            else:
                self.to_bust.append(trade)
                finality.undone.add(trade.id)

    def _refusal(self, trade: TradeRow, finality: FinalityCheck) -> str:
        for incident in self._books.incidents.values():
            if trade.id in incident.pending:
                return f"incident {incident.id} is busting it"
        if trade.id in self.late:
            return finality.refusal(trade)
        return changed_units(self._books, trade)

    @property
    def id(self) -> str:
        """A digest of the trades to bust; "" if there are none."""
        terms = sorted((one.id, one.price, one.qty) for one in self.to_bust)
        return hashlib.sha256(repr(terms).encode()).hexdigest()[:16] if terms else ""

    @property
    def summary(self) -> str:
        """The selection and its totals."""
        market, selection = self._books.market, self._selection
        start, end = selection.start_time.ToJsonString(), selection.end_time.ToJsonString()
        parts = [f"Bust {len(self.to_bust):,} of {len(self.trades):,} trades from {start} to {end}"]
        if selection.member:
            parts.append(f"of {selection.member}")
        if percent := selection.min_distance_percent.strip(" %"):
            parts.append(f"{percent} % or more from the reference price")
        if self.to_bust:
            values: Counter[str] = Counter()
            for trade in self.to_bust:
                values[market.traded(trade).currency] += abs(trade.value)
            symbols = {market.instruments[one.instrument].symbol for one in self.to_bust}
            totals = [f"{text(value)} {currency}" for currency, value in values.items()]
            parts += [f"in {some_of(symbols)}", f"worth {some_of(totals)}"]
        if late := len(self.late - self.refusals.keys()):
            parts.append(f"{late:,} of them after their trading day")
        return f"{', '.join(parts)}."
