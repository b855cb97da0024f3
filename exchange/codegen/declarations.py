"""Read the RPCs of a compiled descriptor set, and check their options."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.descriptor import Descriptor, FieldDescriptor, MethodDescriptor

from exchange.rpc.access.permissions import Permission

OF_SERVICES = frozenset({"SPANNING", "PER_SHARD", "PER_SHARD_MERGED"})
APPROVAL_CASES = ("", "secret", "file", "user", "policy", "always", "private", "far_price")
GO_PACKAGE = "lockstep/exchange/api/v1;apiv1"
REST = re.compile(r"(GET|POST|PUT|PATCH|DELETE) /\S+")
SERVICE_PATH, METHOD_PATH, OPTIONS_PATH = 6, 2, 4
"""Field numbers of descriptor.proto, by which comments are located."""


class RpcDeclaration(NamedTuple):
    """An RPC with its options, as the code generator reads it from the proto files.

    `python` holds a signature and a docstring for each method.
    """

    method: MethodDescriptor
    rules: Any
    shard: str
    host: str
    python: list[tuple[str, str]]


def read_declarations(descriptor_set: bytes) -> list[RpcDeclaration]:
    """Every RPC. The options are read with the set's own definition, not with generated code."""
    files = descriptor_pb2.FileDescriptorSet.FromString(descriptor_set).file
    pool: Any = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
    classes = message_factory.GetMessageClassesForFiles([file.name for file in files], pool)

    def option(of: Any, name: str) -> Any:
        raw = of.GetOptions()
        options: Any = classes[raw.DESCRIPTOR.full_name].FromString(raw.SerializeToString())
        return options.Extensions[pool.FindExtensionByName(f"exchange.api.v1.{name}")]

    python = pool.FindExtensionByName("exchange.api.v1.python").number
    shards = pool.FindEnumTypeByName("exchange.api.v1.Rules.Shard").values_by_number
    found = []
    for file in files:
        comments = {tuple(at.path): at.leading_comments for at in file.source_code_info.location}
        for service in pool.FindFileByName(file.name).services_by_name.values():
            for method in service.methods:
                path = (SERVICE_PATH, service.index, METHOD_PATH, method.index)
                methods = [
                    (text, comments.get((*path, OPTIONS_PATH, python, index)) or comments[path])
                    for index, text in enumerate(option(method, "python"))
                ]
                rules, host = option(method, "rules"), option(service, "host")
                found.append(RpcDeclaration(method, rules, shards[rules.shard].name, host, methods))
    return found


def file_problems(descriptor_set: bytes) -> Iterator[str]:
    """Our files that lack the common `go_package`, without which protoc generates no Go."""
    for file in descriptor_pb2.FileDescriptorSet.FromString(descriptor_set).file:
        if file.name.startswith("exchange/") and file.options.go_package != GO_PACKAGE:
            yield f'{file.name}: it needs the line option go_package = "{GO_PACKAGE}";'


def problems(rpc: RpcDeclaration) -> Iterator[str]:
    """What is missing or contradictory in the options of an RPC."""
    method, rules = rpc.method, rpc.rules
    fields = method.input_type.fields_by_name
    if rules.permission not in list(Permission):
        yield f"permission {rules.permission!r} must be one of {', '.join(Permission)}"
    if not rules.shard:
        yield "it has no shard rule; choose one of Rules.Shard in options.proto"
    elif (rpc.shard in OF_SERVICES) != bool(rpc.host):
        yield f"a service with a host, and only such, takes {', '.join(sorted(OF_SERVICES))}"
    has_symbol = field_at(method.input_type, rules.symbol or "symbol") is not None
    if not has_symbol and (rules.symbol or rules.prices or rules.refused_in_transit):
        yield f"its request has no field {rules.symbol or 'symbol'}; give the path as `symbol`"
    needs = {
        "BY_SYMBOL": ("a symbol", has_symbol),
        "BY_ID": ("trade_id or order_id", "trade_id" in fields or "order_id" in fields),
        "MERGED": ("page_token", "page_token" in fields),
        "SHARED_RECORD": ("namespace", "namespace" in fields),
    }
    what, has_it = needs.get(rpc.shard, ("", True))
    if not (has_it or rules.router or method.server_streaming):
        yield f"{rpc.shard} needs {what} in the request, or a router"
    if rules.approval and "request_id" not in fields:
        yield "a request that can wait for approval needs a request_id"
    if rules.approval_case not in APPROVAL_CASES:
        yield f"approval_case {rules.approval_case!r} must be one of {APPROVAL_CASES}"
    if rules.approval_case == "private" and not rpc.host:
        yield "a request with personal data belongs to a service, not to the node"
    if rules.rest and not REST.fullmatch(rules.rest):
        yield f"rest {rules.rest!r} must be a method and a path, such as 'GET /users'"
    if method.server_streaming and (rules.rest or rpc.python):
        yield "a stream has neither a REST route nor a generated method"
    if rpc.host and (rules.prices or rules.guard or rules.kyc):
        yield "only nodes enforce prices, guard and kyc"


def field_at(message: Descriptor | None, path: str) -> FieldDescriptor | None:
    """The field at a dotted path, if there is one."""
    field = None
    for name in path.split("."):
        field = message.fields_by_name.get(name) if message else None
        message = field.message_type if field else None
    return field
