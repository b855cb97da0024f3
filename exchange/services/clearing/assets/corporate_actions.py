"""Carry corporate actions through their ex, record and pay dates.

announced -> processing (waits for the engine) -> ex (cash is owed) -> completed

Behind a fence, an action is booked at once and does not wait for the engine.
"""

from __future__ import annotations

from contextlib import ExitStack
from fractions import Fraction
from math import ceil

from msgspec.structs import replace

from exchange.model.enums import InstrumentStatus, Phase
from exchange.model.market.instrument import Instrument
from exchange.model.units import PRICE_MAX
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import ONE, unit_of, value_at
from exchange.services.clearing.assets import (
    amounts_owed,
    baskets,
    covered_writers,
    distributions,
    ex_date_holds,
    expiry,
    fixing,
    options,
    other_shard,
    precedence,
    splits,
)
from exchange.services.clearing.assets.option_adjustments import (
    ShareConsideration,
    adjust,
    is_below_threshold,
    lower_strike,
)
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.lots import note_conversion, note_fraction
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.ported import tax_names
from exchange.services.clearing.books.records import CorporateActionRecord, Leg
from exchange.services.clearing.settlement.netting import transform


def advance(books: ClearingBooks) -> None:
    """Apply the ex-dates and pay dates that have come, one action per instrument at a time."""
    today = books.head.date
    fenced.catch_up(books)
    for action in sorted(books.actions.values(), key=lambda one: precedence.rank(books, one)):
        instrument = books.market.instruments[action.instrument]
        if action.status == "announced" and action.ex_date <= today and not _is_busy(books, action):
            _begin(books, books.actions.put(action.id, action), instrument)
        if action.status == "ex" and action.pay_date <= today:
            amounts = _amounts(action, instrument, action.entitled)
            label = "merger" if action.kind == "merger" else "dividend", _label(action)
            taxes = withheld(books, action)
            with fenced.in_sequence(books, action.instrument):
                amounts_owed.pay(
                    books, _name(action), label, instrument.currency, amounts, withheld=taxes
                )
                covered_writers.pay_deferred(books, action)
            action.status, action.entitled, action.claims = "completed", {}, {}
            books.actions.put(action.id, action)
    ex_date_holds.follow(books)


def declare_owed(books: ClearingBooks) -> None:
    """Bring the engine level with the entitlements that are not paid yet."""
    for action in books.actions.ordered():
        if action.status == "ex" and action.kind in distributions.KINDS:
            distributions.follow_revision(
                books, books.actions.put(action.id, action), _label(action)
            )
        elif action.status == "ex":
            instrument = books.market.instruments[action.instrument]
            with fenced.in_sequence(books, action.instrument):
                amounts_owed.declare(books, _name(action), instrument, net_amounts(books, action))
                covered_writers.declare_deferred(books, action)


def withheld(books: ClearingBooks, action: CorporateActionRecord) -> dict[int, int]:
    """The tax of each account, at its own, its member's or the action's rate. Shorts pay gross."""
    if not action.withholding_percent:
        return {}
    instrument, rates, taxes = (
        books.market.instruments[action.instrument],
        books.rules.withholding,
        {},
    )
    for account, amount in _amounts(action, instrument, action.entitled).items():
        name, member = tax_names(books, account)
        rate = rates.get(name, rates.get(member, action.withholding_percent))
        gross = max(books.rounded(instrument.currency, amount), 0)
        if tax := books.rounded(instrument.currency, gross * fields.percent(str(rate), "rate")):
            taxes[account] = tax
    return taxes


def net_amounts(books: ClearingBooks, action: CorporateActionRecord) -> dict[int, Fraction]:
    """What each account is still to receive, after tax."""
    instrument = books.market.instruments[action.instrument]
    amounts = _amounts(action, instrument, action.entitled)
    for account, tax in withheld(books, action).items():
        amounts[account] = Fraction(books.rounded(instrument.currency, amounts[account]) - tax)
    return amounts


def record_holders(books: ClearingBooks) -> None:
    """At the end of a record date, note the entitlements that settled holdings do not cover."""
    for action in books.actions.ordered():
        if (
            action.status == "ex"
            and action.record_date == books.head.date
            and action.kind != "merger"
        ):
            unit, split = f"#{action.instrument}", Fraction(*action.split_since)
            books.actions.put(action.id, action).claims = {
                account: qty - _as_of_ex_date(books.settled.get((account, unit), 0), qty, split)
                for account, qty in action.entitled.items()
            }


