"""Both engines give the same bytes where hundreds of orders wait for something to happen.

Random courses keep few of a kind waiting at once; here the sets of the native engine that hold
them grow, split and empty again.
"""

from __future__ import annotations

import random
from collections import Counter

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.port import NATIVE
from exchange.engine.reference.book.all_or_none import MET_AGAIN_MAX
from exchange.engine.reference.book.executable_qty import MET_MAX
from exchange.engine.reference.dark.dark_cross import OWN_PASSED_MAX
from exchange.model.command import (
    Command,
    CreateAccount,
    MassCancel,
    NewOrder,
    NewOrderWithTerms,
)
from exchange.model.enums import (
    OrderFlag,
    OrdType,
    PegType,
    Side,
    StpMode,
    TimeInForce,
    TrailUnit,
)
from exchange.model.event import Canceled, Expired, TermsChanged, Trade, Triggered
from exchange.model.orders.terms import OrderTerms
from exchange.model.wire.codec import encode_command
from tests.dark_desk import SECOND_NS, dark_buy, dark_market, dark_sell
from tests.effort import often
from tests.exchange.engine.native.operator_desk import MEMBERS, OperatorDesk
from tests.fuzz.steps import Check, Entry
from tests.fuzz.twins import Twins
from tests.properties.special_trader import TICK
from tests.recorder import ABC, START_NS, Recorder, with_terms

pytestmark = pytest.mark.skipif(
    NATIVE not in BUILT_ENGINES, reason="the native engine is not built: no C++20 compiler"
)
UNBOUNDED = 2  # the instrument without a price band
MIDDLE = 100_000 * TICK
QTY = 10
CROWD = 2_000
WALK = 40
REACH = 300
ACCOUNTS = range(MEMBERS + 1, MEMBERS + 21)
"""More of the third member: each may have 100 contingent orders (R3.5)."""


