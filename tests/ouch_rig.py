"""The tests' OUCH client, and where a node listens for it."""

from __future__ import annotations

from chaos.clients.ouch import OuchClient, cancel, decode, enter, frame, login, modify, replace
from exchange.api.v1.runtime_service_pb2 import HeartbeatRequest
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub

__all__ = ["OuchClient", "cancel", "decode", "enter", "frame", "login", "modify", "replace"]


async def ouch_endpoint(admin):
    return (await admin.api(RuntimeServiceStub).Heartbeat(HeartbeatRequest())).ouch_endpoint
