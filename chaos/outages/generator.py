"""The schedule of a seed."""

from __future__ import annotations

import random
from collections.abc import Collection, Sequence
from datetime import datetime, timedelta

from chaos.outages.deployment import COURIER
from chaos.outages.features import EVENTS, EXTRAS, FEATURES
from chaos.outages.schedule import DAYS, FAILURES, RECOVERED, Step, in_order, moment
from chaos.outages.week import SPREAD, Week

EXTRA_CHANCE = 0.18
REQUEST_GAP = timedelta(minutes=37, seconds=7)
"""No deadline that a request sets falls on the time of a later one."""

MARGIN_CHECK = timedelta(seconds=2)
"""Timers fire only at a step, and margin is checked a second after a fence is lifted."""

GUARD_STEPS = 60
"""A guard price follows a gap by 1 % a second, but only once across a jump of the clock."""

REQUESTS_BY_DAY = {-1: 3, 0: 9, 1: 4}
"""By the distance from the day after the eventful night. On other days the market stays closed."""


def features_of(seed: int, without: Collection[str] = ()) -> list[str]:
    """A seed has few features, so that its requests meet its events."""
    rng = random.Random(f"features {seed}")
    chosen = rng.sample(list(EVENTS), rng.choice((1, 2, 2, 3)))
    chosen += [name for name in EXTRAS if rng.random() < EXTRA_CHANCE]
    return [name for name in FEATURES if name in chosen and name not in without]


def generate(seed: int, features: list[str], failures: Sequence[str] = FAILURES) -> list[Step]:
    """A week with these features and kinds of failure. Without any of the latter it is calm."""
    week = Week(random.Random(seed), features)
    week.requests += [week.trade, week.trade, week.withdraw]
    for name, add_to in FEATURES.items():
        if name in features:
            add_to(week)
    if not week.customers:
        week.customer("customer", "cash", 5000, ABC=100)
    week.add(moment("Mon", "16:00"), "close")
    for offset, count in REQUESTS_BY_DAY.items():
        _trading_day(week, DAYS[week.night + offset], count)
    for who in week.customers:  # nobody may stay locked out
        week.add(RECOVERED + REQUEST_GAP, "withdraw", who, 1)
    if failures:
        _outages(week, failures)
    return in_order(week.steps)


def _trading_day(week: Week, day: str, request_count: int) -> None:
    has_moved = any(move_day == day for move_day, _, _ in week.moves)
    for move_day, symbol, move in week.moves:
        if move_day == day:
            week.prices[symbol] = move(week.prices[symbol])
    at = moment(day, "09:30")
    week.add(at, "open")
    for symbol, former in week.prices.items():
        price = week.prices[symbol] = round(former * week.rng.uniform(0.96, 1.04), 2)
        week.add(at, "bid", f"maker-{symbol}", symbol, price, 100_000)
        week.add(at, "offer", f"maker-{symbol}", symbol, price + SPREAD, 100_000)
        week.add(at, "sell", f"taker-{symbol}", symbol, price, 2000)
    if has_moved and {"protection", "liquidations"} <= set(week.features):
        for second in range(1, GUARD_STEPS + 1):
            week.add(at + timedelta(seconds=second), "wait")
    for slot in sorted(week.rng.sample(range(1, 11), request_count)):
        week.rng.choice(week.requests)(at + slot * REQUEST_GAP)
    week.add(moment(day, "16:00"), "close")
    if moment(day, "21:00") in week.due:  # during the expiry delay, and after it
        week.withdraw(moment(day, week.rng.choice(("21:15", "22:15"))))


def _outages(week: Week, failures: Sequence[str]) -> None:
    def times_of(*verbs: str) -> list[datetime]:
        return [step.at for step in week.steps if step.verb in verbs and step.at > moment("Tue")]

    requested = times_of("exercise", "apply_exercise", "incident")
    busy_times = {
        "clearing": week.due * 3 + requested or times_of("open"),
        "funding": times_of("wire_in", "wire_out"),
        COURIER: times_of("send"),
    }
    for service, times in busy_times.items():
        if times:
            _outage(week, service, week.rng.choice(times), failures)


def _outage(week: Week, service: str, busy_at: datetime, failures: Sequence[str]) -> None:
    """Fail at once some time before a service gets busy, or in the midst of its commands."""
    rng = week.rng
    most = 8 if service == "clearing" else 5
    commands = rng.choice((0, rng.randint(1, 3), rng.randint(1, most)))
    lead_minutes = 2 if commands else rng.choice((2, 122, 602))
    at = busy_at - timedelta(minutes=lead_minutes)
    verbs = rng.choices(failures, k=rng.choice((1, 1, 2)))
    has_backup = service == "funding" or rng.choice((True, True, False))
    if "rewind" in verbs and has_backup:
        week.add(at - timedelta(hours=rng.choice((1, 7, 20))), "backup", service)
    week.add(at, verbs[0], service, commands)
    at = busy_at + timedelta(hours=rng.choice((3, 13, 15, 18, 26, 38)), minutes=9)
    for verb in verbs[1:]:
        at = min(at, moment("Fri", "23:09"))
        week.add(at, verb, service, rng.randint(1, most))
        week.add(at + MARGIN_CHECK, "wait")
        at += timedelta(hours=rng.choice((2, 5)))
    at = min(at, moment("Sat", "09:00"))
    week.add(at, "start", service)
    week.add(at + MARGIN_CHECK, "wait")
