"""Outside venues on loopback, and the consolidator's view of them."""

from __future__ import annotations

import re
import sys
from importlib import import_module

import pytest

from exchange.services.consolidator.config import FeedConfig
from exchange.services.runtime.outbound.outside_venue import OutsideVenue
from tests.conformance.judges import judge_python
from tests.waiting import eventually


def settings(*feeds, **index):
    """The services' configuration, with an index of ABC."""
    rows = [{"symbols": ["ABC"], "stale_s": 30} | feed for feed in feeds]
    indices = [{"symbol": "ABC", **index}]
    return {"consolidator": {"interval_ms": 100, "feeds": rows, "indices": indices}}


def folder(path, name):
    (path / name).mkdir()
    return path / name


async def quote(maker, bid, ask, qty=10):
    await maker.mass_cancel()
    for side, price in (("buy", bid), ("sell", ask)):
        assert not (await maker.submit_order("ABC", side, qty, price)).reject_reason


async def reaches(read, wanted):
    """Wait until an async function returns a value."""
    seen = []

    async def is_reached():
        seen[:] = [await read()]
        return seen == [wanted]

    try:
        await eventually(is_reached)
    except TimeoutError:
        raise AssertionError(f"{seen} never became {wanted}") from None


async def index_is(v, price, **statuses):
    """Wait for the index, for the same supplied mark, and for some sources' part in it."""

    async def read():
        (market,), (mark,) = await v.admin.consolidated_markets(), await v.admin.marks(["ABC"])
        found = {x.venue: x.index_status for x in market.sources if x.venue in statuses}
        return market.book.index_price, mark.mark_price, found

    await reaches(read, (price, price, statuses))


async def ccxt_access(url):
    """Settings for ccxt, once a client made from them is shown to know no other host."""
    packages = judge_python("ccxt").parents[1].glob("lib/*/site-packages")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "path", [*sys.path, *map(str, packages)])
        patch.setitem(sys.modules, "aiohttp_fast_zlib", None)  # it would patch our web service
        import_module("ccxt.pro")
    access = {"protocol": "ccxt", "exchange": "binance", "address": url}
    config = FeedConfig("probe", symbols=("ABC",), **access)
    client = (await OutsideVenue.load("feeds", config, None)).ccxt_client()
    assert set(re.findall(r"'\w+://([^/']+)", str(client.urls))) == {url.removeprefix("http://")}
    await client.close()
    return access


async def fix_feed(path, outside):
    (path / "key").write_text(":".join(await outside.api_key("mm2")))
    return {"protocol": "fix", "address": outside.endpoints["fix"], "token_file": "key"}


def itch_feed(outside):
    names = {"address": "itch-snapshot", "multicast": "itch", "replay": "itch-replay"}
    names["retransmit"] = "itch-retransmit"
    return {"protocol": "itch"} | {key: outside.endpoints[name] for key, name in names.items()}
