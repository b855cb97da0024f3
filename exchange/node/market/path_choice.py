"""Decide whether a node can use the native path at all."""

from __future__ import annotations

from exchange.config.node_config import NodeConfig
from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from exchange.errors import OperatorFault
from exchange.native.loop import why_unavailable
from exchange.native.topics import CODEC


def why_python_only(config: NodeConfig) -> str:
    """Why not, or "". Raises OperatorFault if `order_path = "native"` cannot be met."""
    chosen = {"order_path": config.order_path, "engine": config.engine, "codec": config.codec}
    named = [f'{key} = "{name}"' for key, name in chosen.items() if name not in {"auto", NATIVE}]
    why = named[0] if named else why_unavailable()
    if not why and not (bool(CODEC) and NATIVE in BUILT_ENGINES):
        why = "the native engine or codec is not built: run `make setup`"
    if why and config.order_path == NATIVE:
        raise OperatorFault(f'order_path = "native", but {why}; or choose order_path = "auto"')
    return why
