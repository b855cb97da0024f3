"""The ranked cases of surveillance: `python -m tests.bench.ranking_bench PART [N]`.

tuning_1 to tuning_3, held_out: those episodes with N seeds each, through the history's files.
brokers: a real day of B3's option trades, and one of its odd-lot orders.
demo: N days of the demo's traders in one share, around the clock.
scale: the time and memory for one day with N and with 10 N order events.
"""

from __future__ import annotations

import csv
import gzip
import importlib
import io
import multiprocessing
import random
import resource
import sys
import tempfile
import time
import zipfile
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import duckdb

from cli.local.demo.traders import DepthMaker, FairPrices, RandomTaker
from exchange.services.surveillance.monitoring.monitor import Monitor
from exchange.services.surveillance.ranking.from_files import InputFiles
from exchange.services.surveillance.ranking.scan import scan
from exchange.services.surveillance.thresholds import Thresholds
from exchange.sim import Market
from tests.conformance.judges import public_data
from tests.exchange.services.surveillance.episodes.floor import play
from tests.exchange.services.surveillance.simulated_history import SimulatedHistory


def flagged(episode, seed):
    """The patterns of the subjects' cases, and how many other owners have one, of how many."""
    floor = play(episode, seed)
    cases = SimulatedHistory(floor.market, floor.underlyings).cases()
    by_member = [(case.owner.partition("/")[0], case.pattern) for case in cases]
    others = {name for trade in floor.trades for name in (trade.buyer, trade.seller)}
    others = {name.partition("/")[0] for name in others} - floor.subjects
    patterns = {pattern for member, pattern in by_member if member in floor.subjects}
    return patterns, len({member for member, _ in by_member} - floor.subjects), len(others)


def episodes(name, seeds=3):
    module = importlib.import_module(f"tests.exchange.services.surveillance.episodes.{name}")
    bystanders = Counter()
    with multiprocessing.get_context("fork").Pool(2) as pool:
        for label, group in ("abuse", module.ABUSE), ("innocent", module.INNOCENT):
            total = 0
            for episode in group:
                runs = pool.starmap(flagged, [(episode, seed) for seed in range(seeds)])
                total += (count := sum(bool(patterns) for patterns, _, _ in runs))
                bystanders.update(flagged=sum(x[1] for x in runs), all=sum(x[2] for x in runs))
                patterns = sorted({one for own, _, _ in runs for one in own})
                print(f"{label:9}{episode.__name__:36}{count} of {seeds}", *patterns, flush=True)
            print(f"{label}: {total} of {seeds * len(group)} runs flagged")
    print(f"bystanders: {bystanders['flagged']} of {bystanders['all']} flagged")


def b3_trades(folder):
    """Each row has both brokers. Column 10 is 1 if the buyer was the aggressor, or else 2."""
    with zipfile.ZipFile(public_data("equities5/NEG_OPCOES_20151126.zip")) as archive:
        text = io.TextIOWrapper(archive.open(archive.namelist()[0]))
        rows = [row for row in csv.reader(text, delimiter=";") if len(row) > 17]
    with (path := folder / "trades.csv").open("w", newline="") as file:
        writer = csv.writer(file)
        writer.writerow(("date", "symbol", "price", "qty", "time", "aggressor", "buyer", "seller"))
        writer.writerows((*row[:2], *row[3:6], row[10], *row[16:18]) for row in rows)
    return InputFiles(trades=path)


def b3_orders(folder):
    """The rows are in the order of their secondary ids. A fill has the time of its order."""
    with gzip.open(public_data("equities5/b3-orders-20151103.csv.gz"), "rt") as file:
        rows = sorted(csv.DictReader(file), key=lambda row: int(row["SecondaryOrderID"]))
    latest = {}
    with (path := folder / "orders.csv").open("w", newline="") as file:
        writer = csv.DictWriter(file, [*rows[0], "time", "open_qty"])
        writer.writeheader()
        for row in rows:
            symbol = row["InstrumentSymbol"]
            latest[symbol] = max(latest.get(symbol, ""), row["PriorityTime"])
            open_qty = float(row["TotalQuantity"]) - float(row["TradedQuantity"])
            writer.writerow(row | {"time": latest[symbol], "open_qty": open_qty})
    mapped = "InstrumentSymbol=symbol", "SequentialOrderNumber=order_id"
    return InputFiles(orders=path, mapped=mapped)


