"""Compare the books with an engine snapshot, or open them from one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import chain, islice, product

from msgspec.structs import replace

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.engine.port import Engine
from exchange.model.enums import InstrumentStatus, PositionSide
from exchange.model.market.fences import BY_SHARD, EXPIRY_DELAY
from exchange.model.money.clearing_holds import number_in
from exchange.model.money.margin import MarginTermsChanged
from exchange.model.money.perpetual import MarginMode
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.services.clearing.amounts import text, value_at
from exchange.services.clearing.books import future_costs, opening_prices
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.books.shard_events import book_id, listing, note_margin
from exchange.services.clearing.books.valuation_price import set_anchor
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.calendars import date_at

BREAKS_MAX = 10_000
Amounts = Mapping[tuple[int, str], int]
Sides = dict[tuple[int, int, int], tuple[int, int]]


def compare(books: ClearingBooks, engines: Mapping[int, Engine]) -> pb.VerifyClearingResponse:
    """Every difference from the shards' engines, which must have applied the same events."""
    ours = Counter(books.totals())
    for effect in books.effects.values():
        for leg in () if effect.error else effect.legs + effect.later_legs:
            ours[leg.account, leg.unit] -= leg.amount
    for case in books.default_cases.values():
        for account, gains in case.booked_ahead.items():
            for key, gain in gains.items():
                ours[account, books.market.instruments[key].currency] -= gain
    theirs = Counter(books.in_transit)
    for shard, engine in engines.items():
        for account, currency, cash in engine.cash():
            theirs[account, currency] += cash
        for held in engine.positions(0):
            theirs[held.account_id, f"#{book_id(books, shard, held.instrument_id)}"] += held.qty
    keys = {*ours, *theirs}
    result = pb.VerifyClearingResponse(seq=engines[0].next_event_seq - 1, compared=len(keys))
    margins, costs = _perpetuals(books, engines)
    own_margins, own_costs = _pools_in_engines(books)
    dated = {(x, key): cost for x, key, cost in future_costs.in_engines(books, engines)}
    breaks = chain(
        _breaks(books, "total", ours, theirs),
        _breaks(books, "in_perpetuals", own_margins, margins),
        _breaks(books, "cost", _by_unit(own_costs), _by_unit(costs)),
        _side_breaks(books, engines),
        _breaks(books, "cost", _known(books, books.future_costs), _known(books, dated)),
        *(_shard_breaks(books, shard, engine) for shard, engine in engines.items() if shard),
    )
    result.breaks.extend(islice(breaks, BREAKS_MAX))
    return result


def _pools_in_engines(books: ClearingBooks) -> tuple[Amounts, Mapping[tuple[int, int], int]]:
    """`in_perpetuals` and `perpetual_costs`, without what a default has booked ahead."""
    market, margins, costs = (
        books.market,
        Counter(books.in_perpetuals),
        Counter(books.perpetual_costs),
    )
    for case in books.default_cases.values():
        for account, amounts in case.margins_ahead.items():
            booked = case.booked_ahead.get(account, {})
            gains = {key: gain for key, gain in booked.items() if key in market.perpetuals}
            costs.subtract({(account, key): gain for key, gain in gains.items()})
            for key, amount in chain(amounts.items(), gains.items()):
                margins[account, market.instruments[key].currency] -= amount
    for leg in (leg for effect in books.effects.values() for leg in effect.legs):
        if (one := market.security(leg.unit)) and one.instrument_id in market.perpetuals:
            costs[leg.account, one.instrument_id] -= leg.amount * value_at(one, leg.price)
    return margins, costs


def _known(books: ClearingBooks, costs: Mapping[tuple[int, int], int]) -> Amounts:
    """Without the futures that are unread, or on their way to another shard."""
    moving = {unit for _, unit in books.in_transit}.union(f"#{x}" for x in books.unread_futures)
    return {key: cost for key, cost in _by_unit(costs).items() if key[1] not in moving}


