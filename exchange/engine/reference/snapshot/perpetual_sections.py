"""Snapshot sections of perpetual futures."""

from __future__ import annotations

import msgspec

from exchange.engine.reference.perpetuals.booking import is_flipped
from exchange.engine.reference.perpetuals.books import (
    HEDGED,
    ONE_WAY,
    Backstop,
    Contract,
    LiquidationRound,
    PerpetualPosition,
    Pool,
    pool_id,
)
from exchange.engine.reference.perpetuals.review import classify
from exchange.engine.reference.snapshot.section import Section
from exchange.engine.reference.state import State
from exchange.model.layout import Layout
from exchange.model.money.perpetual import LEVERAGE_MAX
from exchange.model.versions.rules_version import RULES_10, RULES_11, RULES_12
from exchange.model.wire.perpetual_records import PERPETUAL_TERMS


class PoolRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: the money of a margin pool."""

    account_id: int
    wallet_id: int
    instrument_id: int
    balance: int
    side: int = 0


class WarnedRow(msgspec.Struct, frozen=True, gc=False):
    """Snapshot row: when a margin pool can be warned again."""

    account_id: int
    wallet_id: int
    instrument_id: int
    again_ns: int
    side: int = 0


_BACKSTOP = Layout(
    Backstop,
    "instrument_id u32, spent i256, spent_until_ns u64, carried i256, until_ns u64, back_ns u64",
)
_POOL_ID = "account_id u32, wallet_id u32, instrument_id u32"
_CONTRACT = Layout(
    Contract,
    "terms record, wallet_id u32, mark i64, index_price i64, basis i64, sampled_ns u64,"
    "premium_sum i256, premium_ns u64, next_funding_ns u64, last_funding_rate i64,"
    "funding_index i256, paying_from u32, open_interest i256, overdraft i256",
    PERPETUAL_TERMS,
)
_POSITION = Layout(
    PerpetualPosition,
    "account_id u32, instrument_id u32, wallet_id u32, leverage u32, mode u8, funding_index i256"
    "| forced_trade_id u64 | side u8, side_qty i256, side_cost i256",
    since=[RULES_11, RULES_12],
)


def _contracts(state: State) -> list[Contract]:
    return [contract for _, contract in sorted(state.perpetuals.contracts.items())]


def _load_contract(state: State, row: Contract) -> None:
    if fault := row.terms.fault():
        raise ValueError(f"a perpetual has invalid {fault}")
    state.put_contract(row)


def _positions(state: State) -> list[PerpetualPosition]:
    books = state.perpetuals
    return [one for account_id in sorted(books.positions) for one in books.of_account(account_id)]


def _load_position(state: State, row: PerpetualPosition) -> None:
    wallet_id = state.perpetuals.contracts[row.instrument_id].wallet_id
    sides = HEDGED if state.is_hedged(row.account_id, row.instrument_id) else ONE_WAY
    is_valid = row.side in sides and not is_flipped(row) and 1 <= row.leverage <= LEVERAGE_MAX
    if row.wallet_id != wallet_id or not is_valid:
        raise ValueError("a position does not fit its perpetual")
    state.perpetuals.keep(row)


def _pools(state: State) -> list[PoolRow]:
    books = state.perpetuals
    return [PoolRow(*x[:3], books.balance(x), x.side) for x in books.pools() if books.balance(x)]


def _pool_id(row: PoolRow | WarnedRow) -> Pool:
    return pool_id(row.account_id, row.wallet_id, row.instrument_id, row.side)


def _load_pool(state: State, row: PoolRow) -> None:
    state.perpetuals.add(_pool_id(row), row.balance)


def _backstops(state: State) -> list[Backstop]:
    return [state.perpetuals.backstops[number] for number in sorted(state.perpetuals.contracts)]


def _load_backstop(state: State, row: Backstop) -> None:
    state.perpetuals.backstops[row.instrument_id] = row


def _warned(state: State) -> list[WarnedRow]:
    return [
        WarnedRow(*x[:3], ts_ns, x.side) for x, ts_ns in sorted(state.perpetuals.warned.items())
    ]


def _load_warned(state: State, row: WarnedRow) -> None:
    state.perpetuals.warned[_pool_id(row)] = row.again_ns


def _rounds(state: State) -> list[LiquidationRound]:
    return [state.perpetuals.round] if state.perpetuals.contracts else []


def _load_round(state: State, row: LiquidationRound) -> None:
    state.perpetuals.round = row
    state.perpetuals.touched.clear()
    for pool in state.perpetuals.pools():
        classify(state, pool)


PERPETUAL_SECTIONS = (
    Section(_CONTRACT, _contracts, _load_contract, RULES_10),
    Section(_POSITION, _positions, _load_position, RULES_10),
    Section(
        Layout(PoolRow, f"{_POOL_ID}, balance i256 | side u8", since=RULES_12),
        _pools,
        _load_pool,
        RULES_10,
    ),
    Section(_BACKSTOP, _backstops, _load_backstop, RULES_11),
    Section(
        Layout(WarnedRow, f"{_POOL_ID}, again_ns u64 | side u8", since=RULES_12),
        _warned,
        _load_warned,
        RULES_11,
    ),
    Section(
        Layout(LiquidationRound, f"due_ns u64, visits u64, {_POOL_ID} | side u8", since=RULES_12),
        _rounds,
        _load_round,
        RULES_10,
    ),
)
