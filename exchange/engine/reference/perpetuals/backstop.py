"""R18.7, R18.8: the fund's budget in a market, and the wait before deleveraging."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind, later
from exchange.engine.reference.perpetuals.books import Backstop
from exchange.engine.reference.perpetuals.insurance import fund_means
from exchange.engine.reference.perpetuals.pools import PoolValuation
from exchange.engine.reference.state import Listing, State
from exchange.model.units import DAY_NS
from exchange.model.versions.rules_version import RULES_11


def backstop_of(state: State, listing: Listing) -> Backstop:
    return state.perpetuals.backstops[listing.instrument.instrument_id]


def realised_deficit(worth: PoolValuation) -> int:
    """The part of a pool's deficit that closed positions left, and that a budget has borne."""
    return max(-max(worth.balance, worth.equity), 0)


def fund_cover(state: State, listing: Listing, charged: int = 0) -> int:
    """What the fund can pay in a market, including an amount that is `charged` but not paid yet."""
    means, contract, backstop = (
        fund_means(state, listing),
        listing.contract,
        backstop_of(state, listing),
    )
    if state.rules_version < RULES_11:
        return means
    spent = backstop.spent if state.now_ns < backstop.spent_until_ns else 0
    is_shared = any(
        x is not contract and x.wallet_id == contract.wallet_id and state.listings[number].is_active
        for number, x in state.perpetuals.contracts.items()
    )
    budget = contract.terms.fund_budget or (means + spent) // (1 + is_shared)
    return min(means, max(budget - spent, 0) + charged)


def charge_budget(state: State, listing: Listing, amount: int) -> None:
    """Count a loss against a market's budget."""
    backstop = backstop_of(state, listing)
    if amount > 0:
        if state.now_ns >= backstop.spent_until_ns:
            backstop.spent, backstop.spent_until_ns = 0, later(state.now_ns, DAY_NS)
        backstop.spent += amount


def carries(state: State, listing: Listing, worth: PoolValuation) -> bool:
    """Whether the fund carries a pool's deficit, so that it waits for orders in the book."""
    backstop, wait_ns = backstop_of(state, listing), listing.contract.terms.backstop_ns
    if state.rules_version < RULES_11 or worth.equity >= 0 or not wait_ns:
        return False
    carried = backstop.carried - worth.equity
    if carried > fund_cover(state, listing, realised_deficit(worth)):
        if backstop.until_ns > state.now_ns:  # those that wait are visited in the next round
            _wait_until(state, backstop, state.now_ns)
        return False
    if not backstop.until_ns:
        _wait_until(state, backstop, max(later(state.now_ns, wait_ns), backstop.back_ns))
    if state.now_ns >= backstop.until_ns:
        return False
    backstop.carried = carried
    return True


def keep_wait(state: State, instrument_id: int) -> None:
    """A carried pool has a position there, to which its largest loss may move back."""
    backstop = state.perpetuals.backstops[instrument_id]
    backstop.carried = backstop.carried or 1


def end_waits(state: State) -> None:
    """A round is over. Where it left no deficit, the next one gets the whole time again."""
    for backstop in state.perpetuals.backstops.values():
        if backstop.until_ns and not backstop.carried:
            _wait_until(state, backstop, 0)


def await_members(state: State, back_ns: int) -> None:
    """A failover has emptied the books."""
    for backstop in state.perpetuals.backstops.values() if state.rules_version >= RULES_11 else ():
        backstop.back_ns = back_ns
        if 0 < backstop.until_ns < back_ns:
            _wait_until(state, backstop, back_ns)


def _wait_until(state: State, backstop: Backstop, until_ns: int) -> None:
    state.timers.discard(backstop.until_ns, TimerKind.BACKSTOP, backstop.instrument_id)
    backstop.until_ns = until_ns
    if until_ns:
        state.timers.add(until_ns, TimerKind.BACKSTOP, backstop.instrument_id)
