"""Write the clients' methods: asynchronous ones from `python` options, blocking ones from those."""

from __future__ import annotations

import ast
import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from functools import reduce
from typing import Any

from google.protobuf.descriptor import FieldDescriptor

from exchange.codegen.declarations import RpcDeclaration, field_at
from exchange.model import enums
from exchange.model.money import perpetual

SIGNATURE = re.compile(r"(\w+)\((.*)\)(?: -> (\w+)(\??))?")
PARAMETER = re.compile(r"(\*?)(\w+)(?:@([\w.]+))?(?::(price|qty|money))?(?:(\?)|=(.+))?")
UNITS = {
    "price": ("Number", "await self._price_units(symbol, {})"),
    "qty": ("Number", "await self._qty_units(symbol, {})"),
    "money": ("str | Decimal", "amount_text({})"),
}
ZEROS = {"str": '""', "bytes": 'b""', "bool": "False", "int": "0", "float": "0.0"}
SCALARS = {
    FieldDescriptor.TYPE_STRING: "str",
    FieldDescriptor.TYPE_BYTES: "bytes",
    FieldDescriptor.TYPE_BOOL: "bool",
    FieldDescriptor.TYPE_DOUBLE: "float",
    FieldDescriptor.TYPE_FLOAT: "float",
}
PLAIN = """\
from collections.abc import Iterable, Sequence
from decimal import Decimal
from typing import cast

{imports}
from exchange.client.api_number import number
from exchange.client.calls.reference_data import ReferenceDataCalls
from exchange.client.decimals import Number, amount_text


class PlainCalls(ReferenceDataCalls):
    \"""The methods that only fill in a request.\"""
"""
BLOCKING = """\
from exchange.client.aio import AsyncClient
from exchange.client.loop_thread import LoopDriven, blocking, streaming


class BlockingCalls(LoopDriven):
    \"""The blocking form of each method of AsyncClient.\"""

"""


def plain_calls(rpcs: Sequence[RpcDeclaration]) -> str:
    """The source of PlainCalls. Raises ValueError for a signature that does not fit its RPC."""
    imports: set[str] = set()
    methods = [_MethodGenerator(rpc, imports).source(*one) for rpc in rpcs for one in rpc.python]
    return "\n".join([PLAIN.format(imports="\n".join(sorted(imports))), *methods])


def blocking_calls(sources: Iterable[str]) -> str:
    """The source of BlockingCalls, for the public methods of the classes in `sources`."""
    wrappers = dict(pair for source in sources for pair in _wrappers(source))
    lines = [f"    {name} = {how}(AsyncClient.{name})\n" for name, how in sorted(wrappers.items())]
    return BLOCKING + "".join(lines)


def _wrappers(source: str) -> Iterator[tuple[str, str]]:
    for owner in ast.parse(source).body:
        is_mixin = isinstance(owner, ast.ClassDef) and owner.name.endswith("Calls")
        for node in getattr(owner, "body", ()) if is_mixin else ():
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name[0] != "_":
                returns = ast.unparse(node.returns) if node.returns else ""
                needs_loop = re.search(r"\b(Self|Api|AsyncIterator|SharedSession)\b", returns)
                if returns.startswith("ResumingStream"):
                    yield node.name, "streaming"
                elif isinstance(node, ast.AsyncFunctionDef) and not needs_loop:
                    yield node.name, "blocking"


def _literal(value: str | dict[str, Any]) -> str:
    if isinstance(value, str):
        return value
    return "{" + ", ".join(f'"{name}": {_literal(one)}' for name, one in value.items()) + "}"


