"""Run a default on a copy of the books, to see who would pay and whether the successor can."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any, NamedTuple

import sqlalchemy as sa

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.common_pb2 import Order
from exchange.api.v1.perpetual_service_pb2 import POSITION_MODE_HEDGE, PerpetualTerms
from exchange.model.enums import AssetClass
from exchange.model.money.risk import AccountType
from exchange.model.notation.price_scale import PriceScale
from exchange.model.venue.findings import some_of
from exchange.rpc.translate.risk import account_limits_of
from exchange.services.clearing.accounts import charges
from exchange.services.clearing.amounts import text
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.defaults import (
    parties,
    perpetuals,
    porting,
    prices,
    procedure,
    underway,
    withdrawals,
)
from exchange.services.clearing.defaults.close_out import close_out
from exchange.services.clearing.defaults.waterfall import Waterfall
from exchange.services.clearing.succession import account_view
from exchange.services.clearing.succession.access import with_investor
from exchange.services.clearing.succession.account_view import AccountView, gain, units
from exchange.services.clearing.succession.stated import compare_stated
from exchange.services.clearing.succession.successor import lacking, unfit_for_cash

LISTED_MAX = 1_000
SUMMARY_LINES = 20
SUMMARY_STATED = 50
"""A summary must fit in the record of its approval."""
NO_LOSS = "there is no loss"


class _ShardState(NamedTuple):
    """The accounts, perpetual terms and orders of one shard, as read for a default's preview."""

    number: int
    views: dict[int, AccountView]
    terms: dict[str, PerpetualTerms]
    orders: list[Order]


class _DiscardingHistory(ClearingHistory):
    """A stand-in for clearing's history tables that discards writes, for a default's preview."""

    def add(self, table: sa.TableClause, *row: Any) -> None:
        """Keep no row of a trial."""


class DefaultPreview(NamedTuple):
    """The result of a dry run of a member's default: who would pay, and which margin moves.

    Attributes:
        paused: the accounts whose margin pools it changes.
        margins: the cash that the successor would add to its pools, by perpetual.
    """

    answer: pb.PreviewDefaultResponse
    paused: set[int]
    margins: dict[int, str]


async def preview(
    keeper: Bookkeeper, member: str, request: pb.ClearingDefault | None = None
) -> DefaultPreview:
    """Of a new declaration, or without one of a running default. Raises ClientFault."""
    await keeper.sync()
    market, shards = keeper.market, []
    successor, others = await keeper.look(partial(_accounts, member, request))
    invested = await with_investor(keeper, defaulter := market.member(member))
    firm, name = owner(market, successor).values()
    down = outages(keeper)
    for shard in () if down else keeper.ctx.shards:
        views = {key: await account_view.read(shard, market, key) for key in (successor, *others)}
        orders = await shard.client.list_orders(live_only=True, member=firm, account=name)
        terms = await account_view.perpetual_terms(shard, market)
        shards.append(_ShardState(shard.number, views, terms, orders))

    def run(books: ClearingBooks) -> DefaultPreview:
        copy = ClearingBooks(books.history.db, {}, books.shards)
        copy.history, copy.now_ns = _DiscardingHistory(books.history.db), books.now_ns
        if request:
            procedure.declare(copy, request)()
        if defaulter not in books.default_cases:
            parties.note_investors(copy, defaulter, invested)
        trial, paused = (
            _DefaultDryRun(copy, defaulter, shards),
            perpetuals.paused_accounts(copy, defaulter),
        )
        answer, doubt = trial.describe(), prices.doubt(copy, defaulter)[0]
        can_wait = not (request and underway.can_fence(books))
        if doubt and can_wait:
            answer.notes.append(f"the close-out waits, as {doubt}")
        if down and can_wait:
            answer.notes.append(f"the loss is unknown and the close-out waits, as {down}")
            answer.shortfall = "" if request else down
        if not down:
            trial.run()
        if not can_wait:  # an outage would decide when the wait ends, and so the prices
            refunds = trial.refunds and f"{trial.refunds}. Use a kill switch meanwhile"
            answer.shortfall = down or doubt or answer.shortfall or refunds
        if defaulter not in books.default_cases:
            answer.shortfall = _unclear_owner(copy, defaulter, invested) or answer.shortfall
        answer.summary = _summary(answer, member, firm)
        return DefaultPreview(answer, paused, trial.margins)

    return await keeper.look(run)


def outages(keeper: Bookkeeper) -> str:
    """The shards that hold up every default; "" if all are up."""
    return some_of([f"shard {one.name} is down" for one in keeper.ctx.shards if one.is_down])


def _unclear_owner(books: ClearingBooks, member: int, invested: list[int]) -> str:
    """Why a default must not start: it would sell what may be an investor's. "" if it would not."""
    shared = set(invested).intersection(parties.house_accounts(books, member))
    if not shared:
        return ""
    names = some_of([parties.name_of(books.market, key) for key in shared])
    return (
        f"{names} has an investor, but would be closed out as the member's own; transfer what is "
        "the investor's to another account, and attach the investor there with "
        "`exctl user set-role`, or make that user a trader. Use a kill switch meanwhile"
    )


