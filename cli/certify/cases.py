"""The cases of `exchange certify`, in order.

Each starts with no open order, so a failure does not spread.
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable

from cli.certify.examiner import SYMBOL, CaseInstruction, Examiner, Failed, check, describe
from cli.certify.packet_decoders import Kind

Case = Callable[[Examiner], Awaitable[None]]

HALTED_SYMBOL = "XYZ"


def _part() -> int:
    """A fill of 10 to 39, which a client cannot know in advance."""
    return 10 + secrets.randbelow(30)


async def login(exam: Examiner) -> None:
    """Log in with the printed credentials."""
    exam.ask(CaseInstruction("login", "Connect and log in."))
    await exam.see(Kind.LOGGED_IN, "accepted login")
    exam.has_logged_in = True


async def heartbeat(exam: Examiner) -> None:
    """Send heartbeats while idle."""
    if not exam.relay.wire.heartbeat_s:
        raise Failed("the Logon asks for no heartbeats; set HeartBtInt (108) to 1 or more")
    exam.ask(CaseInstruction("wait", "Stay idle."))
    await exam.see(Kind.HEARTBEAT, "heartbeat", exam.relay.wire.heartbeat_s)


async def order(exam: Examiner) -> None:
    """Enter and cancel an order."""
    entered = await exam.buy(100, "99")
    exam.ask(CaseInstruction("cancel", "Cancel it."))
    if left := (await exam.changed(entered, "cancel")).leaves_qty:
        raise Failed(f"{left} are still open")


async def replace(exam: Examiner) -> None:
    """Replace a partly filled order, then cancel it under its new id."""
    entered = await exam.buy(100, "99")
    await exam.fill(entered, _part())
    entered = await exam.now(entered)
    text = "When it is partly filled, replace it so that 50 are open at 98.5."
    exam.ask(CaseInstruction("replace", text, SYMBOL, 50, "98.5"))
    check(replaced := await exam.changed(entered, "replace"), f"buy 50 {SYMBOL} at 98.5")
    exam.ask(CaseInstruction("cancel", "Cancel it."))
    if left := (await exam.changed(replaced, "cancel under the new id")).leaves_qty:
        raise Failed(f"{left} are still open")


async def reject(exam: Examiner) -> None:
    """Go on after a rejected order, with a new id."""
    await exam.admin.halt("certification", symbol=HALTED_SYMBOL)
    try:
        exam.ask_to_buy(10, "24", HALTED_SYMBOL)
        await exam.see(Kind.REJECTED, f"order for the halted {HALTED_SYMBOL}")
    finally:
        await exam.admin.resume("certification", symbol=HALTED_SYMBOL, direct=True)
    await exam.buy(10, "24", HALTED_SYMBOL)


async def bust(exam: Examiner) -> None:
    """Keep the position through fills, a bust and an unsolicited cancel."""
    entered, kept = await exam.buy(100, "99"), _part()
    busted = await exam.fill(entered, _part())
    await exam.fill(entered, kept)
    await exam.admin.bust_trade(busted, "certification")
    await exam.sell_what_was_bought(kept, "101")


async def reconnect(exam: Examiner) -> None:
    """Resume the session after a lost connection, and recover a fill."""
    entered, before, missed = await exam.buy(100, "99"), _part(), _part()
    await exam.fill(entered, before)
    await exam.see(Kind.FILL, "fill from the venue")
    exam.relay.is_mute = True
    await exam.fill(entered, missed)
    await exam.relay.cut()
    exam.ask(
        CaseInstruction("reconnect", "The connection is cut. Connect again and resume the session.")
    )
    why = (await exam.see(Kind.LOGIN, "login")).text
    await exam.see(Kind.LOGGED_IN, "accepted login")
    if why:
        raise Failed(f"{why}, so reports are lost")
    await exam.sell_what_was_bought(before + missed, "101")


async def gap(exam: Examiner) -> None:
    """Notice a lost report, and ask for it."""
    entered, lost, later = await exam.buy(100, "99"), _part(), _part()
    exam.relay.loses = Kind.FILL
    await exam.fill(entered, lost)
    await exam.fill(entered, later)
    await exam.see(Kind.RESEND_REQUEST, "ResendRequest for a lost report")
    await exam.sell_what_was_bought(lost + later, "101")


async def resend(exam: Examiner) -> None:
    """Answer a ResendRequest for a lost order, by sending it again or with a gap fill."""

    async def is_lost() -> bool:
        return exam.relay.loses is None

    exam.relay.loses = Kind.ORDER
    exam.ask_to_buy(10, "97")
    await exam.until(is_lost, "order")
    exam.ask(
        CaseInstruction("buy", f"That order is lost. Buy 20 {SYMBOL} at 96.", SYMBOL, 20, "96")
    )
    first = await exam.next_order()
    if describe(first) == f"buy 10 {SYMBOL} at 97":
        first = await exam.next_order()
    check(first, f"buy 20 {SYMBOL} at 96")


async def logout(exam: Examiner) -> None:
    """End the session properly."""
    exam.ask(CaseInstruction("logout", "Log out."))
    await exam.see(Kind.LOGOUT, "logout")


_SHARED: tuple[Case, ...] = login, heartbeat, order, replace, reject, bust, reconnect
CASES: dict[str, dict[str, Case]] = {
    "fix": {case.__name__: case for case in (*_SHARED, gap, resend, logout)},
    "ouch": {case.__name__: case for case in (*_SHARED, logout)},
}