class Crowd:
    """Orders of three members; the first two only trade with each other, to move the price."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.twins = Twins()
        self.told: Counter[type] = Counter()
        self._now_ns = START_NS
        self._names = 0
        self.send(*OperatorDesk(self.chance).opening())
        self.send(*(CreateAccount(3, f"a{n}", f"a{n}", "op") for n in ACCOUNTS))

    def send(self, *commands: Command) -> None:
        """Apply an entry to both engines."""
        self._now_ns += 1
        batch = self.twins.take(Entry(self._now_ns, tuple(map(encode_command, commands))))
        assert batch is not None
        self.told.update(type(record.event) for record in batch.events)

    def order(self, member_id: int, side: int, price: int, **changed: int) -> NewOrder:
        """A limit order of the least quantity, unless told otherwise."""
        self._names += 1
        fields = {
            "account_id": member_id,
            "ord_type": OrdType.LIMIT,
            "time_in_force": TimeInForce.DAY,
            "flags": 0,
            "order_qty": QTY,
            "expire_ts_ns": 0,
        }
        return NewOrder(
            member_id=member_id,
            instrument_id=UNBOUNDED,
            side=side,
            stp=StpMode.ALLOW,
            price=price,
            cl_ord_id=f"c{self._names}",
            **(fields | changed),
        )

    def trade(self, price: int, qty: int = QTY) -> None:
        """Let the first two members trade."""
        self.send(
            self.order(1, Side.SELL, price, order_qty=qty),
            self.order(2, Side.BUY, price, order_qty=qty),
        )

    def waiting(self) -> Command:
        """An order that waits: for a price, a quantity, a position or a time."""
        side = self.chance.choice(list(Side))
        away = self.chance.randint(1, REACH) * TICK
        behind, beyond = (-away, away) if side == Side.BUY else (away, -away)
        mine = {"account_id": self.chance.choice(ACCOUNTS)}
        kind = self.chance.randrange(6)
        if kind == 0:
            stop = self.order(3, side, 0, ord_type=OrdType.STOP, **mine)
            return NewOrderWithTerms(stop, OrderTerms(stop_price=MIDDLE + beyond))
        if kind == 1:
            stop = self.order(3, side, 0, ord_type=OrdType.TRAILING_STOP, **mine)
            return NewOrderWithTerms(stop, OrderTerms(trail=away, trail_unit=TrailUnit.PRICE))
        if kind == 2:
            peg = self.order(3, side, 0, ord_type=OrdType.PEGGED, **mine)
            return NewOrderWithTerms(peg, OrderTerms(peg=PegType.PRIMARY, peg_offset=behind))
        if kind == 3:
            whole = OrderFlag.ALL_OR_NONE
            return self.order(3, side, MIDDLE + behind, flags=whole, order_qty=50 * QTY, **mine)
        if kind == 4:
            until = self._now_ns + self.chance.randint(2, WALK + CROWD // 50)
            gtd = TimeInForce.GTD
            return self.order(3, side, MIDDLE + behind, time_in_force=gtd, expire_ts_ns=until)
        return self.order(2, Side.SELL, MIDDLE + away, flags=OrderFlag.REDUCE_ONLY)


@pytest.mark.parametrize("run", range(often(1, thorough=2)))
def test_engines_agree_on_crowds_of_waiting_orders(run: int, seed: int) -> None:
    """R3.3, R4.6 to R4.8: each order of a crowd is found when its time comes, in the same order.

    The first run is the same every time: it shows that the time of many comes.
    """
    crowd = Crowd(seed if run else 0)
    crowd.trade(MIDDLE, 1_000 * QTY)
    for _ in range(CROWD // 50):
        crowd.send(*(crowd.waiting() for _ in range(50)))
    assert crowd.twins.native.open_order_count > CROWD // 2
    for step in range(WALK):
        crowd.trade(MIDDLE + crowd.chance.randint(-REACH, REACH) * TICK)
        if step == WALK // 2:
            crowd.twins.take(Check.NATIVE_RESTORED)
    crowd.twins.compare()
    for told in (Triggered, TermsChanged, Expired):
        assert run or crowd.told[told] > CROWD // 50


def test_engines_agree_when_a_crowd_leaves_at_once(seed: int) -> None:
    """R9.2: the book that a mass cancel leaves behind is used by the very next command."""
    crowd = Crowd(seed)
    for round_no in range(4):
        orders = []
        for away in range(1, REACH):
            flags = crowd.chance.choice((0, 0, OrderFlag.HIDDEN, OrderFlag.ALL_OR_NONE))
            member_id = crowd.chance.choice((1, 3, 3, 3))
            orders.append(crowd.order(member_id, Side.BUY, MIDDLE - away * TICK, flags=flags))
            orders.append(crowd.order(member_id, Side.SELL, MIDDLE + away * TICK, flags=flags))
        crowd.chance.shuffle(orders)
        crowd.send(*orders)
        crowd.send(
            MassCancel(3, 0, 0, round_no % 3, f"mass{round_no}"),
            crowd.order(2, Side.SELL, MIDDLE - REACH * TICK, order_qty=5 * QTY),
            crowd.order(2, Side.BUY, MIDDLE + REACH * TICK, order_qty=5 * QTY),
        )
    crowd.twins.take(Check.NATIVE_RESTORED)
    crowd.twins.compare()
    assert crowd.told[Canceled] > REACH
    assert crowd.told[Trade] > 0


def test_what_executes_whole_meets_a_thousand_orders_at_most() -> None:
    """R4.3: a thousand sellers have enough; one that is passed over makes them one too many."""
    crowd = Crowd(0)
    whole, enough = {"flags": OrderFlag.ALL_OR_NONE}, {"order_qty": MET_MAX * QTY}
    fok = {"time_in_force": TimeInForce.FOK}
    crowd.send(crowd.order(1, Side.SELL, MIDDLE - 2 * TICK))
    crowd.send(crowd.order(3, Side.SELL, MIDDLE - TICK, **whole, **enough))
    crowd.send(*(crowd.order(1, Side.SELL, MIDDLE) for _ in range(MET_MAX)))
    crowd.send(crowd.order(2, Side.BUY, MIDDLE, **fok, **enough))
    assert (crowd.told[Trade], crowd.told[Canceled]) == (0, 1)

    crowd.send(MassCancel(3, 0, 0, 0, "mass"))
    crowd.send(crowd.order(2, Side.BUY, MIDDLE, **fok, **enough))
    assert crowd.told[Trade] == MET_MAX


def test_an_all_or_none_order_that_rests_meets_a_hundred_at_most() -> None:
    """R4.8: two wait; there is enough for either, but for one of them in too many parts."""
    crowd = Crowd(0)
    whole = {"flags": OrderFlag.ALL_OR_NONE}
    for sellers in (MET_AGAIN_MAX + 1, MET_AGAIN_MAX):
        crowd.send(crowd.order(2, Side.BUY, MIDDLE, order_qty=sellers * QTY, **whole))
    for _ in range(MET_AGAIN_MAX - 1):
        crowd.send(crowd.order(1, Side.SELL, MIDDLE))
    assert crowd.told[Trade] == 0
    crowd.send(*(crowd.order(1, Side.SELL, MIDDLE) for _ in range(2)))
    assert crowd.told[Trade] == MET_AGAIN_MAX
    for _ in range(MET_AGAIN_MAX):
        crowd.send(crowd.order(1, Side.SELL, MIDDLE))
    assert crowd.told[Trade] == MET_AGAIN_MAX


def test_engines_agree_on_a_crossing_session_of_many_own_orders(seed: int) -> None:
    """R5 in the dark book: who passes over too many gives up, and tries anew once one is out."""
    chance = random.Random(seed)
    for _ in range(5):
        market = many_own_orders(chance)
        native = build_engine(NATIVE)
        assert [native.apply(entry) for entry in market.entries] == market.batches


def many_own_orders(chance: random.Random) -> Recorder:
    """A market after some sessions: one member has most orders, and many take all or nothing."""
    market = dark_market(is_continuous=0, cross_interval_ns=SECOND_NS)
    own = OWN_PASSED_MAX + chance.randint(0, 3)
    for make, count, member_id, least, most in (
        (dark_sell, own, 1, 300, 400),
        (dark_buy, 20, 1, 300, 400),
        (dark_sell, 20, 2, 100, 200),
        (dark_buy, 20, 4, 100, 200),
    ):
        for number in range(count):
            qty = chance.randrange(least, most, ABC.lot_size)
            order = make(member_id, f"{make.__name__}{member_id}-{number}", qty)
            takes_all = chance.random() < 0.5
            market.send(with_terms(order, min_qty=order.order_qty) if takes_all else order)
    for _ in range(4):
        market.wait(SECOND_NS)
    return market
