"""The steps of a default. Each starts once the engine has applied the commands of the last.

prices    wait for trustworthy prices, then have the successor's funds checked
funds     wait for that check, or after a failed one for a reason to repeat it
transfer  close out, and run the waterfall
pools     move the margin of the perpetuals that have changed hands
port      open the customers' accounts, and port them
gather    bring the defaulter's cash from all shards to the home shard
cover     run the waterfall, or after an earlier run use what has come in since
done      while the defaulter owes, money that reaches it leads back to `gather`, and the last
          refund that the waterfall awaits to `prices`; once paid and released, it is reinstated

A declaration that was checked behind its fence starts with `transfer`, at its own time in the log.
One that would have to wait is refused.
Before rules version 12 there is no fence, `pools` or `port`: `transfer` opens the accounts and has
the successor checked again, and only then ports and closes out. Only there does the waterfall await
refunds.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.enums import KillScope
from exchange.model.event import AccountChanged, Event, KillSwitchChanged
from exchange.model.money.perpetual import MarginMoved
from exchange.model.money.risk_event import AccountLimitsChanged, CashAdjusted, PositionAdjusted
from exchange.model.units import NS_PER_S
from exchange.model.venue.findings import some_of
from exchange.services.clearing import fields
from exchange.services.clearing.accounts import charges
from exchange.services.clearing.assets import corporate_actions
from exchange.services.clearing.books import fenced
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import DefaultCase, Leg, QueuedCommand
from exchange.services.clearing.defaults import futures, perpetuals, porting, prices, underway
from exchange.services.clearing.defaults.close_out import (
    close_out,
    has_positions,
    replace_obligations,
)
from exchange.services.clearing.defaults.parties import (
    holdings,
    house_accounts,
    keep_investors,
    note_investors,
    reason_of,
    reasons_of,
    stop_reason,
)
from exchange.services.clearing.defaults.waterfall import Waterfall
from exchange.services.clearing.defaults.withdrawals import refund_wait
from exchange.services.clearing.risk import older_default_replay
from exchange.services.clearing.risk.margin import run_calls

RECHECK_NS = 60 * NS_PER_S
_WAITING = frozenset({"prices", "funds"})


def declare(books: ClearingBooks, request: pb.ClearingDefault) -> Plan:
    """Check a declaration. A repeat replaces the successor, prices and rates."""
    market = books.market
    member, successor = map(market.member, (request.member, request.successor))
    step, former = books.defaulted.get(member, ("done", 0))
    reason, account = reason_of(books, member), market.accounts_of[successor][0]
    if step not in {*_WAITING, "done"} or any(x.reason == reason for x in books.effects.values()):
        raise fields.refused(
            f"{request.member} is already being closed out; see `exctl clearing status`"
        )
    if successor == member or successor in books.defaulted:
        raise invalid("successor", f"{request.successor} must be a surviving member")
    if not (own := house_accounts(books, member)):
        raise invalid("member", f"{request.member} has only the venue's and customers' accounts")
    stated = prices.parse_prices(books, request.prices), prices.parse_rates(books, request.rates)
    case = replace(books.default_cases.get(member, DefaultCase()), accounts=own)
    case.prices, case.rates = stated
    case.date, case.is_recovery, case.is_settled = books.head.date, False, False
    case.awaits_refunds = case.is_released = False
    case.is_fenced, case.successor_margins = (
        underway.can_fence(books),
        _margins(request.check.margins),
    )
    if former != account:
        case.opened = {}
    is_new, is_checked = member not in books.default_cases, request.HasField("check")
    if is_checked and is_new:
        keep_investors(books, case, request.check.investor_accounts)
    if is_checked and (why := _change_since_check(books, member, case)):
        raise not_declared(request.member, why)

    def apply() -> str:
        books.default_cases.put(member, case)
        books.defaulted.put(member, ("prices", account))
        summary = f"{request.member} is in default; {request.successor} takes over its positions"
        if is_checked:
            _take_over(books, member)
            return summary
        books.command("suspend", reason, member=request.member)
        if is_new:
            books.command("find_investors", reason, member=member)
        books.command("stop_payouts", reason, member=request.member)
        why = prices.doubt(books, member)[0]
        return summary + (why and f", but not yet: the close-out waits, as {why}")

    return apply


def _change_since_check(books: ClearingBooks, member: int, case: DefaultCase) -> str:
    """Why a checked declaration can no longer take effect at once; "" if it can."""
    if not underway.is_level(books, member):
        return underway.NOT_LEVEL
    if member not in books.head.fenced_members:
        return "its fence was lifted meanwhile; try again"
    with books.default_cases.supposing(member, case):
        return prices.doubt(books, member)[0]


def not_declared(member: str, why: str) -> ClientFault:
    """The refusal of a declaration for which the member has been stopped already."""
    return fields.refused(f"{member} is not in default, as {why}. Its open orders were canceled")


def _margins(amounts: Mapping[int, str]) -> dict[int, int]:
    return {key: fields.number(amount, "margins") for key, amount in sorted(amounts.items())}


def follow(books: ClearingBooks, events: Iterable[Event], effect: QueuedCommand | None) -> bool:
    """Note what a command, which may be an `effect`, means for defaults. True = `advance`."""
    touched, price = set(), 0
    for event in events:
        if isinstance(event, AccountChanged) and effect and effect.action == "open_account":
            porting.note_opened(books, effect.arguments["old"], event.account.account_id)
        elif isinstance(event, CashAdjusted | PositionAdjusted | MarginMoved):
            touched.add(event.account_id)
            price = event.price if isinstance(event, PositionAdjusted) else price
        elif isinstance(event, AccountLimitsChanged):
            touched.add(event.limits.account_id)
    if not touched:
        return False
    if effect and price:
        futures.follow_transfer(books, effect, price)
    for key in touched & books.ported.keys():
        books.to_forward.put(key, 1)
    members = {books.market.accounts[key].member_id for key in touched if key}
    for member, case in books.default_cases.items():
        step, successor = books.defaulted[member]
        if step == "funds" and successor in touched and member in books.close_outs_due:
            _go(books, member, "prices")
        is_news = member in members and not (effect and effect.reason.startswith("default "))
        if step == "done" and is_news and not case.is_settled:
            books.default_cases.put(member, case).is_recovery = True
            _go(books, member, "gather")
        if is_news:
            recover(books, [member])
    return True


def recover(books: ClearingBooks, members: Iterable[int]) -> None:
    """Use the money that has reached defaulters now, without waiting for queued commands."""
    for member in sorted(members):
        case, step = books.default_cases[member], books.defaulted[member][0]
        has_run = step == "done" or (case.is_recovery and step not in _WAITING)
        if case.is_settled or not (case.is_fenced and has_run):
            continue
        held = holdings(books, house_accounts(books, member))
        if any(amount > 0 and not unit.startswith("#") for (_, unit), amount in held.items()):
            books.default_cases.put(member, case).is_recovery = True
            _run_waterfall(books, member)
            _go(books, member, "gather" if step == "done" else step)


def follow_kill_switch(books: ClearingBooks, event: KillSwitchChanged) -> None:
    """Apply one of the home shard. That of a repeated declaration counts only with it."""
    member = event.target_id
    case = books.default_cases.get(member) if event.scope == KillScope.MEMBER else None
    if case and not (event.engaged and event.reason == stop_reason(books.market.members[member])):
        books.default_cases.put(member, case).is_released = not event.engaged


def answer(books: ClearingBooks, effect: QueuedCommand, outcome: pb.ClearingCommandOutcome) -> None:
    """Apply what a command has read from the engines."""
    if effect.action == "check_successor":
        member = effect.arguments["member"]
        if outcome.shortfall:
            _wait(books, member, outcome.shortfall, books.now_ns + RECHECK_NS)
        else:
            case = books.default_cases.put(member, books.default_cases[member])
            case.successor_margins = _margins(outcome.margins)
            _go(books, member, "transfer")
    elif effect.action == "find_investors":
        note_investors(books, effect.arguments["member"], outcome.investor_accounts)
    elif effect.action == "find_cash":
        account, shard = effect.arguments["account"], effect.arguments["shard"]
        for to, sign in ((shard, -1), (0, 1)):
            legs = [Leg(account, unit, sign * int(n)) for unit, n in sorted(outcome.cash.items())]
            books.transfer(effect.reason, legs, shard=to, is_funded=True)


def fall_due(books: ClearingBooks) -> None:
    """Try again the close-outs whose wait has run out."""
    if due := [member for member, at_ns in books.close_outs_due.items() if at_ns <= books.now_ns]:
        for member in due:
            _go(books, member, "prices")
        advance(books)


def advance(books: ClearingBooks) -> None:
    """Take all steps that can be taken. Running defaults go first, as they use up funds."""
    older_default_replay.advance(books)
    if books.to_forward and not fenced.sendable(books):
        porting.forward(books, sorted(books.to_forward), DefaultCase())
        books.to_forward.drop(*books.to_forward)
    for member in sorted(books.default_cases, key=lambda x: (books.defaulted[x][0] in _WAITING, x)):
        taken = ""
        while (step := books.defaulted.get(member, ("", 0))[0]) != taken and step in _STEPS:
            if _is_idle(books, member):
                _STEPS[step](books, member)
            taken = step


def rate_wait(member: str, missing: set[str]) -> str:
    """What to do about rates that the waterfall lacks."""
    return (
        f"the waterfall of {member} waits for a rate of {some_of(missing)}; repeat "
        f"`exctl clearing default` with --rate {min(missing)}=RATE"
    )


def _is_idle(books: ClearingBooks, member: int) -> bool:
    """A refused command holds up only its own default."""
    own = reasons_of(books, member)
    return not (fenced.sendable(books) or any(x.reason in own for x in books.effects.values()))


def _go(books: ClearingBooks, member: int, step: str) -> None:
    if step in {"prices", "done"}:
        books.default_cases.put(member, books.default_cases[member]).fixed = {}
    books.defaulted.put(member, (step, books.defaulted[member][1]))
    books.close_outs_due.drop(member)


def _wait(books: ClearingBooks, member: int, why: str, due_ns: int) -> None:
    name = books.market.members[member]
    books.price_waits.put(("default", member), f"the close-out of {name} waits, as {why}")
    if due_ns:
        books.close_outs_due.put(member, due_ns)


def _has_lost_successor(books: ClearingBooks, member: int) -> bool:
    return books.market.accounts[books.defaulted[member][1]].member_id in books.defaulted


def _can_start(books: ClearingBooks, member: int) -> bool:
    why, due_ns = prices.doubt(books, member)
    if _has_lost_successor(books, member):
        why = "its successor is in default; name another with `exctl clearing default`"
    if why:
        _go(books, member, "prices")
        _wait(books, member, why, due_ns)
    return not why


def _check(books: ClearingBooks, member: int) -> None:
    if _can_start(books, member):
        terms = {"fences": True} if books.default_cases[member].is_fenced else {}
        books.command("check_successor", reason_of(books, member), member=member, **terms)
        _go(books, member, "funds")


def _transfer(books: ClearingBooks, member: int) -> None:
    if not _can_start(books, member):
        return
    if books.default_cases[member].is_fenced:
        _take_over(books, member)
        return
    books.price_waits.drop(("default", member))
    if porting.open_accounts(books, member):
        _go(books, member, "prices")
        return
    porting.note_unvalued(books, member)
    porting.port(books, member)
    _close_out(books, member)
    _go(books, member, "gather")


def _close_out(books: ClearingBooks, member: int) -> None:
    close_out(books, member)
    if books.shards:
        books.command("spread_margin", reason_of(books, member), account=books.defaulted[member][1])


def _take_over(books: ClearingBooks, member: int) -> None:
    """Decide who pays what at the prices of this moment. Customers stay in their accounts."""
    books.price_waits.drop(("default", member))
    prices.fix(books, member)
    charges.collect_for_defaulter(books, member)
    futures.book_ahead(books, member)
    porting.note_unvalued(books, member)
    perpetuals.hand_over(books, member)
    _close_out(books, member)
    _run_waterfall(books, member)
    books.default_cases[member].is_recovery = True
    _go(books, member, "pools")
    corporate_actions.declare_owed(books)  # at the successor's withholding rate


def _move_margins(books: ClearingBooks, member: int) -> None:
    perpetuals.move_margins(books, member)
    _go(books, member, "port")


def _port(books: ClearingBooks, member: int) -> None:
    perpetuals.catch_up(books, member)
    if _has_lost_successor(books, member):
        books.default_cases[member].is_recovery = False
        futures.catch_up(books, member)
        _go(books, member, "prices")
        return
    if not porting.open_accounts(books, member):
        porting.port(books, member)
        replace_obligations(books, member)
        _go(books, member, "gather")


def _gather(books: ClearingBooks, member: int) -> None:
    futures.catch_up(books, member)
    if not books.default_cases[member].is_recovery and has_positions(books, member):
        _go(books, member, "prices")  # a liquidation or bust has crossed the close-out
        return
    for shard in sorted(filter(None, books.shards.values())):
        for account in house_accounts(books, member):
            books.command("find_cash", reason_of(books, member), account=account, shard=shard)
    _go(books, member, "cover")


def _cover(books: ClearingBooks, member: int) -> None:
    _run_waterfall(books, member)
    if books.default_cases[member].is_settled:
        name = books.market.members[member]
        books.command("allow_payouts", reason_of(books, member), member=name)
    _go(books, member, "done")
    run_calls(books)


def _run_waterfall(books: ClearingBooks, member: int) -> None:
    waterfall, name = Waterfall(books, member), books.market.members[member]
    waterfall.use_own_money()
    case, refunds = books.default_cases[member], refund_wait(books, member)
    is_due = case.awaits_refunds if case.is_recovery else bool(refunds) and not case.is_fenced
    case.awaits_refunds = is_due and waterfall.has_deficit
    waterfall.charge_others()
    if waterfall.missing:
        books.price_waits.put(("default", member), rate_wait(name, waterfall.missing))
    elif not case.unvalued:
        books.price_waits.drop(("default", member))


def _review(books: ClearingBooks, member: int) -> None:
    case = books.default_cases[member]
    if case.is_settled and case.is_released:
        books.default_cases.drop(member)
        books.defaulted.drop(member)
    elif case.awaits_refunds and (why := refund_wait(books, member)):
        books.price_waits.put(("default", member), why)
    elif case.awaits_refunds:
        books.default_cases.put(member, case).awaits_refunds = case.is_recovery = False
        _go(books, member, "prices")  # the successor may have to buy what came back


_STEPS = {
    "prices": _check,
    "transfer": _transfer,
    "pools": _move_margins,
    "port": _port,
    "gather": _gather,
    "cover": _cover,
    "done": _review,
}
