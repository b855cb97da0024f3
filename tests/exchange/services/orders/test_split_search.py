"""A seeded search: the split order store gives the same answers as one that spans all shards."""

from __future__ import annotations

import random
import time
from collections import Counter
from contextlib import suppress

import pytest

from exchange.api.v1 import order_history_service_pb2 as pb
from exchange.client import RefusedError, SeqNotAvailableError
from exchange.client.errors import InvalidRequestError, NotFoundError
from exchange.model.units import DAY_NS
from exchange.services.runtime.lookups import timestamp
from tests.effort import often
from tests.exchange.services.orders.split_rig import HOME, SPANNING, split_venue

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

SHARDS = "s1", "s2", "s3"
MEMBERS = "alice", "bob"
PX = 10**9
REFUSALS = RefusedError, NotFoundError, InvalidRequestError, SeqNotAvailableError


class Search:
    def __init__(self, venue, seed):
        self.venue, self.rig, self.chance = venue, venue.rig, random.Random(seed)
        self.clients = {name: self.rig.client(name) for name in MEMBERS}
        self.prices = {"ABC": 100, "XYZ": 25}
        self.homes = {"ABC": "s1", "XYZ": "s2"}
        self.names, self.order_ids, self.trade_ids, self.times = [], [1], [1], [1]
        self.seen = Counter()

    async def trade(self, count):
        for _ in range(count):
            step = self.chance.choices(
                (self.enter, self.replace, self.cancel, self.revise), (10, 3, 3, 1)
            )[0]
            with suppress(*REFUSALS):
                outcome = await step()
                for report in getattr(outcome, "reports", ()):
                    self.order_ids.append(report.order_id or 1)
                    self.trade_ids += [report.trade_id] * bool(report.trade_id)
        self.times.append(time.time_ns())

    def new_name(self, member, symbol):
        name = f"n{self.chance.randrange(150)}"  # so some are used again
        self.names.append((member, symbol, name))
        return name

    async def enter(self):
        chance = self.chance
        member, symbol = chance.choice(MEMBERS), chance.choice(sorted(self.prices))
        side = "buy" if member == "alice" else "sell"
        away = chance.choice((-2, 0, 0, 1, 3, 5, 0.5)) / 100
        price = f"{self.prices[symbol] + (-away if side == 'buy' else away):.3f}"
        options = {"cl_ord_id": self.new_name(member, symbol), "tif": "GTC"}
        if member == "alice" and chance.random() < 0.3:
            options["account"] = "second"
        client = self.clients[member]
        return await client.submit_order(symbol, side, chance.randint(1, 9), price, **options)

    async def replace(self):
        member, symbol, name = self.chance.choice(self.names[-25:] or [("bob", "ABC", "none")])
        new = {"cl_ord_id": self.new_name(member, symbol), "qty": self.chance.randint(5, 12)}
        return await self.clients[member].replace_order(name, symbol=symbol, **new)

    async def cancel(self):
        member, symbol, name = self.chance.choice(self.names[-25:] or [("bob", "ABC", "none")])
        new_name = self.new_name(member, symbol)
        return await self.clients[member].cancel_order(name, symbol=symbol, cl_ord_id=new_name)

    async def revise(self):
        trade_id = self.chance.choice(self.trade_ids[-10:])
        if self.chance.random() < 0.5:
            await self.rig.admin.bust_trade(trade_id, "error")
        else:
            await self.rig.admin.correct_trade(trade_id, "error", qty=1)

    async def move(self):
        symbol = self.chance.choice(sorted(self.prices))
        target = self.chance.choice([one for one in SHARDS if one != self.homes[symbol]])
        with suppress(*REFUSALS):
            await self.rig.admin.move_symbol(symbol, target)
            self.homes[symbol] = target
            self.seen["moves"] += 1

    async def restart(self):
        await self.venue.restart(self.chance.choice(sorted(self.venue.hosts.keys() - {SPANNING})))

    async def add_copy(self):
        for shard in sorted({*SHARDS[1:]} - self.venue.hosts.keys())[:1]:
            if self.chance.random() < 0.6:
                await self.catch_up()
                await self.venue.prune(shard)
                await self.trade(4)
            await self.venue.start(shard)
            await self.trade(6)
            await self.venue.handed_over(shard)
            self.seen["hand-overs"] += 1

    async def fork(self):
        """Both stores have read the tail, which may include a hand-over."""
        shard = self.chance.choice(sorted(self.homes.values()))
        point = self.rig.points()[shard]
        await self.trade(8)
        if shard != "s1" and shard not in self.venue.hosts:
            await self.venue.start(shard)
            await self.venue.handed_over(shard)
            await self.trade(8)
        await self.catch_up()
        await self.venue.take_back(shard, point)
        self.seen["forks"] += 1

    async def catch_up(self):
        await self.venue.compare(pb.ListLostActivityRequest(page_size=7))

    def random_request(self):
        chance = self.chance

        def some(**choices):
            return {k: chance.choice(v) for k, v in choices.items() if chance.random() < 0.3}

        def near(ids):
            return [0, *(chance.choice(ids) + step for step in (0, 0, 1))]

        member, times = chance.choice(MEMBERS), list(map(timestamp, self.times))
        own = {"member": member, **some(account=["second"] if member == "alice" else ["bob"])}
        symbol = some(symbol=sorted(self.prices))
        page = some(start_time=times, end_time=times)
        page |= {"oldest_first": chance.random() < 0.5, "page_size": chance.choice((3, 11, 100))}
        trades = some(from_trade_id=near(self.trade_ids), net=[True])
        orders = some(
            from_order_id=near(self.order_ids), executed_only=[True], accepted_only=[True]
        )
        named_member, _, name = chance.choice(self.names)
        return chance.choice(
            (
                pb.ListOrderHistoryRequest(**own, **symbol, **page, **orders),
                pb.ListFillsRequest(**own, **symbol, **page, **trades),
                pb.ListFillsRequest(**own, **page, order_id=chance.choice(self.order_ids)),
                pb.ListTradeHistoryRequest(
                    symbol=chance.choice(sorted(self.prices)), **page, **trades
                ),
                pb.GetOrderRecordRequest(order_id=chance.choice(self.order_ids), **symbol),
                pb.GetOrderRecordRequest(member=named_member, cl_ord_id=name, **symbol),
            )
        )

    async def compare(self, count):
        await self.catch_up()
        for member in MEMBERS:
            await self.venue.compare(pb.ListOrderHistoryRequest(member=member, page_size=1000))
            await self.venue.compare(pb.ListFillsRequest(member=member, page_size=1000))
        for _ in range(count):
            pages = await self.venue.compare(self.random_request())
            self.seen["answers"] += not isinstance(pages[0], str) and pages[0].ByteSize() > 0

    async def purge(self):
        """The lists must stay equal. The stores' horizons for single shards need not."""
        now_ns = self.chance.choice(self.times[len(self.times) // 2 :]) + DAY_NS
        await self.catch_up()
        for servicer in self.venue.shard_servicers.values():
            await servicer.purge(now_ns)
        for retention in self.venue.retentions.values():
            await retention.purge(now_ns)
        await self.compare(0)


@pytest.mark.parametrize("seed", range(1, 1 + often(1, thorough=5)))
async def test_the_split_store_answers_as_one_that_spans_all_shards(tmp_path, seed):
    config = {"orders": {"unfilled_days": 1, "executed_days": seed % 2}}
    async with split_venue(tmp_path, count=len(SHARDS), config=config) as venue:
        search = Search(venue, seed)
        await venue.rig.admin.create_account("alice", "second")
        steps = [search.add_copy, search.restart, search.fork] * 2 + [search.move] * 5
        search.chance.shuffle(steps)
        for step in steps:
            await search.trade(14)
            await step()
            await search.trade(6)
            await search.compare(often(8, thorough=25))
        await search.purge()

        assert all(venue.coverage(name, HOME).is_handed_over for name in SHARDS[1:])
        assert search.seen["moves"] >= 3
        assert search.seen["answers"] >= 30
