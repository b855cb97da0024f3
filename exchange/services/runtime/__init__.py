"""The runtime that all services share. See docs/internals/writing-a-service.md."""

from __future__ import annotations

from exchange.client.feeds.events import Page, Position
from exchange.rpc.access.permissions import Permission, allows, require
from exchange.rpc.access.principal import Principal
from exchange.services.runtime.context import Context
from exchange.services.runtime.definition import Service
from exchange.services.runtime.shard import Shard

__all__ = [
    "Context",
    "Page",
    "Permission",
    "Position",
    "Principal",
    "Service",
    "Shard",
    "allows",
    "require",
]
