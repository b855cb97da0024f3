"""The measurements. Each yields (figure, contender, value, reference) and prints its details."""

from __future__ import annotations

import math
import time
from functools import partial

from tests.bench.figures import percentile
from tests.bench.whole.itch_delays import itch_delays_ms
from tests.bench.whole.programs import (
    HAS_QUICKFIX,
    Load,
    running_executor,
    running_floor,
    running_grpc_floor,
)
from tests.bench.whole.sharded import SHARDED, venue_wide_cpu_us
from tests.bench.whole.tail_rows import FLOOR, THIS, burst, speed, stalls
from tests.bench.whole.venue import Setup, running

RELEASE = "0.5.0"
PROTOCOLS = ("ouch", "grpc", "rest", "fix")
FIRST_RATES = {"ouch": 8000, "grpc": 2000, "rest": 1500, "fix": 1000}
PROBE_S, SUSTAINED_S, WARM_UP_S = 4, 30, 0.3
PRECISION = 1.15
STEP = 1.4
LONG_PRECISION = 1.2
P99_MS_MAX, LOW_P99_MS_MAX = 500, 10
SYNCED_FIX = Setup(service_settings=("fix.fsync = true",))
WAITING_SESSIONS = 24
RATE_MIN = 50
CURVE_RATES = (250, 500, 1000, 2000, 4000, 8000, 16_000, 32_000)


def _venues(options, setup):
    """Each build in turn, alone on the machine."""
    for name, tree in options.builds.items():
        with running(tree, setup, options.directory) as venue:
            yield name, venue


def _setups(options, *usual):
    return [options.setup] if options.setup else usual


def _listed(values, scale=1.0):
    return ", ".join(f"{name} {value * scale:,.1f}" for name, value in values.items())


def _spent(venue, before):
    return {name: value - before[name] for name, value in venue.cpu_s().items()}


def _measure(name, venue, *loads):
    """Warm up, run the loads and print the results with the CPU time of each process."""
    venue.run(*(one._replace(seconds=WARM_UP_S, orders=0) for one in loads))
    venue.catch_up()
    before = venue.cpu_s()
    *results, watch = venue.run(*loads)
    spent = _spent(venue, before)
    for load, result in zip(loads, results, strict=True):
        print(f"  {name}, {load.protocol}: {result}")
    _print_cpu(spent, sum(result.orders for result in results))
    if lags := watch.lags_s():
        print(f"    lag, s: {_listed(lags)}")
    return *results, watch


def _print_cpu(spent, orders):
    scale = 1e6 / orders
    print(f"    CPU per order, us: {sum(spent.values()) * scale:,.1f} = {_listed(spent, scale)}")


def _floor(options, setup, load):
    with running_floor(1 if setup.single else 2, options.directory) as run:
        result = run(load)
    print(f"  {FLOOR}: {result}")
    return result


def _attempt(name, venue, load):
    try:
        return _measure(f"{name} at {load.rate:,.0f}/s", venue, load)
    except ConnectionError as error:
        print(f"  {name} at {load.rate:,.0f}/s: {error}")
        return None, None


def _is_served(load, result, p99_ms_max=P99_MS_MAX):
    return not result.refused and result.p99_ms < p99_ms_max and result.rate > 0.95 * load.rate


def _holds(name, venue, load, p99_ms_max):
    result, watch = _attempt(name, venue, load)
    return bool(result) and _is_served(load, result, p99_ms_max) and not watch.behind()


def _search(holds, rate):
    """The highest rate that holds for a short probe: double, then bisect."""
    low, high = 0, math.inf
    while high > PRECISION * low and rate >= RATE_MIN:
        low, high = (rate, high) if holds(rate) else (low, rate)
        rate = 2 * low if high == math.inf else math.sqrt(low * high) or high / 2
    return low


