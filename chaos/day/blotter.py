"""What has been reported to a client, and how it discards what a fork took back. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import NamedTuple

from chaos.day.comparison import TradeSide
from exchange.model.store.shards import shard_number

DAY_NS = 86_400 * 10**9


class Fork(NamedTuple):
    """A fork of the log, as a client reads it from its list of lost activity."""

    last_order_id: int
    last_trade_id: int
    first_id: int
    time_ns: int = 0

    def precedes(self, since_midnight_ns: int) -> bool:
        """Whether a time of day, as OUCH and ITCH give it, is in the 12 hours after the fork."""
        return 0 < (since_midnight_ns - self.time_ns) % DAY_NS < DAY_NS // 2


class Blotter:
    """One client's own record of its orders and fills in the simulated trading day.

    Attributes:
        orders: the order id of each acknowledged order, by client order id.
        voided_fills, voided_orders: what was discarded.
    """

    def __init__(self) -> None:
        self.orders: dict[str, int] = {}
        self.voided_fills: list[TradeSide] = []
        self.voided_orders: set[int] = set()
        self._fills: list[tuple[TradeSide, int]] = []
        self._ended: set[tuple[TradeSide, int]] = set()

    @property
    def fills(self) -> list[TradeSide]:
        """As reported, with busts and corrections."""
        return [row for row, _ in self._fills]

    @property
    def fill_count(self) -> int:
        """How many `fills` there are."""
        return len(self._fills)

    def add(self, row: TradeSide, mark: int) -> None:
        """Note a fill with its sequence number or time, whichever the protocol has."""
        self._fills.append((row, mark))

    def void_fills(self, is_void: Callable[[TradeSide, int], bool]) -> None:
        """Discard fills, busts and corrections by their row and mark."""
        self.voided_fills += [row for row, mark in self._fills if is_void(row, mark)]
        self._fills = [one for one in self._fills if not is_void(*one)]

    def end_session(self, shard: int) -> None:
        """A fork has ended the OUCH or ITCH session with a shard, without saying where."""
        self._ended.update(one for one in self._fills if shard_number(one[0].trade_id) == shard)

    def void_by_time(self, forks: Sequence[Fork]) -> None:
        """Discard what ended sessions told of events after their shard's newest fork."""
        newest = {
            shard_number(fork.first_id): fork for fork in sorted(forks, key=attrgetter("first_id"))
        }
        ended, self._ended = self._ended, set()
        self.void_fills(
            lambda row, time_ns: (
                (row, time_ns) in ended and newest[shard_number(row.trade_id)].precedes(time_ns)
            )
        )

    def void_orders(self, fork: Fork) -> None:
        """Discard the orders that a fork says do not exist."""
        for name, order_id in list(self.orders.items()):
            if fork.last_order_id < order_id < fork.first_id:
                self.voided_orders.add(self.orders.pop(name))
