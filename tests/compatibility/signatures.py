"""Record the signatures, members and fields of every public definition, and compare with them.

Record with the release's packages: `signatures.py FOLDER`, where FOLDER has `modules.json.gz`.
The comparison looks up released names as a program would, so an alias counts as the name itself.
"""

from __future__ import annotations

import dataclasses
import dis
import enum
import gzip
import inspect
import json
import sys
from functools import cached_property, partialmethod
from importlib import import_module
from inspect import Parameter
from pathlib import Path
from types import MemberDescriptorType

PACKAGES = "_lockstep_testing chaos cli exchange lockstep_testing replication storage"
SPECIAL_METHODS = """
__aenter__ __aexit__ __aiter__ __anext__ __await__ __call__ __contains__ __delitem__ __enter__
__exit__ __getitem__ __iter__ __len__ __next__ __setitem__
"""
POSITIONAL = {"POSITIONAL_ONLY", "POSITIONAL_OR_KEYWORD"}
KEYWORD = {"POSITIONAL_OR_KEYWORD", "KEYWORD_ONLY"}
MISSING = object()


def _is_ours(definition):
    """Generated gRPC code is left to `buf breaking`."""
    module = getattr(definition, "__module__", None) or ""
    return module.partition(".")[0] in PACKAGES.split() and "_pb2" not in module


def _parameters(function, *, has_self=False):
    """The name, kind and necessity of each parameter; None for native code, which shows none."""
    try:
        parameters = list(inspect.signature(function).parameters.values())
    except ValueError:
        return None
    if has_self and parameters and parameters[0].kind.name in POSITIONAL:
        del parameters[0]
    rows = []
    for parameter in parameters:
        kind = parameter.kind.name
        is_required = parameter.default is Parameter.empty and not kind.startswith("VAR_")
        rows.append([parameter.name, kind, is_required])
    return rows


def _describe_function(function, *, has_self=False):
    returns = str(getattr(function, "__annotations__", {}).get("return"))
    returns_awaitable = returns.removeprefix("asyncio.").startswith(
        ("Awaitable[", "Coroutine[", "Future[", "Task[")
    )
    # The Python that made the recordings did not look into a `partialmethod`.
    is_async = inspect.iscoroutinefunction(function) and not hasattr(function, "__partialmethod__")
    return {
        "parameters": _parameters(function, has_self=has_self),
        "is_awaited": is_async or returns_awaitable,
        "needs_instance": has_self,
    }


def _fields(cls):
    if dataclasses.is_dataclass(cls):
        return [field.name for field in dataclasses.fields(cls)]
    return list(getattr(cls, "_fields" if issubclass(cls, tuple) else "__struct_fields__", ()))


def _instance_attributes(cls):
    names = set(_fields(cls))
    for base in cls.__mro__:
        names.update(inspect.get_annotations(base))
        for method in filter(inspect.isfunction, vars(base).values()):
            steps = dis.get_instructions(method)
            names.update(step.argval for step in steps if step.opname == "STORE_ATTR")
    return names


def _describe_member(cls, name):
    """None if the class lacks it."""
    member = inspect.getattr_static(cls, name, MISSING)
    if type(member).__name__ == "MemberAlias":  # older releases cannot import that class
        if ":" in member.target:
            return _describe_function(getattr(cls, name), has_self=True)
        return _describe_member(cls, member.target)
    if member is MISSING or isinstance(member, MemberDescriptorType):
        is_set = member is not MISSING or name in _instance_attributes(cls)
        return {"is_writable": True, "may_be_callable": True} if is_set else None
    if isinstance(member, property):
        return {"is_writable": member.fset is not None}
    if isinstance(member, cached_property):
        return {}
    if isinstance(member, staticmethod | classmethod):
        return _describe_function(getattr(cls, name))
    if isinstance(member, partialmethod) or (callable(member) and inspect.isroutine(member)):
        return _describe_function(getattr(cls, name), has_self=True)
    return {}


def _member_names(cls):
    """Public methods, properties and constants, also inherited ones."""
    names = set()
    for base in filter(_is_ours, cls.__mro__):
        for name, member in vars(base).items():
            is_public = not name.startswith("_") or name in SPECIAL_METHODS.split()
            if is_public and not isinstance(member, MemberDescriptorType):
                names.add(name)
    return sorted(names.difference(_fields(cls)))


def _constructor(cls):
    if issubclass(cls, enum.Enum) or getattr(cls, "_is_protocol", False):
        return None
    return _parameters(cls)