class _MethodGenerator:
    """Generates the source of one Python client method from an RPC's `python` option."""

    def __init__(self, rpc: RpcDeclaration, imports: set[str]) -> None:
        self._method, self._imports = rpc.method, imports
        self._fields = rpc.method.input_type.fields_by_name
        self._is_paged = "page_token" in self._fields
        self._parameters, self._limit = ["self"], ""
        self._arguments: dict[str, Any] = {}

    def source(self, signature: str, comment: str) -> str:
        parts = SIGNATURE.fullmatch(signature)
        if parts is None:
            raise self._error(f"{signature!r} must look like 'name(a, *, b?) -> field'")
        for parameter in filter(None, parts[2].split(",")):
            self._add(parameter.strip())
        returns, body = self._result(parts[3], is_optional=bool(parts[4]))
        doc = textwrap.dedent(comment).strip().replace("\\", "\\\\").replace('"""', "'''")
        lines = [
            f"async def {parts[1]}(",
            *(f"    {one}," for one in self._parameters),
            f") -> {returns}:",
            textwrap.indent(f'"""{doc}' + "\n" * ("\n" in doc or doc[-1] == '"') + '"""', "    "),
            f"    request = {self._name(self._method.input_type)}(",
            *(f"        {name}={_literal(one)}," for name, one in self._arguments.items()),
            "    )",
            textwrap.indent(body, "    "),
        ]
        return textwrap.indent("\n".join(lines), "    ") + "\n"

    def _add(self, text: str) -> None:
        if text == "*":
            self._parameters.append(text)
            return
        if text == "limit?" and self._is_paged and "limit" not in self._fields:
            self._parameters.append("limit: int = 0")
            self._limit = ", limit=limit"
            return
        parts = PARAMETER.fullmatch(text)
        path = (parts[3] or parts[2]) if parts else ""
        field = field_at(self._method.input_type, path)
        if parts is None or field is None:
            raise self._error(f"{text!r} is not one of the fields {', '.join(self._fields)}")
        star, name, _, unit, optional, default = parts.groups()
        kind, value = self._type(field), name
        enum = field.enum_type.name if field.enum_type and not field.is_repeated else ""
        if module := next((one for one in (enums, perpetual) if hasattr(one, enum)), None):
            self._imports.add(f"from {module.__name__} import {enum}")
            kind, value = f"{enum} | str | int", f"number({enum}, {name})"
        if field.is_repeated and not star:
            kind = f"{'Iterable' if field.message_type else 'Sequence'}[{kind}]"
        if optional and (field.has_presence or field.enum_type or name == "request_id"):
            kind, default = f"{kind} | None", "None"
        elif optional:
            default = ZEROS.get(kind, "()")
        if unit:
            kind, value = UNITS[unit][0], UNITS[unit][1].format(name)
        self._parameters.append(f"{star}{name}: {kind}" + (f" = {default}" if default else ""))
        *parents, last = path.split(".")
        reduce(lambda into, key: into.setdefault(key, {}), parents, self._arguments)[last] = value

    def _result(self, name: str | None, *, is_optional: bool) -> tuple[str, str]:
        """The return type, and the statements that send the request."""
        response = self._name(self._method.output_type)
        call = f"await self.{'whole' if self._is_paged else 'call'}(request)"
        if name == "None":
            return name, call
        answer = f'cast("{response}", {call})'
        if name is None:
            return response, f"return {answer}"
        field = self._method.output_type.fields_by_name.get(name)
        if field is None:
            raise self._error(f"its response has no field {name!r}")
        kind = self._type(field)
        lists = [one for one in self._method.output_type.fields if one.is_repeated]
        if self._is_paged and lists[:1] == [field]:
            return f"list[{kind}]", f"return await self.rows(request{self._limit})"
        if field.is_repeated:
            return f"list[{kind}]", f"return list({answer}.{name})"
        if is_optional:
            value = f'answer.{name} if answer.HasField("{name}") else None'
            return f"{kind} | None", f"answer = {answer}\nreturn {value}"
        return kind, f"return {answer}.{name}"

    def _type(self, field: FieldDescriptor) -> str:
        named = field.message_type or field.enum_type
        return self._name(named) if named else SCALARS.get(field.type, "int")

    def _name(self, kind: Any) -> str:
        package, _, module = kind.file.name.removesuffix(".proto").rpartition("/")
        self._imports.add(f"from {package.replace('/', '.')} import {module}_pb2")
        return f"{module}_pb2{kind.full_name.removeprefix(kind.file.package)}"

    def _error(self, problem: str) -> ValueError:
        return ValueError(f"{self._method.full_name}: option python: {problem}")
