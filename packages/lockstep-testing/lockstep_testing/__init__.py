"""A venue that a bot's tests control. See docs/research/bot-testing.md.

It needs only the standard library. lockstep-exchange ships the same files as `_lockstep_testing`,
so that neither distribution needs the other. Imports within the package are therefore relative.
"""

from __future__ import annotations

from .launch import connect, lockstep_venue
from .program import ProgramError
from .venue import Key, Order, Venue

__all__ = ["Key", "Order", "ProgramError", "Venue", "connect", "lockstep_venue"]
