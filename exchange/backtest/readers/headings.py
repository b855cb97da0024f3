"""Recognise a table by its column names, or by its first row if it has none."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Mapping, Sequence

from exchange.sim import arguments as a

ALIASES = {
    "time": "timestamp ts ts_event exchange_time transaction_time transact_time open_time "
    "calc_time datetime date __index_level_0__",
    "arrival": "local_timestamp arrival_time ts_recv",
    "date": "",
    "venue": "exchange",
    "symbol": "ticker instrument pair",
    "event": "",
    "side": "aggressor",
    "is_buyer_maker": "buyer_maker",
    "is_snapshot": "",
    "price": "px",
    "qty": "amount size quantity volume vol",
    "id": "trade_id agg_trade_id",
    "bid_price": "bid best_bid best_bid_price bid_px",
    "ask_price": "ask best_ask best_ask_price ask_px",
    "bid_qty": "bid_size bid_amount bid_volume best_bid_qty bid_sz",
    "ask_qty": "ask_size ask_amount ask_volume best_ask_qty ask_sz",
    "open": "",
    "high": "",
    "low": "",
    "close": "",
    "volume": "vol qty",
    "close_time": "",
    "adj_close": "",
    "prev_close": "",
    "turnover": "",
    "dividend": "",
    "split": "",
    "funding_rate": "last_funding_rate",
    "funding_time": "funding_timestamp next_funding_time",
    "index_price": "",
    "mark_price": "",
}
"""Our column names, and the others under which they are found."""
SHAPES = {
    "events": ("event", "side", "price", "qty"),
    "bars": ("open", "high", "low", "close"),
    "quotes": ("bid_price", "bid_qty", "ask_price", "ask_qty"),
    "levels": ("is_snapshot", "side", "price", "qty"),
    "trades": ("price", "qty"),
    "funding": ("funding_rate",),
    "index": ("index_price",),
    "marks": ("mark_price",),
}
_DEEP = (
    re.compile(r"(?P<side>bid|ask)s?(?P<n>\d+)(?P<what>price|amount|size|qty)"),
    re.compile(r"(?P<side>bid|ask)(?P<what>price|px|amount|size|sz|qty)(?P<n>\d+)"),
)
_BAR = "time open high low close volume"
_UNNAMED = {
    "TN{4}[NT]T[NT]{5}": f"{_BAR} close_time",  # this and the next two are Binance's
    "[NT]N[NT]{3}TBB?": "agg_trade_id price qty first last time is_buyer_maker",
    "[NT]N[NT]{2}TBB?": "id price qty value time is_buyer_maker",
    "TN{4}[NT]{0,3}": _BAR,
    "TCN{4}[NT]{0,3}": f"date {_BAR}",
    "WTN{4}[NT]{0,2}": f"symbol {_BAR}",
    "WTCN{4}[NT]{0,2}": f"symbol date {_BAR}",
    "TNN": "time price qty",  # Kraken's trades
}
"""By the cells of a row: a Time or date, a Clock time, a Number, a Boolean or a Word."""
_KINDS = {
    "T": r"\d{8,}(\.0+)?|\d{10}\.\d+|\d{8}[ t]\d.*|\d{4}[-/.]\d\d?[-/.]\d\d?.*"
    r"|\d\d?(?P<mark>[-/. ])(\d\d?|[a-z]{3,9})(?P=mark)\d\d.*|[a-z]{3,9} \d\d?,? \d{4}.*",
    "C": r"\d\d?:\d\d.*",
    "N": r"-?\$?\d*[.,]?\d[\d.,]*(e[-+]?\d+)?",
    "B": "true|false",
    "W": r"[a-z^][\w./^=-]*",
}
_LIKE_A_PRICE = 0.02
_SHOWN_MAX = 30


def bare(name: str) -> str:
    """A column's name without case, accents and separators."""
    return re.sub(r"[\W_]", "", unicodedata.normalize("NFKD", name.lower()))


