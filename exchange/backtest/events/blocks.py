"""A block of events: a two-dimensional int64 array whose first index is the column."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from exchange.backtest import messages as m

Block = NDArray[np.int64]
Column = NDArray[Any]

TS, KIND, ORDER, SIDE, PRICE, QTY, LINE, SCALE, ARRIVAL, SOURCE = range(10)
"""As in a `Message`, but QTY has SCALE decimals. An unknown ARRIVAL is 0."""
WIDTH = SOURCE + 1
ROWS = 16_384
POWERS = 10 ** np.arange(19, dtype=np.int64)
INT_MAX = (1 << 63) - 1
ORDER_MASK = (1 << 64) - 1


def blank(count: int) -> Block:
    """So many events with every column 0."""
    return np.zeros((WIDTH, count), np.int64)


def marker(ts_ns: int, kind: int) -> Block:
    """One event without a price."""
    block = blank(1)
    block[TS], block[KIND] = ts_ns, kind
    return block


def is_kind(block: Block, kinds: Iterable[int]) -> Column:
    """Which events have one of some kinds."""
    table = np.zeros(len(m.KIND_NAMES), bool)
    table[list(kinds)] = True
    return np.asarray(table.take(block[KIND]))


def where(block: Block, mask: Column) -> Block:
    """The events of a mask; the block itself if that is all of them."""
    return block if mask.all() else block.compress(mask, axis=1)


def seen_at(block: Block) -> Column:
    """The arrival time, or the exchange's time where that is unknown."""
    arrivals = block[ARRIVAL]
    times = block[TS]
    seen: Column = np.where(arrivals, arrivals, times)
    return seen


def from_messages(messages: Sequence[m.Message]) -> Block:
    """Raises OverflowError for a number beyond 64 bits."""
    block = blank(len(messages))
    block[SCALE] = m.DECIMALS
    try:
        block[:SCALE] = np.array(messages, np.int64).T
    except OverflowError:
        for at, (ts_ns, kind, order, side, price, qty, line) in enumerate(messages):
            zeros = max(n for n in range(m.DECIMALS + 1) if not qty % 10**n)
            signed = order - (order > INT_MAX) * (ORDER_MASK + 1)
            row = ts_ns, kind, signed, side, price, qty // 10**zeros, line, m.DECIMALS - zeros
            block[:ARRIVAL, at] = np.array(row, np.int64)
    return block


def to_messages(block: Block) -> Iterator[m.Message]:
    """The events one by one."""
    units = POWERS[m.DECIMALS :: -1].tolist()
    for ts_ns, kind, order, side, price, qty, line, scale in block[:ARRIVAL].T.tolist():
        yield ts_ns, kind, order & ORDER_MASK, side, price, qty * units[scale], line


def scales(block: Block) -> Any:
    """The column SCALE, or its only value: NumPy divides much faster by one number."""
    column = block[SCALE]
    return column[0] if (column == column[0]).all() else column


def in_decimals(block: Block, decimals: int) -> Column:
    """The quantities in units of 10**-decimals, rounded down."""
    shift = decimals - scales(block)
    units: Column = block[QTY] * POWERS[np.maximum(shift, 0)] // POWERS[np.maximum(-shift, 0)]
    return units


def event(rows: Block, kind: Any, side: Any = 0, price: Any = 0, qty: Any = (0, 0)) -> Block:
    """Events with the times and lines of `rows`. `qty` is the units and their decimals."""
    made = rows.copy()
    made[KIND], made[SIDE], made[PRICE], (made[QTY], made[SCALE]) = kind, side, price, qty
    return made


def interleaved(layers: Sequence[tuple[Block, Any]]) -> Block:
    """The first event of each layer, then the second, and so on, where its mask is true."""
    count = layers[0][0].shape[1]
    mask = np.stack([np.broadcast_to(keep, count) for _, keep in layers], axis=1)
    return where(np.stack([x for x, _ in layers], axis=2).reshape(WIDTH, -1), mask.ravel())


def merge(streams: Sequence[Iterator[Block]]) -> Iterator[Block]:
    """Sorted streams as one. At one time the earlier stream goes first, all in one block."""
    if len(streams) == 1:
        yield from (block for block in streams[0] if block.size)
        return
    held, unread, horizon = [list[Block]() for _ in streams], dict(enumerate(streams)), 0
    while unread:
        for at, stream in list(unread.items()):
            while not held[at] or held[at][-1][TS, -1] <= horizon:
                if (block := next(stream, None)) is None:
                    del unread[at]
                    break
                if block.size:
                    held[at].append(block)
        horizon = min((held[at][-1][TS, -1] for at in unread), default=INT_MAX)
        due: list[Block] = []
        for pieces in held:
            cuts = [(x, int(np.searchsorted(x[TS], horizon))) for x in pieces]
            due += [x[:, :cut] for x, cut in cuts if cut]
            pieces[:] = [x[:, cut:] for x, cut in cuts if cut < x.shape[1]]
        if due:
            yield _sorted(due)


def _sorted(pieces: Sequence[Block]) -> Block:
    """Column by column, so that the unsorted copy stays in the cache."""
    order = np.argsort(np.concatenate([x[TS] for x in pieces]), kind="stable")
    block = np.empty((WIDTH, len(order)), np.int64)
    for at, column in enumerate(block):
        np.concatenate([x[at] for x in pieces]).take(order, out=column, mode="wrap")
    return block
