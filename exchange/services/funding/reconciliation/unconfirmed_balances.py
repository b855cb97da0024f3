"""Holds automatic payouts at each start of the service, until their custodian is reconciled.

If the log and the stores all come from disk snapshots, only the custodians know of later payouts.
Later deposits can outweigh those, so a surplus that has changed is as suspect as a shortfall.
"""

from __future__ import annotations

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.model.money.payments import ledger_name
from exchange.model.venue.findings import some_of
from exchange.services.funding.config import Config
from exchange.services.funding.payment import Payment
from exchange.services.funding.payout_stops import start_release_command
from exchange.services.funding.reconciliation.verdict import EXPLAINED, MATCHED, SHORTFALL, SURPLUS
from exchange.services.runtime import Context


class UnconfirmedBalances:
    """The custodian balances not yet reconciled since the service started, whose payouts wait.

    Each attribute is keyed by a holding: an asset and a custodian.

    Attributes:
        former: the last result before this start, until a new result confirms it.
        start_held: the holdings under a start hold. Only its release accepts a difference.
        differences: the difference of the newest suspect result.
    """

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx = ctx
        self.former: dict[tuple[str, str], pb.Reconciliation] = {}
        self.start_held: set[tuple[str, str]] = set()
        self.differences: dict[tuple[str, str], str] = {}

    def holds(self, payment: Payment) -> bool:
        """Whether a withdrawal must wait for its custodian's reconciliation."""
        holding = (payment.asset, ledger_name(payment.custodian))
        return self._ctx.config.reconcile and holding in self.former

    def is_suspect(self, row: pb.Reconciliation) -> bool:
        """Whether a result leaves the hold in place, as even a shortfall within equity does."""
        former = self.former.get((row.asset, row.custodian))
        if not former or row.result in {MATCHED, EXPLAINED}:
            return False
        if row.result == SHORTFALL and not self._ctx.config.check_solvency:
            return False  # Without the solvency test, a shortfall stops payouts by itself.
        return row.result not in {SHORTFALL, SURPLUS} or row.unexplained != former.unexplained

    def confirm(self, row: pb.Reconciliation) -> None:
        """End the hold on a result's asset and custodian."""
        self.former.pop((row.asset, row.custodian), None)
        self.differences.pop((row.asset, row.custodian), None)

    def release(self, holding: tuple[str, str]) -> None:
        """Note that a start hold has ended. A balance that was never compared is still due."""
        self.start_held.discard(holding)
        accepted_difference = self.differences.pop(holding, None)
        if accepted_difference:
            self.former.pop(holding, None)

    def advice(self) -> str:
        """The sentence about held payouts that the reconciliation alarm ends with, or ""."""
        assets = {asset for asset, _ in self.former}
        if not assets:
            return ""
        held = {asset for asset, _ in self.former.keys() & self.start_held}
        command = start_release_command(held) if held else "`exctl funding reconcile`"
        return (
            f". Automatic payouts of {some_of(assets)} wait until it is, or until "
            f"staff accept that with {command}"
        )
