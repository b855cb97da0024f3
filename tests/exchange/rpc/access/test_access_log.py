"""Access events keep their numbers when commands of several callers are logged together."""

from __future__ import annotations

from exchange.model.batches.batch import EventBatch, Outcome
from exchange.model.wire.codec import encode_batch
from exchange.rpc.access import access_log
from exchange.rpc.access.access_log import AccessLog, RequestOrigin, with_origins
from exchange.rpc.access.principal import Principal


def filled(entries):
    log = AccessLog()
    origins = [RequestOrigin(log, Principal(member=name), "", "OUCH") for name in "abc"]
    for index in range(1, entries + 1):
        outcome = Outcome(EventBatch(encode_batch(index, 5, 1, [])), 10, 6)
        with_origins(lambda _: None, origins, (1, 2, 3))(outcome)
        origins[0].record("logout")
    return log


def test_pages_may_end_within_a_group():
    log = filled(3)
    every = log.read(0, 99)
    assert [one.number for one in every] == list(range(1, 13))
    rows = [(one.member, one.log_index, one.first_command_no, one.command_count) for one in every]
    assert rows[4:8] == [("a", 2, 10, 1), ("b", 2, 11, 2), ("c", 2, 13, 3), ("a", 0, 0, 0)]
    for after in range(13):
        assert log.read(after, 2) == every[after : after + 2]


def test_an_overflow_is_a_gap_in_the_numbers(monkeypatch):
    monkeypatch.setattr(access_log, "NUMBERS_MAX", 6)
    assert [one.number for one in filled(3).read(0, 99)] == [8, 9, 10, 11, 12]
