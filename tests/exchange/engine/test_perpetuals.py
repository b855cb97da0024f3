"""R18 against published worked examples, and with more accounts than one slice takes."""

from __future__ import annotations

from decimal import Decimal

import pytest
from msgspec.structs import replace

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.ledger.ledger import Ledger
from exchange.model.batches.batch import EventBatch
from exchange.model.command import EpochStarted, UpdateInstrument
from exchange.model.enums import AssetClass, InstrumentStatus, OrderFlag, OrdType, Side
from exchange.model.event import AdminRejected, Rejected, Trade
from exchange.model.market.default_fence import DEFAULT_DUE
from exchange.model.market.instrument import mask_of
from exchange.model.money import perpetual as p
from exchange.model.money.margin import SetMarks, SuppliedMark
from exchange.model.money.risk import AccountFlag, AccountLimits
from exchange.model.money.risk_command import AdjustCash, BustTrade, SetAccountLimits
from exchange.model.money.risk_event import VariationSettled
from exchange.model.money.transfer import Transfer, TransferLeg
from exchange.model.reject import RejectReason
from exchange.model.store.namespaces import CLEARING_DUE, EX_DATES
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from tests.recorder import ABC, Recorder, order, with_terms

HOUR, FUND, MAKER, TRADER = 3_600 * 10**9, 1, 2, 3
FLAT = ((10**9, "0.004"),)
BINANCE_BTC = ((50_000, "0.004"), (250_000, "0.005"), (10**6, "0.01"), (10**7, "0.025"))
BINANCE_ETH = (
    *((10_000, "0.005"), (100_000, "0.0065"), (500_000, "0.01")),
    *((10**6, "0.02"), (2 * 10**6, "0.05"), (10**7, "0.1")),
)


def units(number, decimals):
    return int(Decimal(number).scaleb(decimals))


class Venue(Recorder):
    def open(self, *tables, traders=1, wallet="100000", **terms):
        future = replace(ABC, asset_class=AssetClass.FUTURE, tick_size=10**7, lot_size=1)
        future = replace(future, qty_decimals=3, max_order_qty=10**9, reference_price=0)
        self.open_market(
            *(replace(future, symbol=f"P{n}") for n in range(len(tables))), members=2 + traders
        )
        for number, table in enumerate(tables, 1):
            tiers = tuple(p.MarginTier(cap * 10**18, 9, units(rate, 8)) for cap, rate in table)
            self.must(p.SetPerpetual(p.PerpetualTerms(number, FUND, tiers, 9, **terms), *self.by()))
        for account in range(MAKER, TRADER + traders):
            amount = units(10**8 if account == MAKER else wallet, 18)
            deposit = AdjustCash(account, 1, amount, *self.by(), "USD", "deposit")
            self.must(deposit, p.MoveMargin(account, 1, 0, amount, *self.by()))

    def by(self):
        return self.request_id(), "op"

    def must(self, *commands):
        events = self.send(*commands)
        assert not [x for x in events if isinstance(x, AdminRejected | Rejected)]
        return events

    def index(self, price, number=1):
        self.must(SetMarks(24 * HOUR, (SuppliedMark(number, 0, units(price, 9)),), *self.by()))

    def order(self, account, side, qty, price, number=1):
        size = units(qty, 3), units(price, 9)
        return order(account, self.request_id(), side, *size, instrument_id=number)

    def trade(self, buyer, seller, *terms):
        self.must(self.order(seller, Side.SELL, *terms), self.order(buyer, Side.BUY, *terms))

    def next_slice(self, kind):
        self.ts_ns = max(self.ts_ns, self.engine.next_timer_ns())
        return [x for x in self.send() if isinstance(x, kind)]

    def bid_for_a_second(self, index, bid):
        self.must(self.order(MAKER, Side.BUY, 1, bid))
        self.ts_ns += 10**9
        self.index(index)


@pytest.fixture(params=BUILT_ENGINES)
def venue(request):
    return Venue(build_engine(request.param))


