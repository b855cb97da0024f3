"""Apply a week's requests, trades and due events to the wealth judge's ledger, in order of time."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta
from fractions import Fraction

from chaos.outages.schedule import EXPIRY_TIME, MONDAY, moment
from chaos.outages.wealth import actions, bonds, futures, options
from chaos.outages.wealth.facts import Closed, GuardRange, Published, Request, SuppliedMark, Trade
from chaos.outages.wealth.interest import Interest
from chaos.outages.wealth.ledger import HOME, Ledger, member_of
from chaos.outages.wealth.prices import Prices
from chaos.outages.wealth.trades import Fees, Trades

EXPIRY_DELAY = timedelta(minutes=30)
NO_EFFECT = frozenset(
    {"bid", "offer", "rest_bid", "rest_offer", "buy", "sell"}
    | {"mark", "index", "unprotect", "close", "bank"}
)
"""These verbs count only through the trades and prices that the venue publishes."""

AFTER_TRADES = frozenset({"bust", "incident", "exercise", "apply_exercise", "abandon", "default"})
"""These verbs come after the trades of the same second, and the others before them."""


class UnknownTerms(Exception):
    """A request or clearing rule that the wealth judge does not know."""


def final_ledger(
    requests: Iterable[Request], published: Iterable[Published], end: datetime
) -> Ledger:
    """What each account must own at the end. Raises UnknownTerms."""
    week = _Week()
    for fact in sorted([*requests, *published], key=_place):
        week.advance(fact.at)
        match fact:
            case Request():
                week.on_request(fact)
            case Trade():
                week.on_trade(fact)
            case SuppliedMark() if fact.symbol in week.prices:
                week.prices[fact.symbol].mark = fact.price
            case GuardRange() if fact.symbol in week.prices:
                week.prices[fact.symbol].guard_range = fact.low, fact.high
            case Closed() if fact.symbol in week.prices:
                week.on_close(fact.symbol)
    week.advance(end)
    week.end()
    return week.ledger


def _place(fact: Request | Published) -> tuple[datetime, int]:
    if isinstance(fact, Request):
        return fact.at, 2 if fact.verb in AFTER_TRADES else 0
    return fact.at, 1


class _Week:
    """The ledger, with the live instruments and the announced actions."""

    def __init__(self) -> None:
        self.ledger = Ledger(MONDAY.date())
        self.prices: dict[str, Prices] = {}
        self._now = MONDAY
        self._bonds: dict[str, bonds.Bond] = {}
        self._futures: dict[str, futures.Future] = {}
        self._options: dict[str, options.Option] = {}
        self._perpetuals: set[str] = set()
        self._actions: list[actions.Action] = []
        self._contributors: list[str] = []
        self._trades = Trades(self.ledger, self._bonds, self._futures)
        self._interest = Interest(self.ledger)

    def advance(self, to: datetime) -> None:
        """Apply what falls due. Everything does so on the hour or the half hour."""
        while self._now + EXPIRY_DELAY <= to:
            self._now += EXPIRY_DELAY
            if self._now.date() != self.ledger.today:
                self._pass_midnight()
            self._expire()

    def end(self) -> None:
        self._interest.end_week()
        for future in self._futures.values():
            self.ledger.leave_out(future.unsettled_cost, "a future that has not expired")

    def on_trade(self, trade: Trade) -> None:
        if trade.symbol in self._perpetuals:
            self.ledger.leave_out((party.account for party, _ in trade.sides), "perpetuals")
            return
        self.prices[trade.symbol].trades.append(trade)
        self._trades.book(trade)

    def on_close(self, symbol: str) -> None:
        prices = self.prices[symbol]
        if prices.is_closed:
            return
        prices.is_closed = True
        if future := self._futures.get(symbol):
            future.settle(self.ledger, prices.valuation)

    def on_request(self, request: Request) -> None:
        ledger = self.ledger
        match request.verb, *request.args:
            case verb, *_ if verb in NO_EFFECT:
                pass
            case "account", who, kind:
                ledger.kinds[who] = kind
            case (("deposit" | "wire_in"), who, amount):
                ledger.credit(who, Fraction(amount))
            case (("withdraw" | "wire_out"), who, amount):
                ledger.credit(who, -Fraction(amount))
            case "send", who, source, amount:
                ledger.credit(who, -Fraction(amount), source)
                ledger.credit(who, Fraction(amount), "s2" if source == HOME else HOME)
            case "deliver_in", who, symbol, qty:
                ledger.book(who, symbol, int(qty), Fraction())
            case "deliver_out", who, symbol, qty:
                ledger.book(who, symbol, -int(qty), Fraction())
            case "contribute", member, amount:
                ledger.credit(member, -Fraction(amount))
                self._contributors.append(member)
            case "margin", who, *_:
                ledger.leave_out([who], "perpetuals")
            case "default", member, successor:
                self._default(member, successor)
            case "bust", _:
                for trade in map(self._trades.bust, request.busted):
                    prices = self.prices[trade.symbol]
                    prices.trades = [one for one in prices.trades if one != trade]
            case "incident", *_:  # the closing price stays
                for trade_id in request.busted:
                    self._trades.bust(trade_id)
            case "exercise", who, symbol, qty:
                self._exercise(who, symbol, int(qty), in_cash=self._options[symbol].is_cash_settled)
            case "apply_exercise", who, symbol, settlement, qty:
                self._exercise(who, symbol, int(qty), in_cash=settlement == "cash")
            case "abandon", who, symbol, qty:
                self._options[symbol].abandoned[who] = int(qty)
            case _:
                self._on_market_request(request)

    def _on_market_request(self, request: Request) -> None:
        match request.verb, *request.args:
            case "share", symbol, price, *shard:
                self._list(symbol, price, 1)
                if shard and shard != [HOME]:
                    self.ledger.shards[symbol] = shard[0]
            case "option", symbol, underlying, kind, strike, day:
                self._list(symbol, "3", options.CONTRACT_SIZE)
                terms = underlying, kind == "call", Fraction(strike), moment(day, EXPIRY_TIME)
                self._options[symbol] = options.Option(symbol, *terms)
                self._trades.options.add(symbol)
                if underlying in self.ledger.shards:
                    self.ledger.shards[symbol] = self.ledger.shards[underlying]
            case "future", symbol, price, day:
                self._list(symbol, price, futures.CONTRACT_SIZE)
                self._futures[symbol] = futures.Future(symbol, moment(day, EXPIRY_TIME))
            case "bond", symbol, years_left, day:
                self._list(symbol, "99", bonds.FACE_VALUE // 100)
                matures = not int(years_left)
                self._bonds[symbol] = bonds.Bond(symbol, moment(day).date(), matures=matures)
            case "perpetual", symbol, _, fund:
                self._perpetuals.add(symbol)
                self.ledger.leave_out([fund], "perpetuals")
            case "fees", maker_ppm, taker_ppm, auction_ppm:
                self._trades.fees = Fees(int(maker_ppm), int(taker_ppm), int(auction_ppm))
            case "rule", path, value:
                self._set_rule(path, value)
            case "announce", symbol, kind, day, *words:
                terms_by_name = dict(word.split("=") for word in words)
                action = actions.announced(symbol, kind, day, terms_by_name)
                is_known = kind in actions.KINDS and terms_by_name.keys() <= actions.TERMS
                if not is_known or action.ex_date <= self.ledger.today:
                    raise UnknownTerms(f"the terms of `{kind}`")
                self._actions.append(action)
            case ("open",):
                for prices in self.prices.values():
                    prices.open()
            case "reference", symbol, price:
                self.prices[symbol].set_reference(Fraction(price))
            case "final", symbol, price if symbol in self._options or symbol in self._futures:
                (self._options.get(symbol) or self._futures[symbol]).final_price = Fraction(price)
            case _:
                raise UnknownTerms(f"the request `{request.verb}`")

    def _list(self, symbol: str, price: str, multiplier: int) -> None:
        self.prices[symbol] = Prices(Fraction(price))
        self._trades.multipliers[symbol] = multiplier

    def _set_rule(self, path: str, value: str) -> None:
        match path.split("."):
            case ["default_cycle"]:
                self.ledger.cycle_days = int(value.removeprefix("T+"))
            case ["interest", "USD", ("credit_bp" | "debit_bp") as name]:
                self._interest.rates_bp[name] = Fraction(value)
            case ["commissions", broker, "bp"]:
                self._trades.commissions[broker].bp = Fraction(value)
            case ["commissions", broker, "minimum"]:
                self._trades.commissions[broker].minimum = Fraction(value)
            case ["commissions", broker, "per"]:
                self._trades.commissions[broker].per = value
            case ["instruments", symbol, "cash_settled"]:
                self._options[symbol].is_cash_settled = value == "true"
            case ["hold_unsettled"]:
                pass  # it refuses withdrawals, and moves nothing
            case _:
                raise UnknownTerms(f"the rule `{path}`")

    def _exercise(self, who: str, symbol: str, qty: int, *, in_cash: bool) -> None:
        option = self._options[symbol]
        price = self.prices[option.underlying].valuation
        option.exercise(self.ledger, who, qty, price, in_cash=in_cash)

    def _default(self, member: str, successor: str) -> None:
        """Only the holdings are followed, since they decide who else is assigned an option."""
        ledger = self.ledger
        failed = [who for who in ledger.kinds if member_of(who) == member]
        ledger.leave_out([*failed, successor, *self._contributors], "a default")
        for who in failed:
            if ledger.kinds[who] != "customer":
                ledger.holdings[successor].update(ledger.holdings.pop(who, {}))

    def _pass_midnight(self) -> None:
        self._interest.end_day()
        self.ledger.today = self._now.date()
        for action in self._actions:
            if action.ex_date == self.ledger.today and action.symbol not in self.ledger.merged:
                actions.go_ex(action, self.ledger, self.prices, self._options.values())
        for bond in self._bonds.values():
            bond.begin_day(self.ledger)

    def _expire(self) -> None:
        for symbol, option in list(self._options.items()):
            if option.expiry == self._now:
                option.fixing = self.prices[option.underlying].valuation
            elif option.expiry + EXPIRY_DELAY == self._now:
                self._options.pop(symbol).expire(self.ledger)
        for symbol, future in list(self._futures.items()):
            if future.expiry + EXPIRY_DELAY == self._now:
                self._futures.pop(symbol).expire(self.ledger, self.prices[symbol].valuation)