def _as_of_ex_date(settled: int, entitled: int, split: Fraction) -> int:
    """A settled holding in the shares of before a split, which has paid out its fraction."""
    return entitled if settled == int(entitled * split) else int(settled / split)


def per_unit(action: CorporateActionRecord, instrument: Instrument) -> Fraction:
    """The action's cash per base unit."""
    return Fraction(action.amount, 10**instrument.qty_decimals)


def finish(
    books: ClearingBooks, instrument: Instrument, *kinds: str, status: str = "completed"
) -> CorporateActionRecord | None:
    """End the instrument's action that waits for the engine, if it is of one of these kinds."""
    for action in books.actions.ordered():
        waits = action.instrument == instrument.instrument_id and action.status == "processing"
        if waits and action.kind in kinds:
            books.actions.put(action.id, action).status = status
            return action
    return None


def on_split(
    books: ClearingBooks, instrument: Instrument, ratio: Fraction, *, is_held: bool = False
) -> None:
    """Convert lots, obligations and options, before the positions and the price are split.

    `is_held` says that a split by hand has fenced the options.
    """
    splits.convert_records(books, instrument, ratio)
    is_held = is_held or ex_date_holds.is_in_force(books, instrument.instrument_id)
    for option in precedence.as_adjusted(books, options.written_on(books, instrument)):
        with ExitStack() as stack:
            if is_held and not fenced.is_ahead(books, option):
                fenced.run_ahead(books, option, [])
                keys = option.instrument_id, *books.market.delivered(option)
                stack.enter_context(fenced.in_sequence(books, *keys))
            _follow_split(books, option, instrument, ratio)
    for action in books.actions.ordered():
        if action.instrument == instrument.instrument_id and action.status == "ex":
            since = Fraction(*action.split_since) * ratio
            books.actions.put(action.id, action).split_since = since.as_integer_ratio()
    finish(books, instrument, "split", "stock_dividend")


def _follow_split(
    books: ClearingBooks, option: Instrument, share: Instrument, ratio: Fraction
) -> None:
    if baskets.is_basket(books, option):
        price = options.displayed(share, valuation_price.price_of(books, share))
        baskets.convert(books, option, (share, share), ShareConsideration(price, ratio))
    else:
        price = options.spot_of(books, option) or Fraction(0)
        adjust(books, option, share, ShareConsideration(price, ratio))


def on_retired(books: ClearingBooks, target: Instrument) -> None:
    """Carry out a merger or write-off, now that its target can no longer trade."""
    action = finish(books, target, "merger", "write_off")
    if action is None:
        return
    market, holders, currency = books.market, books.holders(target), target.currency
    acquirer = market.instruments[action.acquirer or action.instrument]
    ratio = Fraction(*action.ratio) * Fraction(10**acquirer.qty_decimals, 10**target.qty_decimals)
    share_price = valuation_price.price_of(books, acquirer)
    cash, share_value = per_unit(action, target), value_at(acquirer, share_price)
    deal = cash + ratio * share_value
    price = max(round(deal / target.cash_scale), 1)
    old, new = units = unit_of(target), unit_of(acquirer)
    shown = Fraction(10**target.qty_decimals, ONE)
    change = ShareConsideration(deal * shown, Fraction(*action.ratio), cash * shown)
    is_cover_first = bool(ratio) and books.has_fences(target)  # or a writer could sell it
    if is_cover_first:
        _follow_merger(books, target, acquirer, change)
    legs, in_lieu = [], {}
    for account, qty in holders.items():
        shares = int(qty * ratio)
        legs += [Leg(account, old, -qty, price), Leg(account, new, shares, share_price)]
        in_lieu[account] = (qty * ratio - shares) * share_value
        sold = cash / deal if deal else Fraction(1), books.rounded(currency, qty * cash)
        note_conversion(books, account, units, ratio, sold)
        note_fraction(books, account, new, books.rounded(currency, in_lieu[account]))
    cash_due, label = (
        _amounts(action, target, holders),
        (action.kind.replace("_", "-"), _label(action)),
    )
    with amounts_owed.declaring(books, _name(action), target, cash_due):
        other_shard.deliver(books, label, legs, acquirer, cash_due=cash_due)
    books.pay("cash in lieu", _label(action), currency, in_lieu)
    transform(books, target, acquirer, ratio)
    market.valuations.drop(target.instrument_id)
    if books.has_rules_11(target):  # the engine reports the end of both only after this
        market.supplied.drop(target.instrument_id)
    market.set_mark(target.instrument_id, price, books.head)
    if not is_cover_first:
        _follow_merger(books, target, acquirer, change)
    if cash:
        action.status, action.entitled = "ex", holders


