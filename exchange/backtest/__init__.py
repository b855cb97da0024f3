"""Backtests on the real engine, and paper trading. See docs/research/backtesting.md."""

from __future__ import annotations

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