def _settle(holds, rate):
    """The highest rate that holds in full runs. A probe errs both ways: it is mostly start-up."""
    low, high = 0, math.inf
    while high > LONG_PRECISION * low and rate >= RATE_MIN:
        low, high = (rate, high) if holds(rate) else (low, rate)
        rate = STEP * low if high == math.inf else math.sqrt(low * high) or high / STEP
    return low


def _highest_rate(options, name, setup, load, p99_ms_max):
    def holds(venue, seconds, rate):
        return _holds(name, venue, load._replace(seconds=seconds, rate=rate), p99_ms_max)

    def holds_on_new_venue(rate):
        with running(options.builds[name], setup, options.directory) as venue:
            return holds(venue, load.seconds, rate)

    if options.rate:
        return options.rate * holds_on_new_venue(options.rate)
    with running(options.builds[name], setup, options.directory) as venue:
        rate = _search(partial(holds, venue, PROBE_S), FIRST_RATES[load.protocol])
    # The sessions' start alone can lift a probe's p99 over a low limit, at any rate.
    return _settle(holds_on_new_venue, rate or FIRST_RATES[load.protocol] / 4)


def _highest_rates(options, p99_ms_max):
    (setup,) = _setups(options, Setup())
    for protocol in options.protocols or ["ouch"]:
        load = Load(protocol, options.seconds or SUSTAINED_S)
        figure = f"{protocol} orders/s for {load.seconds:g} s, p99 under {p99_ms_max} ms ({setup})"
        for name in options.builds:
            yield figure, name, _highest_rate(options, name, setup, load, p99_ms_max), RELEASE


def sustained(options):
    """Orders a second for 30 s, with none refused, p99 under 0.5 s and every lag bounded."""
    return _highest_rates(options, P99_MS_MAX)


def low_latency(options):
    """The same with a p99 under 10 ms."""
    return _highest_rates(options, LOW_P99_MS_MAX)


def itch(options):
    """From an order's log time to its ITCH message, beside the round trip of its OUCH answer."""
    (setup,) = _setups(options, Setup())
    load = Load("ouch", options.seconds or 6, options.rate or 1000)
    for name, venue in _venues(options, setup):
        venue.run_unwatched(load._replace(seconds=min(load.seconds, 2)))
        with itch_delays_ms(venue.endpoints()["itch"]) as delays:
            result = venue.run_unwatched(load)
        print(f"  {name}, ouch: {result}")
        for label, share, answer_ms in (("p50", 0.5, result.p50_ms), ("p99", 0.99, result.p99_ms)):
            figure = f"{label} ms at {load.rate:,.0f}/s, {name}"
            yield figure, "OUCH", answer_ms, "OUCH"
            yield figure, "ITCH", percentile(sorted(delays), share), "OUCH"


def fix_ouch(options):
    """FIX beside OUCH: latency at 500 orders a second, and the rate of 24 sessions that wait."""
    (setup,) = _setups(options, SYNCED_FIX)
    for name, venue in _venues(options, setup):
        for protocol in ("OUCH", "FIX"):
            load = Load(protocol.lower(), options.seconds or 4, sessions=WAITING_SESSIONS)
            paced, _ = _measure(name, venue, load._replace(rate=options.rate or 500))
            yield f"p50 ms at {options.rate or 500:,.0f}/s, {name}", protocol, paced.p50_ms, "OUCH"
            closed, _ = _measure(name, venue, load)
            yield f"orders/s of sessions that wait, {name}", protocol, closed.rate, "OUCH"
            venue.catch_up()


def shards(options):
    """CPU time per order of the busiest venue-wide service, on four shards with the maker's mix."""
    load = Load("ouch", options.seconds or 10, options.rate or 1000, sessions=8, mix="maker")
    for name, venue in _venues(options, SHARDED):
        for loaded, spent_us in venue_wide_cpu_us(venue, load):
            print(f"  {name}, {loaded}, us: {_listed(spent_us)}")
            figure = f"CPU us per order of the busiest venue-wide service, {loaded}"
            yield figure, name, max(spent_us.values()), RELEASE


