"""When the books can take a default's steps ahead of the engines, and who stays fenced for that."""

from __future__ import annotations

from exchange.model.market.default_fence import DefaultFence
from exchange.services.clearing.assets import ex_date_holds
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.defaults.parties import reason_of, reasons_of

NOT_LEVEL = (
    "the engine has yet to apply an exercise, expiry or default that may change its positions; "
    "see `exctl clearing status`, and try again"
)
_MOVE_POSITIONS = frozenset({"exercise", "retire", "port_balances", "hand_over_perpetuals"})
"""The books learn from the engine what these commands change."""
_NEED_SUCCESSOR = frozenset({"check_successor", "hand_over_perpetuals", "spread_margin"})
_RUNNING = frozenset({"transfer", "pools", "port", "gather", "cover"})
_PORTING = frozenset({"pools", "port", "gather"})
"""A default leaves `gather` once its customers and their users have moved."""


def can_fence(books: ClearingBooks) -> bool:
    """Whether every shard has fences."""
    shards = books.shards.values() or [0]
    return all(books.has_rules_12(shard) for shard in shards)


def is_level(books: ClearingBooks, defaulter: int) -> bool:
    """Whether the books know every position as it will be after the queued commands.

    A new `defaulter` must also have the customers of the defaults in which it is the successor.
    """
    queued = {effect.action for effect in books.effects.values() if not effect.error}
    refused = {x.arguments.get("instrument") for x in books.effects.values() if x.error}
    stuck = {effect.reason for effect in books.effects.values() if effect.error}
    for member, case in books.default_cases.items():
        if case.margins_ahead and stuck.isdisjoint(reasons_of(books, member)):
            return False
        if _is_porting_to(books, member, defaulter):
            return False
    return not (queued & _MOVE_POSITIONS or ex_date_holds.awaiting_engine(books) - refused)


def _is_porting_to(books: ClearingBooks, member: int, successor: int) -> bool:
    """A command that a fence has refused is sent again by itself; others wait for staff."""
    (step, account), own = books.defaulted[member], reasons_of(books, member)
    if step not in _PORTING or books.market.accounts[account].member_id != successor:
        return False
    return not any(x.error and not x.was_fenced and x.reason in own for x in books.effects.values())


def still_needed(fence: DefaultFence, books: ClearingBooks) -> DefaultFence:
    """A fence without the members that are closed out, and without payers once all have paid."""
    effects = books.effects.values()
    if any(x.legs and x.reason.startswith(("default ", "close-out ")) for x in effects):
        return fence
    members, has_payers = set(), any(x.action in _NEED_SUCCESSOR for x in effects)
    has_pools = False
    for member in fence.members & books.default_cases.keys():
        own = [x for x in effects if x.reason == reason_of(books, member)]
        is_running = books.defaulted[member][0] in _RUNNING
        if own or is_running:
            members.add(member)
        is_stuck = any(x.error and not x.was_fenced for x in own)
        has_payers |= is_running and not (is_stuck or books.default_cases[member].is_recovery)
        is_checked = books.defaulted[member][0] in {"funds", "transfer"} and bool(own or is_running)
        has_pools |= is_checked or bool(books.default_cases[member].margins_ahead)
    accounts = fence.accounts if has_payers else frozenset()
    paused = fence.paused if has_pools else frozenset()
    return DefaultFence(fence.since_ns, frozenset(members), accounts, paused)
