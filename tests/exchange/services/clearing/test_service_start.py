"""The order in which the service starts its parts, and what `exctl doctor` says of it."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from unittest.mock import call

import pytest

from exchange.services.clearing import service
from exchange.services.clearing.config import Config
from tests.exchange.services.clearing.service_fakes import FakeVenue, settle, virtual_time


@pytest.mark.parametrize("marks_s", [0, 5])
@virtual_time()
async def test_it_is_ready_only_with_current_books_and_their_alarms(monkeypatch, marks_s):
    venue = FakeVenue()
    ctx, stub, note = venue.ctx, venue.calls.stub, venue.calls.note
    ctx.config, ctx.ready = Config(option_marks_s=marks_s), partial(note, "ready")
    for name in ("lease", "open_store", "rewind_store", "serve_grpc"):
        setattr(ctx, name, stub(name))
    agent = SimpleNamespace(**{name: stub(name) for name in ("learn_rules", "show_health", "run")})
    queues = SimpleNamespace(channels={}, start=partial(note, "deliver_notices"))
    venue.answers |= {
        "open_store": SimpleNamespace(guard=stub("guard")),
        "open_mover": SimpleNamespace(start=stub("start_mover")),
        "start_keeper": venue.keeper,
    }
    for path, fake in {
        "runtime.cold.mover.ColdMover.open": stub("open_mover"),
        "clearing.bookkeeper.Bookkeeper.start": stub("start_keeper"),
        "clearing.agent.ClearingAgent": lambda _: agent,
        "clearing.notices.NoticeQueues": lambda _: queues,
        "clearing.mark_supply.supply_marks": stub("supply_marks"),
    }.items():
        monkeypatch.setattr(f"exchange.services.{path}", fake)
    await service.run(ctx)
    assert venue.calls.take_names() == [
        *("lease", "open_store", "open_mover", "rewind_store", "guard"),
        *("start_keeper", "keeper.rebuilt", "deliver_notices", "learn_rules", "serve_grpc"),
        *("show_health", "start_mover", "ready", "run"),
    ]
    await settle()
    assert venue.calls.take() == ([call.supply_marks(venue.keeper, 5)] if marks_s else [])


def test_a_sandbox_is_a_serious_finding():
    assert list(service.review(SimpleNamespace(config=Config()))) == []
    (finding,) = service.review(SimpleNamespace(config=Config(sandbox=True)))
    assert (finding.check, finding.serious) == ("sandbox", True)
