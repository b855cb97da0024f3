"""What a week can contain. `EVENTS` fall due by themselves, and `EXTRAS` happen around them."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta
from fractions import Fraction
from functools import partial

from chaos.outages.requests import HOME, SECOND
from chaos.outages.schedule import DAYS, EXPIRY_TIME, moment
from chaos.outages.week import ANNOUNCING, DEALER, FUNDING, LISTING, OPENING, SHARES, Week


def _options(week: Week, suffix: str, day: str) -> tuple[str, str]:
    """List a call and a put on ABC, with a holder of each and two writers."""
    call, put = f"CALL{suffix}", f"PUT{suffix}"
    week.share("ABC")
    week.add(LISTING, "option", call, "ABC", "call", week.rng.choice((90, 97, 105)), day)
    week.add(LISTING, "option", put, "ABC", "put", week.rng.choice((104, 110)), day)
    week.add(LISTING, "unprotect", call)  # they trade at 3, whatever they are worth
    week.add(LISTING, "unprotect", put)
    week.customer(f"call-holder{suffix}", "cash", 22_000, ABC=0)
    week.customer(f"put-holder{suffix}", "cash", 2000, ABC=200)
    week.customer(f"covered{suffix}", "cash", 500, ABC=100)
    week.customer(f"writer{suffix}", "margin", 12_000, ABC=0, DEF=400)
    week.position(f"call-holder{suffix}", call, 2, 3.0)
    week.position(f"put-holder{suffix}", put, 2, 3.0)
    week.position(f"covered{suffix}", call, -1, 3.0)
    week.position(f"writer{suffix}", call, -3, 3.0)
    return call, put


def _expiry(week: Week) -> None:
    _options(week, "", week.due_day(EXPIRY_TIME))


def _cash_expiry(week: Week) -> None:
    for symbol in _options(week, "2", week.due_day(EXPIRY_TIME)):
        week.add(FUNDING, "rule", f"instruments.{symbol}.cash_settled", "true")


def _futures(week: Week) -> None:
    week.add(LISTING, "future", "FUT", 200.0, week.due_day(EXPIRY_TIME))
    week.quote("FUT", 200.0)
    for who, qty in ("future-long", 5), ("future-short", -4):
        week.customer(who, "margin", 8000, FUT=0)
        week.position(who, "FUT", qty, 200.0)


def _bond(symbol: str, years_left: int, week: Week) -> None:
    week.add(LISTING, "bond", symbol, years_left, week.due_day())
    week.quote(symbol, 99.0)
    week.customer(f"long-{symbol}", "cash", 3000, **{symbol: 10})
    week.customer(f"short-{symbol}", "margin", 6000, **{symbol: 0})
    week.position(f"short-{symbol}", symbol, -5, 99.0)


def _holders(week: Week, symbol: str) -> None:
    if f"long-{symbol}" not in week.customers:
        week.customer(f"long-{symbol}", "cash", 3000, **{symbol: 205})
        week.customer(f"short-{symbol}", "margin", 16_000, **{symbol: 0})
        week.position(f"short-{symbol}", symbol, -200, SHARES[symbol])


def _action(week: Week, kind: str, ex_price: Callable[[float], float], *terms: str) -> None:
    symbol = week.rng.choice(("ABC", "ABC", "DEF"))
    day = week.due_day()
    _holders(week, symbol)
    if any(term.startswith("amount") for term in terms):
        terms += (f"record_date={day}", f"pay_date={week.rng.choice((day, 'Fri'))}")
    week.add(ANNOUNCING, "announce", symbol, kind, day, *terms)
    week.moves.append((day, symbol, ex_price))


def _dividends(week: Week) -> None:
    kind, amount = week.rng.choice((("cash_dividend", 1.5), ("special_dividend", 8)))
    _action(week, kind, lambda price: price - amount, f"amount={amount}")


def _splits(week: Week) -> None:
    new, old = week.rng.choice(((2, 1), (3, 2), (1, 3)))
    _action(week, "split", lambda price: price / Fraction(new, old), f"ratio={new}:{old}")


def _spin_offs(week: Week) -> None:
    week.share("XYZ")
    value = SHARES["XYZ"] / 4
    _action(week, "spin_off", lambda price: price - value, "ratio=1:4", "new_symbol=XYZ")
    _trade_new_share(week)


def _mergers(week: Week) -> None:
    week.share("XYZ")
    terms = week.rng.choice(
        ("amount=110", "new_symbol=XYZ ratio=4", "new_symbol=XYZ ratio=3:2 amount=20")
    )
    _action(week, "merger", float, *terms.split())
    _trade_new_share(week)


def _trade_new_share(week: Week) -> None:
    for who in week.customers.keys() & {"long-ABC", "long-DEF"}:
        week.customers[who].append("XYZ")


def _exercise(week: Week) -> None:
    if not {"expiry", "cash-expiry"} & {*week.features}:
        _options(week, "", "Fri")
    suffix = "2" if "cash-expiry" in week.features else ""

    def request(at: datetime) -> None:
        kind = week.rng.choice(("call", "put"))
        verb = week.rng.choice(
            ("exercise", "exercise", "apply_exercise", "apply_exercise", "abandon")
        )
        settlement = ["cash" if suffix else "shares"] if verb == "apply_exercise" else []
        week.add(at, verb, f"{kind}-holder{suffix}", kind.upper() + suffix, *settlement, 1)

    week.requests.append(request)


def _defaults(week: Week) -> None:
    """Without limits, the member can lose more than it has, and a survivor pays."""
    kind, cash = week.rng.choice((("margin", 16_000), ("unlimited", 1)))
    week.customer("failing", kind, cash, ABC=0, DEF=50 if kind == "margin" else 0)
    week.customer("failing/desk", "cash", 20, ABC=0)
    week.customer("failing/client", "customer", 2000, ABC=30)
    week.customer("survivor", "margin", 1000, DEF=10)
    week.add(FUNDING, "contribute", "survivor", 100)
    week.position("failing", "ABC", week.rng.choice((150, -150)), SHARES["ABC"])
    listed = {step.args[0] for step in week.steps if step.verb in {"option", "future", "bond"}}
    for symbol in sorted(listed):
        price = week.prices.get(symbol, 3.0)
        week.position("failing", symbol, week.rng.choice((1, -1)), price)
        if symbol != "FUT":
            week.position("failing/client", symbol, 1, price)
    day = DAYS[week.night - week.rng.choice((0, 1))]
    at = moment(day, week.rng.choice(("11:03", "14:03")))
    week.customer("successor", "margin", 60_000, ABC=0)
    week.add(at, "default", "failing", week.rng.choice((DEALER, "successor")))
    week.due.append(at)
    _failing_pool(week, at)


def _failing_pool(week: Week, default_at: datetime) -> None:
    """The index falls after the default: too far for the defaulter's margin, but not for more."""
    week.add(LISTING, "account", "maker-PERP", "unlimited")
    week.add(LISTING, "perpetual", "PERP", 100.0, "maker-PERP")
    week.add(FUNDING, "deposit", DEALER, 200)
    for who, margin in ("failing", 105), ("maker-PERP", 5000):
        week.add(FUNDING, "deposit", who, margin)
        week.add(FUNDING, "margin", who, "PERP", margin)
    week.add(OPENING, "offer", "maker-PERP", "PERP", 100.0, 10)
    week.add(OPENING, "buy", "failing", "PERP", 100.0, 10)
    week.add(OPENING, "rest_bid", "maker-PERP", "PERP", 90.0, 10)
    week.add(default_at - timedelta(minutes=5), "index", "PERP", 95.0)
    week.add(default_at + timedelta(minutes=50), "index", "PERP", 90.0)


