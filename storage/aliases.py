"""Keep the released paths and names of all five packages working, from the tables in `moved.py`.

It is in `storage` because that is the one package which all others may import. Nothing is imported
from a new place until somebody asks for the old one.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any, cast

from storage.moved import FORWARDED, MEMBERS, MOVED


class MemberAlias:
    """A descriptor that keeps a class member's released name working after a rename.

    `target` is another member, or `module:function`.
    """

    def __init__(self, target: str) -> None:
        self.target = target

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        module, _, name = self.target.rpartition(":")
        if module:
            function = getattr(import_module(module), name)
            return function.__get__(instance, owner)
        return getattr(owner if instance is None else instance, name)

    def __set__(self, instance: object, value: object) -> None:
        if ":" in self.target:
            raise AttributeError(f"this method is now the function {self.target}; replace that")
        setattr(instance, self.target, value)

    def __delete__(self, instance: object) -> None:
        delattr(instance, self.target)


class Aliases:
    """An import hook that keeps released module paths and names working after they moved.

    It serves tables like `MOVED` and `MEMBERS`.
    """

    def __init__(self, table: Mapping[str, str], members: Mapping[str, str] | None = None) -> None:
        self._modules = {old: new for old, new in table.items() if ":" not in old}
        self._names: dict[str, dict[str, str]] = {}
        for old in table.keys() - self._modules.keys():
            module, _, names = old.partition(":")
            moved = self._names.setdefault(self._present(module), {})
            moved.update(dict.fromkeys(names.split(), table[old]))
        self._parents = {old.rpartition(".")[0] for old in (*self._modules, *self._names)}
        self._members: dict[str, list[tuple[str, str, str]]] = {}
        for old, target in (members or {}).items():
            place, _, member = old.rpartition(".")
            module, class_name = self._present_definition(*place.split(":"))
            self._members.setdefault(module, []).append((class_name, member, target))

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """The spec of a former path, or of a module that has lost names or submodules."""
        if path is None:  # top-level modules never move
            return None
        is_listed = name in self._names or name in self._parents or name in self._members
        if (present := self._present(name)) != name:
            spec = _spec_of(present)
            if spec is None:
                return None
            is_package = spec.submodule_search_locations is not None
        elif not is_listed:
            return None
        elif (spec := PathFinder.find_spec(name, path, target)) and spec.origin:
            if isinstance(spec.loader, SourceFileLoader):
                spec.loader = _ExtendingLoader(name, spec.origin, self.extend)
            return spec
        else:  # it was dissolved; a folder of stale bytecode may remain
            is_package = False
        return ModuleSpec(name, cast("Any", self), is_package=is_package or name in self._parents)

    def create_module(self, _spec: ModuleSpec) -> None:
        """Use a plain module."""

    def exec_module(self, module: ModuleType) -> None:
        """Make a former path stand for what it became."""
        name, own = module.__name__, vars(module)
        if (present := self._present(name)) == name:
            own["__all__"] = list(self._names.get(name, ()))
        else:
            new = import_module(present)
            own["__getattr__"] = partial(getattr, new)
            if "__path__" not in own:  # a package keeps a stand-in, to hold its former submodules
                sys.modules[name] = new
        self.extend(module)

    def get_code(self, name: str) -> Any:
        """For `python -m` with a former path."""
        present = self._present(name)
        return _spec_of(present).loader.get_code(present) if present != name else None

    def extend(self, module: ModuleType) -> None:
        """Give a module the names and submodules that moved out of it, and its classes theirs."""
        owner, fallback = module.__name__, vars(module).get("__getattr__")

        def find(name: str) -> Any:
            if place := self._names.get(owner, {}).get(name):
                home, _, renamed = place.partition(":")
                return getattr(import_module(home), renamed or name)
            if f"{owner}.{name}" in self._modules or f"{owner}.{name}" in FORWARDED:
                return import_module(f"{owner}.{name}")
            if fallback:
                return fallback(name)
            raise AttributeError(f"module {owner!r} has no attribute {name!r}")

        vars(module)["__getattr__"] = find
        for class_name, member, target in self._members.get(owner, ()):
            setattr(getattr(module, class_name), member, MemberAlias(target))

    def _present_definition(self, module: str, name: str) -> tuple[str, str]:
        """Follow the moves and renames of a definition."""
        module = self._present(module)
        if place := self._names.get(module, {}).get(name):
            home, _, renamed = place.partition(":")
            return self._present_definition(home, renamed or name)
        return module, name

    def _present(self, name: str) -> str:
        """Follow the moves of a module and of the packages around it."""
        part = name
        while part:
            if part in self._modules:
                return self._present(self._modules[part] + name[len(part) :])
            part = part.rpartition(".")[0]
        return name


class _ExtendingLoader(SourceFileLoader):
    """Loads a module, and then gives it the aliases of names that moved out of it."""

    def __init__(self, name: str, path: str, extend: Callable[[ModuleType], None]) -> None:
        super().__init__(name, path)
        self._extend = extend

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        self._extend(module)


def _spec_of(name: str) -> Any:
    return import_module("importlib.util").find_spec(name)


_ALIASES = Aliases(MOVED, MEMBERS)
sys.meta_path.insert(0, _ALIASES)


def keep_released_paths(package: str) -> None:
    """Call this in the `__init__` of a top-level package."""
    _ALIASES.extend(sys.modules[package])
