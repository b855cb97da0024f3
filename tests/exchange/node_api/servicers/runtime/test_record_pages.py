"""A page of users, keys or approvals reads no more records than it needs."""

from __future__ import annotations

from types import SimpleNamespace

from exchange.api.v1.access_service_pb2 import ListUsersRequest
from exchange.feeds.readers.read_scheduler import ReadScheduler
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Record
from exchange.rpc.managed_records import record_page


async def test_a_page_ends_at_the_first_row_beyond_it():
    core, read = (
        SimpleNamespace(
            directory=Directory(), feeds=SimpleNamespace(read_scheduler=ReadScheduler())
        ),
        [],
    )
    for key in "abcdefgh":
        core.directory.records.put("names", key, Record(b"{}", 1))

    def row(key):
        read.append(key)
        return key if key in "aceg" else None

    assert await record_page(core, "names", ListUsersRequest(page_size=2), row) == (["a", "c"], "c")
    assert read == list("abcde")
    request = ListUsersRequest(page_size=2, page_token="c")
    assert await record_page(core, "names", request, row) == (["e", "g"], "")
