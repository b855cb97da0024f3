"""What the consumers of events make of funding, liquidation and deleveraging."""

from __future__ import annotations

from decimal import Decimal

import pytest

from exchange.feeds.market.public_market import MarketImage
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import CreateAccount
from exchange.model.money.perpetual import MarginTier, MoveMargin, PerpetualTerms, SetPerpetual
from exchange.model.store.namespaces import SUB_ACCOUNTS
from exchange.model.store.record_store import PutRecord
from exchange.model.units import CASH_SCALE, NS_PER_S
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.protocols.moldudp64 import split_messages
from exchange.services.audit.records import event_records
from exchange.services.history.sql import ViewFilter, database
from exchange.services.history.writer import HistoryWriter
from exchange.services.itch.feed import ItchFeed
from exchange.services.kafka.records import TOPICS
from exchange.services.reporting.activity import _holdings
from exchange.services.runtime.history.files import LocalFiles
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.thresholds import Thresholds
from exchange.services.surveillance.watch_lists import inquiries
from exchange.sim import Market

PERP = "BTC-PERP"


@pytest.fixture
def market():
    """Ann is long 100 at 100 with 10x leverage, against bob. Funding is due every minute."""
    market = Market(record=True, rules=NEWEST_RULES)
    market.add_instrument(PERP, tick="0.01", asset_class="future")
    market.deposit("fund", 10_000)
    tiers = (MarginTier(10**6 * CASH_SCALE, 10, 5_000_000),)
    terms = PerpetualTerms(
        1,
        market.account_id("fund"),
        tiers,
        10,
        60 * NS_PER_S,
        basis_cap=0,
        premium_period_ns=60 * NS_PER_S,
        backstop_ns=0,
    )
    market.apply(SetPerpetual(terms, "terms", "root"))
    index(market, "100")
    for owner in ("ann", "ann/second", "bob", "cy"):
        member, _, account = owner.partition("/")
        amount = 1_000 if owner == "ann" else 10_000
        market.deposit(member, amount, account=account)
        number = market.account_id(member, account)
        market.apply(MoveMargin(number, 1, 0, amount * CASH_SCALE, f"m{number}", "root"))
    market.submit("bob", PERP, "sell", 100, "100")
    market.submit("ann", PERP, "buy", 100, "100")
    return market


def index(market, price, times=1):
    for _ in range(times):
        market.set_mark(PERP, index=price)
        market.advance("5s")


def patterns(market):
    """They must be the same with a restart after every batch."""
    batches, saved, stepwise = market.drain().batches, b"{}", []
    limits = Thresholds(wash_trades=1)
    for batch in batches:
        monitor = Monitor(limits, saved)
        stepwise += monitor.feed([batch])
        saved = monitor.save()
    assert stepwise == Monitor(limits).feed(batches)
    return [alert.pattern for alert in stepwise]


@pytest.mark.parametrize(
    ("orders", "is_abuse"),
    [
        pytest.param(["bob buy 1 100.2"], True, id="a short bids up"),
        pytest.param(["ann sell 1 99.8"], True, id="a long offers down"),
        pytest.param(["cy buy 1 100.2"], False, id="no position"),
        pytest.param(["bob sell 1 99.8"], False, id="it pays"),
        pytest.param(["bob buy 100 100.2"], False, id="it wants to close"),
        pytest.param(["cy buy 1 100.19", "bob buy 1 100.2"], False, id="the market is there"),
        pytest.param(["bob buy 1 100.2", "bob sell 1 100.22"], False, id="a market maker"),
    ],
)
def test_pushing_the_premium(market, orders, is_abuse):
    for member, side, qty, price in map(str.split, orders):
        market.submit(member, PERP, side, int(qty), price)
    assert len(market.open_orders()) == len(orders)
    index(market, "100", 14)
    assert patterns(market) == ["funding_manipulation"] * is_abuse


@pytest.mark.parametrize(
    ("member", "account", "price", "is_abuse"),
    [("ann", "second", "91", True), ("ann", "second", "94", False), ("cy", "", "91", False)],
)
def test_taking_a_liquidation_is_no_wash_trade(market, member, account, price, is_abuse):
    market.submit(member, PERP, "buy", 100, price, account=account)
    index(market, "94")
    assert not market.position("ann", PERP)
    assert patterns(market) == ["related_liquidation"] * is_abuse


@pytest.mark.parametrize("is_hedged", [True, False])
def test_a_bankruptcy_against_the_owners_other_account(market, is_hedged):
    market.submit("cy", PERP, "buy" if is_hedged else "sell", 100, "100")
    market.submit("ann", PERP, "sell" if is_hedged else "buy", 100, "100", account="second")
    index(market, "80")
    assert patterns(market) == ["related_liquidation"] * is_hedged


