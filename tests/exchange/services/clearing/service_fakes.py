"""Real books among fake shards, clients and clocks, for unit tests of clearing's I/O code.

The fakes record their calls. As in the service, a shard's records show a write only after `sync`,
and so do the books.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import selectors
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from functools import cache, partial, reduce, wraps
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from msgspec.structs import replace

from exchange.client import RefusedError
from exchange.client.errors import Fault
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Record, Records
from exchange.model.enums import AssetClass, DayCount, OptionType
from exchange.model.market.instrument import Account, BondTerms, Instrument, OptionTerms
from exchange.model.store.shards import id_base
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.rpc.access.principal import Principal
from exchange.rpc.call import Call
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import TradeRow
from exchange.services.clearing.books.tables import MIGRATIONS
from exchange.services.clearing.config import Config
from exchange.services.runtime import Position, Shard

TODAY = "2040-01-09"
NOW_NS = 2_209_734_000 * NS_PER_S  # 15:00 UTC on that Monday
MIDNIGHT_NS = NOW_NS + 9 * 3600 * NS_PER_S
PX = 10**9
ALICE, CLIENT, BOB, CAROL = 11, 12, 21, 31
"""Account ids. The first digit is the member's id; CLIENT is alice's second account."""
ABC, XYZ = 1, 2
OWN_ID_OFFSET = 100
"""A further shard's own id of an instrument is this much above that in the books."""
STAFF = Call(Principal(operator="root"), None)
CALLS_MAX = 20_000


def as_member(name):
    return Call(Principal(member=name), None)


def client_error(reason, kind=RefusedError, message="no"):
    return kind(Fault("FAILED_PRECONDITION", reason, message))


@contextmanager
def refusal(reason, message):
    """Expect a ClientFault with exactly this reason and message."""
    with pytest.raises(ClientFault) as caught:
        yield
    assert (caught.value.reason, caught.value.message) == (reason, message)


class _VirtualSelector(selectors.SelectSelector):
    """Moves the clock to the next timer instead of waiting for it."""

    now = 0.0

    def select(self, timeout=None):
        assert timeout is not None, "every task waits, and no timer is set"
        self.now += timeout
        return []


class _VirtualLoop(asyncio.SelectorEventLoop):
    def __init__(self):
        self.clock = _VirtualSelector()
        super().__init__(self.clock)

    def time(self):
        return self.clock.now


def now():
    """Seconds since the start of a test in virtual time."""
    return asyncio.get_running_loop().time()


def spend(seconds):
    """Let virtual time pass without yielding, as a computation does."""
    asyncio.get_running_loop().clock.now += seconds


def virtual_time(*modules):
    """Run an async test without threads, on a clock that starts at NOW_NS and never really waits.

    It also replaces `time` in the `modules`.
    """
    clock = SimpleNamespace(
        monotonic=now,
        time=lambda: NOW_NS / NS_PER_S + now(),
        time_ns=lambda: NOW_NS + round(now() * NS_PER_S),
    )

    def decorate(test):
        @wraps(test)
        def run(**arguments):
            with ExitStack() as stack:
                for module in modules:
                    stack.enter_context(mock.patch.object(module, "time", clock))
                runner = stack.enter_context(asyncio.Runner(loop_factory=_VirtualLoop))
                runner.run(test(**arguments))

        return run

    return decorate


async def settle():
    """In virtual time, let every task run until it waits."""
    await asyncio.sleep(1e-6)


@asynccontextmanager
async def running(work):
    """Run an endless job during the block. If it fails, so does the test."""
    task = asyncio.create_task(work)
    try:
        await settle()
        yield task
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


class Calls:
    """The calls of all fakes in order, comparable to `unittest.mock.call.shard.method(...)`.

    `answers` has, by name, a result, an exception to raise, or a function that gets the arguments.
    """

    def __init__(self):
        self.answers, self._made = {}, []

    def note(self, name, /, *args, **kwargs):
        assert len(self._made) < CALLS_MAX, f"{name} is called in a busy loop"
        made = reduce(getattr, name.split("."), mock.call)(*args, **kwargs)
        self._made.append((name, made, round(now(), 3)))
        answer = self.answers.get(name)
        if isinstance(answer, Exception):
            raise answer
        return answer(*args, **kwargs) if callable(answer) else answer

    async def make(self, name, /, *args, **kwargs):
        answer = self.note(name, *args, **kwargs)
        return await answer if inspect.isawaitable(answer) else answer

    def stub(self, name):
        """An async function that records its calls under a name."""
        return partial(self.make, name)

    def of(self, *names):
        """The calls whose name has one of these endings; all without any."""
        return [made for name, made, _ in self._made if name.endswith(names or "")]

    def times(self, ending):
        return [at for name, _, at in self._made if name.endswith(ending)]

    def take(self, *names):
        """As `of`, and forget all calls."""
        found, self._made = self.of(*names), []
        return found

    def take_names(self, *names):
        return [made[0] for made in self.take(*names)]


