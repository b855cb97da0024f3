"""An event loop reads a link while it renews its loan, and holds up nothing when it does not."""

from __future__ import annotations

import asyncio
import threading

import pytest

from replication.links import loan as loan_module
from replication.links.loan import Loan
from tests.replication.link_desk import Node, settings_of
from tests.waiting import eventually


@pytest.fixture
async def linked(monkeypatch):
    """Two nodes, once the loop reads the link of the first."""
    monkeypatch.setattr(loan_module, "LOAN_S", 3600)
    n2 = Node(settings_of("n2", {"n1": 1}, None, silence_s=60))
    n1 = Node(settings_of("n1", {"n2": n2.endpoint.port}, None, silence_s=60))
    n1.links.loan = Loan(asyncio.get_running_loop())
    n1.readers, on_frame = [], n1.heard.on_frame

    def note_reader(*call):
        n1.readers.append(threading.current_thread())
        on_frame(*call)

    def is_lent():
        n2.links.send("n1", b"probe")
        return n1.readers[-1:] == [threading.current_thread()]

    n1.heard.on_frame = note_reader
    n1.links.loan.renew()
    for node in (n2, n1):
        node.start()
    await eventually(is_lent)
    yield n1, n2
    for node in (n1, n2):
        await asyncio.to_thread(node.endpoint.stop)


async def test_frames_stay_in_order_over_the_end_of_a_loan(linked):
    n1, n2 = linked
    sent = [b"%d" % number * 5000 for number in range(200)]
    for number, frame in enumerate(sent):
        if number == 100:
            n1.links.loan.end()
        n2.links.send("n1", frame)
        await asyncio.sleep(0)
    await eventually(lambda: n1.heard.frames()[-200:] == sent)
    assert n1.readers[-1] is not threading.current_thread()


async def test_the_link_thread_resumes_reading_when_the_loop_is_stuck(linked, monkeypatch):
    n1, n2 = linked
    n1.links.loan.end()
    n2.links.send("n1", b"back")
    await eventually(lambda: b"back" in n1.heard.frames())
    monkeypatch.setattr(loan_module, "LOAN_S", 0.05)
    n1.links.loan.renew()
    for frame in (b"lends", b"heartbeat"):
        n2.links.send("n1", frame)
        n1.heard.wait(lambda frame=frame: frame in n1.heard.frames())  # blocks the loop


async def test_a_link_that_ends_during_a_loan_is_reported(linked):
    n1, n2 = linked
    await asyncio.to_thread(n2.endpoint.stop)
    await eventually(n1.heard.downs)
    assert n1.heard.calls[-1][0] == "down"