def names_for(row: Sequence[str], sample: Sequence[Sequence[str]] = ()) -> list[str] | None:
    """Column names for a file that starts with data; None if the row is its heading.

    `sample` has the first rows, which show whether the column after the prices is a volume.
    """
    kinds = cell_kinds(row)
    if not set(kinds) & set("NT"):
        return None
    if re.match(r"\d{8},(0\d{3}|[0-2]\d[0-5]\d00),", ",".join(row)) and len(row) > len(
        _BAR.split()
    ):
        kinds = kinds if _is_like(sample or [row], 1, 2) else f"TC{kinds[2:]}"
    known = next((v.split() for k, v in _UNNAMED.items() if re.fullmatch(k, kinds)), [])
    is_counted = re.fullmatch(r"\d{10,}(\.\d+)?", row[0].strip())
    if kinds == "TNN" and (not is_counted or _is_like(sample or [row], 1, 2)):
        known = []  # daily closes, or a bid and an ask
    if known[-1:] == ["volume"] and len(row) >= len(known):
        at = len(known) - 1
        if len(row) > len(_BAR.split()) and re.match(r"\d{4}\.\d\d\.\d\d", row[0]):  # MetaTrader
            known[at:] = ["tick_volume"]
        elif len(row) > len(known) and (_is_like(sample, at - 1, at) or _is_within(sample, at)):
            known[at:] = ["adj_close" if len(row) == len(known) + 1 else "vwap", "volume"]
    return [*known, *map(str, range(len(known) + 1, len(row) + 1))][: len(row)]


def cell_kinds(row: Sequence[str]) -> str:
    """A letter of `_UNNAMED` for each cell, or a question mark."""
    cells = (cell.strip().lower() for cell in row)
    return "".join(next((k for k, v in _KINDS.items() if re.fullmatch(v, x)), "?") for x in cells)


def _is_like(sample: Sequence[Sequence[str]], one: int, other: int) -> bool:
    """Whether a column is near to another in all rows, or moves in proportion to it."""
    try:
        pairs = [[float(row[at].replace(",", ".")) for at in (one, other)] for row in sample]
        ratios = [second / first for first, second in pairs]
    except ValueError, IndexError, ZeroDivisionError:
        return False
    if len({second for _, second in pairs}) > 2 and max(ratios) <= 1:  # noqa: PLR2004
        return min(ratios) > max(ratios) * (1 - _LIKE_A_PRICE)
    return bool(ratios) and all(abs(ratio - 1) < _LIKE_A_PRICE for ratio in ratios)


def _is_within(sample: Sequence[Sequence[str]], at: int) -> bool:
    """Whether the column after a bar's prices is between its high and low in all of some rows."""
    try:
        rows = [[float(row[at - back]) for back in (2, 0, 3)] for row in sample]
    except ValueError, IndexError:
        return False
    return len(rows) > 1 and all(low <= value <= high for low, value, high in rows)


def is_left_out(name: str, mapped: Mapping[str, str]) -> bool:
    """Whether the user has mapped one of our columns to nothing."""
    return bare(str(mapped.get(name, name))) in {"", "none"}


def places_of(names: Sequence[str], mapped: Mapping[str, str]) -> dict[str, int]:
    """The position of each of our columns. `mapped` has the user's names, or positions from 1."""
    a.check_names("column", mapped, ALIASES)
    found = {bare(name): at for at, name in reversed(list(enumerate(names)))}
    usable = {str(at + 1): at for at in range(len(names))} | found
    places = {k: usable[bare(str(v))] for k, v in mapped.items() if bare(str(v)) in usable}
    found = {name: at for name, at in found.items() if at not in places.values()}
    for ours, others in ALIASES.items():
        for name in map(bare, (ours, *others.split())):
            if name in found and not (ours in mapped and is_left_out(ours, mapped)):
                places.setdefault(ours, found[name])
    deep = {at: x for name, at in found.items() for one in _DEEP if (x := one.fullmatch(name))}
    for at, level in deep.items():
        depth = int(level["n"]) - min(int(x["n"]) for x in deep.values())
        what = "price" if level["what"].startswith("p") else "qty"
        places.setdefault(f"{level['side']}_{what}{depth or ''}", at)
    if found.get("") == 0:  # pandas writes its index without a name
        places.setdefault("time", 0)
    return places


def shape_of(columns: Collection[str]) -> str:
    """The kind of table that has these of our columns, or ""."""
    return next((k for k, v in SHAPES.items() if {"time", *v} <= set(columns)), "")


def how_to_map(names: Sequence[str]) -> str:
    """The refusal of a table of an unknown kind."""
    shown = ", ".join(f"{name!r:.40}" for name in names[:_SHOWN_MAX])
    needs = "; ".join(f"{k}: {', '.join(SHAPES[k])}" for k in list(SHAPES)[1:6])
    return (
        f"is not LOBSTER, ITCH 5.0, DBN or a known table. Its columns are {shown}. A table needs "
        f"time, and for {needs}. Map yours by name or position, as in --column price=last or "
        '--column time=1 (in Python, columns={"price": "last"})'
    )