@pytest.mark.parametrize("mode", ["isolated", "cross"])
def test_a_bankruptcy_against_the_accounts_own_hedge(market, mode):
    market.deposit("dan", 2_000)
    market.move_margin("dan", PERP, 2_000)
    market.set_position_mode("dan", "hedge")
    market.set_leverage("dan", PERP, 9, mode=mode)
    for side, other, qty, position_side in (
        ("buy", "sell", 90, "long"),
        ("sell", "buy", 60, "short"),
    ):
        market.submit("cy", PERP, other, qty, "100")
        market.submit("dan", PERP, side, qty, "100", position_side=position_side)
    amounts = [
        qty for account, _, qty in _holdings(market.engine) if account == market.account_id("dan")
    ]
    assert amounts == [90 * CASH_SCALE, -60 * CASH_SCALE]  # of the report of large positions
    index(market, "20")
    assert not market.perpetual_position("dan", PERP, position_side="long")
    assert patterns(market) == ["related_liquidation"] * (mode == "isolated")


def open_bot(market, *, is_sub=True):
    """The list comes before the account, as it can on a further shard."""
    if is_sub:
        market.apply(PutRecord(0, SUB_ACCOUNTS, "ann/ann", b'["ann.bot"]', "list", "root"))
    market.submit("cy", PERP, "buy", 1, "50")
    by = {"request_id": "open", "operator": "root"}
    market.apply(CreateAccount(member_id=2, name="ann.bot", independent=1, **by))
    market.deposit("ann", 10_000, account="ann.bot")
    number = market.account_id("ann", "ann.bot")
    market.apply(MoveMargin(number, 1, 0, 10_000 * CASH_SCALE, "bot", "root"))
    return number


@pytest.mark.parametrize("is_sub", [True, False])
@pytest.mark.parametrize("pattern", ["wash_trade", "related_liquidation"])
def test_a_sub_account_has_the_owner_of_its_main_account(market, pattern, is_sub):
    open_bot(market, is_sub=is_sub)
    if pattern == "wash_trade":
        market.submit("ann", PERP, "buy", 100, "100", account="ann.bot")
        market.submit("ann", PERP, "sell", 100, "100")
    else:
        market.submit("ann", PERP, "buy", 100, "91", account="ann.bot")
        index(market, "94")
    assert not market.position("ann", PERP)
    assert patterns(market) == [pattern] * is_sub


def test_an_inquiry_covers_the_sub_accounts_of_an_insiders_relatives(market):
    bot, ann, cy = open_bot(market), market.account_id("ann"), market.account_id("cy")
    rows = [("owners", b'{"account_id": %d, "text": "family"}' % one) for one in (ann, cy)]
    rows += [("insiders", b'{"instrument_id": 1, "account_id": %d}' % cy)]
    rows += [("announcements", b'{"instrument_id": 1, "side": 1}')]
    for key, (name, row) in zip("abcd", rows, strict=True):
        market.apply(PutRecord(0, f"surveillance.{name}", key, row, key, "root"))
    directory = Directory()
    directory.load(market.engine)
    (inquiry,) = inquiries(directory, Thresholds(), range(1))
    assert set(inquiry.insiders) == {ann, bot, cy}


def test_records_of_funding_and_deleveraging(market):
    index(market, "100", 12)
    index(market, "80")
    batches, directory = market.drain().batches, Directory()
    directory.load(market.engine)

    def topic(name, fields):
        return [tuple(map(x.get, fields.split())) for x in TOPICS[name](batches, directory)]

    assert topic("funding", "rate mark_price open_interest") == [("0.0001", "100", "100")]
    assert topic("marks", "symbol mark_price index_price stale")[-1] == (PERP, "80", "80", False)
    assert topic("trades", "price aggressor dark")[-1] == ("80", None, True)
    assert topic("executions", "member forced")[-2:] == [("bob", "adl"), ("ann", "liquidation")]
    paid = [row[1:] for row in topic("payments", "member cause amount") if row[0] == "ann"]
    assert paid == [("funding", "-1"), ("variation", "-2000"), ("insurance", "1001")]

    events = [event for batch in batches for _, _, event in batch.events]
    audit = {x.kind: x.detail for event in events for x in event_records(event, None, directory)}
    assert "rate=0.0001 mark=100 open_interest=100" in audit["funding_fixed"]
    assert "amount=-1001 currency=USD cause=INSURANCE" in audit["variation_settled"]
    assert {"liquidation_fee=0.005", "tiers=1000000:10x:0.05"} < {
        *audit["perpetual_changed"].split()
    }

    messages = split_messages(ItchFeed(MarketImage()).apply_all(batches))
    assert bytes(message[0] for message in messages).endswith(b"AEP")


def test_history_has_the_funding_and_no_candle_of_a_deleveraging(market, tmp_path):
    index(market, "100", 12)
    index(market, "80")
    writer = HistoryWriter(files := LocalFiles(tmp_path))
    writer.add(market.drain().batches)
    writer.flush()
    with database(files, "funding candles trades", ViewFilter()) as db:
        rates = db.sql("SELECT symbol, rate, mark_price, open_interest FROM funding").fetchall()
        assert rates == [(PERP, Decimal("0.0001"), 100, 100)]
        assert db.sql("SELECT low FROM candles").fetchall() == [(100,)]
        assert db.sql("SELECT price FROM trades WHERE dark").fetchall() == [(80,)]
