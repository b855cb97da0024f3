"""Eight-byte fingerprints of reported trades, to check order, busts and corrections (I9)."""

from __future__ import annotations

from array import array

from exchange.errors import InvariantViolation

KEPT = 1 << 16
"""Fingerprints of at least this many newest trades are kept; older busts go unchecked."""


class TradeFingerprints:
    """Fingerprints of published trades by trade id, to verify later busts and corrections.

    They are those of `trade_fingerprint`. Ids count up by one.
    """

    def __init__(self, first_id: int = 0) -> None:
        self._prints = array("Q")
        self._first_id = first_id  # 0 = nothing is known yet: the first trade says where they begin

    @property
    def next_id(self) -> int:
        """Id of the next trade; 0 = unknown."""
        return self._first_id + len(self._prints)

    def add(self, first_id: int, prints: bytes) -> None:
        """Take in trades that follow each other, eight bytes each.

        Raises InvariantViolation if the first is not the next one.
        """
        if not self._first_id:
            self._first_id = first_id
        elif first_id != self.next_id:
            raise InvariantViolation(
                "ledger_trade_told_once", trade_id=first_id, next_trade_id=self.next_id
            )
        self._prints.frombytes(prints)
        if len(self._prints) > 2 * KEPT:
            self._first_id = self.next_id - KEPT
            del self._prints[:-KEPT]

    def end_day(self) -> None:
        """Forget the fingerprints of all trades so far."""
        self._first_id = self.next_id
        del self._prints[:]

    def knows(self, trade_id: int) -> bool:
        """Whether the fingerprint of a trade is kept."""
        return self._first_id <= trade_id < self.next_id

    def revise(self, trade_id: int, former: int, now: int) -> bool:
        """Put another fingerprint in the place of a known trade's; False if `former` is not it."""
        place = trade_id - self._first_id
        if self._prints[place] != former:
            return False
        self._prints[place] = now
        return True
