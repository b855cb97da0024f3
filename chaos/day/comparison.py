"""Compare what a source says about the day's trades with the log, trade for trade. No I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from decimal import Decimal
from typing import NamedTuple

TRADE, BUST, CORRECTION = "trade", "bust", "correction"
BUY, SELL = "buy", "sell"
SHOWN = 5
"""Differences that are spelled out for one source."""


class TradeSide(NamedTuple):
    """One side of a trade, bust or correction. A public source names no side or member."""

    kind: str
    symbol: str
    trade_id: int
    qty: Decimal
    price: Decimal
    side: str = ""
    member: str = ""

    def __str__(self) -> str:
        party = f"{self.member} {self.side} " if self.member else ""
        kind = "" if self.kind == TRADE else f"unmatched {self.kind} of "
        return f"{kind}{party}{self.qty} at {self.price.normalize():f}"


class TradeSource(NamedTuple):
    """The trades that one interface reported in the simulated trading day, oldest first.

    Attributes:
        members: whose sides it must hold; none for a public source, which has one row per trade.
    """

    name: str
    rows: Sequence[TradeSide]
    members: Sequence[str] = ()


def standing(rows: Iterable[TradeSide]) -> list[TradeSide]:
    """The trades after busts and corrections. Duplicates and amendments of nothing stay visible."""
    found: defaultdict[tuple[str, int, str], list[TradeSide]] = defaultdict(list)
    for row in rows:
        same = found[row.symbol, row.trade_id, row.side]
        if row.kind == TRADE or len(same) != 1 or same[0].kind != TRADE:
            same.append(row)
        elif row.kind == CORRECTION and row != same[0]._replace(kind=CORRECTION):
            same[0] = row._replace(kind=TRADE)
        elif row.kind == BUST:
            same.clear()
        else:
            same.append(row)
    return [row for same in found.values() for row in same]


def differences(log: Sequence[TradeSide], source: TradeSource) -> list[str]:
    """One line for each trade on which the source differs from the log, which has both sides."""
    if source.members:
        due = [row for row in log if row.member in source.members]
    else:
        due = [row._replace(side="", member="") for row in log if row.side == BUY]
    expected, found = _by_trade(due), _by_trade(source.rows)
    lines = []
    for key in sorted(expected.keys() | found.keys()):
        want, have = expected.get(key, Counter()), found.get(key, Counter())
        if want == have:
            continue
        if not have - want:
            verdict = "is missing"
        elif not want:
            verdict = "is not in the log"
        else:
            verdict = "is doubled" if have.keys() == want.keys() else "is altered"
        lines.append(
            f"{source.name}: {key[0]} trade {key[1]} {verdict}: "
            f"it has {_text(have)}, the log has {_text(want)}"
        )
    more = len(lines) - SHOWN
    return lines[:SHOWN] + [f"{source.name}: {more} more trades differ"] * (more > 0)


def _by_trade(rows: Iterable[TradeSide]) -> dict[tuple[str, int], Counter[TradeSide]]:
    found: defaultdict[tuple[str, int], Counter[TradeSide]] = defaultdict(Counter)
    for row in standing(rows):
        found[row.symbol, row.trade_id][row] += 1
    return found


def _text(rows: Counter[TradeSide]) -> str:
    return " and ".join(map(str, rows.elements())) or "nothing"