def cpu(options):
    """CPU time of all processes per batched order, until the services have caught up."""
    load = Load("grpc", 600, sessions=4, batch=1000, orders=options.orders)
    for name, tree in options.builds.items():
        for services in (False, True):
            setup = (options.setup or Setup(single=True))._replace(services=services)
            with running(tree, setup, options.directory) as venue:
                venue.run(load._replace(orders=4000))
                venue.catch_up()
                before = venue.cpu_s()
                result, _ = venue.run(load)
                venue.catch_up()
                time.sleep(1.5)  # the event index and the stores are written later
                spent = _spent(venue, before)
            print(f"  {name}, {setup}: {result}")
            _print_cpu(spent, result.orders)
            value, without = sum(spent.values()) * 1e6 / result.orders, "no services"
            yield f"CPU us per order, {name}", "services" if services else without, value, without


def _rates(options, setup, protocol, reference, contender):
    load = Load(protocol.lower(), options.seconds or 5)
    figure = f"{protocol} orders/s, 32 in flight ({setup})"
    with contender as run:
        result = run(load)
    print(f"  {reference}: {result}")
    yield figure, reference, result.rate, reference
    for name, venue in _venues(options, setup):
        yield figure, name, _measure(name, venue, load)[0].rate, reference


def _rates_over_floor(options, protocol):
    (setup,) = _setups(options, Setup())
    floor = running_floor(1 if setup.single else 2, options.directory)
    return _rates(options, setup, protocol, FLOOR, floor)


def fix_rate(options):
    """32 FIX sessions with one order in flight each."""
    return _rates_over_floor(options, "FIX")


def fix_quickfix(options):
    """The same without consumers, and on a QuickFIX executor with a file store."""
    if not HAS_QUICKFIX:
        print("  left out: it needs libquickfix-dev")
        return ()
    setup = (options.setup or Setup())._replace(services=False, gateway="fix")
    return _rates(options, setup, "FIX", "QuickFIX", running_executor(32, options.directory))


def rest_rate(options):
    """32 HTTP connections with one order in flight each."""
    return _rates_over_floor(options, "REST")


def grpc_rate(options):
    """32 order sessions with one order in flight each, also on a server that only answers."""
    return _rates(options, options.setup or Setup(), "gRPC", "grpcio", running_grpc_floor())


def light_load(options):
    """The cores that all processes use at 400 orders a second."""
    (setup,) = _setups(options, Setup())
    for name, venue in _venues(options, setup):
        for protocol in options.protocols or ["ouch"]:
            load = Load(protocol, options.seconds or 10, options.rate or 400)
            venue.run_unwatched(load._replace(seconds=min(load.seconds, 2)))
            before, began = venue.cpu_s(), time.monotonic()
            result = venue.run_unwatched(load)
            spent, seconds = _spent(venue, before), time.monotonic() - began
            print(f"  {name}, {protocol}: {result}")
            _print_cpu(spent, result.orders)
            figure = f"cores at {load.rate:,.0f} {protocol} orders/s ({setup})"
            yield figure, name, sum(spent.values()) / seconds, RELEASE


def fix_beside(options):
    """50 FIX orders a second while the same members send 6,000 by OUCH."""
    seconds = options.seconds or 10
    loads = Load("ouch", seconds, options.rate or 6000), Load("fix", seconds, 50, sessions=4)
    for setup in _setups(options, Setup()):
        for name, venue in _venues(options, setup):
            ouch, fix, _ = _measure(name, venue, *loads)
            yield f"p99 ms side by side, {name} ({setup})", "OUCH", ouch.p99_ms, "OUCH"
            yield f"p99 ms side by side, {name} ({setup})", "FIX", fix.p99_ms, "OUCH"