class FakeClient:
    def __init__(self, name, calls, shard):
        self._name, self._calls, self._shard = name, calls, shard

    def __getattr__(self, method):
        return self._calls.stub(f"{self._name}.{method}")

    async def put_record(self, namespace, key, value, **options):
        await self._calls.make(f"{self._name}.put_record", namespace, key, value, **options)
        self._shard.unsynced.append((namespace, key, value))

    async def delete_record(self, namespace, key, **options):
        await self._calls.make(f"{self._name}.delete_record", namespace, key, **options)
        self._shard.unsynced.append((namespace, key, None))


class FakeShard:
    if_up, outage = Shard.if_up, Shard.outage

    def __init__(self, calls, number, label, *, is_named):
        self.number, self.name, self.is_down = number, label if is_named else "", False
        self.listed, self.unsynced, self.awaited_seq = {}, [], 0
        self.directory = SimpleNamespace(
            records=Records(), edition="0.5", instrument_by_symbol=self.listed.get
        )
        self.client = FakeClient(label, calls, self)
        self.snapshot, self.hurry = calls.stub(f"{label}.snapshot"), calls.stub(f"{label}.hurry")
        self.hurry_to = partial(calls.note, f"{label}.hurry_to")
        self.events = partial(calls.note, f"{label}.events")
        self._sync = calls.stub(f"{label}.sync")

    def store(self, namespace, key, value, version=1):
        record = None if value is None else Record(value, version)
        self.directory.records.put(namespace, key, record)

    def stored(self, namespace):
        return {key: record.value for key, record in self.directory.records.items(namespace)}

    async def sync(self):
        await self._sync()
        while self.unsynced:
            self.store(*self.unsynced.pop(0))


class FakeContext:
    """Its routing client is recorded as `client`, and the shards as `home`, `east` and `west`."""

    def __init__(self, calls, count):
        self.is_sharded = count > 1
        self.shards = [
            FakeShard(calls, number, label, is_named=self.is_sharded)
            for number, label in enumerate(("home", "east", "west")[:count])
        ]
        self.home, self.config, self.path = self.shards[0], Config(), Path
        self.records, self.client = (
            self.home.directory.records,
            FakeClient("client", calls, self.home),
        )
        self.alarms, self.log = {}, logging.getLogger("clearing")
        self.notice, self.audit = calls.stub("ctx.notice"), partial(calls.note, "ctx.audit")
        self.tasks, self._sync = [], calls.stub("ctx.sync")

    def shard_of(self, symbol):
        return next((shard for shard in self.shards if symbol in shard.listed), self.home)

    def alarm(self, name, problem):
        self.alarms = {key: text for key, text in (self.alarms | {name: problem}).items() if text}

    def spawn(self, work):
        self.tasks.append(asyncio.create_task(work))

    async def sync(self):
        await self._sync()

    async def put_record(self, namespace, key, value):
        await self.client.put_record(namespace, key, value)
        self.home.store(*self.home.unsynced.pop())


class FakeKeeper:
    """`unread` has changes of the books that the next `sync` applies."""

    def __init__(self, calls, ctx, books):
        self.ctx, self.market, self.unread, self.outage = ctx, books.market, [], None
        self.positions = {shard.number: Position(50 + shard.number) for shard in ctx.shards}
        self.changed, self.fencing, self.acting = asyncio.Event(), asyncio.Lock(), asyncio.Lock()
        self.store = SimpleNamespace(read=self._read)
        self._calls, self._books = calls, books

    def __getattr__(self, method):
        return self._calls.stub(f"keeper.{method}")

    def standstill(self):
        return self.outage

    @contextmanager
    def round(self):
        self._calls.note("keeper.round")
        yield

    async def sync(self):
        await self._calls.make("keeper.sync")
        while self.unread:
            self.unread.pop(0)()

    async def look(self, work):
        return work(self._books)

    async def _read(self, work):
        self._books.history.flush()
        return work(self._books.history.db)


