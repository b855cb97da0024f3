"""Read a workload file: new orders, cancels and modifies in one instrument."""

from __future__ import annotations

import numpy as np

NEW, CANCEL, MODIFY = range(3)
HEAD_BYTES = 16
MESSAGE = np.dtype(
    {
        "names": ["kind", "sells", "ioc", "qty", "order", "ticks"],
        "formats": ["u1", "u1", "u1", "<u4", "<i8", "<i8"],
        "offsets": [0, 1, 2, 4, 16, 24],
        "itemsize": 40,
    }
)


def read_tape(path):
    """The messages, with orders numbered from 1 as they arrive, as the engine numbers them."""
    tape = np.fromfile(path, MESSAGE, offset=HEAD_BYTES)
    arrivals = tape["order"][tape["kind"] == NEW]
    numbers = np.zeros(tape["order"].max() + 1, np.int64)
    numbers[arrivals] = np.arange(1, len(arrivals) + 1)
    tape["order"] = numbers[tape["order"]]
    return tape
