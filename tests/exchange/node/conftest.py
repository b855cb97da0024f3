"""The test clocks."""

from __future__ import annotations

from tests.clock import link_clock, loop_clock

__all__ = ["link_clock", "loop_clock"]
