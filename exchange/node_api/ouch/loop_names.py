"""Keep the native loop's copy of the symbols and account names that OUCH uses."""

from __future__ import annotations

from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import AccountChanged, InstrumentChanged
from exchange.model.market.instrument import Account, Instrument
from exchange.model.notation.nasdaq_limits import price_refusal
from exchange.model.store.namespaces import MAP, SELF, SYMBOLS
from exchange.model.store.record_store import RecordChanged
from exchange.native.loop import LOOP

_KINDS = kinds_of(InstrumentChanged, AccountChanged, RecordChanged)


class LoopNames:
    """The names with which the native loop translates the orders of all lent OUCH sessions.

    The loop gives its sessions back when an instrument or account changes, and gets none until
    `on_batch` has seen that. It leaves to Python the instruments whose prices OUCH cannot hold or
    that another shard owns, and independent accounts, whose orders may share a token.

    Attributes:
        native: for `OuchSession.use_names`.
    """

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self.native = LOOP.OuchNames()
        self.native.open()
        self._put_all_instruments()
        for account in directory.accounts(0):
            self._put_account(account)

    def on_batch(self, batch: EventBatch) -> None:
        """Follow a batch that the directory has applied."""
        if not batch.kinds & _KINDS.mask:
            return
        changed_symbols = []
        have_shards_changed = False
        for _, _, event in batch.of_kinds(_KINDS):
            match event:
                case InstrumentChanged(instrument=instrument):
                    self._put_instrument(instrument)
                case AccountChanged(account=account):
                    self._put_account(account)
                case RecordChanged(record=record) if record.namespace == SYMBOLS:
                    changed_symbols.append(record.key)
                case RecordChanged(record=record):
                    have_shards_changed |= record.namespace in {MAP, SELF}
        if have_shards_changed:
            self._put_all_instruments()
        for listed in filter(None, map(self._directory.instrument_by_symbol, changed_symbols)):
            self._put_instrument(listed)

    def _put_all_instruments(self) -> None:
        for instrument in self._directory.instruments():
            self._put_instrument(instrument)

    def _put_instrument(self, instrument: Instrument) -> None:
        try:
            is_elsewhere = self._directory.shards.is_elsewhere(instrument.symbol)
        except UnreadableRecord:  # Python's decoder meets it again, and reports it
            is_elsewhere = True
        needs_python = is_elsewhere or bool(price_refusal(instrument))
        self.native.set_instrument(instrument.instrument_id, instrument.symbol, needs_python)

    def _put_account(self, account: Account) -> None:
        needs_python = bool(account.independent)
        self.native.set_account(account.account_id, account.member_id, account.name, needs_python)
