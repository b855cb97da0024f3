"""Snapshot sections for records, withdrawal holds and conditional transfers."""

from __future__ import annotations

from collections.abc import Iterable

from exchange.engine.reference.accounts.transfer import store_hold
from exchange.engine.reference.control.record_store import store_record
from exchange.engine.reference.snapshot.retirement_sections import PAIR, PairRow
from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import State
from exchange.model.money.transfer import WithdrawalHold
from exchange.model.versions.rules_version import RULES_9, RULES_12
from exchange.model.wire.records import STORED_RECORD, WITHDRAWAL_HOLD


def _hold_rows(state: State) -> Iterable[WithdrawalHold]:
    for (account_id, currency), amount in sorted(state.withdrawal_holds.items()):
        yield WithdrawalHold(account_id, amount, currency)


def _change_rows(state: State) -> list[PairRow]:
    return [PairRow(*item) for item in sorted(state.changed_seqs.items())]


def _load_change(state: State, row: PairRow) -> None:
    state.changed_seqs[row.key] = row.value


SERVICE_SECTIONS: tuple[Section, ...] = (
    Section(STORED_RECORD, lambda state: state.records.values(), store_record, since=RULES_9),
    Section(WITHDRAWAL_HOLD, _hold_rows, store_hold, since=RULES_9),
    Section(PAIR, _change_rows, _load_change, since=RULES_12),
)
