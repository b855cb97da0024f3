"""Loads a period of the shards' Parquet history into the workspace."""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path

from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import OrderFlag
from exchange.model.market.instrument import Instrument
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.services.runtime.history import tables
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.duck import literal
from exchange.services.runtime.history.files import overlapping
from exchange.services.surveillance.detection.relatives import direction_of, underlying_of
from exchange.services.surveillance.ranking.workspace import (
    OPTION_DELTA,
    Database,
    insert_rows,
)
from storage.presence import exists

_PRICE = "(nullif(price, 0) - price_offset) / 10.0 ** price_decimals"
_QTY_SCALE = "10.0 ** qty_decimals"
_ORDER_ROWS = """
SELECT o.*, coalesce(first_order_id, order_id) AS identity,
    coalesce(owners.owner, member || '/' || account) AS owner
FROM read_parquet({files}, union_by_name = true, hive_partitioning = false) o
LEFT JOIN owners USING (member, account)
WHERE epoch_ns(ts) >= {start} AND epoch_ns(ts) < {stop}
"""
_ORDERS = f"""
SELECT symbol, seq::BIGINT AS seq, epoch_ns(ts) AS ts, identity AS order_id, owner,
    if(side = 'buy', 1, -1)::TINYINT AS side,
    CASE
        WHEN kind = 'accepted' THEN 'new'
        WHEN kind IN ('replaced', 'restated') THEN 'replace'
        WHEN kind = 'trade' THEN 'fill'
        WHEN reason IN ('requested', 'mass_cancel', 'quote_replaced', 'self_trade_prevention',
            'cancel_on_disconnect') THEN 'cancel'
        ELSE 'expire' END AS action,
    {_PRICE} AS price, leaves_qty / {_QTY_SCALE} AS open_qty,
    CASE
        WHEN time_in_force NOT IN ('day', 'gtc', 'gtd') OR price = 0 THEN 0
        WHEN flags & {OrderFlag.HIDDEN.value} <> 0 THEN 0
        ELSE least(leaves_qty, display_qty) / {_QTY_SCALE} END AS shown_qty,
    CASE time_in_force WHEN 'at_the_opening' THEN 'open' WHEN 'at_the_close' THEN 'close'
        END AS for_auction
FROM ({{rows}})
WHERE kind IN ('accepted', 'replaced', 'restated', 'trade', 'canceled', 'expired')
    AND ord_type IN ('market', 'limit', 'market_to_limit', 'pegged')
    AND flags & {OrderFlag.DARK_BOOK.value} = 0
"""
_LOAD_TRADES = f"""
INSERT INTO trades
WITH sides AS (
    SELECT trade_id, bool_or(flags & {OrderFlag.AGENCY.value} <> 0) AS is_agency,
        any_value(owner) FILTER (side = 'buy') AS buyer,
        any_value(owner) FILTER (side = 'sell') AS seller,
        any_value(identity) FILTER (side = 'buy') AS buy_order,
        any_value(identity) FILTER (side = 'sell') AS sell_order
    FROM ({{rows}}) WHERE kind = 'trade' AND coalesce(source, '') NOT IN {FORCED_SOURCES}
    GROUP BY ALL
)
SELECT symbol, seq, epoch_ns(ts), {_PRICE}, qty / {_QTY_SCALE},
    CASE
        WHEN dark OR buyer IS NULL OR seller IS NULL THEN NULL
        WHEN aggressor = 'buy' THEN 1 WHEN aggressor = 'sell' THEN -1 ELSE 0 END,
    buyer, seller, buy_order, sell_order, is_agency
FROM read_parquet({{files}}, hive_partitioning = false) JOIN sides USING (trade_id)
"""


def set_owners(db: Database, owners: Mapping[tuple[str, str], str]) -> None:
    """Name the owner of each member's account that is not its own owner."""
    db.execute("CREATE OR REPLACE TABLE owners (member VARCHAR, account VARCHAR, owner VARCHAR)")
    insert_rows(db, "owners", [(*names, owner) for names, owner in owners.items()])


def instrument_rows(
    directories: Iterable[Directory], underlyings: Mapping[str, str]
) -> list[tuple[str, str, float, float, str]]:
    """The rows of the table `instruments` for some shards."""

    def row(directory: Directory, listed: Instrument) -> tuple[str, str, float, float, str]:
        underlying, delta = listed.symbol, float(listed.contract_multiplier)
        if listed.option.underlying_id:
            underlying = directory.symbol(listed.option.underlying_id)
            delta *= OPTION_DELTA * direction_of(listed)
        underlying = underlying_of(underlying, underlyings)
        return listed.symbol, underlying, delta, listed.contract_multiplier, listed.currency

    rows = (row(one, listed) for one in directories for listed in one.instruments())
    return list({row[0]: row for row in rows}.values())


def fetch_period(folder: Path, period: range, archive: HistoryArchive) -> None:
    """Replace a folder with copies of one shard's files of orders and trades for a period."""
    if exists(folder):
        shutil.rmtree(folder)
    empty_tables = tables.products([], [], Directory())
    for table in ("orders", "trades"):
        (folder / table).mkdir(parents=True)
        # The empty table supplies the columns that older files lack.
        (folder / table / "empty.parquet").write_bytes(tables.to_parquet(empty_tables[table]))
        names = overlapping(archive.files.names(table), period.start, period.stop - 1)
        for number, name in enumerate(names):
            (folder / table / f"{number:09}.parquet").write_bytes(archive.files.read(name))


def load_period(db: Database, folder: Path, period: range) -> str:
    """Add the trades of such a folder to the table `trades`, and return a query for its orders."""
    orders, trades = (literal(folder / table / "*.parquet") for table in ("orders", "trades"))
    rows = _ORDER_ROWS.format(files=orders, start=period.start, stop=period.stop)
    db.execute(_LOAD_TRADES.format(rows=rows, files=trades))
    return _ORDERS.format(rows=rows)
