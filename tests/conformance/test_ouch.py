"""Nasdaq's SoupBinTCP client trades and replays; tshark decodes the bytes of that session."""

from __future__ import annotations

import asyncio
import struct
import subprocess
from functools import partial
from pathlib import Path

import pytest

from exchange.config.node_config import OuchConfig
from exchange.tcp_relay import Direction, TcpRelay
from tests.conformance.judges import judge_python, program
from tests.ouch_rig import cancel, enter, modify, replace
from tests.service_rig import venue

pytestmark = pytest.mark.conformance


def recording_relay(endpoint, packets):
    async def record(reader, inbound):
        while head := await reader.readexactly(2):
            packet = head + await reader.readexactly(int.from_bytes(head))
            packets.append((inbound, packet))
            yield packet

    requests = Direction(partial(record, inbound=True))
    answers = Direction(partial(record, inbound=False))
    return TcpRelay(endpoint, requests=requests, answers=answers)


def decoded_by_tshark(packets, path):
    sent = [1, 1]
    with path.open("wb") as file:
        file.write(struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 101))
        for inbound, packet in packets:
            size, ports = 40 + len(packet), (50_000, 7201) if inbound else (7201, 50_000)
            file.write(struct.pack("<4I", 0, 0, size, size))
            file.write(struct.pack(">BxH4xBB10x", 0x45, size, 64, 6))
            file.write(
                struct.pack(">HHIIHH4x", *ports, sent[inbound], sent[not inbound], 0x5018, 9999)
            )
            file.write(packet)
            sent[inbound] += len(packet)
    options = "-n -d tcp.port==7201,soupbintcp -Y ouch&&!_ws.malformed -T fields -e _ws.col.Info"
    for name in (
        *("order_token", "replacement_order_token", "previous_order_token", "stock", "shares"),
        *("price", "executed_shares", "execution_price", "decrement_shares", "match_number"),
    ):
        options += f" -e ouch.{name}"
    text = subprocess.check_output([program("tshark"), "-r", path, *options.split()], text=True)
    return [" ".join(line.split()) for line in text.splitlines()]


@pytest.mark.covers("nasdaq-protocols", "tshark")
async def test_outside_clients_read_a_session(tmp_path):
    judge, packets = (
        [judge_python("nasdaq_protocols"), Path(__file__).with_name("ouch_judge.py")],
        [],
    )
    async with (
        venue(tmp_path, secure=True, node={"ouch": OuchConfig("127.0.0.1:0")}) as v,
        recording_relay(v.endpoints["ouch"], packets) as relay,
    ):
        key = await v.admin.create_api_key(member="alice")
        port = relay.address.rpartition(":")[2]

        async def session(*arguments):
            command = list(
                map(str, (*judge, port, key.ouch_username, key.ouch_password, *arguments))
            )
            return (await asyncio.to_thread(subprocess.check_output, command, timeout=60)).split()

        await v.client("bob").submit_order("ABC", "sell", 4, "100")
        orders = enter("a"), replace("a", "b", 20, 99_5000), modify("b", "B", 15), cancel("b")
        live = await session(1, 7, *(x[3:].hex() for x in (*orders, enter("c", stock="NONE"))))
        await v.admin.correct_trade(1, "error", qty=3)
        await v.admin.bust_trade(1, "error")
        assert (await session(4, 6))[:4] == live[3:]
    assert set(decoded_by_tshark(packets, tmp_path / "ouch.pcap")) == {
        "System Event",
        "Enter Order a ABC 10 1000000",
        "Accepted a ABC 10 1000000",
        "Executed a 4 1000000 1",
        "Replace Order b 20 995000",
        "Replaced b a ABC 16 995000",
        "Modify Order b 15",
        "Order Modified b 11",
        "Cancel Order b 0",
        "Canceled b 11",
        "Enter Order c NONE 10 1000000",
        "Rejected c",
        "Trade Correction b 3 1000000 1",
        "Broken Trade b 1",
    }
