"""Keeps clients that assume units of 1e-9 from misreading or mispricing a scaled instrument."""

from __future__ import annotations

from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.feeds.refdata.directory import Directory
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import describe
from exchange.rpc.translate.named import refuse_scaled


def scale_guard(directory: Directory, method: MethodDescriptor, handler: Handler) -> Handler:
    """A policy for calls that read or set the prices of one instrument."""
    rpc = describe(method)
    if not rpc.rules.prices:
        return handler

    def guarded(request: Any, call: Call) -> Any:
        if not call.knows_price_scales:
            refuse_scaled(directory, rpc.symbol(request))
        return handler(request, call)

    return guarded
