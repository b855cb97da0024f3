"""Candles as (start, open, high, low, close, volume, trades), in raw units."""

from __future__ import annotations

import duckdb

from exchange.services.history.sql import ViewFilter, database


def aggregated(trades, interval_ns):
    """DuckDB's aggregation of (trade id, time, price, quantity) rows."""
    sql = """
        SELECT t[2] // $2 * $2, arg_min(t[3], t[1]), max(t[3]), min(t[3]), arg_max(t[3], t[1]),
            sum(t[4]), count(*)
        FROM unnest($1::BIGINT[][]) trades(t) GROUP BY 1 ORDER BY 1"""
    with duckdb.connect() as db:
        return db.execute(sql, [list(map(list, trades)), interval_ns]).fetchall()


def stored_candles(files, interval_ns):
    """The candles of a history."""
    sql = "SELECT epoch_ns(ts), open, high, low, close, volume, trade_count FROM raw.candles"
    with database(files, sql, ViewFilter(interval_ns=interval_ns)) as db:
        return db.execute(sql).fetchall()
