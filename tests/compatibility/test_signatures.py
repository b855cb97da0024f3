"""Released methods, signatures and fields still work, unless `changed.txt` lists them."""

from __future__ import annotations

import gzip
import json
import pkgutil
from pathlib import Path

import pytest

from tests.compatibility.signatures import breaks, describe
from tests.released_build import RELEASES, WITH_EXEMPTIONS

HERE = Path(__file__).parent


def breaks_since(release):
    recorded = json.loads(gzip.decompress((HERE / release / "signatures.json.gz").read_bytes()))
    reasons = {}
    for name, released in recorded.items():
        try:
            definition = pkgutil.resolve_name(name)
        except ModuleNotFoundError, AttributeError:
            continue  # test_modules.py checks which definitions may be missing
        reasons |= breaks(name, released, definition)
    return reasons


def exempt_names():
    names = set()
    for line in (HERE / "changed.txt").read_text().splitlines():
        if not line.startswith("#"):
            module, _, listed = line.partition(":")
            names.update(f"{module}:{name}" for name in listed.split())
    return names


@pytest.mark.parametrize("release", [name for name in RELEASES if name not in WITH_EXEMPTIONS])
def test_every_method_signature_and_field_of_a_release_remains(release):
    assert breaks_since(release) == {}


def test_earlier_releases_differ_exactly_as_listed():
    reasons = {}
    for release in WITH_EXEMPTIONS:
        reasons |= breaks_since(release)
    exempt = exempt_names()

    assert {name: reasons[name] for name in reasons.keys() - exempt} == {}
    assert exempt - reasons.keys() == set()


def compare(released_source, present_source):
    """The breaks between two definitions of `X`."""
    imports = "from typing import *; from dataclasses import *; from msgspec import Struct\n"
    definitions = []
    for source in (released_source, present_source):
        namespace = {"__name__": "exchange"}
        exec(imports + source, namespace)  # noqa: S102
        definitions.append(namespace["X"])
    return breaks("X", describe(definitions[0]), definitions[1])


METHOD = "class X:\n def f(self, a): ..."
PROPERTY = "class X:\n @property\n def f(self): ..."
TUPLE = "class X(NamedTuple): a: int; b: int"


@pytest.mark.parametrize(
    ("released", "present"),
    [
        ("def X(a): ...", "def X(b): ..."),
        ("def X(a): ...", "def X(a, b): ..."),
        ("def X(a): ...", "def X(*, a): ..."),
        ("def X(a): ...", "def X(a, /): ..."),
        ("def X(a): ...", "async def X(a): ..."),
        ("def X(a=1): ...", "def X(a): ..."),
        ("def X(a=1): ...", "def X(b=1, a=1): ..."),
        ("def X(*a): ...", "def X(b=1, *a): ..."),
        ("def X(**a): ...", "def X(): ..."),
        (METHOD, "class X: ..."),
        (METHOD, "class X:\n def f(self): ..."),
        (METHOD, PROPERTY),
        (PROPERTY, "class X: ..."),
        (f"{PROPERTY}\n @f.setter\n def f(self, a): ...", PROPERTY),
        ("class X:\n @classmethod\n def f(cls, a): ...", METHOD),
        (f"{METHOD}\nclass X(X): ...", "class X: ..."),
        ("class X: ...", "class X:\n def __init__(self, a): ..."),
        (TUPLE, f"{TUPLE}; c: int = 0"),
        (TUPLE, "class X(NamedTuple): b: int; a: int"),
        (TUPLE, "class X(Struct): a: int; b: int"),
        ("class X(Struct): a: int; b: int", "class X(Struct): b: int; a: int"),
        ("@dataclass\nclass X: a: int = field(init=False)", "@dataclass\nclass X: ..."),
    ],
)
def test_a_break_is_caught(released, present):
    assert not compare(released, released)
    assert compare(released, present)


@pytest.mark.parametrize(
    ("released", "present"),
    [
        ("def X(a): ...", "def X(a=1, b=1, *, c=1): ..."),
        ("def X(a, /, _b): ...", "def X(c, d): ..."),
        ("def X(*, a): ...", "def X(a): ..."),
        (METHOD, f"{METHOD}\nclass X(X): ..."),
        (PROPERTY, "class X:\n def __init__(self): self.f = 1"),
        ("class X(Struct): a: int", "class X(Struct): a: int; b: int = 0"),
    ],
)
def test_a_compatible_change_passes(released, present):
    assert not compare(released, present)
