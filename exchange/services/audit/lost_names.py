"""Names as they were in a lost tail, whose member, account and instrument ids are issued again."""

from __future__ import annotations

from exchange.feeds.refdata.directory import DIRECTORY_KINDS, Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.services.audit.blocks import AuditBlock
from exchange.services.audit.forks import ForkRecord
from exchange.services.audit.trail import TrailReader


class LostNames(Directory):
    """A directory of names as they were in the part of the log that a fork has lost.

    What that part did not define comes from the present directory.
    """

    def __init__(self, present: Directory, trail: TrailReader, at: int, fork: ForkRecord) -> None:
        super().__init__()
        self._present = present
        naming: list[EventBatch] = []
        for row in trail.blocks(range(at), backwards=True):
            batches = AuditBlock.unpack(row["data"]).batches
            lost = [batch for batch in batches if fork.takes_back(batch.head.last_seq)]
            naming += (batch for batch in reversed(lost) if batch.kinds & DIRECTORY_KINDS.mask)
            if len(lost) < len(batches):
                break
        for batch in reversed(naming):
            self.on_batch(batch)

    def instrument(self, instrument_id: int) -> Instrument | None:
        """The instrument that had this id."""
        return super().instrument(instrument_id) or self._present.instrument(instrument_id)

    def symbol(self, instrument_id: int) -> str:
        return super().symbol(instrument_id) or self._present.symbol(instrument_id)

    def member(self, member_id: int) -> Member | None:
        """The member that had this id."""
        return super().member(member_id) or self._present.member(member_id)

    def account(self, account_id: int) -> Account | None:
        """The account that had this id."""
        return super().account(account_id) or self._present.account(account_id)
