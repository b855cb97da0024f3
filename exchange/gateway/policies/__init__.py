"""Checks that depend on a request's content. Each wraps the handlers of the RPCs it concerns."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.gateway.call import Call

Handler = Callable[[Any, Call], Any]
Policy = Callable[[MethodDescriptor, Handler], Handler]
