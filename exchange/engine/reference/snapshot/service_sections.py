"""Snapshot sections for records, withdrawal holds, conditional transfers and R20."""

from __future__ import annotations

from collections.abc import Iterable

from exchange.engine.reference.accounts.transfer import store_hold
from exchange.engine.reference.control.record_store import store_record
from exchange.engine.reference.snapshot.retirement_sections import PAIR, PairRow
from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import State
from exchange.model.market.default_fence import DEFAULT_FENCE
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


def _fence_rows(state: State) -> Iterable[PairRow]:
    """Instrument and account. Each fence begins with a row for account 0."""
    for instrument_id, accounts in sorted(state.fences.accounts.items()):
        for account_id in (0, *sorted(accounts)):
            yield PairRow(instrument_id, account_id)


def _load_fence(state: State, row: PairRow) -> None:
    is_default = row.key == DEFAULT_FENCE
    state.fences.put_up(row.key if is_default else state.listings[row.key].instrument.instrument_id)
    if row.value:
        state.fences.enclose(row.key, state.accounts[row.value].account_id)


def _in_the_money_rows(state: State) -> list[PairRow]:
    return [PairRow(instrument_id, 1) for instrument_id in sorted(state.fences.in_the_money)]


def _load_in_the_money(state: State, row: PairRow) -> None:
    state.fences.in_the_money.add(state.listings[row.key].instrument.instrument_id)


def _paid_minimum_rows(state: State) -> list[PairRow]:
    return [PairRow(*pair) for pair in sorted(state.risk.paid_minimum.items())]


def _load_paid_minimum(state: State, row: PairRow) -> None:
    state.risk.paid_minimum[row.key] = row.value


SERVICE_SECTIONS: tuple[Section, ...] = (
    Section(STORED_RECORD, lambda state: state.records.values(), store_record, since=RULES_9),
    Section(WITHDRAWAL_HOLD, _hold_rows, store_hold, since=RULES_9),
    Section(PAIR, _change_rows, _load_change, since=RULES_12),
    Section(PAIR, _fence_rows, _load_fence, since=RULES_12),
    Section(PAIR, _in_the_money_rows, _load_in_the_money, since=RULES_12),
    Section(PAIR, _paid_minimum_rows, _load_paid_minimum, since=RULES_12),
)
