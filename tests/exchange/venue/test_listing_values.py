"""Random sequences of files, exports and market moves, against what their user expects."""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from itertools import count
from types import SimpleNamespace

import pytest

from exchange.client import instrument
from exchange.venue.listing_values import ListingValues, as_exported

PRICE = "reference_price"


@dataclass
class File:
    name: str
    price: int
    exported: int | None = None
    applied: list[int] = field(default_factory=list)


class Venue:
    """One instrument's price, and the records."""

    def __init__(self):
        self.listed, self.price, self.records, self.writes = None, 0, {}, 0

    async def list_records(self, _):
        return [SimpleNamespace(key=key, value=value) for key, value in self.records.items()]

    async def put_record(self, _, key, value):
        self.records[key] = value
        self.writes += 1

    async def shard_clients(self):
        return {}

    def set(self, price, *, by_trade=False):
        self.listed = self.listed or instrument(
            "A", "equity", currency="USD", mic="XLOC", tick_size="1"
        )
        self.price, self.listed.reference_price = price, price * 10**9
        self.listed.last_px |= by_trade

    async def apply(self, file):
        """Returns whether it warned."""
        exported = {"A": as_exported({PRICE: file.exported})} if file.exported else {}
        values = ListingValues(self, exported, file.name)
        await values.read()
        if PRICE in values.edited("A", self.listed, 0, {PRICE: file.price}):
            self.set(file.price)
        for store in values.stores():
            await store()
        return bool(values.in_doubt)


async def play(seed):
    """An edit takes effect. An unchanged file may undo other files, but never the market."""
    rng, venue, unused = random.Random(seed), Venue(), count(101)
    files = [File("a", 100), File("b", 100)]
    expected, since_move, steps = 100, {100}, []
    for file in files:
        await venue.apply(file)
    for _ in range(30):
        file = rng.choice(files)
        step = rng.choice(["apply", "apply", "edit", "edit back", "move", "export"])
        before = file.price
        if step == "move":
            venue.set(expected := next(unused), by_trade=True)
            since_move = {expected}
            steps.append((step, expected))
            continue
        if step == "export":
            files[2:] = [*files[2:][-1:], File(f"export {len(steps)}", expected, expected)]
        elif step == "edit":
            file.price = next(unused)
            file.applied.append(before)
        elif step == "edit back" and file.applied:
            file.price = rng.choice([*file.applied, expected])
        is_edit = file.price not in {before, file.exported}
        if is_edit or file.price in since_move:
            since_move.add(expected := file.price)
        steps.append((step, file.name, file.price))
        was, writes, has_warned = venue.price, venue.writes, await venue.apply(file)
        assert venue.price == expected, (seed, steps)
        if file.price == before and was == expected:
            assert venue.writes == writes, (seed, steps)
        elif file.price != expected:
            assert has_warned, (seed, steps)


async def test_an_edit_takes_effect_and_no_unchanged_file_undoes_the_market():
    for seed in range(40):
        await play(seed)


@pytest.mark.parametrize("exported", [None, 100])
async def test_a_file_under_a_new_name_is_known_by_its_value(exported):
    venue = Venue()
    for price in (100, 110, 120):
        await venue.apply(File("old", price, exported))
    venue.set(60, by_trade=True)
    assert not await venue.apply(File("new", 120, exported))
    assert await venue.apply(File("new", 110, exported))
    assert venue.price == 60


async def test_an_edited_export_does_not_make_a_first_file_look_edited():
    venue = Venue()
    venue.set(50, by_trade=True)
    await venue.apply(File("export", 55, exported=50))
    assert await venue.apply(File("first", 100))
    assert venue.price == 55


async def test_daily_edits_keep_the_record_small_and_other_files_known():
    venue, other = Venue(), File("other", 101)
    for file in (File("daily", 100), other, *(File("daily", n) for n in range(200, 300))):
        await venue.apply(file)
    venue.set(60, by_trade=True)
    await venue.apply(other)
    assert venue.price == 60
    assert len(venue.records["A"]) < 1000
