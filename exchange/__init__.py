"""Lockstep: an exchange as a replicated state machine.

Everything that changes the market is a command in one replicated log; everything anyone sees is
an event computed from that log, identically, on every node.

::

    client ──gRPC──▶ node_api ─▶ sequencer ──▶ replicated log ⇄ storage (LMDB journal, fsync)
      ▲   ▲        authenticate,  admit, batch,        │  committed entries, in log order,
      │   │        translate      stamp ts_ns          ▼  on every node
      │   │                                       engine.apply(entry)   pure, deterministic
      │   └── execution reports ◀── node_api ◀─────────┤ events, gapless seq
      └────── market data ◀── feeds ◀──────────────────┘

Imports point one way:

    errors ◀ model ◀ engine ◀ {sequencer, feeds, ledger} ◀ rpc ◀ node_api ◀ market ◀ node

``storage`` and ``replication`` handle bytes and indexes, never orders. ``exchange.node`` composes
them. ``importlinter.toml`` enforces the layers.

Invariants: nothing is acknowledged or published before its entry is committed and applied; no one
calls backwards against the arrows: the way back to a client is always an event.
"""

from __future__ import annotations

from storage.aliases import keep_released_paths

keep_released_paths(__name__)

__version__ = "0.6.0"
__all__ = ["__version__"]
