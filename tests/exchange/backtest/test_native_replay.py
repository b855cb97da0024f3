"""Native replay gives the engine the same commands as Python, and calls Python only when needed."""

from __future__ import annotations

import random
import sys

import pytest

from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.backtest.replay import player
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import LEVELS, Once, Script, at, tardis

pytestmark = pytest.mark.skipif(not player.REPLAY, reason="the native modules are not built")

BOOK = {"add": 30, "reduce": 9, "execute": 9, "level": 30, "trade": 6, "hidden": 6, "fill": 6}
BOOK |= {"clear": 0.3, "halt": 0.3, "resume": 3, "snapshot": 1, "snapshot_end": 9, "funding": 0.3}
MIXES = BOOK, BOOK, {"trade": 3, "hidden": 1}, dict.fromkeys(("open", "high", "low", "close"), 1)


def events(seed, count):
    chance, rows, ms, mix = random.Random(seed), [], 0, MIXES[seed % len(MIXES)]
    for kind in chance.choices(list(mix), list(mix.values()), k=count):
        ms += chance.choice((0, 0, 1, 70))
        side, sign = chance.choice((("bid", -1), ("ask", 1)))
        price = 100 + sign * (chance.randint(1, 6) if chance.random() > 0.02 else -1)
        price = {"funding": 0.001, "hidden": price + chance.choice((0, 0.5))}.get(kind, price)
        times = at(ms / 1000), at((ms + chance.randint(0, 9)) / 1000)
        amounts = price, chance.randint(0, 9) / 2, chance.randint(1, 25)
        rows.append((*times, chance.choice("AB"), kind, side, *amounts))
    names = "time", "arrival", "symbol", "event", "side", "price", "qty", "id"
    return dict(zip(names, zip(*rows, strict=True), strict=True))


class Restless(Once):
    interval, depth, seed = "50ms", 2, 0

    def on_start(self):
        super().on_start()
        self.chance = random.Random(self.seed)

    def on_timer(self):
        pick, price = self.chance.choice, self.chance.randint(94, 106)
        ways = [{"price": price}, {"price": price, "post_only": True}, {}]
        if self.seed % 3 == 1 and self.now_ns > at(2):
            ways += [{"stop_price": price}, {"trail": 2}, {"peg": "primary"}]
            ways += [{"price": price, "display_qty": 1, "expire_ns": self.now_ns + 10**8}]
        self.submit(pick("AB"), pick(("buy", "sell")), 3, **pick(ways))
        self.replace(pick(self.orders()), pick((2, 4)))
        if len(self.orders()) > 6:
            self.cancel(self.orders()[0])


class Polling(Restless):
    """Without `on_book`, books are read in the middle of an event, at each fill and trade."""

    on_book = Strategy.on_book

    def on_timer(self):
        super().on_timer()
        self.replace(self.chance.choice(self.orders()), price=self.chance.randint(94, 106))

    def on_fill(self, fill):
        self.seen.append(self.book(fill.symbol))


def outcome(recordings, seed, kind, *, defers=False):
    backtest = Backtest(
        recordings, capital=500, leverage=20 * (seed % 5 == 1), edition=NEWEST_EDITION
    )
    if not defers:
        backtest.market.depth("A")
    results = backtest.run(strategy := kind(seed=seed, depth=seed % 11 % 4))
    assert results.fills
    assert (strategy.orders(), backtest.market.open_orders("strategy")) == ([], [])
    for symbol, one in results.contracts.items():
        held = backtest.market.position("strategy", symbol)
        assert held / one.unit == results.positions[symbol] == strategy.position(symbol)
    return (
        results.fills,
        strategy.seen,
        strategy.tape,
        list(map(backtest.market.depth, "AB")),
        results,
        backtest.market.engine.events_digest(),
    )


@pytest.mark.parametrize(
    "seed", [*range(6), *(pytest.param(n, marks=pytest.mark.slow) for n in range(6, 120))]
)
@pytest.mark.parametrize("kind", [Restless, Polling])
def test_random_events_and_orders_have_the_same_outcome(seed, kind, monkeypatch):
    terms = {"kind": "perpetual", "tick": 1, "multiplier": "0.1" if seed % 7 == 5 else 1}
    recordings = open_recordings(events(seed, 500), **terms)
    native = outcome(recordings, seed, kind)
    assert outcome(recordings, seed, kind, defers=True)[:-1] == native[:-1]
    monkeypatch.setattr(player, "REPLAY", None)

    assert outcome(recordings, seed, kind) == native


def test_changes_behind_the_watched_levels_call_no_python(tmp_path):
    class Watcher(Strategy):
        def on_book(self, symbol, book):
            pass

    def calls(count):
        rows = [(n / 10_000, f"false,bid,8,{n}") for n in range(count)]
        path = tardis(tmp_path / "a", LEVELS, [(0, "true,bid,9,1"), (0, "true,ask,10,1"), *rows])
        backtest, seen = Backtest(open_recordings(path), edition=NEWEST_EDITION), []
        sys.setprofile(lambda _, event, __: seen.append(event))
        try:
            backtest.run(Watcher())
        finally:
            sys.setprofile(None)
        return seen.count("call")

    assert calls(50) + 500 > calls(5_000)


def test_deferred_orders_are_there_when_a_user_looks_at_the_market(tmp_path):
    rows = [(n / 100, f"false,bid,8,{n}") for n in range(101)] + [(2, "false,ask,10,1")]
    backtest = Backtest(
        open_recordings(tardis(tmp_path / "a", LEVELS, [(0, "true,bid,9,1"), *rows])),
        edition=NEWEST_EDITION,
    )
    market, seen = backtest.market, []

    backtest.run(Script(steps=[lambda _, x: seen.append(market.fork().depth(x).bids[1].qty)]))

    assert seen == [100]