def _shard_breaks(books: ClearingBooks, shard: int, engine: Engine) -> Iterator[pb.ClearingBreak]:
    if books.head.knows_shard_cash:
        ours = {key[1:]: cash for key, cash in books.shard_cash.items() if key[0] == shard}
        theirs = {(account, asset): cash for account, asset, cash in engine.cash()}
        yield from _breaks(books, f"on shard number {shard}", ours, theirs)


def _by_unit(costs: Mapping[tuple[int, int], int]) -> Amounts:
    return {(account, f"#{key}"): cost for (account, key), cost in costs.items()}


def _breaks(
    books: ClearingBooks, field: str, ours: Amounts, theirs: Amounts
) -> Iterator[pb.ClearingBreak]:
    market = books.market
    for account, unit in sorted({*ours, *theirs}):
        both = ours.get((account, unit), 0), theirs.get((account, unit), 0)
        if both[0] != both[1]:
            own, other = (market.text(unit, x) if field == "total" else text(x) for x in both)
            item = " ".join((*owner(market, account).values(), market.name(unit)))
            yield pb.ClearingBreak(item=item, field=field, ours=own, theirs=other)


def _perpetuals(
    books: ClearingBooks, engines: Mapping[int, Engine]
) -> tuple[Amounts, Mapping[tuple[int, int], int]]:
    """The engines' `in_perpetuals` and `perpetual_costs`."""
    margins, costs = Counter[tuple[int, str]](), Counter[tuple[int, int]]()
    for shard, engine in engines.items() if books.market.perpetuals else ():
        for account in engine.accounts():
            wallets, positions = engine.perpetual_account(key := account.account_id)
            margins.update({(key, x.currency): x.balance + x.isolated_margin for x in wallets})
            for position in positions:
                costs[key, book_id(books, shard, position.instrument_id)] += position.cost
    return margins, costs


def _sides(books: ClearingBooks, engines: Mapping[int, Engine]) -> Sides:
    """The engines' `position_sides`."""
    return {
        (account.account_id, book_id(books, shard, x.instrument_id), x.position_side): (
            x.qty,
            x.cost,
        )
        for shard, engine in engines.items()
        for account in engine.accounts()
        if account.hedge_mode
        for x in engine.perpetual_account(account.account_id).positions
        if x.qty
    }


def _side_breaks(books: ClearingBooks, engines: Mapping[int, Engine]) -> Iterator[pb.ClearingBreak]:
    """Without the accounts whose hand-over a default has booked ahead."""
    ahead = {account for case in books.default_cases.values() for account in case.margins_ahead}
    both = dict(books.position_sides.items()), _sides(books, engines)
    for side, (place, name) in product(PositionSide, enumerate(("total", "cost"))):
        ours, theirs = (
            {
                (x, f"#{key}"): held[place]
                for (x, key, own), held in rows.items()
                if own == side and x not in ahead
            }
            for rows in both
        )
        for found in _breaks(books, name, ours, theirs):
            found.item += f" {side.name.lower()}"
            yield found


