"""The market as the user of a backtest has it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from exchange.engine.build import AUTO
from exchange.sim import Market
from exchange.sim.log import EngineDriver


class SharedMarket(Market):
    """A backtest's `sim.Market`, as its user gets it: any use first enters deferred orders.

    Native replay defers recorded orders that nothing can meet yet.

    Limits, other members' orders and queries could meet any of them. So each use of this market,
    except for fees and deposits, first calls `on_use`, which ends the deferral.
    """

    _context = None  # no native shortcuts, which would not read `_log`

    def __init__(self, market: Market, log: EngineDriver, on_use: Callable[[], None]) -> None:
        self._shared, self._on_use = log, on_use
        vars(self).update(set_fees=market.set_fees, deposit=market.deposit)

    @property
    def _log(self) -> EngineDriver:  # type: ignore[override]
        self._on_use()
        return self._shared

    @classmethod
    def restore(cls, snapshot: bytes, engine: str = AUTO, *, record: bool = False) -> Any:
        """A copy is an ordinary market."""
        return Market.restore(snapshot, engine, record=record)

    def __reduce__(self) -> tuple[Any, ...]:
        return Market.restore, (self.snapshot(),)
