"""Build an engine by name. `AUTO` prefers the native one; both give the same bytes."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, cast

from exchange.engine.port import ENGINE_NAMES, NATIVE, REFERENCE, Engine
from exchange.engine.reference.engine import ReferenceEngine
from exchange.engine.reference.snapshot.canonical import encode_state
from exchange.engine.reference.state import State
from exchange.errors import OperatorFault
from exchange.model.versions.rules_version import parse_rules
from exchange.native.built_from import load_fresh, why_absent

if TYPE_CHECKING:
    from exchange.engine.native.engine import NativeEngine

AUTO = "auto"
EXTENSION = "exchange.engine.native._core"
NATIVE_SOURCES = ("engine/native/src", "native/include")
BUILT_ENGINES: tuple[str, ...] = tuple(
    name for name in ENGINE_NAMES if name == REFERENCE or not why_absent(EXTENSION)
)
"""Names of the engines that this installation can run, the reference engine first."""


def build_engine(name: str) -> Engine:
    """A new engine at genesis.

    Raises:
        OperatorFault: there is no engine of that name, or it is not built here.
    """
    if name == AUTO:
        name = BUILT_ENGINES[-1]
    if name not in ENGINE_NAMES:
        names = ", ".join((AUTO, *ENGINE_NAMES))
        raise OperatorFault(f"no engine is named {name!r}; there are: {names}")
    if name not in BUILT_ENGINES:
        raise OperatorFault(
            f"the {name} engine is not built in this installation: install a C++20 compiler and "
            f"rebuild Lockstep, or choose engine = {REFERENCE!r}"
        )
    if name == REFERENCE:
        return ReferenceEngine()
    return _native_engine()


def prefault_memory(engine: Engine) -> None:
    """Spare an engine that serves a market the pauses of page faults. It costs a thread."""
    if engine.name == NATIVE:
        cast("NativeEngine", engine).start_prefaulter()


def genesis_snapshot(rules_version: int) -> bytes:
    """The snapshot of an engine that has applied nothing and runs this rules version.

    Raises ValueError for an unknown version.
    """
    state = State()
    state.rules_version = parse_rules(rules_version)
    return encode_state(state)


def _native_engine() -> Engine:
    from exchange.engine.native.engine import NativeEngine  # noqa: PLC0415 - not built everywhere

    if native_is_stale():
        raise OperatorFault(
            "the native engine was built from other sources than those here, and would give other "
            "bytes than the reference engine: run `make setup`"
        )
    return NativeEngine()


@cache
def native_is_stale() -> bool:
    """Whether the native engine was built from other sources; they are read once a process."""
    return not why_absent(EXTENSION) and load_fresh(EXTENSION, NATIVE_SOURCES) is None
