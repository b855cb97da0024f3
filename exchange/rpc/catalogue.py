"""What `proto/` declares about each RPC (options.proto). Modules are imported on first use."""

from __future__ import annotations

import importlib
from collections.abc import Sequence
from functools import cache
from typing import Any

from google.protobuf.descriptor import MethodDescriptor, ServiceDescriptor
from google.protobuf.message_factory import GetMessageClass

from exchange.api.v1 import options_pb2
from exchange.api.v1.index import HOST_OF, MODULE_OF, SERVICE_OF
from exchange.api.v1.options_pb2 import Rules
from exchange.model.store.namespaces import SHARED_NAMESPACES, SYMBOLS

DIRECT_KEY = "lockstep-direct"
"""The metadata of a client that finds the right server itself: no node forwards its calls."""


class Rpc:
    """The declaration of one RPC: permission, shard rule, approval and REST path.

    `host` is the service process that serves it; "" = every node.
    """

    def __init__(self, method: MethodDescriptor) -> None:
        self.method, self.name, self.service = method, method.name, method.containing_service
        self.rules: Rules = _option(method, options_pb2.rules)
        self.host: str = _option(self.service, options_pb2.host)
        self.for_operators: bool = _option(self.service, options_pb2.for_operators)
        self.request_class: Any = GetMessageClass(method.input_type)
        self.response_class: Any = GetMessageClass(method.output_type)
        own = "symbol" if "symbol" in method.input_type.fields_by_name else ""
        self._symbol_path = list(filter(None, (self.rules.symbol or own).split(".")))

    @property
    def stub(self) -> type:
        """The generated stub class of its service."""
        return stub_class(self.service.name)

    def symbol(self, request: Any) -> str:
        """The symbol that decides the shard of a request; "" if it names none."""
        return _follow(request, self._symbol_path) if self._symbol_path else ""

    def changes_shared_state(self, request: Any) -> bool:
        """Whether a request without a symbol changes what the mirror copies."""
        if self.rules.shard == Rules.SHARED_RECORD:
            return request.namespace in SHARED_NAMESPACES and request.namespace != SYMBOLS
        return self.rules.shard in {Rules.SHARED, Rules.SHARED_ADDITION}


@cache
def describe(method: MethodDescriptor) -> Rpc:
    """The RPC of a descriptor. One from outside `proto/` has empty rules."""
    return Rpc(method)


def rpc_named(name: str) -> Rpc:
    """An RPC by name, such as "SetFairness". Raises ValueError."""
    if name not in SERVICE_OF:
        raise ValueError(f"there is no RPC {name!r}; see the files in proto/")
    return describe(service_named(SERVICE_OF[name]).methods_by_name[name])


def request_for(name: str, /, **fields: Any) -> Any:
    """The request of an RPC, by its name. Raises ValueError."""
    return rpc_named(name).request_class(**fields)


def rpc_of(request: Any) -> Rpc:
    """The RPC that takes a request message. Raises ValueError."""
    return _taking(request.DESCRIPTOR)


def is_declared(request: Any) -> bool:
    """Whether a request is of this API, and not of another such as gRPC's health service."""
    return bool(request.DESCRIPTOR.file.package == Rules.DESCRIPTOR.file.package)


def all_rpcs() -> list[Rpc]:
    """Every RPC, in the order of each service's definition."""
    return [describe(method) for name in MODULE_OF for method in service_named(name).methods]


def node_services() -> list[ServiceDescriptor]:
    """The services that every node serves."""
    return [service_named(name) for name, host in HOST_OF.items() if not host]


def hosted_services() -> list[ServiceDescriptor]:
    """The services that service processes serve."""
    return [service_named(name) for name, host in HOST_OF.items() if host]


def service_named(name: str) -> ServiceDescriptor:
    """A service by name, such as "OrderService"."""
    module = importlib.import_module(f"exchange.api.v1.{MODULE_OF[name]}")
    service: ServiceDescriptor = module.DESCRIPTOR.services_by_name[name]
    return service


@cache
def stub_class(service: str) -> type:
    """The generated stub class of a service."""
    module = importlib.import_module(f"exchange.api.v1.{MODULE_OF[service]}_grpc")
    stub: type = getattr(module, f"{service}Stub")
    return stub


@cache
def _taking(message: Any) -> Rpc:
    for service in message.file.services_by_name.values():
        for method in service.methods:
            if method.input_type is message:
                return describe(method)
    raise ValueError(f"{message.name} is not the request of an RPC")


def _option(of: Any, extension: Any) -> Any:
    return of.GetOptions().Extensions[extension]


def _follow(value: Any, path: Sequence[str]) -> str:
    for index, name in enumerate(path):
        if not hasattr(value, "DESCRIPTOR"):  # a repeated field
            return next(filter(None, (_follow(row, path[index:]) for row in value)), "")
        value = getattr(value, name)
    return str(value)
