"""Record the modules of a checkout and their public definitions: `module_lists.py TREE OUT`."""

from __future__ import annotations

import ast
import gzip
import json
import sys
from pathlib import Path

PACKAGES = ("chaos", "cli", "exchange", "replication", "storage")
SMALL_DISTRIBUTION = "packages/lockstep-testing"


def _defined(statements):
    for node in statements:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                yield node.name
            case ast.Assign(targets=[ast.Name(id="__all__")]):
                yield from ast.literal_eval(node.value)
            case ast.Assign(targets=[target, *_]) | ast.AnnAssign(target=target, value=ast.expr()):
                if not ast.unparse(node.value).startswith(("TypeVar(", "ParamSpec(", "logging.")):
                    parts = getattr(target, "elts", [target])
                    yield from (one.id for one in parts if isinstance(one, ast.Name))
            case ast.Try():
                yield from _defined(node.body)


def definitions(text):
    """What a module defines or lists in `__all__`, but for type variables and loggers."""
    return sorted({name for name in _defined(ast.parse(text).body) if name[0] != "_"})


def modules(tree):
    folders = [tree / package for package in PACKAGES]
    folders.append(tree / SMALL_DISTRIBUTION / "lockstep_testing")
    found = {"pytest_lockstep": tree / "pytest_lockstep.py"}
    for folder in folders:
        for path in sorted(folder.rglob("*.py")):
            parts = path.relative_to(folder.parent).with_suffix("").parts
            found[".".join(parts).removesuffix(".__init__")] = path
    return found


def record(tree, out):
    found = {name: definitions(path.read_text()) for name, path in modules(tree).items()}
    (out / "modules.json.gz").write_bytes(gzip.compress(json.dumps(found).encode(), mtime=0))


if __name__ == "__main__":
    record(*map(Path, sys.argv[1:]))