def open_from(books: ClearingBooks, engine: Engine, shard: int) -> None:
    """Add the balances of a shard that the books do not have yet, all taken as settled."""
    market = books.market
    if not books.head.date:
        books.general.set_open(is_open=False)
    books.head.date = books.head.date or date_at(engine.now_ns, books.rules.zone)
    books.note_rules(shard, engine.rules_version)
    if not shard and any(x.key == BY_SHARD for x in engine.records(CLEARING_DUE, BY_SHARD, 1)):
        books.head.is_by_shard = True
    for record in engine.records(CLEARING_DUE, EXPIRY_DELAY, 1):
        if record.key == EXPIRY_DELAY:
            books.head.fence_delays[shard] = number_in(record.value)
    last_trades = opening_prices.last_trades(engine)
    for listed, phase, last_price, _ in engine.instruments():
        if (instrument := listing(books, shard, listed) if books.shards else listed) is None:
            continue
        key = instrument.instrument_id
        market.put_instrument(instrument, books.head)
        market.phases.put(key, phase)
        if perpetual := engine.perpetual(listed.instrument_id):
            market.perpetuals.put(key, perpetual.mark)
        risk = engine.instrument_risk(listed.instrument_id)
        if risk and shard in books.engine_rules:
            note_margin(books, shard, MarginTermsChanged(risk.margin))
            note_margin(books, shard, risk.supplied)
            market.valuations.put(key, replace(risk.valuation, instrument_id=key))
            set_anchor(books, key, risk.mark)
        trades = last_trades.get(listed.instrument_id, [])
        opening_prices.take_last_price(books, instrument, last_price, risk, trades)
        if instrument.expiry_ts_ns and instrument.status != InstrumentStatus.RETIRED:
            books.expiries.put(key, instrument.expiry_ts_ns)
    for member in engine.members():
        market.members.put(member.member_id, member.name)
    for account in engine.accounts():
        market.put_account(account)
    for limits in engine.risk_settings().account_limits:
        market.account_types.put(limits.account_id, limits.account_type)
    for leg, cost in _balances(books, shard, engine):
        value = market.cost(leg.unit, leg.amount)
        if security := market.security(leg.unit):  # `value` is then only the price offset
            value = (value or 0) + round(cost * market.rate(security.currency)[1])
        is_perpetual = (
            security and security.instrument_id in market.perpetuals
        )  # it is not paid for
        books.record("transfer" if is_perpetual else "deposit", "opening balance", leg, value)
    margins, costs = _perpetuals(books, {shard: engine})
    for balance, amount in margins.items():
        books.in_perpetuals.add(balance, amount)
    for position, cost in costs.items():
        books.perpetual_costs.add(position, cost)
    for side, held in _sides(books, {shard: engine}).items():
        books.put_side(*side, held)
    read_shards(books, {shard: engine})
    read_futures(books, {shard: engine})


def read_futures(books: ClearingBooks, engines: Mapping[int, Engine]) -> None:
    """Take futures' costs and perpetuals' margin modes from engines with the same events."""
    books.future_costs.drop(*(x for x in books.future_costs if books.shard_of(x[1]) in engines))
    for account, key, cost in future_costs.in_engines(books, engines):
        books.future_costs.add((account, key), cost)
    for shard, engine in engines.items() if books.market.perpetuals else ():
        for account in (one.account_id for one in engine.accounts()):
            for held in engine.perpetual_account(account).positions:
                if held.mode == MarginMode.ISOLATED:
                    position = account, book_id(books, shard, held.instrument_id)
                    books.general.isolated.put(position, 1)
    books.unread_futures.drop(*(x for x in books.unread_futures if books.shard_of(x) in engines))


def read_shards(books: ClearingBooks, engines: Mapping[int, Engine]) -> None:
    """Take some shards' own balances from engines that have applied the same events."""
    for table in books.shard_cash, books.shard_margins:
        table.drop(*(key for key in table if key[0] in engines))
    for shard in filter(None, engines):
        for account, asset, amount in engines[shard].cash():
            books.shard_cash.add((shard, account, asset), amount)
        for balance, amount in _perpetuals(books, {shard: engines[shard]})[0].items():
            books.shard_margins.add((shard, *balance), amount)


def _balances(books: ClearingBooks, shard: int, engine: Engine) -> list[tuple[Leg, int]]:
    found = []
    for account in engine.accounts():
        if view := engine.portfolio(key := account.account_id):
            found += [(Leg(key, b.currency, b.cash), 0) for b in view.balances]
            found += [
                (Leg(key, f"#{book_id(books, shard, h.instrument_id)}", h.qty), h.cost)
                for h in view.holdings
            ]
    return [(leg, cost) for leg, cost in found if leg.amount]
