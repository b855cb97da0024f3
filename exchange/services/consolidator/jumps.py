"""Decide whether an index that is far from the engine's price is a real move."""

from __future__ import annotations

from decimal import Decimal

from exchange.services.consolidator.index import IndexCalculator, is_within
from exchange.services.consolidator.sources import text

HOLD_S = 5.0
UNIT_FACTOR = 5
"""A jump by this factor is more likely a wrong unit than a market."""


class JumpGuard:
    """Holds back an index price that jumps far from the engine's, until it proves real."""

    def __init__(self, symbol: str, index: IndexCalculator) -> None:
        self._symbol, self._index = symbol, index
        self._jump: tuple[bool, float] | None = None  # whether it is upwards, and since when

    def objection(self, mark: Decimal | None, now: float, *, can_split: bool = False) -> str:
        """Why the index must not replace the engine's price now, or "". Call it every round."""
        price, config = self._index.price, self._index.config
        jump, self._jump = self._jump, None
        if price is None or mark is None or is_within(price, mark, config.max_jump_bp):
            return ""
        far = f"the index {text(price)} is more than {config.max_jump_bp} bp from the mark {mark}"
        low, high = sorted((price, mark))
        has_majority = self._index.most_jumped_from(mark)
        hold_s, doubt = config.jump_hold_s, ""
        if hold_s is None:
            hold_s, doubt = (0, " for a split") if can_split else (HOLD_S, "")
        if not (hold_s and has_majority) or 0 < low <= high / UNIT_FACTOR:
            return (
                f"{far} and is not supplied; check the sources{doubt}, and if they are right, "
                f"run `exctl marks set {self._symbol} --from-sources`"
            )
        since = jump[1] if jump and jump[0] == (price > mark) else now
        if now - since >= hold_s:
            return ""
        self._jump = price > mark, since
        return f"{far}; it is supplied once most sources have held it for {hold_s:g} s"
