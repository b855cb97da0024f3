"""A recorder that runs both engines, where the native one is built, and compares their bytes."""

from __future__ import annotations

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.port import NATIVE
from tests.recorder import Recorder


class Shard(Recorder):
    def __init__(self):
        super().__init__()
        self.native = build_engine(NATIVE) if NATIVE in BUILT_ENGINES else None

    def records(self, *commands, session_id=0):
        found = super().records(*commands, session_id=session_id)
        if self.native:
            assert self.native.apply(self.entries[-1]) == self.batches[-1]
        return found

    def restart(self):
        """Both engines continue from their snapshot, which must be the same."""
        snapshot = self.engine.snapshot()
        self.engine.restore(snapshot)
        if self.native:
            assert self.native.snapshot() == snapshot
            self.native.restore(snapshot)

    def cash(self, account_id, currency="USD"):
        balances = self.engine.portfolio(account_id).balances
        return sum(row.cash for row in balances if row.currency == currency)