def ouch_tail(options):
    """The p99 of OUCH at 1,200 orders a second."""
    load = Load("ouch", options.seconds or 8, options.rate or 1200)
    for setup in _setups(options, Setup(single=True, services=False), Setup()):
        figure = f"OUCH p99 ms at {load.rate:,.0f}/s ({setup})"
        yield figure, FLOOR, _floor(options, setup, load).p99_ms, FLOOR
        for name, venue in _venues(options, setup):
            yield figure, name, _measure(name, venue, load)[0].p99_ms, FLOOR


def protocols(options):
    """Each protocol: latency in an open loop at 500 orders a second, and rate with 32 in flight."""
    for setup in _setups(options, Setup()):
        for name, venue in _venues(options, setup):
            for protocol in options.protocols or (PROTOCOLS if setup.services else PROTOCOLS[:2]):
                load = Load(protocol, options.seconds or 3, options.rate or 500)
                paced, _ = _measure(name, venue, load)
                yield f"{protocol} p50 ms at {load.rate:,.0f}/s", name, paced.p50_ms, RELEASE
                yield f"{protocol} p99 ms at {load.rate:,.0f}/s", name, paced.p99_ms, RELEASE
                closed, _ = _measure(name, venue, load._replace(rate=0))
                yield f"{protocol} orders/s, 32 in flight", name, closed.rate, RELEASE


def curve(options):
    """Latency against load: the rate doubles until the venue no longer serves it."""
    (setup,) = _setups(options, Setup())
    for protocol in options.protocols or PROTOCOLS:
        with running(None, setup, options.directory) as venue:
            for rate in (x for x in CURVE_RATES if x <= (options.rate or math.inf)):
                load = Load(protocol, options.seconds or PROBE_S, rate)
                result, _ = _attempt(THIS, venue, load)
                if not result:
                    break
                yield f"curve {protocol} p50", rate, result.p50_ms, None
                yield f"curve {protocol} p99", rate, result.p99_ms, None
                if not _is_served(load, result):
                    break


def fix_fsync(options):
    """FIX with `fix.fsync`, which edition 0.4 turns on, and without it."""
    for name, setup in (("without", Setup()), ("with fsync", SYNCED_FIX)):
        with running(None, setup, options.directory) as venue:
            load = Load("fix", options.seconds or 5, options.rate or 500)
            paced, _ = _measure(name, venue, load)
            yield f"FIX p50 ms at {load.rate:,.0f}/s", name, paced.p50_ms, "without"
            yield f"FIX p99 ms at {load.rate:,.0f}/s", name, paced.p99_ms, "without"
            closed, _ = _measure(name, venue, load._replace(rate=0))
            yield "FIX orders/s, 32 in flight, by fsync", name, closed.rate, "without"


def idle(options):
    """Start-up time, and the memory and CPU time of an idle exchange."""
    seconds = options.seconds or 4
    for setup in _setups(options, Setup()):
        for name, venue in _venues(options, setup):
            time.sleep(1)
            before = venue.cpu_s()
            time.sleep(seconds)
            spent, memory = _spent(venue, before), venue.memory_mb()
            print(f"  {name}, MB: {_listed(memory)}")
            print(f"    % of a core: {_listed(spent, 100 / seconds)}")
            yield f"idle memory, MB ({setup})", name, sum(memory.values()), RELEASE
            yield f"idle % of a core ({setup})", name, sum(spent.values()) * 100 / seconds, RELEASE
            yield f"start-up, s ({setup})", name, venue.start_s, RELEASE


ROWS = {
    row.__name__.replace("_", "-"): row
    for row in (
        *(speed, stalls, burst),
        *(sustained, low_latency, itch, fix_ouch, shards),
        *(cpu, light_load, fix_rate, fix_quickfix, rest_rate, grpc_rate),
        *(fix_beside, fix_fsync, ouch_tail, protocols, curve, idle),
    )
}
