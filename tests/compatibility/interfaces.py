"""Describe the public interfaces of whichever build is imported, as plain data."""

from __future__ import annotations

import enum
import importlib
import inspect
import typing

import click
import msgspec

from cli import exchange, exctl
from exchange.config import NodeConfig

MODULES = """
client engine.build engine.port scenario.venue model.command model.event model.enums
model.instrument model.reject model.event_scan model.excerpt model.level_notes model.packed_batch
"""
SIMPLE = (str, int, float, type(None))


def _parameters(function):
    return {
        p.name: {
            "required": p.default is p.empty and p.kind not in {p.VAR_KEYWORD, p.VAR_POSITIONAL},
            "position": number if p.kind <= p.POSITIONAL_OR_KEYWORD else None,
            "default": p.default if isinstance(p.default, SIMPLE) else None,
        }
        for number, p in enumerate(inspect.signature(function).parameters.values())
    }


def _python(value):
    if inspect.isfunction(value):
        return _parameters(value)
    if not inspect.isclass(value):
        return {}
    if issubclass(value, enum.Enum):
        return {name: member.value for name, member in value.__members__.items()}
    found = {name: _python(inner) for name, inner in inspect.getmembers(value) if name[0] != "_"}
    if issubclass(value, msgspec.Struct) or inspect.isfunction(value.__init__):
        found["()"] = _parameters(value)
    return found


def _module(name, *, imported):
    module = importlib.import_module(name)
    return {
        key: _python(value)
        for key, value in vars(module).items()
        if key[0] != "_"
        and not inspect.ismodule(value)
        and (
            imported
            or key in getattr(module, "__all__", ())
            or getattr(value, "__module__", name) == name
        )
    }


def _command(command):
    found = {}
    for number, argument in enumerate(p for p in command.params if isinstance(p, click.Argument)):
        found[f"argument {number}"] = {"required": argument.required}
    for option in (p for p in command.params if isinstance(p, click.Option)):
        for flag in option.opts + option.secondary_opts:
            found[flag] = {"required": option.required, "flag": option.is_flag}
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            found[name] = _command(command.get_command(context, name))
    return found


def _config(struct):
    found = _parameters(struct)
    for field in msgspec.structs.fields(struct):
        del found[field.name]["position"]
        for kind in (field.type, *typing.get_args(field.type)):
            if hasattr(kind, "__struct_fields__"):
                found[field.name]["keys"] = _config(kind)
    return found


def describe(*, imported):
    """With `imported`, names that a module takes from another count too."""
    names = [f"exchange.{name}" for name in MODULES.split()]
    return {
        "python": {name: _module(name, imported=imported) for name in names},
        "commands": {"exchange": _command(exchange.main), "exctl": _command(exctl.main)},
        "config": _config(NodeConfig),
    }


def breaks(old, new, path=""):
    """Yield what was removed, changed or made mandatory."""
    for key, before in old.items():
        where = f"{path}/{key}"
        if key not in new:
            yield f"{where}: removed"
        elif isinstance(before, dict):
            yield from breaks(before, new[key], where)
        elif before not in {None, new[key]} and (key, new[key]) != ("required", False):
            yield f"{where}: {before!r} became {new[key]!r}"
    for key in new.keys() - old.keys():
        if isinstance(new[key], dict) and new[key].get("required") is True:
            yield f"{path}/{key}: new and required"
