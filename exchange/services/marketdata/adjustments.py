"""The public name of `adjustment_record`."""

from __future__ import annotations

from exchange.feeds.market.adjustments import adjustment_record

__all__ = ["adjustment_record"]
