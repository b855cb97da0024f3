"""Snapshot sections for bracket exits and market-maker protection."""

from __future__ import annotations

import msgspec

from exchange.engine.reference.orders.bracket_book import BracketExit
from exchange.engine.reference.orders.quote_book import QuoteGuard
from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import State
from exchange.model.layout import Layout
from exchange.model.versions.rules_version import RULES_9, RULES_11
from exchange.model.wire.records import QUOTE_PROTECTION

BRACKET_EXIT = Layout(
    BracketExit, "parent_id u64, order_id u64, sibling_id u64, due_qty i64 | limit_qty i64"
)
QUOTE_GUARD = Layout(
    QuoteGuard,
    "protection record, window_end_ns u64, frozen_until_ns u64, trades u64, qty i256, net_qty i256",
    QUOTE_PROTECTION,
)


def _exit_rows(state: State) -> list[BracketExit]:
    return [row for _, rows in sorted(state.brackets.exits.items()) for row in rows]


def _load_exit(state: State, row: BracketExit) -> None:
    state.brackets.add(state.orders[row.order_id], row)


def _guard_rows(state: State) -> list[QuoteGuard]:
    return [guard for _, guard in sorted(state.quotes.guards.items())]


def _load_guard(state: State, row: QuoteGuard) -> None:
    state.quotes.guards[row.protection.account_id] = row


ORDER_SECTIONS: tuple[Section, ...] = (
    Section(BRACKET_EXIT, _exit_rows, _load_exit, since=RULES_9),
    Section(QUOTE_GUARD, _guard_rows, _load_guard, since=RULES_9),
)


class MassCancelRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: when a filter was last used to cancel orders in all instruments."""

    member_id: int
    account_id: int
    side: int
    quotes_only: int
    reason: int
    ts_ns: int


def _load_mass_cancel(state: State, row: MassCancelRow) -> None:
    key = (row.member_id, row.account_id, row.side, row.quotes_only, row.reason)
    state.risk.mass_cancels[key] = row.ts_ns


MASS_CANCELS = Section(
    Layout(
        MassCancelRow,
        "member_id u32, account_id u32, side u8, quotes_only u8, reason u8, ts_ns u64",
    ),
    lambda state: [MassCancelRow(*key, ts) for key, ts in sorted(state.risk.mass_cancels.items())],
    _load_mass_cancel,
    RULES_11,
)