def _accounts(
    name: str, request: pb.ClearingDefault | None, books: ClearingBooks
) -> tuple[int, list[int]]:
    """The successor's account, and those of the defaulter that have futures or a wallet."""
    market, member = books.market, books.market.member(name)
    own = parties.house_accounts(books, member)
    found = {key for key, _ in books.in_perpetuals}.intersection(own)
    for key, unit in parties.holdings(books, own + parties.unported(books, member)):
        if (security := market.security(unit)) and security.asset_class == AssetClass.FUTURE:
            found.add(key)
    successor = market.account(request.successor) if request else books.defaulted[member][1]
    return successor, sorted(found)


class _DefaultDryRun:
    """A dry run of a member's default on a copy of clearing's books.

    It takes the steps of `procedure` at once. Customers stay in their accounts.

    Attributes:
        margins: as in `DefaultPreview`.
        refunds: what to do about withdrawals that would lower the loss of others, or "".
    """

    def __init__(self, books: ClearingBooks, member: int, shards: list[_ShardState]) -> None:
        self._books, self._member, self._shards = books, member, shards
        self._case, self._successor = books.default_cases[member], books.defaulted[member][1]
        self._prices = prices.CloseOutPrices(books, self._case)
        self._own = set(parties.house_accounts(books, member))
        self._costs, self._margins = Counter[int](), Counter[str]()
        self._faults: list[str] = []
        self.margins: dict[int, str] = {}
        self.refunds = ""
        self._answer = pb.PreviewDefaultResponse()
        for shard in shards:
            for listed, held in shard.views[self._successor].positions(books.market):
                if listed.asset_class == AssetClass.FUTURE and listed.symbol not in shard.terms:
                    self._costs[listed.instrument_id] += units(held.cost)

    def run(self) -> None:
        books, member, answer, successor = self._books, self._member, self._answer, self._successor
        limits = account_limits_of(self._shards[0].views[successor].portfolio.limits, successor)
        orders = [order for shard in self._shards for order in shard.orders]
        before, unfit = (
            lacking(books, limits, orders, self._costs),
            unfit_for_cash(books, successor),
        )
        if self._case.is_fenced:
            charges.collect_for_defaulter(books, member)
        porting.note_unvalued(books, member)
        sold = (books.market.security(unit) for _, unit in parties.holdings(books, self._own))
        paid_on = {books.shard_of(one.instrument_id) for one in sold if one}
        close_out(books, member)
        for shard in self._shards:
            self._book_futures(shard)
        waterfall = Waterfall(books, member)
        waterfall.use_own_money()
        is_checked = limits.account_type in {AccountType.CASH, AccountType.MARGIN}
        held = self._held_apart(paid_on, limits.account_type) if is_checked else {}
        after = lacking(books, limits, orders, self._costs, held)
        for unit in +self._margins:  # no account can borrow the margin of perpetuals
            after["cash", unit] = max(after["cash", unit], -books.free_total(successor, unit))
        for what, unit in sorted(after - before):
            why = f" (another shard has {text(held[unit])} {unit} on hold)" if unit in held else ""
            self._faults.append(f"lacks {text(after[what, unit])} {unit} of {what}{why}")
        unfit = unfit_for_cash(books, successor) - unfit
        if unfit and limits.account_type == AccountType.CASH:
            self._faults.append(f"needs a margin account for {some_of(unfit)}")
        if self._faults:
            answer.shortfall = (
                f"the successor {parties.name_of(books.market, successor)} "
                f"{some_of(self._faults)}; fund it, or name another with `exctl clearing default`"
            )
        self.refunds = withdrawals.refund_wait(books, member) if waterfall.has_deficit else ""
        if self.refunds and not self._case.is_fenced:
            answer.notes.append(self.refunds)
        waterfall.charge_others()
        name = books.market.members[member]
        if waterfall.missing:
            answer.notes.append(
                f"who pays is not known yet: {procedure.rate_wait(name, waterfall.missing)}"
            )
        self._list_prices(sorted(waterfall.prices.rate_pairs))
        for layer, party, unit, amount in waterfall.shares:
            answer.shares.add(layer=layer, party=party, currency=unit, amount=text(amount))
        answer.notes.extend(withdrawals.customer_notes(books, member)[:SUMMARY_LINES])
        if not (waterfall.shares or waterfall.missing):
            answer.notes.append(NO_LOSS)

    def _held_apart(self, paid_on: set[int], account_type: int) -> dict[str, int]:
        """The successor's cash that a withdrawal hold keeps from the shards where it has to pay.

        Held cash still serves as margin on its own shard, so only the rest of it is of no use.
        """
        books, found = self._books, Counter[str]()
        for shard in (one for one in self._shards if paid_on - {one.number}):
            view = shard.views[self._successor]
            for unit, cash in view.cash().items():
                key = self._successor, unit
                unsettled = books.pending.get(key, 0) if books.rules.hold_unsettled else 0
                manual = books.holds_on(shard.number).get(key, (0, 0))[1]
                held = min(cash, max(unsettled, manual))
                if account_type == AccountType.MARGIN:
                    held = min(held, view.immovable_margin(unit))
                found[unit] += max(held, 0)
        return +found

    def describe(self) -> pb.PreviewDefaultResponse:
        books, member, answer, market = self._books, self._member, self._answer, self._books.market
        self._list_prices(prices.used(books, member))
        answer.impact = compare_stated(books, self._case)
        answer.notes.extend(self._successor_warnings())
        names = {old: market.accounts[new].name for old, new in self._case.opened.items()}
        names |= porting.new_names(books, member)
        answer.customer_count = len(names)
        for old, name in sorted(names.items())[:LISTED_MAX]:
            answer.customers[market.accounts[old].name] = name
        held = {unit for _, unit in parties.holdings(books, market.accounts_of[member])}
        securities = filter(None, map(market.security, held))
        if kept := [one.symbol for one in securities if not prices.can_move(books, one)]:
            answer.notes.append(f"positions in {some_of(kept)} stay: they need rules version 11")
        return answer

    def _list_prices(self, keys: Iterable[int]) -> None:
        for listed in (self._books.market.instruments[key] for key in keys):
            line = f"{listed.symbol}={PriceScale.of(listed).text(self._prices.of(listed))}"
            if line not in self._answer.prices:
                self._answer.prices.append(line)

    def _successor_warnings(self) -> Iterator[str]:
        books, key = self._books, self._successor
        who = f"the successor {parties.name_of(books.market, key)}"
        if (name := books.general.name_of(key)) != chart_of_accounts.CUSTOMERS:
            kind = "insurance" if name.startswith(chart_of_accounts.INSURANCE) else "own"
            yield f"{who} is the venue's {kind} account, so the venue takes the risk"
        member = books.market.accounts[key].member_id
        calls = [one.call for (owing, _), one in books.covers.items() if owing == member]
        rows = (row for shard in self._shards for row in shard.views[key].portfolio.balances)
        if any(calls) or any(row.HasField("call_deadline") for row in rows):
            yield f"{who} is in a margin call"

    def _book_futures(self, shard: _ShardState) -> None:
        """Book what a shard would report after the close-out."""
        books, market, bought = self._books, self._books.market, dict[int, tuple[int, int]]()
        for account in shard.views.keys() - {self._successor}:
            view, is_own, stays = shard.views[account], account in self._own, False
            for listed, held in view.positions(market):
                key, price = listed.instrument_id, self._prices.of(listed)
                if key in market.perpetuals and not (is_own and prices.can_move(books, listed)):
                    stays = True
                elif listed.asset_class == AssetClass.FUTURE:
                    leg = Leg(account, listed.currency, gain(listed, held, price))
                    books.record("variation", listed.symbol, leg)
                    if key in market.perpetuals:
                        bought[key] = bought.get(key, (0, 0))[0] + held.qty, price
                    elif is_own:
                        self._costs[key] += held.qty * price * listed.cash_scale
            for wallet in view.pools.wallets if is_own else ():
                freed = [wallet.transferable] if stays else [wallet.balance, wallet.isolated_margin]
                books.in_perpetuals.add((account, wallet.currency), -sum(map(units, freed)))
        view = shard.views[self._successor]
        if bought and view.pools.position_mode == POSITION_MODE_HEDGE:
            self._faults.append("is in hedge mode, but needs one-way mode to take over perpetuals")
        for key, margin in account_view.margins(market, view, shard.terms, bought).items():
            listed = market.instruments[key]
            self._margins[listed.currency] += margin.cash
            books.in_perpetuals.add((self._successor, listed.currency), margin.cash)
            if margin.cash:
                self.margins[key] = text(margin.cash)
            if margin.is_above_tier:
                self._faults.append(f"would exceed the tier of its leverage in {listed.symbol}")


def _first(lines: list[str], most: int) -> str:
    more = f"; {len(lines) - most} more lines in `exctl clearing default --preview`"
    return "; ".join(lines[:most]) + (more if lines[most:] else "")


def _summary(answer: pb.PreviewDefaultResponse, member: str, successor: str) -> str:
    lines = [
        f"{one.layer}{one.party and f' ({one.party})'} {one.amount} {one.currency}"
        for one in answer.shares
    ]
    at = f" at {some_of(answer.prices)}" if answer.prices else ""
    sentences = (
        f"Declare {member} in default, and close it out to {successor}{at}",
        _first(answer.impact.split("; "), SUMMARY_STATED),
        f"customer accounts that move: {answer.customer_count}" * bool(answer.customer_count),
        _first(lines, SUMMARY_LINES),
        *answer.notes,
        answer.shortfall,
    )
    return " ".join(f"{one[0].upper()}{one[1:]}." for one in sentences if one)
