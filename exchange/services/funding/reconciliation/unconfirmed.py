"""Holds automatic payouts at each start, until their custodian's balance has been compared.

If log and stores all come from disk snapshots, only the custodians know of later payouts. Later
deposits can outweigh those, so a surplus that has changed is as suspect as a shortfall.
"""

from __future__ import annotations

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.model.money.payments import ledger_name
from exchange.model.venue.findings import some_of
from exchange.services.funding.config import Config
from exchange.services.funding.payment import Payment
from exchange.services.funding.reconciliation.verdict import EXPLAINED, MATCHED, SHORTFALL, SURPLUS
from exchange.services.runtime import Context


class Unconfirmed:
    """Everything is by asset and custodian.

    Attributes:
        former: the last result before this start, until confirmed.
        start_held: where a start hold is in force, so that only its release accepts a difference.
        differences: that of the newest suspect result.
    """

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx = ctx
        self.former: dict[tuple[str, str], pb.Reconciliation] = {}
        self.start_held: set[tuple[str, str]] = set()
        self.differences: dict[tuple[str, str], str] = {}

    def holds(self, payment: Payment) -> bool:
        """Whether a withdrawal must wait."""
        place = payment.asset, ledger_name(payment.custodian)
        return self._ctx.config.reconcile and place in self.former

    def is_suspect(self, row: pb.Reconciliation) -> bool:
        """Whether a result leaves the hold in place, as even a shortfall within equity does."""
        former = self.former.get((row.asset, row.custodian))
        if not former or row.result in {MATCHED, EXPLAINED}:
            return False
        if row.result == SHORTFALL and not self._ctx.config.check_solvency:
            return False  # it has a stop of its own
        return row.result not in {SHORTFALL, SURPLUS} or row.unexplained != former.unexplained

    def confirm(self, row: pb.Reconciliation) -> None:
        """End a hold."""
        self.former.pop((row.asset, row.custodian), None)
        self.differences.pop((row.asset, row.custodian), None)

    def release(self, place: tuple[str, str]) -> None:
        """Note that a start hold has ended. A balance that was never compared is still due."""
        self.start_held.discard(place)
        if self.differences.pop(place, None):
            self.former.pop(place, None)

    def advice(self) -> str:
        """What the alarm adds about the holds."""
        if not (held := {asset for asset, _ in self.former}):
            return ""
        command = "release ASSET:start" if self.former.keys() & self.start_held else "reconcile"
        return (
            f". Automatic payouts of {some_of(held)} wait until it is, or until "
            f"staff accept that with `exctl funding {command}`"
        )
