"""The test clock of TLS links."""

from __future__ import annotations

from tests.clock import link_clock

__all__ = ["link_clock"]
