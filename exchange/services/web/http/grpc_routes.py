"""Serve a unary gRPC method as a REST route, in the standard protobuf JSON mapping."""

from __future__ import annotations

from types import ModuleType
from typing import Any

import msgspec
from google.protobuf import json_format
from google.protobuf.descriptor import FieldDescriptor

from exchange.api.v1.index import PER_SHARD_HOSTS
from exchange.client import new_id
from exchange.errors import invalid
from exchange.rpc.catalogue import Rpc, describe
from exchange.services.runtime import Permission
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import BODY_METHODS, ROUTES, Route
from exchange.services.web.problems import Problem, retried_with


def expose(
    method: str, path: str, module: ModuleType, rpc: str, *, service: str = "", same: str = ""
) -> None:
    """Serve method `rpc` of a generated `_pb2` module, called with the caller's rights.

    `service` names the service that implements it; "" is the node. Values pass unchanged, so a
    method with prices or quantities in integer units needs a `route` that converts them instead.
    With `same`, a sharded venue answers one page with the rows of all shards that are up; rows
    that agree in that field appear once.
    """
    services = module.DESCRIPTOR.services_by_name.values()
    (target,) = (found for each in services for found in each.methods if found.name == rpc)
    add_route(method, path, describe(target), service, same)


def add_route(method: str, path: str, rpc: Rpc, service: str, same: str) -> None:
    """Serve an RPC of the catalogue; see `expose`."""
    target, permission = rpc.method, Permission(rpc.rules.permission)
    known = {field.json_name: field for field in target.input_type.fields}
    key_field = "requestId" if "requestId" in known else ""

    async def answer(call: Call, fields: dict[str, Any]) -> object:
        client = call.client
        if service in PER_SHARD_HOSTS and (shard := fields.pop("shard", "")):
            client = call.client_on(call.shard(str(shard)))
        if method not in BODY_METHODS:
            fields = {name: _from_query(known.get(name), text) for name, text in fields.items()}
        document = _for_message(target.input_type, msgspec.to_builtins(fields))
        try:
            request: Any = json_format.ParseDict(document, rpc.request_class())
        except json_format.ParseError as error:
            raise Problem(400, "INVALID_FIELD", str(error)) from None
        if key_field and not request.request_id:
            request.request_id = new_id()
        api = await client.service(service, rpc.stub) if service else client.api(rpc.stub)
        if same and call.ctx.is_sharded:
            response = await _gathered(call, request, same)
        else:
            with retried_with(key_field, request.request_id if key_field else ""):
                response = await getattr(api, rpc.name)(request)
        document = json_format.MessageToDict(response, always_print_fields_with_no_presence=True)
        document.pop("header", None)
        return document

    choice = " On a sharded venue, `shard` names one." if service in PER_SHARD_HOSTS else ""
    names = (rpc.name, f"The gRPC method {rpc.service.name}.{rpc.name}.{choice}")
    types = (target.input_type, target.output_type)
    ROUTES.append(Route(method, path, permission, *names, *types, answer, key_field=key_field))


def _for_message(message: Any, given: dict[str, Any]) -> dict[str, Any]:
    """Refuse unknown fields by name, and take whole JSON numbers where decimals are strings."""
    known = {field.json_name: field for field in message.fields}
    document = {}
    for name, value in given.items():
        field = known.get(name) or message.fields_by_name.get(name)
        if field is None:
            raise invalid(name[:40], f"unknown field; the fields are {', '.join(known) or 'none'}")
        nested = field.message_type
        document[name] = value
        if type(value) is int and field.type == field.TYPE_STRING:
            document[name] = str(value)
        elif isinstance(value, str) and field.enum_type:
            document[name] = _enum_name(field.enum_type, value)
        elif isinstance(value, dict) and nested and not field.is_repeated:
            document[name] = _for_message(nested, value)
    return document


def _enum_name(enum: Any, text: str) -> str:
    """A value may be in any case and lack its prefix: `isolated` is MARGIN_MODE_ISOLATED."""
    full: str = enum.values[0].name.removesuffix("UNSPECIFIED") + text.upper()
    return full if full in enum.values_by_name else text


async def _gathered(call: Call, request: Any, same: str) -> Any:
    pages = []
    for shard in call.ctx.shards:
        ask, request.page_token = call.client_on(shard).call, ""
        while (page := await shard.if_up(ask(request))) is not None:
            pages.append(page)
            request.page_token = page.next_page_token
            if not request.page_token:
                break
    if not pages:
        raise call.ctx.home.outage()
    whole = pages[0]
    name = next(field.name for field in whole.DESCRIPTOR.fields if field.is_repeated)
    seen = {str(getattr(row, same)) for row in getattr(whole, name)}
    for row in (row for page in pages[1:] for row in getattr(page, name)):
        if (key := str(getattr(row, same))) not in seen:
            seen.add(key)
            getattr(whole, name).append(row)
    whole.next_page_token = ""
    return whole


def _from_query(field: FieldDescriptor | None, text: str) -> object:
    if field is not None and field.is_repeated:
        return text.split(",") if text else []
    if field is not None and field.type == field.TYPE_BOOL:
        return {"true": True, "false": False}.get(text.lower(), text)
    return text
