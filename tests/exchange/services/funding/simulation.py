"""The whole funding service on the fakes of `fakes.py`, for tests of single rules.

A test takes milliseconds. The clock moves only between calls, and a background loop runs only when
the test gives it a `turn`. Tests of the service's contract with real nodes use `rig.py`.
"""

from __future__ import annotations

import asyncio
import hashlib
import itertools
import logging
import sys
from contextlib import AsyncExitStack
from functools import partial
from types import SimpleNamespace

import msgspec
import pytest
from msgspec.structs import replace

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.feeds.refdata.directory_parts import DirectoryPart
from exchange.model.market.instrument import Account, Member
from exchange.model.store import namespaces as ns
from exchange.model.units import NS_PER_S
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.venue.venue_settings import EDITION
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.rpc.access.principal import Principal
from exchange.rpc.call import Call
from exchange.rpc.catalogue import request_for
from exchange.rpc.translate.money import cash_text
from exchange.services.funding import (
    book_lost_payout,
    custodian_callbacks,
    custodian_clients,
    customer_notices,  # noqa: F401 - the service imports it late, and MODULES needs it
    customer_requests,
    service,
    servicer,
)
from exchange.services.funding.asset_terms import checked_terms
from exchange.services.funding.config import Config, NetworkConfig
from exchange.services.funding.payment import Payment
from exchange.services.runtime.lookups import timestamp
from tests.exchange.services.funding.fakes import (
    FakeServices,
    FakeShard,
    FakeStore,
    FakeWallet,
    units,
)
from tests.exchange.services.funding.rig import ANN, OPEN_LIST, PLAY_NETWORK, incoming, signed

START_S = 1_800_000_000  # 2027-01-15 08:00:00 UTC
ROOT, RITA = Principal(operator="root"), Principal(operator="rita")
ANNS_KEY = Principal(user="ann", credential="key", **ANN)
ANNS_SESSION = ANNS_KEY._replace(credential="session")
BROKER = Principal(member="alice", credential="key")
BOB = {"member": "alice", "account": "bob", "account_id": 3}
HOUSE = {"member": "venue", "account": "venue", "account_id": 4}
MEMBERS = [Member(1, "alice"), Member(2, "venue")]
ACCOUNTS = [
    Account(1, 1, "alice"),
    Account(2, 1, "ann", independent=1),
    Account(3, 1, "bob", independent=1),
    Account(4, 2, "venue"),
]
USUAL_TERMS = {"BTC": {"custodian": "vault"}, "USD": {"deposit_address": "Example Bank 1234"}}
MODULES = [
    module for name, module in sys.modules.items() if name.startswith(f"{servicer.__package__}.")
]


def refuses(text):
    return pytest.raises(ClientFault, match=text)


def withdrawal_id(name):
    return "W" + hashlib.sha256(str(name).encode()).hexdigest()[:24]


class StillClock:
    """Takes the place of the module `time`."""

    def __init__(self):
        self.ns = START_S * NS_PER_S

    def time_ns(self):
        return self.ns

    def time(self):
        return self.ns / NS_PER_S

    def monotonic(self):
        return (self.ns - (START_S - 1000) * NS_PER_S) / NS_PER_S

    def advance(self, seconds):
        self.ns += round(seconds * NS_PER_S)


class FakeContext:
    """One run of the service. Its background loops are kept in `loops`, by name."""

    name, cluster_id, log = "funding", "cluster", logging.getLogger("lockstep.funding")
    settings = SimpleNamespace(personal_data_key_file="", former_personal_data_key_file="")
    path = None

    def __init__(self, sim):
        self._sim, self.config, self.client, self.shards = sim, sim.config, sim.services, sim.shards
        self.home, self.directory, self.events = sim.home, sim.home.directory, sim.home.events
        self.records, self.node_clients = self.directory.records, sim.nodes
        self.auth, self.cleanup = SimpleNamespace(is_open=False), AsyncExitStack()
        self.alarms, self.notices, self.audited = {}, [], []
        self.loops, self.tasks = {}, []

    @property
    def is_sharded(self):
        return len(self.shards) > 1

    def spawn(self, work):
        if work.__name__.startswith(("keep_", "send_")) or work.__qualname__ == "SuspendWatch.run":
            self.loops[work.__qualname__] = work
            return None
        self.tasks.append(asyncio.create_task(work))
        return self.tasks[-1]

    def alarm(self, name, text):
        self.alarms.pop(name, None)
        self.alarms |= {name: text} if text else {}

    def audit(self, _kind, _principal, action, detail):
        self.audited.append((action, detail))

    async def notice(self, text):
        self.notices.append(text)

    async def sync(self):
        for shard in self.shards:
            shard.catch_up()

    async def put_record(self, *record, **options):
        version = await self.home.put_record(*record, **options)
        await self.sync()
        return version

    async def open_store(self, *_, **__):
        return self._sim.store

    async def serve_grpc(self, _descriptor, served):
        self.servicer = served

    async def lease(self, *_):
        pass

    rewind_store = lease

    def ready(self, *_):
        pass

    stored = ready