def _follow_merger(
    books: ClearingBooks, target: Instrument, acquirer: Instrument, change: ShareConsideration
) -> None:
    for option in options.written_on(books, target):
        if baskets.is_basket(books, option):
            baskets.convert(books, option, (target, acquirer), change)
        elif change.shares:
            adjust(books, option, acquirer, change)
        else:
            fixing.confirm(books, option)
            expiry.expire(books, option, None if change.price else Fraction(0))


def _amounts(
    action: CorporateActionRecord, instrument: Instrument, held: dict[int, int]
) -> dict[int, Fraction]:
    return {account: qty * per_unit(action, instrument) for account, qty in held.items()}


def _name(action: CorporateActionRecord) -> str:
    return f"action {action.id}"


def _label(action: CorporateActionRecord) -> str:
    return f"{action.symbol}, action {action.id}"


def _is_busy(books: ClearingBooks, action: CorporateActionRecord) -> bool:
    """Whether an earlier change to the instrument or its options is still to be applied."""
    own = {action.instrument, action.acquirer if action.kind in distributions.KINDS else 0}
    share = books.market.instruments[action.instrument]
    if not _is_fenced(books, action, share):
        changing = ex_date_holds.being_changed(books)
    elif ex_date_holds.is_in_force(books, action.instrument):
        changing = ex_date_holds.awaiting_engine(books)
    else:
        return True
    return bool(own & changing) or precedence.action_waits(books, action)


def _is_fenced(books: ClearingBooks, action: CorporateActionRecord, share: Instrument) -> bool:
    is_live = share.status == InstrumentStatus.ACTIVE
    return is_live and action.kind != "symbol_change" and books.has_fences(share)


def split_ratio(action: CorporateActionRecord) -> Fraction:
    """By what a split or stock dividend multiplies the shares."""
    return Fraction(*action.ratio) + (action.kind == "stock_dividend")


def _reason(action: CorporateActionRecord) -> str:
    return f"{action.kind} of {_label(action)}"


def _begin(books: ClearingBooks, action: CorporateActionRecord, share: Instrument) -> None:
    """A split that the engine may refuse is not booked ahead, so that staff can discard it."""
    books.price_waits.drop(("action", action.id))
    if obstacle := baskets.shard_obstacle(books, action):
        why = f"the {_reason(action)} waits: {obstacle}; then run `exctl clearing retry`"
        books.price_waits.put(("action", action.id), why)
        return
    is_doubtful = action.kind in {"split", "stock_dividend"} and (
        not splits.is_in_range(books, share, split_ratio(action))
        or books.was_applied("split", _reason(action))
    )
    if is_doubtful and fenced.is_ahead(books, share):
        return  # it stays announced until the engine has caught up
    if is_doubtful or not _is_fenced(books, action, share):
        _go_ex(books, action, share)
        return
    written = options.written_on(books, share)
    fenced.run_ahead(books, share, written)
    related = (key for option in written for key in books.market.delivered(option))
    with fenced.in_sequence(books, action.instrument, action.acquirer, *related):
        parties = covered_writers.note(books, share)
        _go_ex(books, action, share)
        if parties.writers:
            covered_writers.defer(books, parties, action, net_amounts(books, action))
            covered_writers.pay_in_kind(books, parties, action)
    fenced.catch_up(books)  # a canceled action has no commands


