"""From rules version 13, a rejection for a limit gives the limit with its unit, in both engines."""

from __future__ import annotations

import pytest
from msgspec.structs import replace as changed

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.command import CreateAccount, ListedOrder, NewOrderList, SessionOpened
from exchange.model.enums import AssetClass, OrderFlag, OrdType, TimeInForce
from exchange.model.market.dark import DarkRules, SetDarkRules
from exchange.model.money.risk import AccountFlag, AccountType
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import MAP, POLICIES, SUB_ACCOUNTS
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.units import CASH_SCALE
from exchange.model.versions.rules_version import RULES_12, RULES_13
from tests.recorder import ABC, buy, change_terms, replace, sell
from tests.risk_desk import RiskDesk

DOLLAR = 10**9
PRICE = 100 * DOLLAR
SHARE = changed(ABC, tick_size=DOLLAR // 100, reference_price=PRICE)
PAIR = changed(
    SHARE, symbol="BTC/USD", asset_class=AssetClass.CRYPTO, base_asset="BTC", qty_decimals=2
)
TOKEN = changed(SHARE, symbol="TOK", lot_size=1, max_order_qty=10**18)
IN_PAIR = {"instrument_id": 2}
IN_TOKEN = {"instrument_id": 3}


class Desk(RiskDesk):
    """A market in a share, a spot pair and a token, under one rules version."""

    def __init__(self, engine, rules):
        super().__init__(build_engine(engine))
        self.rules = rules
        self.start_under(rules)
        self.open_market(SHARE, PAIR, TOKEN)

    def put(self, *record):
        self.send(PutRecord(ANY_VERSION, *record, *self.tail()))

    def rejects(self, command, reason, detail, *, before="", session_id=0):
        """Check a rejection. `before` is its detail under rules version 12."""
        event = self.send(command, session_id=session_id)[0]
        assert (event.reason, event.detail) == (
            reason,
            detail if self.rules >= RULES_13 else before,
        )


@pytest.fixture(params=[RULES_12, RULES_13])
def rules(request):
    return request.param


@pytest.fixture(params=BUILT_ENGINES)
def desk(request, rules):
    return Desk(request.param, rules)


def to_gtc(orig, cl_ord_id):
    return change_terms(replace(1, orig, cl_ord_id), time_in_force=TimeInForce.GTC)


def test_maximum_order_quantity(desk):
    desk.send(buy(1, "a", 30, PRICE))
    desk.limit(1, max_order_qty=20)
    text = "the account's maximum is 20 ABC, the order is for "

    desk.rejects(buy(1, "b", 25, PRICE), R.ABOVE_MAX_ORDER_QTY, text + "25")
    desk.rejects(replace(1, "a", "c", qty=35), R.ABOVE_MAX_ORDER_QTY, text + "35")
    desk.rejects(to_gtc("a", "d"), R.ABOVE_MAX_ORDER_QTY, text + "30")
    quote = buy(1, "e", 40, PRICE, flags=OrderFlag.QUOTE)
    desk.rejects(quote, R.ABOVE_MAX_ORDER_QTY, text + "40")


def test_an_instruments_maximum_is_left_to_the_codecs(desk):
    desk.limit(1, max_order_qty=20)

    desk.rejects(buy(1, "a", 10_005, PRICE), R.ABOVE_MAX_ORDER_QTY, "")


def test_a_pairs_quantity_is_in_its_base_asset(desk):
    desk.limit(1, flags=AccountFlag.DISPLAY_ORDER_QTY, max_order_qty=2_500_000)

    text = "the account's maximum is 2.5 BTC, the order is for 2.55"
    desk.rejects(buy(1, "a", 255, PRICE, **IN_PAIR), R.ABOVE_MAX_ORDER_QTY, text)


def test_a_main_accounts_maximum_in_another_unit(desk):
    desk.put(SUB_ACCOUNTS, "m1/c", b'["c.bot"]')
    for name in ("c", "c.bot"):
        desk.send(CreateAccount(1, name, *desk.tail()))
    desk.limit(4, flags=AccountFlag.DISPLAY_ORDER_QTY, max_order_qty=20_000_000)
    desk.limit(5, max_order_qty=50)

    text = "the main account's maximum is 20 ABC, the order is for 25"
    desk.rejects(buy(1, "a", 25, PRICE, account_id=5), R.ABOVE_MAX_ORDER_QTY, text)


def test_maximum_order_value(desk):
    desk.send(buy(1, "a", 20, PRICE))
    desk.limit(1, max_order_notional=1_500 * CASH_SCALE)
    reason = R.ABOVE_MAX_ORDER_NOTIONAL
    text = "the account's maximum is 1500.00 USD, the order is valued at "

    desk.rejects(buy(1, "b", 15, PRICE + DOLLAR // 100), reason, text + "1500.15")
    desk.rejects(replace(1, "a", "c", qty=25), reason, text + "2500.00")
    desk.rejects(to_gtc("a", "d"), reason, text + "2000.00")


def test_position_limit(desk):
    desk.deliver(1, 20, PRICE)
    desk.limit(1, max_position=50)
    desk.send(buy(1, "a", 15, PRICE))
    reason = R.POSITION_LIMIT_EXCEEDED
    text = "the limit is 50 ABC, position and orders come to "

    desk.rejects(buy(1, "b", 20, PRICE), reason, text + "55")
    desk.rejects(replace(1, "a", "c", qty=40), reason, text + "60")
    desk.rejects(sell(1, "d", 85, PRICE + DOLLAR), reason, text + "65")


def test_share_of_daily_volume(desk):
    desk.volume(1_001)
    desk.limit(1, adv_bp=250)

    text = "the limit is 25 ABC (2.5% of 1001), the order is for 30"
    desk.rejects(buy(1, "a", 30, PRICE), R.MARKET_IMPACT_TOO_LARGE, text)


@pytest.mark.parametrize("account_type", [0, AccountType.CASH, AccountType.MARGIN])
def test_concentration(desk, account_type):
    desk.limit(1, account_type=account_type, concentration_bp=5_000)
    desk.pay(1, 4_000 * DOLLAR)

    text = "the limit is 2000.00 USD (50% of equity 4000.00), position and orders come to 2500.00"
    desk.rejects(buy(1, "a", 25, PRICE), R.CONCENTRATION_EXCEEDED, text)


def test_day_trades(desk):
    desk.limit(1, flags=AccountFlag.PATTERN_DAY_TRADER)
    desk.pay(1, 24_999 * DOLLAR)
    for number in range(3):
        desk.send(sell(2, f"x{number}", 10, PRICE), buy(1, f"i{number}", 10, PRICE))
        desk.send(buy(2, f"y{number}", 10, PRICE), sell(1, f"o{number}", 10, PRICE))

    text = "after 3 day trades the minimum equity is 25000.00 USD, the account has 24999.00"
    desk.rejects(buy(1, "a", 10, PRICE), R.DAY_TRADE_LIMIT_REACHED, text)


def test_a_members_order_rate(desk):
    desk.limit_member(1, order_rate=5, order_burst=2)
    desk.send(buy(1, "a", 10, PRICE))
    text = "the member's limit is 5 orders per second with a burst of 2"
    first = ListedOrder(buy(1, "b", 10, PRICE), NO_TERMS)
    second = ListedOrder(sell(1, "c", 10, PRICE + DOLLAR), OrderTerms(oco_cl_ord_id="b"))

    desk.rejects(NewOrderList((first, second)), R.ORDER_RATE_EXCEEDED, text)
    desk.send(buy(1, "d", 10, PRICE))
    desk.rejects(buy(1, "e", 10, PRICE), R.ORDER_RATE_EXCEEDED, text)
    desk.rejects(replace(1, "a", "f", qty=15), R.ORDER_RATE_EXCEEDED, text)


def test_a_sessions_order_rate(desk):
    desk.limit_member(1, order_rate=100, session_rate=1)
    desk.send(SessionOpened(1, 0, "s1"))
    desk.send(buy(1, "a", 10, PRICE), session_id=1)

    text = "the session's limit is 1 order per second"
    desk.rejects(buy(1, "b", 10, PRICE), R.ORDER_RATE_EXCEEDED, text, session_id=1)


def test_an_independent_accounts_order_rate_on_one_of_two_shards(desk):
    desk.send(CreateAccount(1, "c", *desk.tail(), independent=1))
    desk.limit_member(1, order_rate=4)
    desk.put(POLICIES, "edition", b'"0.4"')
    for shard in ("s1", "s2"):
        desk.put(MAP, shard, b"{}")
    desk.send(buy(1, "a", 10, PRICE, account_id=4), buy(1, "b", 10, PRICE, account_id=4))

    desk.rejects(
        buy(1, "c", 10, PRICE, account_id=4),
        R.ORDER_RATE_EXCEEDED,
        "the account's limit is 2 orders per second on this shard (1/2 of the limit)",
        before="too many orders; each shard allows 1/2 of the member's rate",
    )


def test_dark_block_size(desk):
    desk.send(SetDarkRules(DarkRules(1, 1, 1, 0, 100, 0), *desk.tail()))
    desk.send(buy(1, "a", 100, PRICE, flags=OrderFlag.DARK_BOOK))
    text = "the minimum is 100 ABC, the order is for "

    small = buy(1, "b", 95, PRICE, flags=OrderFlag.DARK_BOOK)
    desk.rejects(small, R.BELOW_MIN_BLOCK_QTY, text + "95")
    desk.rejects(replace(1, "a", "c", qty=50), R.BELOW_MIN_BLOCK_QTY, text + "50")


def test_reduce_only_size(desk):
    reduces = {"flags": OrderFlag.REDUCE_ONLY}
    desk.deliver(1, 30, PRICE)
    desk.send(sell(1, "a", 20, PRICE, **reduces), buy(2, "x", 10, PRICE))
    reason = R.REDUCE_ONLY_WOULD_INCREASE
    text = "20 ABC can be reduced, the order has {} to fill"

    desk.rejects(sell(1, "b", 25, PRICE, **reduces), reason, text.format(25))
    desk.rejects(replace(1, "a", "c", qty=40), reason, text.format(30))
    desk.rejects(sell(1, "d", 25, PRICE, **reduces, **IN_PAIR), reason, "")


def test_the_engines_own_maximum(desk):
    maximum = "is 4611686018427387904 TOK"
    for name in "abcd":
        desk.send(buy(1, name, 10**18, PRICE, **IN_TOKEN))

    text = f"the engine's maximum for the instrument's open orders {maximum}"
    desk.rejects(buy(3, "e", 10**18, PRICE, **IN_TOKEN), R.LIMIT_REACHED, text)
    for name in "abcd":
        desk.send(sell(2, name, 10**18 // 2, PRICE, **IN_TOKEN))
    text = f"the engine's maximum for position and orders {maximum}"
    desk.rejects(buy(1, "f", 10**18, PRICE, **IN_TOKEN), R.POSITION_LIMIT_EXCEEDED, text)


def test_a_detail_does_not_reach_another_rejection(desk):
    """An OUCH replace with a used token is a duplicate, whatever else is wrong with it."""
    desk.put(POLICIES, "edition", b'"0.5"')
    desk.limit(1, max_order_qty=20)
    desk.send(buy(1, "ouch:u:1", 10, PRICE), buy(1, "ouch:u:2", 10, PRICE))

    desk.rejects(replace(1, "ouch:u:1", "ouch:u:2", qty=25), R.DUPLICATE_CL_ORD_ID, "")
    assert desk.told(replace(1, "ouch:u:1", "ouch:u:3", qty=25))[0].startswith("canceled")
    desk.rejects(buy(1, "a", 10, PRICE, ord_type=OrdType.MARKET), R.PRICE_NOT_ALLOWED, "")
