"""The `[tracing]` section of nodes and service processes."""

from __future__ import annotations

import importlib.util
from typing import Annotated
from urllib.parse import urlsplit

import msgspec

from exchange.config.address import is_loopback
from exchange.errors import OperatorFault
from exchange.files.extras import install_hint

_NEEDS = ("opentelemetry.sdk", "opentelemetry.exporter.otlp.proto.grpc")


class TracingConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """OpenTelemetry traces of orders. They need the `tracing` extra.

    Attributes:
        endpoint: of an OTLP/gRPC collector, such as http://127.0.0.1:4317; "" = off. Beyond
            loopback it must be https.
        sample: the share of orders that is traced. Use the same in all processes.
    """

    endpoint: str = ""
    sample: Annotated[float, msgspec.Meta(ge=0, le=1)] = 0.001


def check_tracing(config: TracingConfig) -> None:
    """Refuse an unprotected endpoint, or one without the packages. Raises OperatorFault."""
    if not config.endpoint:
        return
    try:
        url = urlsplit(config.endpoint)
        is_protected = url.scheme == "https" or (
            url.scheme == "http" and is_loopback(url.hostname or "")
        )
        is_valid = is_protected and url.hostname and url.port and url.path in {"", "/"}
    except ValueError:
        is_valid = False
    if not is_valid:
        raise OperatorFault(
            f"tracing.endpoint = {config.endpoint!r} must be https://HOST:PORT of an OTLP/gRPC "
            "collector, or http://HOST:PORT on loopback"
        )
    try:
        is_installed = all(map(importlib.util.find_spec, _NEEDS))
    except ModuleNotFoundError:
        is_installed = False
    if not is_installed:
        raise OperatorFault(f"tracing.endpoint needs: {install_hint('tracing')}")