@pytest.mark.parametrize(
    ("number", "maintenance", "price"), [(1, "356512.508", "1153.26"), (2, "71200.811", "26316.89")]
)
def test_binance_example_of_cross_liquidation_prices(venue, number, maintenance, price):
    """From Binance's "How to Calculate Liquidation Price of USDⓈ-M Futures Contracts"."""
    venue.open(BINANCE_ETH, BINANCE_BTC, wallet="1535443.01")
    for key, qty, entry in ((1, "3683.979", "1456.84"), (2, "109.488", "32481.98")):
        venue.index(entry, key)
        venue.trade(TRADER, MAKER, qty, entry, key)
    venue.index("1335.18", 1)
    venue.index("31967.27", 2)
    position = venue.engine.perpetual_account(TRADER).positions[number - 1]
    assert round(position.maintenance_margin, -15) == units(maintenance, 18)
    shown = position.liquidation_price(venue.engine.perpetual(number).terms, 10**6)
    assert round(shown, -7) == units(price, 9)
    for step, liquidating in (("0.01", 0), ("-0.01", 1)):
        venue.index(Decimal(price) + Decimal(step), number)
        assert venue.engine.perpetual(number).liquidating == liquidating


@pytest.mark.parametrize(
    ("index", "bid", "clamp", "rate"),
    [("11312.66", "11316.83", 0, "0.000369"), ("10000", "10004.29", 50_000, "0.0001")],
)
def test_binance_examples_of_premium_and_funding_rate(venue, index, bid, clamp, rate):
    """From "Introduction to Binance Futures Funding Rates". Without a clamp, rate = premium."""
    venue.open(FLAT, interest_clamp=clamp)
    venue.index(index)
    venue.bid_for_a_second(index, bid)
    assert round(venue.engine.perpetual(1).funding_rate, -2) == units(rate, 8)


def test_hyperliquid_example_of_a_funding_payment(venue):
    """From Hyperliquid's community wiki. It pays on the index, so the mark gets no basis."""
    venue.open(FLAT, funding_cap=4_000_000, basis_cap=0)
    venue.index(10_000)
    venue.trade(TRADER, MAKER, 10, 10_000)
    venue.bid_for_a_second(10_000, 10_100)
    paid = {x.account_id: x.amount for x in venue.next_slice(VariationSettled)}
    assert paid == {TRADER: -950 * 10**18, MAKER: 950 * 10**18}


def test_funding_is_paid_once_if_a_snapshot_falls_between_slices(venue):
    venue.open(FLAT, traders=100)
    venue.index(10_000)
    for account in range(TRADER, TRADER + 100):
        venue.trade(account, MAKER, 1, 10_000)
    assert len(venue.next_slice(VariationSettled)) == p.SLICE_PAYMENTS
    venue.engine.restore(venue.engine.snapshot())
    folded, loaded = Ledger(), Ledger()
    loaded.load(venue.engine)
    for batch in venue.batches:
        folded.on_batch(EventBatch(batch))
    assert loaded.balances() == folded.balances()
    venue.send(EpochStarted(2, "other"))
    venue.trade(MAKER, TRADER + 99, 1, 10_000)  # closing does not escape the payment
    venue.next_slice(VariationSettled)
    assert not venue.next_slice(VariationSettled)
    cash = [venue.engine.portfolio(n).balances[0].cash for n in range(MAKER, TRADER + 100)]
    assert cash == [(10**8 + 100) * 10**18] + [99_999 * 10**18] * 100


def test_a_crash_is_liquidated_in_slices(venue):
    venue.open(FLAT, traders=20, wallet="2000")
    venue.index(10_000)
    for account in range(TRADER, TRADER + 20):
        venue.trade(account, MAKER, 1, 10_000)
    venue.index(5_000)
    slices = [[x.price for x in venue.next_slice(Trade)] for _ in range(4)]
    assert slices == [[8_000 * 10**9] * count for count in (8, 8, 4, 0)]


def pause(venue, account):
    venue.must(PutRecord(ANY_VERSION, CLEARING_DUE, DEFAULT_DUE, b"p%d" % account, *venue.by()))
    venue.engine.restore(venue.engine.snapshot())


@pytest.mark.parametrize("paused", [TRADER, MAKER])
def test_liquidation_and_deleveraging_wait_for_a_defaults_hand_over(venue, paused):
    venue.open(FLAT, wallet="2000")
    venue.index(10_000)
    venue.trade(TRADER, MAKER, 1, 10_000)
    pause(venue, paused)
    venue.index(5_000)
    assert not venue.next_slice(Trade) + venue.next_slice(Trade)
    venue.must(DeleteRecord(ANY_VERSION, CLEARING_DUE, DEFAULT_DUE, *venue.by()))
    assert [x.price for x in venue.next_slice(Trade)] == [8_000 * 10**9]


