"""The test venue: an exchange that a trading bot's tests control.

See docs/research/bot-testing.md.
"""

from __future__ import annotations

from exchange.testing.venue import Key, Order, Venue, lockstep_venue

__all__ = ["Key", "Order", "Venue", "lockstep_venue"]
