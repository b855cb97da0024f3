"""The runtime that all services share. docs/reference/services.md shows how to write one."""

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