@cache
def _database():
    db = sa.create_engine("sqlite://").connect()
    for migration in MIGRATIONS:
        migration(Operations(MigrationContext.configure(db)))
    db.commit()
    return db


class FakeVenue:
    """Books with three members and the shares ABC and XYZ at 100. XYZ is on the last shard.

    A new one empties the database of the one before.
    """

    def __init__(self, shards=1):
        self.calls = Calls()
        self.answers, self.ctx = self.calls.answers, FakeContext(self.calls, shards)
        self.shards, self.home = self.ctx.shards, self.ctx.home
        _database().rollback()
        numbers = {shard.name: shard.number for shard in self.shards if shard.name}
        self.books = books = ClearingBooks(_database(), {}, numbers)
        books.head.date, books.now_ns, self.market = TODAY, NOW_NS, books.market
        self.market.members.update({1: "alice", 2: "bob", 3: "carol"})
        for key, name in {ALICE: "alice", CLIENT: "client", BOB: "bob", CAROL: "carol"}.items():
            self.market.put_account(Account(key, key // 10, name, independent=int(key == CLIENT)))
        self.add("ABC")
        self.add("XYZ", shard=shards - 1)
        self.keeper = FakeKeeper(self.calls, self.ctx, books)

    def configure(self, **rules):
        self.books.head.rules = replace(self.books.rules, **rules)

    def add(self, symbol, kind=AssetClass.EQUITY, *, shard=0, **terms):
        """List an instrument, and return its id in the books."""
        key = len(self.market.instruments) + 1
        usual = Instrument(
            key, symbol, kind, "USD", "XLOC", PX // 100, 1, 0, 1, 10**6, 0, 100 * PX, 0, 1, 0
        )
        listed = replace(usual, **terms)
        self.market.put_instrument(listed, self.books.head)
        own_id = key + OWN_ID_OFFSET * bool(shard)
        self.shards[shard].listed[symbol] = replace(listed, instrument_id=own_id)
        if shard:
            self.market.traded_on.put(key, shard)
        if listed.expiry_ts_ns:
            self.books.expiries.put(key, listed.expiry_ts_ns)
        return key

    def add_future(self, symbol, days=10, **terms):
        return self.add(symbol, AssetClass.FUTURE, expiry_ts_ns=NOW_NS + days * DAY_NS, **terms)

    def add_call(self, symbol, strike, underlying=ABC, days=10, **terms):
        return self.add(
            symbol,
            AssetClass.OPTION,
            option=OptionTerms(underlying, strike * PX, OptionType.CALL),
            expiry_ts_ns=NOW_NS + days * DAY_NS,
            **{"contract_multiplier": 100, "reference_price": 3 * PX, **terms},
        )

    def add_bond(self, symbol, days=192, coupon_ppm=60_000, **terms):
        """By default it matures on 19 July 2040, so its next coupon is due on 19 January."""
        bond = BondTerms(1000, coupon_ppm, 2, DayCount.THIRTY_360, NOW_NS - 700 * DAY_NS)
        expiry_ns = NOW_NS + days * DAY_NS
        return self.add(symbol, AssetClass.BOND, bond=bond, expiry_ts_ns=expiry_ns, **terms)

    def add_trade(self, instrument=ABC, *, qty=1, price=100, shard=0, **values):
        """Store a trade in which alice buys from bob, and return its id. It moves no balance."""
        head = self.books.head
        head.last_trade += 1
        number, value = head.last_trade, qty * price * ONE
        row = dict.fromkeys(TradeRow._fields, 0) | {
            "id": id_base(shard) + number,
            "number": number,
            "ts_ns": NOW_NS + number * NS_PER_S,
            "date": TODAY,
            "settlement_date": "2040-01-11",
            "status": "confirmed",
            "instrument": instrument,
            "buyer": ALICE,
            "seller": BOB,
            "price": price * PX,
            "qty": qty,
            "value": value,
            "worth": value,
            "currency": "",
        }
        self.books.history.add_trade(TradeRow(**row | values))
        return row["id"]