def _go_ex(books: ClearingBooks, action: CorporateActionRecord, instrument: Instrument) -> None:
    key, reason = action.instrument, _reason(action)
    parties = instrument, books.market.instruments[action.acquirer or key]
    action.status = "processing"
    if books.has_fences(instrument):
        action.ex_ns = books.now_ns - books.head.ahead_ns
    if any(one.status == InstrumentStatus.RETIRED for one in parties):
        action.status = "canceled"
    elif action.kind == "symbol_change":
        books.command("rename", reason, instrument=key, symbol=action.new_symbol)
    elif action.kind in {"merger", "write_off"}:
        books.command(
            "merge_indices", reason, instrument=key, acquirer=action.acquirer, ratio=action.ratio
        )
        books.command("retire", reason, instrument=key, price=0)
        if fenced.is_ahead(books, instrument):
            retired = replace(instrument, status=InstrumentStatus.RETIRED.value)
            on_retired(books, books.market.instruments.put(key, retired))
    elif action.kind in distributions.KINDS:
        action.status, action.last_cum_trade = "completed", books.head.last_trade
        worth = distributions.value(books, action)
        with distributions.distributing(books, action, _label(action)):
            if worth:
                _detach(books, action, worth, reason)
    elif action.amount:
        action.status, action.entitled = "ex", books.holders(instrument)
        action.last_cum_trade = books.head.last_trade
        with amounts_owed.declaring(books, _name(action), instrument, net_amounts(books, action)):
            _detach(books, action, Fraction(action.amount, ONE), reason)
    elif fenced.is_ahead(books, instrument):
        ratio = split_ratio(action)
        split = books.command("split", reason, instrument=key, ratio=ratio.as_integer_ratio())
        on_split(books, instrument, ratio)
        split.legs = splits.book(books, instrument, ratio, reason)
    else:
        ratio = split_ratio(action)
        is_trading = books.market.phases.get(key) == Phase.CONTINUOUS
        was_announced = action.announcement_date < action.ex_date
        is_held = was_announced or not is_trading or ex_date_holds.is_due(books, key)
        if is_held and books.has_rules_11(instrument):
            ex_date_holds.hold_now(books, key)
            is_trading = False
        if is_trading:
            books.command("close", reason, instrument=key)
        books.command("split", reason, instrument=key, ratio=ratio.as_integer_ratio())
        if is_trading:
            books.command("reopen", reason, instrument=key)


def _detach(
    books: ClearingBooks, action: CorporateActionRecord, worth: Fraction, reason: str
) -> None:
    """Lower orders and prices by the displayed `worth` of what a share's holder receives."""
    instrument = books.market.instruments[action.instrument]
    key, tick = action.instrument, instrument.tick_size
    mark = valuation_price.price_of(books, instrument)
    dividend = worth * ONE / 10**instrument.qty_decimals / instrument.cash_scale
    books.command("lower_bids", reason, instrument=key, dividend=min(ceil(dividend), PRICE_MAX))
    after = mark - dividend
    if after < tick:
        for option in options.written_on(books, instrument):
            _follow_as_basket(books, option, action, worth)
        return
    books.command(
        "adjust_history", reason, instrument=key, factor=(after / mark).as_integer_ratio()
    )
    valuation_price.convert_anchor(books, instrument, after / mark)
    price = books.market.set_mark(key, after // tick * tick, books.head)
    if fenced.is_ahead(books, instrument):
        fenced.restate_prices(books, key, price, after / mark)
    how = "reprice_unless_stale" if books.has_rules_11(instrument) else "reprice"
    books.command(how, reason, instrument=key, price=price)
    if action.kind == "cash_dividend":
        return
    change = ShareConsideration(worth * mark / dividend, cash=worth)
    is_dividend = action.kind == "special_dividend"
    for option in options.written_on(books, instrument):
        is_exempt = is_dividend and is_below_threshold(books, option, action.amount)
        if is_exempt or option.instrument_id == action.acquirer:
            continue
        if _follow_as_basket(books, option, action, worth):
            continue
        if not (is_dividend and lower_strike(books, option, action.amount)):
            adjust(books, option, instrument, change)


def _follow_as_basket(
    books: ClearingBooks, option: Instrument, action: CorporateActionRecord, worth: Fraction
) -> bool:
    """Adjust an option for a distribution if it then delivers several shares; else return False."""
    share = books.market.instruments[action.instrument]
    new = books.market.instruments[action.acquirer or action.instrument]
    if action.kind == "spin_off" and baskets.joins(books, option, new, worth):
        change = ShareConsideration(worth, Fraction(*action.ratio))
    elif action.kind != "cash_dividend" and baskets.is_basket(books, option):
        change = ShareConsideration(worth, Fraction(0), worth)
    else:
        return False
    baskets.convert(books, option, (share, new), change, is_kept=True)
    return True
