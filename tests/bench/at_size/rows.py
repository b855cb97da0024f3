"""The measurements. Each yields names with wall and CPU seconds; CPU is that of all processes."""

from __future__ import annotations

import random
import time
from statistics import median

import psutil

from exchange.api.v1.identity_service_pb2 import SignInRequest
from exchange.model.units import NS_PER_S
from exchange.services.identity.sign_in.factors import totp
from tests.bench.at_size.customers import PASSWORD, TOTP_SECRET
from tests.bench.at_size.filling import STEPS, trading
from tests.bench.at_size.population import BROKERS, MESSAGE, PRICE, READER, symbol_of


def timed(venue, work, times=1):
    """The median wall time and the mean CPU time, which includes what the venue uses when idle."""
    cpu_s, samples = venue.total_cpu_s(), []
    for _ in range(times):
        began = time.perf_counter()
        work()
        samples.append(time.perf_counter() - began)
    return median(samples), (venue.total_cpu_s() - cpu_s) / times


def idle(venue, _size):
    yield "an idle second", *timed(venue, lambda: time.sleep(1), 5)


def pages(venue, _size):
    broker = venue.client_of(BROKERS[0])
    reads = {"page of orders of the day": broker.list_orders}
    if venue.setup.services:
        reads |= {"page of past orders": broker.order_history, "page of fills": broker.fills}
    for name, read in reads.items():

        def page(read=read, name=name):
            if len(rows := read(account=READER, limit=STEPS)) != STEPS:
                raise RuntimeError(f"the {name} has {len(rows)} rows")

        yield name, *timed(venue, page, 9)


def order(venue, size):
    broker = venue.client_of(BROKERS[0])
    yield "single order", *timed(venue, lambda: _order(broker, size), 300)
    numbers = range(-min(size.instruments, 100), 0)
    with trading(venue, size) as trade:
        spent = timed(venue, lambda: (trade(numbers), venue.settle()))
    thousands = len(numbers) * MESSAGE / 1000
    yield "1,000 batched orders, until all have them", *(one / thousands for one in spent)


def sign_in(venue, size):
    if not venue.setup.services:
        return
    users = random.sample(range(size.users), 15)

    def once():
        code = totp(TOTP_SECRET).generate(time.time()).decode()
        venue.client.call(SignInRequest(user=f"user{users.pop()}", password=PASSWORD, code=code))

    yield "sign-in", *timed(venue, once, len(users))


def snapshot(venue, _size):
    yield "snapshot", *timed(venue, venue.client.create_snapshot)


def failover(venue, size):
    if venue.setup.single:
        return
    broker = venue.client_of(BROKERS[0])
    _order(broker, size)
    primary = psutil.Process(_primary(venue).pid)

    def kill():
        primary.kill()
        _order(broker, size)

    yield "failover, to the next order", *timed(venue, kill)
    yield "then until the killed node is back", *timed(venue, venue.settle)


def day_end(venue, size):
    broker = venue.client_of(BROKERS[0])
    _order(broker, size)
    day, end_ns = _primary(venue).trading_day, time.time_ns() + 2 * NS_PER_S
    venue.client.set_day_ends([end_ns])
    time.sleep(max(end_ns - time.time_ns(), 0) / NS_PER_S)
    yield "day end, to the next order", *timed(venue, lambda: _order(broker, size))
    yield "then until the services have it", *timed(venue, venue.settle)
    if _primary(venue).trading_day != day + 1:
        raise RuntimeError(f"day {day} has not ended")


def _order(broker, size):
    account = random.randrange(100, size.accounts, len(BROKERS))
    broker.submit_order(symbol_of(account), "buy", 1, str(PRICE - 1), account=f"c{account}")


def _primary(venue):
    status = venue.client.status()
    return next(node for node in status.nodes if node.name == status.header.node)


ROWS = {
    row.__name__.replace("_", "-"): row
    for row in (idle, pages, order, sign_in, snapshot, failover, day_end)
}
