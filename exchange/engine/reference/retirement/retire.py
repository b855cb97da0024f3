"""R10.1: what leaves the engine around each entry and at the end of a trading day.

An id joins `State.recent` once no open order goes by it, and is retired, with its finished order,
when that queue overflows. Ids from before rules version 9 are not queued and stay until a day end.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from exchange.engine.reference.book.order import IdKey, Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.idempotency import (
    LATE_NAMES_NS,
    NAMING,
    RememberedOrder,
    is_late_request,
)
from exchange.engine.reference.state import State
from exchange.engine.retirement_views import RetiredId, Usage
from exchange.model.enums import OrdStatus, TimeInForce
from exchange.model.orders.identity import id_key
from exchange.model.orders.retirement import TradesRetired
from exchange.model.store.shard_transfer import ID_BITS, SESSION_BITS
from exchange.model.units import NS_PER_MS, NS_PER_S
from exchange.model.versions.rules_version import RULES_9, RULES_10
from exchange.model.wire.codec import COMMAND_NO_TIMER

TRADES_PER_EVENT: Final = 64
MANY_REQUESTS: Final = 100_000
"""Beyond this many request ids, each hour forgets those that a day end would forget."""

_HOUR_S: Final = 3600
_NEVER: Final = 1 << 64
_LASTING: Final = (TimeInForce.GTC.value, TimeInForce.GTD.value)


def start_retiring(state: State) -> None:
    """Convert a state of rules version 8."""
    risk = state.risk
    risk.first_recent_trade_id = state.last_trade_id + 1 - len(risk.trades)
    risk.final_before.clear()
    state.oldest_trade_id = state.day_first_trade_id = risk.first_recent_trade_id
    state.trade_marks.append((state.now_ns // NS_PER_S, state.oldest_trade_id))


def before_entry(state: State, out: Emitter, command_count: int) -> None:
    """Expire what the entry's time makes due, and retire old trades."""
    if state.rules_version < RULES_9:
        return
    second = state.now_ns // NS_PER_S
    if not state.trade_marks or state.trade_marks[-1][0] != second:
        _next_second(state, second)
    risk, keep = state.risk, state.id_window.recent // 4
    size = min(keep + 1, TRADES_PER_EVENT)
    out.command_no = COMMAND_NO_TIMER
    for _ in range(min((len(risk.trades) - keep) // size, command_count + TRADES_PER_EVENT)):
        retire_trades(state, out, size)


def retire_trades(state: State, out: Emitter, count: int) -> None:
    """Retire the oldest recent trades, in one event."""
    risk, first = state.risk, state.risk.first_recent_trade_id
    out.emit(TradesRetired(first, tuple(map(risk.trades.pop, range(first, first + count)))))
    risk.first_recent_trade_id += count


def _next_second(state: State, second: int) -> None:
    marks, window = state.trade_marks, state.id_window
    previous = marks[-1][0] if marks else second
    # A day end that is due in this entry looks back from no earlier than the previous second.
    while marks and marks[0][0] + window.horizon_s < previous:
        marks.popleft()
    if marks and marks[-1][1] == state.last_trade_id + 1:
        marks.pop()
    marks.append((second, state.last_trade_id + 1))
    state.retired.expire(second - window.horizon_s, window.ids_per_member)
    if state.carried_ns and second > state.day_start_ns // NS_PER_S + window.horizon_s:
        _forget_ids(state, state.carried_ns - LATE_NAMES_NS, state.day_start_ns + 1)
        state.retired.release_aged(state.day_start_ns // NS_PER_S)
        state.carried_ns = 0
    if second // _HOUR_S != previous // _HOUR_S and len(state.remembered_requests) > MANY_REQUESTS:
        _forget_requests(state, state.now_ns)


def after_entry(state: State) -> None:
    """Retire the ids and finished orders that overflow the recent queue."""
    retire_recent(state, max(len(state.recent) - state.id_window.recent, 0))


def retire_recent(state: State, count: int) -> None:
    """Retire the oldest ids of the recent queue."""
    for _ in range(count):
        ts_ns, key = state.recent.popleft()
        _retire(state, ts_ns, key, ts_ns // NS_PER_S)
    state.retired.collect(2 * count + 1)


def retire_early(state: State, key: IdKey) -> None:
    """Retire an id out of turn, if it is queued. It joins the oldest, so the runs stay in order."""
    recent = state.recent
    for back, (ts_ns, queued) in enumerate(reversed(recent), 1):
        if queued == key:
            second = recent[0][0] // NS_PER_S
            del recent[-back]
            _retire(state, ts_ns, key, second)
            return


def _retire(state: State, ts_ns: int, key: IdKey, second: int) -> None:
    known = state.remembered_orders.pop(key)
    state.names.drop_scoped(key)
    of_order = (0, 0, 0)
    if order := _named_order(state, key, known):
        of_order = (order.ord_status, order.instrument_id, int(order.is_day_trade))
        del state.orders[order.order_id]
        state.names.forget(order.order_id)
    elif (order := _outliving(state, known)) and order.time_in_force in _LASTING:
        state.names.add_earlier(order.order_id, id_key(*key))
    record = RetiredId(
        state.stored_key(key),
        known.fingerprint & 0xFFFFFFFF,
        known.outcome,
        known.reason,
        known.ts_ns // NS_PER_MS if known.refused else known.order_id,
        int(ts_ns - known.ts_ns > LATE_NAMES_NS),
        *of_order,
    )
    state.retired.add(key[0], second, record)


def _named_order(state: State, key: IdKey, known: RememberedOrder) -> Order | None:
    """The order that goes by an id now."""
    order = state.orders.get(known.order_id)
    return order if order and known.outcome in NAMING and order.id_key == key else None


def _outliving(state: State, known: RememberedOrder) -> Order | None:
    """The open order that an id was accepted for, and which must go on answering to it."""
    is_kept = known.outcome in NAMING and state.rules_version >= RULES_10
    return state.open_orders.by_id.get(known.order_id) if is_kept else None


def begin_trading_day(state: State, ended_ns: int) -> None:
    """Forget what belonged to the day that was due to end at `ended_ns`.

    Ids of its last minute stay for the next day. From rules version 9 on, so do the trades within
    the retry horizon; and ids and orders that were active within it stay for one more horizon.
    """
    state.trading_day += 1
    state.risk.begin_trading_day(state.trading_day)
    _forget_requests(state, ended_ns)
    oldest = state.last_trade_id + 1
    if state.rules_version < RULES_9:
        _forget_ids(state, ended_ns - LATE_NAMES_NS, _NEVER)
    else:
        since_ns = ended_ns - state.id_window.horizon_s * NS_PER_S
        _forget_ids(state, min(since_ns, ended_ns - LATE_NAMES_NS), since_ns)
        state.day_start_ns, state.carried_ns = state.now_ns, ended_ns
        state.day_first_trade_id = oldest
        young = (first for second, first in state.trade_marks if second >= since_ns // NS_PER_S)
        oldest = state.oldest_trade_id = max(next(young, oldest), state.oldest_trade_id)
    state.risk.forget_trades(oldest)
    for order in state.orders.values():
        order.is_day_trade = False


def _forget_requests(state: State, ended_ns: int) -> None:
    state.remembered_requests = {
        key: known
        for key, known in state.remembered_requests.items()
        if is_late_request(key[0], known.ts_ns, ended_ns)
    }


def _forget_ids(state: State, used_ns: int, active_ns: int) -> None:
    """Keep ids used since `used_ns`, their orders, and orders open or active since `active_ns`."""
    remembered = state.remembered_orders
    wanted = {known.order_id for known in remembered.values() if known.ts_ns >= used_ns}
    before, state.orders = (
        state.orders,
        {
            order_id: order
            for order_id, order in state.orders.items()
            if order.leaves_qty or order_id in wanted or _is_active(order, active_ns)
        },
    )
    state.remembered_orders = kept = {
        key: known
        for key, known in remembered.items()
        if known.ts_ns >= used_ns or _named_order(state, key, known)
    }
    _forget_names(state, before, {key: x for key, x in remembered.items() if key not in kept})
    state.recent = deque(item for item in state.recent if item[1] in kept)
    state.retired.expire(used_ns // NS_PER_S, 0)


def _forget_names(
    state: State, before: dict[int, Order], gone: dict[IdKey, RememberedOrder]
) -> None:
    names = state.names
    for order_id in before:
        if order_id not in state.orders:
            names.forget(order_id)
    moved = {first: [x for x in ids if x in state.orders] for first, ids in names.moved.items()}
    names.moved = {first: ids for first, ids in moved.items() if ids}
    for key in gone:
        names.drop_scoped(key)
    lasting = (
        (x.order_id, x.ts_ns, id_key(*key)) for key, x in gone.items() if _outliving(state, x)
    )
    for order_id, _, key_hash in sorted(lasting):
        names.add_earlier(order_id, key_hash)


def _is_active(order: Order, since_ns: int) -> bool:
    """Expiring unfilled with its day is no activity: nobody waits for an answer about it."""
    lapsed = order.ord_status == OrdStatus.EXPIRED and order.time_in_force != TimeInForce.GTD
    return order.last_ts_ns >= since_ns and (order.cum_qty > 0 or not lapsed)


def usage(state: State) -> Usage:
    """The size of the tables."""
    first_recent = state.last_trade_id + 1 - len(state.risk.trades)
    member_id, ids = state.retired.busiest(state.now_ns // NS_PER_S - state.id_window.horizon_s)
    return Usage(
        window=state.id_window,
        orders=len(state.orders),
        full_ids=len(state.remembered_orders),
        retired_ids=state.retired.counts.total(),
        trades=len(state.risk.trades),
        requests=len(state.remembered_requests),
        records=len(state.records),
        record_bytes=state.record_bytes,
        sessions=state.last_session_id - (state.last_order_id >> ID_BITS << SESSION_BITS),
        busiest_member_id=member_id,
        busiest_ids=ids,
        oldest_trade_id=state.oldest_trade_id if state.rules_version >= RULES_9 else first_recent,
        first_recent_trade_id=first_recent,
        day_start_ns=state.day_start_ns,
    )
