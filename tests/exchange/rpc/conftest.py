"""The RPC layer is tested behind a node's API."""

from __future__ import annotations

from tests.exchange.node_api.conftest import loop_clock, venue

__all__ = ["loop_clock", "venue"]
