"""Insider trading. Lists often arrive after the trades, so this detector reads history."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from exchange.model.batch import EventBatch
from exchange.model.enums import Side
from exchange.model.event import Trade
from exchange.model.event_columns import rows
from exchange.model.price_scale import PriceScale
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment
from exchange.services.surveillance.detection.state import EVIDENCE_MAX, Act, Alert, Finding, traded
from exchange.services.surveillance.thresholds import Thresholds

_FIELDS = ("instrument_id", "seq", "ts_ns", "trade_id", "price", "qty")
_SIDES = ("buy.account_id", "sell.account_id", "buy.order_id", "sell.order_id")


class Inquiry(msgspec.Struct, frozen=True):
    """An announcement, the side that gains from it, and when each account was an insider."""

    instrument_id: int
    qty_decimals: int
    ts_ns: int
    side: int
    headline: str
    insiders: dict[int, list[tuple[int, int]]]
    limits: Thresholds

    @property
    def start_ns(self) -> int:
        """The start of the examined period and, before it, an equally long baseline."""
        return self.ts_ns - 2 * int(self.limits.insider_days * 86_400 * NS_PER_S)

    def alerts(self, pages: Iterable[Sequence[EventBatch]]) -> list[Alert]:
        """One for each insider who traded mostly towards the news, and more than usual."""
        usual, net, gross = Counter[int](), Counter[int](), Counter[int]()
        evidence: dict[int, deque[Act]] = defaultdict(lambda: deque(maxlen=EVIDENCE_MAX))
        for fill in self._fills(pages):
            account, signed = fill.account, fill.qty if fill.side == self.side else -fill.qty
            if fill.ts_ns < (self.start_ns + self.ts_ns) // 2:
                usual[account] += signed
            elif any(start <= fill.ts_ns < end for start, end in self.insiders[account]):
                net[account] += signed
                gross[account] += fill.qty
                evidence[account].append(fill)
        alerts, text = [], PriceScale(self.qty_decimals).text
        for account, qty in net.items():
            least = self.limits.insider_ratio * usual[account]
            if 2 * qty >= gross[account] and qty >= least:
                explanation = (
                    f"An insider or related account {traded(self.side)} a net {text(qty)} before "
                    f'"{self.headline}" at {show_moment(self.ts_ns)}, against '
                    f"{text(usual[account])} in the preceding period."
                )
                finding = Finding(
                    "insider_trading", qty / max(least, 1), explanation, [*evidence[account]]
                )
                alerts.append(Alert.of(finding, self.instrument_id))
        return alerts

    def _fills(self, pages: Iterable[Sequence[EventBatch]]) -> Iterator[Act]:
        period = range(self.start_ns, self.ts_ns)
        for page in pages:
            for instrument, seq, ts_ns, trade_id, price, qty, *ids in rows(
                page, Trade, *_FIELDS, *_SIDES
            ):
                if instrument == self.instrument_id and ts_ns in period:
                    for side, account, order in zip(Side, ids[:2], ids[2:], strict=True):
                        if account in self.insiders:
                            yield Act(
                                "fill", seq, ts_ns, account, order, side, price, qty, trade_id
                            )
