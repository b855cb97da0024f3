"""The rows about the tail of OUCH's latency: beside the floor, over a long run, after a burst."""

from __future__ import annotations

from tests.bench.whole.programs import Load, running_floor
from tests.bench.whole.venue import Setup, running

THIS, FLOOR = "this build", "floor"
SESSIONS = 6
WARM_UP_S = 4
"""In this time the write-ahead logs grow to the size of the load."""

SETTINGS = ("limits.member_rate = 1000000", "ouch.cancel_on_disconnect = false")
"""Otherwise each load would begin while the engine cancels all orders of the one before."""

NODES = Setup(services=False, funded=True, settings=SETTINGS)
VENUE = NODES._replace(services=True)
LOADS = (
    (NODES, Load("ouch", 10, 20_000, SESSIONS)),
    (NODES, Load("ouch", 25, 100_000, SESSIONS)),
    (VENUE, Load("ouch", 10, 20_000, SESSIONS)),
)
OUTSIDE_CAUSES = ("core", "disk", "follower")
"""A follower's loop does little but wait for its own core and disk."""

RECOVERY_S = 2


def _chosen(options, setup, load):
    rate = options.rate or (load.rate / 2 if options.half else load.rate)
    load = load._replace(seconds=options.seconds or load.seconds, rate=rate)
    return options.setup or setup, load


def _warmed_up(run, load):
    run(load._replace(seconds=min(WARM_UP_S, load.seconds)))
    return run(load)


def _shown_stalls(venue):
    """Print and return the primary's stalls since its start. Release 0.5.0 has none to give."""
    stalls = [row for row in venue.latency().stalls if row.count]
    for row in stalls:
        mean_ms, max_ms = row.mean_us / 1000, row.max_us / 1000
        print(f"    {row.name}: {row.count:,} stalls, mean {mean_ms:.1f} ms, max {max_ms:.1f} ms")
    return stalls


def speed(options):
    """p50 and p99 beside the floor: the nodes at 20,000 and 100,000/s, the venue at 20,000/s."""
    for setup, load in dict.fromkeys(_chosen(options, *one) for one in LOADS):
        # The floor goes first, since a venue that has just stopped still keeps the disk busy.
        with running_floor(1 if setup.single else 2, options.directory) as run:
            results = {FLOOR: _warmed_up(run, load)}
        print(f"  {FLOOR}: {results[FLOOR]}")
        for name, tree in options.builds.items():
            with running(tree, setup, options.directory) as venue:
                results[name] = _warmed_up(venue.run_unwatched, load)
                print(f"  {name}: {results[name]}")
                _shown_stalls(venue)
        for name, result in results.items():
            yield f"p50 ms at {load.rate:,.0f}/s ({setup})", name, result.p50_ms, FLOOR
            yield f"p99 ms at {load.rate:,.0f}/s ({setup})", name, result.p99_ms, FLOOR


def stalls(options):
    """The primary's longest stall in 10 minutes at 20,000/s, with the snapshots that fall due."""
    setup, load = _chosen(options, NODES, Load("ouch", 600, 20_000, SESSIONS))
    with running(None, setup, options.directory) as venue:
        print(f"  {venue.run_unwatched(load)}")
        own_us = [row.max_us for row in _shown_stalls(venue) if row.name not in OUTSIDE_CAUSES]
    figure = f"longest stall at {load.rate:,.0f}/s but for a core or a disk, ms"
    yield figure, THIS, max(own_us, default=0) / 1000, None


def burst(options):
    """The rate taken of 400,000/s offered for 3 s, and the p99 at 20,000/s before and after."""
    setup, flood = _chosen(options, NODES, Load("ouch", 3, 400_000, SESSIONS))
    usual = flood._replace(rate=flood.rate / 20)
    for name, tree in options.builds.items():
        with running(tree, setup, options.directory) as venue:
            before = _warmed_up(venue.run_unwatched, usual)
            during = venue.run_unwatched(flood)
            venue.run_unwatched(usual._replace(seconds=min(RECOVERY_S, flood.seconds)))
            after = venue.run_unwatched(usual)
            print(f"  {name}, before: {before}\n  during: {during}\n  after: {after}")
            _shown_stalls(venue)
        yield f"orders/s taken of {flood.rate:,.0f}/s ({setup})", name, during.rate, None
        figure = f"p99 ms at {usual.rate:,.0f}/s around a burst, {name}"
        yield figure, "before", before.p99_ms, "before"
        yield figure, "after", after.p99_ms, "before"