def _liquidations(week: Week) -> None:
    qty, factor = week.rng.choice(((195, 0.62), (-195, 1.3)))
    week.customer("leveraged", "margin", 10_000, ABC=0)
    week.position("leveraged", "ABC", qty, SHARES["ABC"])
    week.moves.append((DAYS[week.night], "ABC", lambda price: price * factor))


def _commissions(week: Week) -> None:
    week.add(LISTING, "account", "broker", "unlimited")
    week.add(FUNDING, "rule", "commissions.broker.bp", 50)
    week.add(FUNDING, "rule", "commissions.broker.minimum", week.rng.choice((0, 20)))
    week.add(FUNDING, "rule", "commissions.broker.per", week.rng.choice(("trade", "order")))
    week.customer("broker/client", "cash", 20_000, DEF=100)
    week.customer("broker/trader", "margin", 5000, DEF=100)


def _interest(week: Week) -> None:
    week.add(FUNDING, "rule", "default_cycle", "T+0")
    week.add(FUNDING, "rule", "interest.USD.debit_bp", 900)
    week.add(FUNDING, "rule", "interest.USD.credit_bp", 200)
    week.customer("borrower", "margin", 100_000, DEF=0)
    week.add(FUNDING, "deliver_in", DEALER, "DEF", 4000)
    week.position("borrower", "DEF", 4000, SHARES["DEF"])


