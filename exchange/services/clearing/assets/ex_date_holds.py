"""Send the engine the time from which an instrument must wait for a corporate action (R7.8)."""

from __future__ import annotations

from exchange.model.enums import InstrumentStatus
from exchange.model.market.fences import has_come
from exchange.model.units import NS_PER_S
from exchange.services.clearing.books import fenced
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.calendars import add_days, end_ns

_LATEST_NS = 2**63 - 1
_SKEW_NS = 10 * NS_PER_S
"""A hold that begins at once is dated back, in case its shard's clock is behind."""


def being_changed(books: ClearingBooks) -> set[int]:
    """The instruments to which, or to whose options, the engine has yet to apply a change."""
    return {
        effect.arguments[name]
        for effect in books.effects.values()
        for name in ("instrument", "underlying")
        if effect.arguments.get(name) and not fenced.can_wait(effect)
    }


def awaiting_engine(books: ClearingBooks) -> set[int]:
    """The instruments with a pending change that the books will only learn from the engine.

    An exercise does not count: once the hold is in force, the engine refuses it.
    """
    return {
        key
        for effect in books.effects.values()
        for key in map(effect.arguments.get, ("instrument", "underlying"))
        if key and not effect.sequence and effect.action not in {"rename", "exercise"}
    }


def is_in_force(books: ClearingBooks, key: int) -> bool:
    """Whether the engine holds an instrument now, and no queued command ends that."""
    now_ns = books.now_ns - books.head.ahead_ns
    queued = (x.arguments for x in books.effects.values() if x.action == "hold_ex_date")
    coming = [one["due_ns"] for one in queued if one["held"] == key]
    return all(has_come(due_ns, now_ns) for due_ns in (books.engine_holds.get(key, 0), *coming))


def is_unconfirmed(books: ClearingBooks, symbol: str) -> bool:
    """Whether a share would trade past an announced ex-date if clearing stopped now."""
    for action in books.actions.values():
        key = action.instrument
        is_waiting = action.symbol == symbol and action.status == "announced"
        if is_waiting and books.has_fences(books.market.instruments[key]):
            wanted_ns = books.ex_date_holds.get(key, 0)
            return bool(wanted_ns) and not has_come(books.engine_holds.get(key, 0), wanted_ns)
    return False


def note_record(books: ClearingBooks, key: int, due_ns: int, *, is_ours: bool) -> None:
    """Follow the engine's record of a hold. Staff or a split by hand may have written it too."""
    for holds in [books.engine_holds] if is_ours else [books.engine_holds, books.ex_date_holds]:
        if due_ns:
            holds.put(key, due_ns)
        else:
            holds.drop(key)


def repeat(books: ClearingBooks) -> None:
    """Send the holds of former rules again, so that the books see them in force."""
    for key, due_ns in sorted(books.ex_date_holds.items()):
        instrument = books.market.instruments[key]
        is_live = instrument.status == InstrumentStatus.ACTIVE
        if is_live and books.has_fences(instrument) and key not in books.engine_holds:
            _send(books, key, due_ns)


def follow(books: ClearingBooks) -> None:
    """Set each hold to the next ex-date. One that has begun lasts until the action is applied."""
    wanted: dict[int, int] = {}
    for action in books.actions.values():
        if action.status != "announced" or action.kind == "symbol_change":
            continue
        instrument = books.market.instruments[key := action.instrument]
        if books.has_rules_11(instrument) and instrument.status == InstrumentStatus.ACTIVE:
            due_ns = end_ns(add_days(action.ex_date, -1), books.rules.zone) - books.head.ahead_ns
            if books.has_fences(instrument):
                due_ns = _not_long_ago(books, key, due_ns)
            wanted[key] = min(max(due_ns, 1), wanted.get(key, _LATEST_NS))
    busy = being_changed(books) if books.ex_date_holds else set()
    busy.update(books.engine_views)
    for key in sorted({*wanted, *books.ex_date_holds}):
        is_changed = wanted.get(key) != books.ex_date_holds.get(key)
        if is_changed and not (key in busy and is_due(books, key)):
            _send(books, key, wanted.get(key, 0))


def _not_long_ago(books: ClearingBooks, key: int, due_ns: int) -> int:
    """A hold for today that dated from midnight would raise an alarm, and end in an auction."""
    now_ns = books.now_ns - books.head.ahead_ns
    if due_ns <= now_ns and is_due(books, key):
        return books.ex_date_holds[key]
    return max(due_ns, now_ns - _SKEW_NS)


def is_due(books: ClearingBooks, key: int) -> bool:
    """Whether an instrument's hold has begun."""
    return 0 < books.ex_date_holds.get(key, 0) <= books.now_ns - books.head.ahead_ns


def hold_now(books: ClearingBooks, key: int) -> None:
    """Hold an instrument for a split, even if an operator has resumed it meanwhile."""
    _send(books, key, books.now_ns - books.head.ahead_ns)


def _send(books: ClearingBooks, key: int, due_ns: int) -> None:
    reason = f"ex-date hold of {books.market.instruments[key].symbol}"
    books.command("hold_ex_date", reason, held=key, due_ns=due_ns)
    if due_ns:
        books.ex_date_holds.put(key, due_ns)
    else:
        books.ex_date_holds.drop(key)