def describe(definition):
    """A class or function as plain data."""
    if not inspect.isclass(definition):
        return _describe_function(definition)
    return {
        "parameters": _constructor(definition),
        "fields": [name for name in _fields(definition) if not name.startswith("_")],
        "is_tuple": issubclass(definition, tuple),
        "members": {name: _describe_member(definition, name) for name in _member_names(definition)},
    }


def _parameter_breaks(released, present):
    """Yield why a call that the released parameters accepted would now fail or bind otherwise."""
    if released is None or present is None:
        return
    kinds = {kind for _, kind, _ in present}
    positional = [name for name, kind, _ in present if kind in POSITIONAL]
    keywords = {name for name, kind, _ in present if kind in KEYWORD}
    always_given = set()
    for position, (name, kind, is_required) in enumerate(released):
        receiver = name
        is_named = kind in KEYWORD and not name.startswith("_")
        if kind in POSITIONAL and position < len(positional):
            receiver = positional[position]
            if is_named and receiver != name:
                yield f"{receiver} has the position of {name}"
        elif kind in POSITIONAL and "VAR_POSITIONAL" not in kinds:
            yield f"{name} has no position"
        elif kind.startswith("VAR_") and kind not in kinds:
            yield f"*{name} was removed"
        elif kind == "VAR_POSITIONAL" and position < len(positional):
            yield f"{positional[position]} has the position of *{name}"
        if is_named and name not in keywords and "VAR_KEYWORD" not in kinds:
            yield f"{name} is no keyword"
        if is_required:
            always_given.add(receiver)
    for name, _, is_required in present:
        if is_required and name not in always_given:
            yield f"{name} is required"


def _member_breaks(released, present):
    if present is None:
        yield "removed"
    elif present.get("may_be_callable"):
        return
    elif ("parameters" in released) != ("parameters" in present):
        yield "changed between a method and a value"
    elif "parameters" in released:
        yield from _parameter_breaks(released["parameters"], present["parameters"])
        if released["is_awaited"] != present["is_awaited"]:
            yield "changed between blocking and async"
        if present["needs_instance"] and not released["needs_instance"]:
            yield "needs an instance"
    elif released.get("is_writable") and not present.get("is_writable", True):
        yield "read-only"


def _field_breaks(released, cls):
    """Programs unpack a tuple, so it cannot grow. Other records can, if their order stays."""
    fields = _fields(cls)
    if released["is_tuple"]:
        if not issubclass(cls, tuple) or fields != released["fields"]:
            yield f"the tuple ({', '.join(released['fields'])}) became ({', '.join(fields)})"
        return
    for name in released["fields"]:
        if _describe_member(cls, name) is None:
            yield f"the field {name} was removed"
    kept = [name for name in released["fields"] if name in fields]
    if kept != sorted(kept, key=fields.index):
        yield "the fields changed their order"


def breaks(name, released, definition):
    """What no longer works as released: the reasons, by `name` or `name.member`."""
    if not callable(definition):
        return {name: ["not callable"]}
    if "members" not in released:
        reasons = {name: list(_member_breaks(released, _describe_function(definition)))}
    elif not inspect.isclass(definition):
        return {name: ["not a class"]}
    else:
        reasons = {name: list(_field_breaks(released, definition))}
        reasons[name] += _parameter_breaks(released["parameters"], _constructor(definition))
        for member, description in released["members"].items():
            present = _describe_member(definition, member)
            reasons[f"{name}.{member}"] = list(_member_breaks(description, present))
    return {place: texts for place, texts in reasons.items() if texts}


def record(folder):
    """Describe each definition under the module that defines it."""
    modules = json.loads(gzip.decompress((folder / "modules.json.gz").read_bytes()))
    described = {}
    for path, names in modules.items():
        if path.endswith(".__main__") or "_pb2" in path:  # importing the first would run it
            continue
        module = import_module(path)
        for name in names:
            definition = getattr(module, name)
            is_function = callable(definition) and inspect.isfunction(inspect.unwrap(definition))
            if not (is_function or inspect.isclass(definition)) or not _is_ours(definition):
                continue
            home = definition.__module__
            if home == path or name not in modules.get(home, ()):
                described[f"{path}:{name}"] = describe(definition)
    text = json.dumps(described)
    (folder / "signatures.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))


if __name__ == "__main__":
    record(Path(sys.argv[1]))
