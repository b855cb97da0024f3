"""Latency per stage, and fair access."""

from __future__ import annotations

from exchange.api.v1 import latency_service_pb2 as latency
from exchange.services.web.http.grpc_routes import expose

expose("GET", "/operations/latency", latency, "GetLatency")
expose("GET", "/operations/fairness", latency, "GetFairness")
