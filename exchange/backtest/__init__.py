"""Backtests on the real engine, and paper trading. See docs/research/backtesting.md."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from exchange.backtest.bars import Bar
    from exchange.backtest.events.table import event_table, save_events
    from exchange.backtest.messages import Contract, DataError
    from exchange.backtest.readers.recording import Recording, open_recordings
    from exchange.backtest.results import Results
    from exchange.backtest.run import Backtest
    from exchange.backtest.strategy import Fill, OwnOrder, PublicTrade, Strategy
    from exchange.backtest.sweeps import sweep, sweep_frame

__all__ = [
    "Backtest",
    "Bar",
    "Contract",
    "DataError",
    "Fill",
    "OwnOrder",
    "PublicTrade",
    "Recording",
    "Results",
    "Strategy",
    "event_table",
    "open_recordings",
    "save_events",
    "sweep",
    "sweep_frame",
]

_HOMES = ("messages", "strategy", "readers.recording", "run", "events.table", "sweeps")


def __getattr__(name: str) -> Any:
    """Load NumPy and Arrow only when they are needed: a test venue starts without them."""
    for home in _HOMES if name in __all__ else ():
        if hasattr(module := import_module(f"{__name__}.{home}"), name):
            return getattr(module, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return __all__
