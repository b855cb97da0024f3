"""Mutated packets: the native parser and reporter against the Python ones."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from exchange.feeds.refdata.directory import Directory
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.wire.codec import decode_command, decode_command_record
from exchange.node_api.ouch.reports import OuchReportEncoder
from exchange.node_api.ouch.requests import OuchRequestDecoder
from exchange.protocols.ouch import OuchPort
from exchange.protocols.soupbintcp import SoupError
from exchange.sim import Market
from tests.ouch_rig import cancel, decode, enter, modify, replace

pytest.importorskip("exchange.native._auxiliary")


def mutated(chance, number):
    pick, new, old = chance.choice, str(number), str(number - chance.randrange(12))
    shares, price = chance.randrange(60), 100_0000 + 100 * chance.randrange(-4, 5)
    more = {"tif": pick([0, 5, 99_998, 99_999]), "display": pick("YYNP"), "min_qty": shares // 55}
    order = enter(new, pick("BBBSTE"), shares, price, **more)
    others = replace(old, new, shares, price), cancel(old), cancel(old, 5), modify(old, "B", 3)
    data = bytearray(pick([order, order, order, without_customer_type(order), *others]))
    while chance.random() < 0.4:
        at = chance.randrange(len(data) + 1)
        data[at : at + pick([1, 1, 1, 0, 9, 99])] = chance.randbytes(1)
    return data


def without_customer_type(order):
    return b"\x001" + order[2:-1]


@pytest.mark.parametrize("count", [3000, pytest.param(100_000, marks=pytest.mark.long)])
@pytest.mark.timeout(900)
def test_native_and_python_agree(count):
    chance, market, directory, seen = (
        random.Random(count),
        Market(edition=NEWEST_EDITION),
        Directory(),
        Counter(),
    )
    market.add_instrument("ABC", tick="0.01")
    for name in "ab":
        market.deposit(name, 1)
    directory.load(market.engine)
    ports = [OuchPort(market.member_id(name), "ouch:user:") for name in "ab"]
    writers = [
        [OuchReportEncoder(port, directory, native=x) for x in (True, False)] for port in ports
    ]
    readers = [
        OuchRequestDecoder(one.port, 0, directory, one.renamed, native=True) for one, _ in writers
    ]
    for number in range(count):
        data, reader = mutated(chance, number), chance.choice(readers)
        size, body, taken = reader.orders(data, 1)
        if taken:
            assert (size, data[2:3]) == (2 + int.from_bytes(data[:2]), b"U")
            assert body == reader.translate(bytes(data[3:size]), 0)
            seen["native"] += 1
        try:
            request = reader.translate(bytes(data[3:]), market.now_ns)
        except SoupError:
            seen["malformed"] += 1
            continue
        record = request if isinstance(request, bytes) else reader.reduce(request, 60)
        batch = market.apply(decode_command(decode_command_record(record))).batch
        for native, python in writers:
            packets = native.packets(batch)
            assert (packets, native.renamed) == (python.packets(batch), python.renamed)
            seen.update(decode(packet[3:]).kind for packet in packets)
    assert set(seen) >= {"native", "malformed", *"AUCEJM"}