class Simulation:
    """Ann has 1,000 USD at the manual custodian, and 1,000 BTC at the custodian `vault`."""

    def __init__(self, monkeypatch):
        self.clock, self.store, self.services = StillClock(), FakeStore(), FakeServices()
        self.wallet, self.ctx, self.started_ns = FakeWallet(), None, self.clock.ns
        self.shards, self.nodes = [], [SimpleNamespace(status=self._node_status)]
        self.home = self.add_shard("home")
        self.config = Config(networks=(NetworkConfig(**PLAY_NETWORK),))
        self._numbers, self._paused, self._running = itertools.count(1), {}, {}
        gated = SimpleNamespace(**vars(asyncio) | {"sleep": self._sleep})
        for module in MODULES:
            for name, fake in (("time", self.clock), ("asyncio", gated)):
                if hasattr(module, name):
                    monkeypatch.setattr(module, name, fake)
        for module in (book_lost_payout, custodian_callbacks, customer_requests):
            monkeypatch.setattr(module, "Payment", self._new_payment)
        monkeypatch.setattr(custodian_clients, "open_custodians", lambda _: {"vault": self.wallet})

    def _new_payment(self, **fields):
        return Payment(**{"created_ns": self.clock.ns, "updated_ns": self.clock.ns} | fields)

    async def _node_status(self):
        times = {"resume_time": timestamp(0), "start_time": timestamp(self.started_ns)}
        return SimpleNamespace(nodes=[SimpleNamespace(kind="data", **times)])

    def add_shard(self, name):
        shard = FakeShard(name, len(self.shards), self.clock)
        shard.directory.restore([DirectoryPart(NEWEST_RULES, members=MEMBERS, accounts=ACCOUNTS)])
        self.shards.append(shard)
        return shard

    async def furnish(self):
        self.put(ns.POLICIES, EDITION, NEWEST_EDITION)
        self.put(ns.OWN_ACCOUNTS, "4", b"")
        self.put(ns.SESSIONS, "session", b"{}")
        self.put(ns.CLEARING_RULES, "rules", b"{}")
        self.put(ns.MARKS, "start", b"")
        for asset in USUAL_TERMS:
            self.terms(asset)
            self.home.cash["alice/ann", asset] = units(1000)
        await self.restart()

    async def restart(self, *, whole_venue=False, **settings):
        await self.stop()
        self.config = replace(self.config, **settings)
        self.started_ns += whole_venue
        self.ctx = FakeContext(self)
        self.ctx.loops["keep_booking"] = service.run(self.ctx)
        await self.turn("keep_booking")
        self.servicer, self.payouts = self.ctx.servicer, self.ctx.servicer._payouts  # noqa: SLF001
        self.books, self.alarms, self.records = (
            self.payouts.books,
            self.ctx.alarms,
            self.ctx.records,
        )

    async def stop(self):
        if self.ctx:
            tasks = [*self.ctx.tasks, *self._running.values()]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            for loop in self.ctx.loops.values():
                loop.close()
            self._running.clear()

    def configure(self, **settings):
        self.config = self.ctx.config = replace(self.config, **settings)

    async def turn(self, name):
        """Run the background loop with this in its name until it sleeps. Returns for how long."""
        (key,) = (key for key in self.ctx.loops if name in key)
        if key not in self._running:
            self._running[key] = asyncio.create_task(self.ctx.loops[key])
        task, asleep = self._running[key], asyncio.get_running_loop().create_future()
        _, wake = self._paused.get(task, (None, asyncio.Event()))
        self._paused[task] = asleep, asyncio.Event()
        wake.set()
        await asyncio.wait([task, asleep], return_when=asyncio.FIRST_COMPLETED)
        self.clock.advance(0.001)
        return task.result() if task.done() else asleep.result()

    async def _sleep(self, seconds):
        if paused := self._paused.get(asyncio.current_task()):
            asleep, wake = paused
            asleep.set_result(seconds)
            await wake.wait()
        else:
            self.clock.advance(seconds)
            await asyncio.sleep(0)

    def put(self, namespace, key, value, shard=None):
        """Write a record as JSON, unless it is bytes. None deletes it."""
        is_raw = value is None or isinstance(value, bytes)
        shard = shard or self.home
        version = shard.write(namespace, key, value if is_raw else msgspec.json.encode(value))
        shard.catch_up()
        return version

    def keys(self, namespace):
        return [key for key, _ in self.records.items(namespace)]

    def terms(self, asset, *other_networks, **changes):
        """Write an asset's terms without the service's checks. Each network lists what differs."""
        given = {"asset": asset} | OPEN_LIST | USUAL_TERMS.get(asset, {}) | changes
        first, *others = (
            checked_terms(pb.FundingAsset(**given | row), ["manual", "vault", "sandbox", "gone"])
            for row in ({}, *other_networks)
        )
        terms = replace(first, other_networks=tuple(row.first_network for row in others))
        self.put(ns.ASSETS, asset, terms)
        return terms

    async def call(self, rpc, by=ROOT, **fields):
        request = request_for(rpc, **fields)
        if "request_id" in request.DESCRIPTOR.fields_by_name and "request_id" not in fields:
            request.request_id = f"r{next(self._numbers)}"
        try:
            return await getattr(self.servicer, rpc)(request, Call(by, None))
        finally:
            self.clock.advance(0.001)

    def summary(self, rpc, **fields):
        return self.servicer.summarize(request_for(rpc, **fields))

    async def withdraw(self, amount, by=ANNS_SESSION, **more):
        fields = ANN | {"asset": "USD", "amount": str(amount), "address": "home"} | more
        return (await self.call("CreateWithdrawal", by, **fields)).payment

    async def review(self, key, decision, by=RITA, **more):
        return (await self.call("ReviewPayment", by, id=key, decision=decision, **more)).payment

    async def settle(self, key, outcome, **more):
        fields = {"id": key, "outcome": outcome, "note": "checked", "reference": "wire"} | more
        return (await self.call("SettlePayment", **fields)).payment

    def report(self, report, custodian="vault"):
        return self.call("ApplyCustodyReport", custodian=custodian, **signed(report))

    async def incoming(self, reference, amount, **more):
        return await self.get((await self.report(incoming(reference, amount, **more))).id)

    def draft(self, kind, state, amount=10, asset="USD", fee=0, **more):
        key = kind[0].upper() + withdrawal_id(next(self._numbers))[1:]
        fields = {"id": key, "kind": kind, "state": state, "asset": asset, "network": asset}
        fields |= {"custodian": "vault" if asset == "BTC" else "manual", "account_id": 2} | ANN
        fields |= {"amount": units(amount), "fee": units(fee), "address": "home"}
        return self._new_payment(**fields | more)

    async def add(self, *args, **fields):
        """Store and book a payment in any state. Returns its id."""
        payment = self.draft(*args, **fields)
        await self.books.exclusively(partial(self.books.change, payment))
        self.clock.advance(0.001)
        return payment.id

    def withdrawal(self, *args, **fields):
        return self.add("withdrawal", *args, **fields)

    def deposit(self, *args, **fields):
        return self.add("deposit", *args, **fields)

    async def get(self, key):
        (payment,) = await self.books.where(id=key)
        return payment

    async def state(self, key):
        return (await self.get(key)).state

    def cash(self, asset="USD", owner="alice/ann"):
        return cash_text(self.home.cash[owner, asset])

    async def stops(self, **fields):
        return (await self.call("ListPayoutStops", **fields)).stops

    async def release(self, target, **more):
        """Release the stops of a target as they are listed now."""
        fields = {"target": target, "version": len(self.home.log)} | more
        return (await self.call("ReleasePayouts", **fields)).released
