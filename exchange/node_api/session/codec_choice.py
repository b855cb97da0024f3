"""Build an order codec by name. `AUTO` prefers the native one; both give the same bytes."""

from __future__ import annotations

import logging

from exchange.errors import OperatorFault
from exchange.native.built_from import why_absent
from exchange.native.topics import CODEC, EXTENSION
from exchange.node_api.session.native_codec import NativeOrderCodec
from exchange.rpc.translate.order_codec import NATIVE, PYTHON, OrderCodec, PythonOrderCodec

log = logging.getLogger("lockstep.gateway")

AUTO = "auto"
BUILT_CODECS: tuple[str, ...] = (PYTHON,) if why_absent(EXTENSION) else (PYTHON, NATIVE)
"""Names of the codecs that this installation can run, the Python codec first."""


def build_codec(name: str) -> OrderCodec:
    """A codec by its name, which is logged.

    Raises:
        OperatorFault: there is no codec of that name, or it is not built here.
    """
    chosen = BUILT_CODECS[-1] if name == AUTO else name
    if chosen not in {PYTHON, NATIVE}:
        raise OperatorFault(f"no codec is named {name!r}; there are: {AUTO}, {PYTHON}, {NATIVE}")
    if chosen not in BUILT_CODECS:
        raise OperatorFault(
            f"the {name} codec is not built in this installation: install a C++20 compiler and "
            f"rebuild Lockstep, or choose codec = {PYTHON!r}"
        )
    log.info("order codec: %s", chosen)
    if chosen == PYTHON:
        return PythonOrderCodec()
    if CODEC is None:
        raise OperatorFault(
            "the native codec was built from other sources than those here, or cannot be loaded "
            "(an earlier warning then says why): run `make setup`"
        )
    return NativeOrderCodec()
