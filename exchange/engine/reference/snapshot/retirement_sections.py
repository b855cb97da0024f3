"""Snapshot sections for the id window, retired ids and recalled trades."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import State
from exchange.engine.retirement_views import RETIRED_ID, RetiredId
from exchange.model.layout import CodecError, Layout
from exchange.model.orders.retirement import IdWindow
from exchange.model.orders.trade_record import TRADE_ROW, TradeRecord
from exchange.model.versions.rules_version import RULES_9, RULES_10
from exchange.model.wire.records import ID_WINDOW


class WindowRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the window in which client order ids are remembered, as `State` has it."""

    id_window: IdWindow
    day_start_ns: int
    carried_ns: int
    oldest_trade_id: int
    day_first_trade_id: int


class PairRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: one item of a table of numbers."""

    key: int
    value: int


class RecentRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: one client order id in the queue of recently finished ones."""

    ts_ns: int
    member_id: int
    cl_ord_id: str
    id_scope: int = 0


class RunRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: one member's retired client order ids of one second."""

    member_id: int
    second: int
    is_released: int
    records: tuple[RetiredId, ...]


_WINDOW = Layout(
    WindowRow,
    "id_window record, day_start_ns u64, carried_ns u64, oldest_trade_id u64,"
    "day_first_trade_id u64",
    ID_WINDOW,
)
PAIR = Layout(PairRow, "key u64, value u64")
_RECENT = Layout(RecentRow, "ts_ns u64, member_id u32, cl_ord_id id || id_scope u32")
_RUN = Layout(RunRow, "member_id u32, second u64, is_released u8, records list", RETIRED_ID)


def _window_rows(state: State) -> list[WindowRow]:
    return [WindowRow(*(getattr(state, name) for name in WindowRow.__struct_fields__))]


def _load_window(state: State, row: WindowRow) -> None:
    for name in WindowRow.__struct_fields__:
        setattr(state, name, getattr(row, name))
    state.risk.first_recent_trade_id = state.last_trade_id + 1 - len(state.risk.trades)


def _pairs(items: Iterable[tuple[int, int]]) -> list[PairRow]:
    return [PairRow(*item) for item in sorted(items)]


def _load_mark(state: State, row: PairRow) -> None:
    state.trade_marks.append((row.key, row.value))


def _load_final(state: State, row: PairRow) -> None:
    state.risk.final_before[row.key] = row.value


def _load_busted(state: State, row: PairRow) -> None:
    state.risk.busted_qty[row.key] = row.value


def _day_trade_rows(state: State) -> list[PairRow]:
    return _pairs((order.order_id, 1) for order in state.orders.values() if order.is_day_trade)


def _load_day_trade(state: State, row: PairRow) -> None:
    state.orders[row.key].is_day_trade = True


def _recalled_rows(state: State) -> list[TradeRecord]:
    return [record for _, record in sorted(state.risk.recalled.items())]


def _load_recalled(state: State, row: TradeRecord) -> None:
    state.risk.recalled[row.trade_id] = row


def _recent_rows(state: State) -> list[RecentRow]:
    return [RecentRow(ts_ns, *key) for ts_ns, key in state.recent]


def _load_recent(state: State, row: RecentRow) -> None:
    key = (row.member_id, row.cl_ord_id, row.id_scope)
    if key not in state.remembered_orders:
        raise CodecError(f"the recent queue has the unknown cl_ord_id {row.cl_ord_id}")
    state.recent.append((row.ts_ns, key))


def _run_rows(state: State) -> Iterable[RunRow]:
    for member_id, runs in sorted(state.retired.runs.items()):
        for run in runs:
            yield RunRow(member_id, run.second, int(run.is_released), tuple(run.records))


def _load_run(state: State, row: RunRow) -> None:
    # Two runs of one second look alike once both are released, but must stay apart.
    for n, record in enumerate(row.records):
        state.retired.add(
            row.member_id, row.second, record, released=bool(row.is_released), starts_run=n == 0
        )


def _former_keys_rows(state: State) -> list[PairRow]:
    before = state.retired.former_keys_before
    return [PairRow(0, before)] if before else []


def _load_former_keys(state: State, row: PairRow) -> None:
    state.retired.former_keys_before = row.value


def _earlier_rows(state: State) -> list[PairRow]:
    return [PairRow(one, key) for one, keys in sorted(state.names.earlier.items()) for key in keys]


def _load_earlier(state: State, row: PairRow) -> None:
    state.names.add_earlier(state.orders[row.key].order_id, row.value)


EARLIER_IDS = Section(PAIR, _earlier_rows, _load_earlier, RULES_10)
FORMER_KEYS = Section(PAIR, _former_keys_rows, _load_former_keys, RULES_10)
RETIREMENT_SECTIONS: tuple[Section, ...] = (
    Section(_WINDOW, _window_rows, _load_window, RULES_9),
    Section(PAIR, lambda state: _pairs(state.trade_marks), _load_mark, RULES_9),
    Section(PAIR, lambda state: _pairs(state.risk.final_before.items()), _load_final, RULES_9),
    Section(PAIR, lambda state: _pairs(state.risk.busted_qty.items()), _load_busted, RULES_9),
    Section(PAIR, _day_trade_rows, _load_day_trade, RULES_9),
    Section(TRADE_ROW, _recalled_rows, _load_recalled, RULES_9),
    Section(_RECENT, _recent_rows, _load_recent, RULES_9),
    Section(_RUN, _run_rows, _load_run, RULES_9),
)
