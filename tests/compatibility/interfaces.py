"""Describe the public interfaces of whichever build is imported, as plain data."""

from __future__ import annotations

import dis
import enum
import importlib
import inspect
import typing

import click
import msgspec

from cli import exchange, exctl
from exchange.config import NodeConfig
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.settings import Settings
from exchange.venue.document import Venue
from storage.moved import MOVED

MODULES = """
client engine.build engine.port scenario.venue model.command model.event model.enums
model.instrument model.reject model.event_scan model.excerpt model.level_notes model.packed_batch
sim services.runtime client.clearing_calls:Clearing client.rejections:explain_rejection
model.event_columns:columns services.runtime.webhooks:Webhooks services.runtime.store:Store
services.runtime.merged_events:merged_events,MergedPage
services.runtime.authentication:Authentication services.marketdata.adjustments:adjustment_record
services.itch.decode:decode services.itch.receiver:Line,Receiver,FeedLost
services.algos.execution.parent:Parent services.algos.execution.simulation:Simulation
services.algos.execution.terms:parse_terms services.algos.learning.environment:QuotingEnv
services.algos.learning.model:avellaneda_stoikov,interval,rewards,train
backtest backtest.agents model.batch:having testing protocols.itch:decode
"""
"""What the docs and examples offer under `exchange`: whole modules, or MODULE:NAMES."""
SIMPLE = (str, int, float, type(None))


def _former_names():
    """The former and the new name of each definition that the alias table serves."""
    for old, new in MOVED.items():
        for name in old.partition(":")[2].split():
            yield name, new.partition(":")[2] or name


def _parameters(function):
    return {
        p.name: {
            "required": p.default is p.empty and p.kind not in {p.VAR_KEYWORD, p.VAR_POSITIONAL},
            "position": number if p.kind <= p.POSITIONAL_OR_KEYWORD else None,
            "default": p.default if isinstance(p.default, SIMPLE) else None,
        }
        for number, p in enumerate(inspect.signature(function).parameters.values())
    }


def _attributes(kind):
    """The public attributes that a class's constructors set, also through its methods."""
    for base in kind.__mro__:
        if inspect.isfunction(init := vars(base).get("__init__")):
            called = filter(inspect.isfunction, map(vars(base).get, init.__code__.co_names))
            steps = (step for method in (init, *called) for step in dis.get_instructions(method))
            yield from (s.argval for s in steps if s.opname == "STORE_ATTR" and s.argval[0] != "_")


def _python(value):
    if inspect.isfunction(value):
        return _parameters(value)
    if not inspect.isclass(value):
        return {}
    if issubclass(value, enum.Enum):
        return {name: member.value for name, member in value.__members__.items()}
    found = {name: _python(inner) for name, inner in inspect.getmembers(value) if name[0] != "_"}
    found = {name: {} for name in _attributes(value)} | found
    found["bases"] = {base.__name__: {} for base in value.__mro__ if issubclass(base, Exception)}
    if found["bases"]:
        found["bases"] |= {old: {} for old, new in _former_names() if new in found["bases"]}
    if issubclass(value, msgspec.Struct) or inspect.isfunction(value.__init__):
        found["()"] = _parameters(value)
    return found


def _module(name, only, *, imported):
    module = importlib.import_module(name)
    if only:
        return {key: _python(getattr(module, key)) for key in only.split(",")}
    exported = {key: getattr(module, key) for key in getattr(module, "__all__", ())}  # may be lazy
    if imported:
        exported |= {
            old: getattr(module, old) for old, _ in _former_names() if hasattr(module, old)
        }
    return {
        key: _python(value)
        for key, value in (vars(module) | exported).items()
        if key[0] != "_"
        and not inspect.ismodule(value)
        and (
            imported
            or key in getattr(module, "__all__", ())
            or getattr(value, "__module__", module.__name__) == module.__name__
        )
    }


def _option(option):
    choices = option.type.choices if isinstance(option.type, click.Choice) else ()
    default = option.default if isinstance(option.default, SIMPLE) else None
    return {
        "required": option.required,
        "default": default,
        "variable": option.envvar,
        "choices": {str(choice): {} for choice in choices},
    }


def _command(command):
    found = {}
    for number, argument in enumerate(p for p in command.params if isinstance(p, click.Argument)):
        found[f"argument {number}"] = _option(argument)
    for option in (p for p in command.params if isinstance(p, click.Option)):
        for flag in option.opts + option.secondary_opts:
            found[flag] = _option(option) | {"flag": option.is_flag}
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
    names = [f"exchange.{name}".partition(":") for name in MODULES.split()]
    return {
        "python": {name: _module(name, only, imported=imported) for name, _, only in names},
        "commands": {"exchange": _command(exchange.main), "exctl": _command(exctl.main)},
        "config": _config(NodeConfig),
        "service process": _config(Settings),
        "services": {name: _config(load_service(name).config) for name in service_names()},
        "venue file": _config(Venue),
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