def _prices(verb: str, week: Week) -> None:
    def request(at: datetime) -> None:
        symbol = week.rng.choice(list(week.prices))
        week.add(at, verb, symbol, week.prices[symbol] * week.rng.uniform(0.98, 1.02))

    week.requests.append(request)


def _final_prices(week: Week) -> None:
    for step in [step for step in week.steps if step.verb in {"option", "future"}]:
        at = moment(step.args[-1], week.rng.choice(("17:00", "21:10")))
        price = week.prices["ABC" if step.verb == "option" else "FUT"]
        week.add(at, "final", step.args[0], price * week.rng.uniform(0.95, 1.05))


def _deliveries(week: Week) -> None:
    def request(at: datetime) -> None:
        who, symbol = week.anyone()
        verb, qty = week.rng.choice((("deliver_in", "100"), ("deliver_out", week.part())))
        week.add(at, verb, who, symbol, qty)

    week.requests.append(request)


def _bank(week: Week) -> None:
    def request(at: datetime) -> None:
        who, _ = week.anyone()
        week.add(at, "wire_in", who.partition("/")[0], 3000)

    week.add(FUNDING, "bank")
    week.requests += [request, week.withdraw]


def _shards(week: Week) -> None:
    def request(at: datetime) -> None:
        who, _ = week.anyone()
        week.add(at, "send", who, week.rng.choice((HOME, SECOND)), week.part())

    _holders(week, week.far_share)
    week.requests += [request, request]
    for due in sorted(set(week.due)):  # while clearing is down, a fence must hold these back
        for who in week.rng.sample(list(week.customers), min(len(week.customers), 3)):
            source = SECOND if week.customers[who][0] == week.far_share else HOME
            week.add(due + timedelta(minutes=97), "send", who, source, "100%")


def _resting_orders(week: Week) -> None:
    week.requests += [week.rest, week.rest]


def _fees(week: Week) -> None:
    week.add(FUNDING, "fees", week.rng.choice((-100, 100)), 300, 200)


def _late_busts(week: Week) -> None:
    """One of Monday's trades is busted before it settles. `Week` busts some later ones too."""
    week.customer("mistaken", "margin", 9000, DEF=100)
    week.position("mistaken", "DEF", week.rng.choice((60, -60)), SHARES["DEF"])
    week.add(moment("Tue", "08:21"), "incident", "mistaken", "DEF", "Mon", f"{OPENING:%H:%M}")
    week.requests.append(week.trade)


def _more_trades(week: Week) -> None:
    """For a feature that `Week` itself looks up."""
    week.requests.append(week.trade)


EVENTS: dict[str, Callable[[Week], None]] = {
    "expiry": _expiry,
    "cash-expiry": _cash_expiry,
    "futures": _futures,
    "coupon": partial(_bond, "BOND", 4),
    "maturity": partial(_bond, "NOTE", 0),
    "dividends": _dividends,
    "splits": _splits,
    "spin-offs": _spin_offs,
    "mergers": _mergers,
}
EXTRAS: dict[str, Callable[[Week], None]] = {
    "exercise": _exercise,
    "busts": _more_trades,
    "defaults": _defaults,
    "liquidations": _liquidations,
    "commissions": _commissions,
    "interest": _interest,
    "references": partial(_prices, "reference"),
    "marks": partial(_prices, "mark"),
    "final-prices": _final_prices,
    "deliveries": _deliveries,
    "protection": _more_trades,
    "bank": _bank,
    "shards": _shards,
    "resting-orders": _resting_orders,
    "fees": _fees,
    "late-busts": _late_busts,
}
FEATURES = EVENTS | EXTRAS
