"""A pytest plugin that keeps the events that clearing applies in each of a release's own tests.

It writes a file for each test into the folder that LOCKSTEP_CLEARING_INPUTS names.
"""

from __future__ import annotations

import hashlib
import os
from pathlib import Path

import msgspec
import pytest

from exchange.services.clearing import bookkeeper


class Log:
    """The pages that one store has applied, each batch once, up to a restore of a shard."""

    def __init__(self, shards):
        self.shards = dict(shards)
        self.pages = []
        self._seen = {}
        self._has_forked = False

    def add(self, merged):
        page = []
        for shard, batch in merged:
            raw = bytes(batch.raw)
            key = (shard, batch.head.first_seq)
            is_old = any(one == shard and seq >= key[1] for one, seq in self._seen)
            self._has_forked |= is_old and self._seen.get(key) != raw
            if not (is_old or self._has_forked):
                self._seen[key] = raw
                page.append((shard, raw))
        if page:
            self.pages.append(page)


@pytest.fixture(autouse=True)
def keep_clearing_inputs(request):
    logs = {}
    fold_merged = bookkeeper.fold_merged

    def keeping(books, merged):
        logs.setdefault(str(books.history.db.engine.url), Log(books.shards)).add(merged)
        fold_merged(books, merged)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(bookkeeper, "fold_merged", keeping)
        yield
    if log := next(iter(logs.values()), None):
        name = request.node.nodeid.rpartition("/")[2]
        file = hashlib.sha256(name.encode()).hexdigest()
        path = Path(os.environ["LOCKSTEP_CLEARING_INPUTS"], file)
        path.write_bytes(msgspec.msgpack.encode((name, log.shards, log.pages)))
