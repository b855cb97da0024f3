"""Build /openapi.json from the declared routes."""

from __future__ import annotations

import functools
from typing import Any

import msgspec
from aiohttp import web
from google.protobuf.descriptor import Descriptor, FieldDescriptor

from exchange import __version__
from exchange.services.runtime import Permission
from exchange.services.web.http.responses import json_response
from exchange.services.web.http.routing import BODY_METHODS, PREFIX, ROUTES, Route

Schema = dict[str, Any]
REFERENCE = "#/components/schemas/{name}"
TEXT: Schema = {"type": "string"}
PROBLEM: Schema = {
    "type": "object",
    "description": "RFC 9457. Code OUTCOME_UNKNOWN is no rejection: retry with the same id.",
    "required": ["type", "title", "status", "code", "detail"],
    "properties": dict.fromkeys(
        ("type", "title", "code", "detail", "field", "clientOrderId", "requestId"), TEXT
    )
    | {"status": {"type": "integer"}},
}
PROTOBUF_TYPES = {
    FieldDescriptor.CPPTYPE_BOOL: "boolean",
    FieldDescriptor.CPPTYPE_INT32: "integer",
    FieldDescriptor.CPPTYPE_UINT32: "integer",
    FieldDescriptor.CPPTYPE_FLOAT: "number",
    FieldDescriptor.CPPTYPE_DOUBLE: "number",
}


def install(app: web.Application) -> None:
    """Add the route of the document."""

    async def handle(_: web.Request) -> web.StreamResponse:
        return json_response(document())

    app.router.add_get("/openapi.json", handle)


@functools.cache
def document() -> Schema:
    """The OpenAPI 3.1 document."""
    kinds = list(dict.fromkeys(kind for each in ROUTES for kind in (each.takes, each.gives)))
    types = [
        kind for kind in kinds if not isinstance(kind, Descriptor) and kind is not web.Response
    ]
    references, components = msgspec.json.schema_components(types, ref_template=REFERENCE)
    _simplify_tuples(components)
    schemas = dict(zip(types, references, strict=True))
    schemas |= {kind: _message(kind, components) for kind in kinds if isinstance(kind, Descriptor)}
    paths: dict[str, Schema] = {}
    for each in ROUTES:
        takes = components[schemas[each.takes]["$ref"].rpartition("/")[2]]
        operation = _operation(each, takes, schemas.get(each.gives))
        if each.accepted:
            content = {"application/json": {"schema": _message(each.accepted, components)}}
            operation["responses"]["202"] = {"description": "Accepted", "content": content}
        paths.setdefault(PREFIX + each.path, {})[each.method.lower()] = operation
    bearer = {"type": "http", "scheme": "bearer", "bearerFormat": "KEY:SECRET"}
    return {
        "openapi": "3.1.0",
        "info": {"title": "Lockstep", "version": __version__},
        "paths": paths,
        "components": {
            "schemas": components | {"Problem": PROBLEM},
            "securitySchemes": {"apiKey": bearer},
        },
    }


def _simplify_tuples(node: object) -> None:
    """Describe tuples of one type as plain arrays; OpenAPI tools handle prefixItems poorly."""
    if isinstance(node, dict):
        items = node.get("prefixItems")
        if items and items.count(items[0]) == len(items):
            node["items"] = node.pop("prefixItems")[0]
        for child in node.values():
            _simplify_tuples(child)


def _operation(route: Route, takes: Schema, gives: Schema | None) -> Schema:
    parameters, body = [], {}
    required = takes.get("required", [])
    for name, schema in takes["properties"].items():
        parameter = {"name": name, "schema": schema.get("anyOf", [schema])[0]}  # a URL has no null
        if f"{{{name}}}" in route.path:
            parameters.append(parameter | {"in": "path", "required": True})
        elif route.method in BODY_METHODS:
            body[name] = schema
        else:
            parameters.append(
                parameter | {"in": "query", "required": name in required, "explode": False}
            )
    if route.key_field:
        meaning = f"Used if {route.key_field} is absent"
        parameters.append(
            {"name": "Idempotency-Key", "in": "header", "schema": TEXT, "description": meaning}
        )
    success = {"application/json": {"schema": gives}} if gives else {"*/*": {}}
    problem = {"application/problem+json": {"schema": {"$ref": REFERENCE.format(name="Problem")}}}
    summary, _, description = route.description.partition("\n\n")
    operation: Schema = {
        "operationId": route.name,
        "tags": [route.path.split("/")[1]],
        "summary": summary,
        "description": description,
        "security": [] if route.permission is Permission.PUBLIC else [{"apiKey": []}],
        "x-permission": route.permission.name,
        "parameters": parameters,
        "responses": {
            str(route.status): {"description": "Success", "content": success},
            "4XX": {"description": "Refused; nothing changed", "content": problem},
            "503": {"description": "Unavailable, or the outcome is unknown", "content": problem},
        },
    }
    if body:
        schema = takes | {
            "properties": body,
            "required": [name for name in required if name in body],
        }
        if example := getattr(route.takes, "EXAMPLE", None):
            schema["examples"] = [example]
        operation["requestBody"] = {
            "required": bool(schema["required"]),
            "content": {"application/json": {"schema": schema}},
        }
    return operation


def _message(message: Any, components: Schema) -> Schema:
    name = message.full_name
    if name.startswith("google.protobuf."):  # Timestamp, Duration and FieldMask
        return TEXT
    if name not in components:
        schema = components[name] = {"type": "object"}
        fields = (field for field in message.fields if field.name != "header")
        components[name] = schema | {
            "properties": {field.json_name: _field(field, components) for field in fields}
        }
    return {"$ref": REFERENCE.format(name=name)}


def _field(field: Any, components: Schema) -> Schema:
    if field.message_type and field.message_type.GetOptions().map_entry:
        values = _field(field.message_type.fields_by_name["value"], components)
        return {"type": "object", "additionalProperties": values}
    if field.message_type:
        schema = _message(field.message_type, components)
    elif field.enum_type:
        schema = TEXT | {"enum": [value.name for value in field.enum_type.values]}
    else:
        schema = {"type": PROTOBUF_TYPES.get(field.cpp_type, "string")}
    return {"type": "array", "items": schema} if field.is_repeated else schema