def brokers():
    with tempfile.TemporaryDirectory() as folder:
        for files in b3_trades(Path(folder)), b3_orders(Path(folder)):
            found = scan(files)
            owners = {case.owner for case in found.cases}
            print(
                f"{len(owners)} brokers flagged, {len(found.pumps)} pumps", *found.notes, sep="\n  "
            )
            for case in found.cases:
                print(" ", case.owner, case.pattern, case.score, *case.reasons[:2])


def demo(days=7):
    market = Market(record=True, edition="0.6")
    terms = {"reference_price": 100 * 10**9, "tick_size": 10**7, "qty_decimals": 0, "lot_size": 1}
    share = SimpleNamespace(symbol="ABC", base_asset="", currency="USD", last_px=0, **terms)
    prices = FairPrices([share], random.Random(1))
    traders = {"mm2": DepthMaker(prices, random.Random(2))}
    traders |= {f"fund{n}": RandomTaker(prices, random.Random(2 + n)) for n in (1, 2)}
    history = SimulatedHistory(Market(record=True))
    monitor, alerts, ids, orders = Monitor(Thresholds(), live_patterns="urgent"), [], {}, 0
    market.add_instrument("ABC", tick="0.01")
    for second in range(days * 86_400):
        prices.step()
        for name, trader in traders.items():
            market.advance_to(market.now_ns + 333_333_333)
            for command in trader():
                if hasattr(command, "orig_cl_ord_id"):
                    market.cancel(name, ids.pop(command.orig_cl_ord_id))
                    continue
                side, tif = ("buy", "sell")[command.side - 1], "gtc" if name == "mm2" else "ioc"
                done = market.submit(name, "ABC", side, command.order_qty, command.price / 1e9, tif)
                orders += 1
                if name == "mm2":
                    ids[command.cl_ord_id] = done.order_id
        if second % 900 == 899:
            batches = market.drain().batches
            alerts += monitor.feed(batches)
            history.add(batches)
    scores = [(case.owner, case.pattern, case.score) for case in history.cases(20)]
    print(f"{orders:,} orders in {days} days: {len(alerts)} alerts, scores from 20 on: {scores}")


_FLOW = """
CREATE TABLE flow AS
SELECT i, 1900000000000000000 + i * (28800000000000 // {orders}) AS ts,
    'S' || hash(i, 1) % 20 AS symbol,
    'o' || (hash(i, 2) % 1000) * (hash(i, 3) % 1000) // 1000 AS owner,
    if(hash(i, 4) % 2, 'buy', 'sell') AS side,
    round(100 + sin(i / {orders} * 40) + (hash(i, 5) % 9)::INT / 100, 2) AS price,
    1 << (hash(i, 6) % 9)::INT AS qty, hash(i, 7) % 10 = 0 AS fills,
    (hash(i, 8) % 20000000000)::BIGINT + 1 AS life
FROM range({orders}) t(i);
COPY (
    SELECT ts, symbol, i AS order_id, owner, side, 'new' AS event, price, qty FROM flow
    UNION ALL SELECT ts + life, symbol, i, owner, side, if(fills, 'fill', 'cancel'), price, qty
    FROM flow ORDER BY ts
) TO '{folder}/orders.parquet';
COPY (
    SELECT ts + life AS ts, symbol, price, qty, if(side = 'buy', 'sell', 'buy') AS aggressor,
        if(side = 'buy', owner, 'o' || hash(i, 9) % 1000) AS buyer,
        if(side = 'sell', owner, 'o' || hash(i, 9) % 1000) AS seller
    FROM flow WHERE fills ORDER BY 1
) TO '{folder}/trades.parquet';
"""


def _write_flow(folder, events):
    duckdb.connect().execute(_FLOW.format(orders=events // 2, folder=folder))


def _timed_scan(folder):
    started = time.perf_counter()
    found = scan(InputFiles(Path(folder, "orders.parquet"), Path(folder, "trades.parquet")))
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10
    return f"{time.perf_counter() - started:.1f} s, peak {peak_mb} MB, {len(found.cases)} cases"


def scale(events=1_000_000):
    for count in events, 10 * events:
        with (
            tempfile.TemporaryDirectory() as folder,
            multiprocessing.get_context("fork").Pool(1, maxtasksperchild=1) as pool,
        ):
            pool.apply(_write_flow, (folder, count))
            print(f"{count:,} order events:", pool.apply(_timed_scan, (folder,)), flush=True)


if __name__ == "__main__":
    part, numbers = sys.argv[1], list(map(int, sys.argv[2:]))
    if part.startswith(("tuning_", "held_out")):
        episodes(part, *numbers)
    else:
        {"brokers": brokers, "demo": demo, "scale": scale}[part](*numbers)
