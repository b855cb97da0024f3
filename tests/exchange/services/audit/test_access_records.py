"""Packed access events are stored and indexed exactly like single ones."""

from __future__ import annotations

from contextlib import aclosing

import pytest

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.rpc.access import access_log
from exchange.rpc.access.access_log import ROW, RequestOrigin, packed_events, record_rows, unpacked
from exchange.rpc.access.principal import Principal
from exchange.services.audit import access_records
from exchange.services.audit.access_records import AccessSummary, records_of
from exchange.services.runtime.access.access_events import read_access_events
from tests.exchange.rpc.access.test_access_log import filled


def mixed():
    log = filled(2)
    for names in ("ab", "éc"):  # a session's id is used again
        origins = {
            7 + n: RequestOrigin(log, Principal(member=names[n]), "::1", "FIX") for n in (0, 1)
        }
        rows = (ROW.pack(2**40 + n, 2**62, 128, 7 + n % 2, n, 1) for n in range(3))
        record_rows(b"".join(rows), origins.get)
    widest = {"ts_ns": -1, "arrival_ts_ns": -1, "log_index": 2**64 - 1, "command_count": 2**32 - 1}
    log.add(pb.AccessEvent(log_id="gateway", number=99, detail="x" * 250, **widest))
    log.add(pb.AccessEvent())
    return log


@pytest.mark.parametrize("fold", [access_records.FOLD, None], ids=["native", "python"])
@pytest.mark.parametrize("kept", [10, 99])
def test_both_forms_give_the_same_records(monkeypatch, fold, kept):
    monkeypatch.setattr(access_records, "FOLD", fold)
    monkeypatch.setattr(access_log, "NUMBERS_MAX", kept)
    log, own = mixed(), pb.AccessEvent(kind="gap", ts_ns=3)
    for after in range(log.count):
        for limit in (1, 2, 99):
            events = log.read(after, limit)
            for page in (log.read_packed(after, limit), packed_events(events)):
                assert list(unpacked(page)) == events
                assert records_of([own, page, own]) == records_of([own, *events, own])
                assert vars(AccessSummary([own, page])) == vars(AccessSummary([own, *events]))


def test_a_row_without_its_origin_is_an_error():
    page = mixed().read_packed(0, 99)
    del page.origins[-1]
    with pytest.raises(IndexError):
        records_of([page])


async def test_an_older_node_ignores_the_request_for_packed_events():
    log = mixed()

    class Node:
        role = "primary"

        async def stream(self, _method, _request):
            yield pb.SubscribeAccessEventsResponse()
            yield pb.SubscribeAccessEventsResponse(events=log.read(2, 99))

    class Link:
        nodes = (Node(),)

    async with aclosing(read_access_events(Link(), {})) as pages:
        assert await anext(pages) == log.read(2, 99)


def test_only_the_native_loops_rows_extend_a_page():
    log = mixed()
    first_native = log.count - 8  # six such rows, and then two events
    for after, count in ((0, 1), (first_native, 6), (first_native + 6, 1)):
        page = log.read_packed(after, 1, native_limit=99)
        assert list(unpacked(page)) == log.read(after, count)
    page = log.read_packed(first_native, 1, native_limit=4)
    assert list(unpacked(page)) == log.read(first_native, 4)
