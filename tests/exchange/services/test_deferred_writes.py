"""The tape and the ITCH log keep their newest rows in memory, and readers cannot tell."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest

from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.enums import ExecType
from exchange.protocols.moldudp64 import join_messages
from exchange.services.itch import message_log
from exchange.services.marketdata import tape
from exchange.services.marketdata.products import MarketProducts, ProductState
from exchange.services.runtime.folding.local_cache import LocalCache


@pytest.fixture
def db():
    with closing(LocalCache("", tape.SCHEMA + message_log.SCHEMA)) as cache:
        yield cache.db


def trade(number, dark=0):
    return tape.Print(1, number, number, number, ExecType.TRADE.value, 100 + number, 5, 1, dark)


def test_few_trades_wait_and_a_checkpoint_has_them_all(db):
    market, count = MarketProducts(ProductState(), tape.Tape(db)), tape.UNWRITTEN_MAX + 10
    for number in range(1, count + 1):
        market.tape.add([trade(number, dark=number == count)])

    assert market.tape.last(1) == (100 + count - 1, 5)
    assert 10 <= tape.Tape(db).since(1, 0).trade_count < count - 1
    market.saved()
    assert tape.Tape(db).since(1, 0).trade_count == count - 1


def test_a_write_that_failed_in_a_query_prevents_the_next_checkpoint(db):
    market = MarketProducts(ProductState(), tape.Tape(db))
    market.tape.add([trade(1)])
    db.execute("PRAGMA query_only = ON")
    with pytest.raises(sqlite3.OperationalError):
        market.tape.prints(1, 0, 10)
    db.execute("PRAGMA query_only = OFF")

    with pytest.raises(sqlite3.OperationalError):
        market.saved()


@pytest.mark.skipif(not NATIVE_SCAN, reason="ITCH needs the native extension")
def test_itch_messages_are_read_across_stored_and_waiting_ones(db):
    log, sent = message_log.MessageLog(db, "0" * 10, 10_000), [b"%40d" % n for n in range(500)]
    for count, message in enumerate(sent, 1):
        log.append(join_messages([message]))
        assert log.read(max(count - 2, 1), 5) == sent[:count][-3:]

    assert 1 < message_log.MessageLog(db, "0" * 10, 10_000).next_sequence < log.next_sequence
    log.flush()
    assert message_log.MessageLog(db, "0" * 10, 10_000).read(1, 1000) == sent