def test_only_clearing_changes_a_paused_pool(venue):
    venue.open(FLAT)
    venue.index(10_000)
    venue.trade(TRADER, MAKER, 1, 10_000)
    pause(venue, TRADER)
    legs = (TransferLeg(TRADER, 1, -1, 0, "USD"),)
    retired = replace(venue.engine.instrument(1).instrument, status=InstrumentStatus.RETIRED)
    for command in (
        venue.order(TRADER, Side.SELL, 1, 10_000),
        p.MoveMargin(TRADER, 1, 0, -1, *venue.by()),
        p.SetLeverage(TRADER, 1, 5, 0, *venue.by()),
        BustTrade(1, *venue.by(), "why"),
        Transfer(1, legs, *venue.by(), "why"),
        UpdateInstrument(retired, *venue.by(), mask_of(["status"])),
    ):
        assert [x.reason for x in venue.send(command)] == [RejectReason.AWAITS_CLEARING]
    venue.must(Transfer(1, legs, "clr-1", "op", "why"), venue.order(MAKER, Side.BUY, 1, 9_000))


def test_a_cross_deficit_falls_on_the_perpetual_that_caused_it(venue):
    venue.open(FLAT, FLAT, wallet="3000")
    for number in (1, 2):
        venue.index(10_000, number)
        venue.trade(TRADER, MAKER, 1, 10_000, number)
    venue.index(5_000, 2)
    assert [(x.instrument_id, x.price) for x in venue.next_slice(Trade)] == [(2, 7_000 * 10**9)]


def test_a_gap_cancels_the_orders_that_would_open_with_a_deficit(venue):
    venue.open(FLAT, wallet="2000")
    venue.index(10_000)
    venue.must(venue.order(TRADER, Side.BUY, 1, 9_900), venue.order(MAKER, Side.BUY, 1, 9_800))
    venue.index(5_000)
    assert venue.book() == ([(9_800 * 10**9, 1_000, 1)], [])


def test_a_price_that_a_fence_holds_back_cancels_no_order(venue):
    venue.open(FLAT, FLAT, wallet="3000")
    for number in (1, 2):
        venue.index(10_000, number)
    venue.trade(TRADER, MAKER, 1, 10_000, 2)
    venue.must(venue.order(TRADER, Side.BUY, 1, 10_300))
    venue.index(7_300, 2)  # leaves 300, which the bid would lose at once
    venue.must(PutRecord(ANY_VERSION, EX_DATES, "1", b"1", *venue.by()))
    marks = SuppliedMark(1, 0, 10_000 * 10**9), SuppliedMark(2, 0, 7_300 * 10**9)
    venue.must(SetMarks(24 * HOUR, marks, *venue.by()))
    assert venue.book() == ([(10_300 * 10**9, 1_000, 1)], [])
    venue.must(DeleteRecord(ANY_VERSION, EX_DATES, "1", *venue.by()))
    venue.index(10_000)
    assert venue.book() == ([], [])


def test_a_retail_stop_on_the_mark_executes_after_a_gap_without_trades(venue):
    venue.open(FLAT)
    venue.must(SetAccountLimits(AccountLimits(TRADER, flags=AccountFlag.RETAIL), *venue.by()))
    venue.index(10_000)
    venue.trade(TRADER, MAKER, 1, 10_000)
    venue.must(venue.order(MAKER, Side.BUY, 1, 7_990))
    flags = OrderFlag.REDUCE_ONLY | OrderFlag.TRIGGER_ON_MARK
    stop = replace(venue.order(TRADER, Side.SELL, 5, 0), ord_type=OrdType.STOP, flags=flags)
    venue.must(with_terms(stop, stop_price=9_500 * 10**9))
    venue.index(8_000)
    assert not venue.engine.positions(TRADER)


def test_the_limit_of_open_orders_survives_a_restore(venue):
    venue.open(FLAT)
    venue.index(100)
    venue.must(*(venue.order(TRADER, Side.BUY, 1, 99) for _ in range(p.OPEN_ORDERS_MAX)))
    venue.engine.restore(venue.engine.snapshot())
    (rejected,) = venue.send(venue.order(TRADER, Side.BUY, 1, 99))
    assert rejected.detail == "200 orders are open in the perpetual; cancel one"


@pytest.mark.parametrize("source", ["liquidation", "adl"])
def test_a_member_cannot_pose_as_the_venue(venue, source):
    venue.open_market()
    told = venue.told(order(1, "a", Side.BUY, 10, 1_000, source=source))
    assert told == ["rejected a INSTRUCTION_NOT_SUPPORTED"]
