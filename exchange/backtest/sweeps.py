"""Run a strategy with every combination of some parameters, on all cores."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from itertools import product
from multiprocessing import get_context
from typing import Any

from exchange.backtest.results import Results, frame_of

RUNS_MAX = 10_000
_FIGURES = ("pnl", "return_pct", "sharpe", "max_drawdown", "turnover", "fees", "orders")
_work: list[Callable[[int], Results]] = []  # of a worker process


def sweep(
    run: Callable[..., Results], grid: Mapping[str, Iterable[Any]], *, workers: int | None = None
) -> list[Results]:
    """Call `run` with each combination of the grid as keywords; the last name changes fastest.

    The workers are forked, so they share open recordings, and `run` can be any function.
    """
    values = {name: [x] if isinstance(x, str) else list(x) for name, x in grid.items()}
    if not 1 <= (count := math.prod(map(len, values.values()))) <= RUNS_MAX:
        raise ValueError(f"the grid has {count:,} combinations; a sweep takes 1 to {RUNS_MAX:,}")
    points = [dict(zip(values, one, strict=True)) for one in product(*values.values())]

    def work(number: int) -> Results:
        try:
            results = run(**points[number])
        except Exception as error:
            point = ", ".join(f"{name}={value}" for name, value in points[number].items())
            error.add_note(f"in the sweep's run with {point}")
            raise
        results.swept = points[number]
        return results

    has_affinity = hasattr(os, "sched_getaffinity")
    cores = len(os.sched_getaffinity(0)) if has_affinity else os.cpu_count() or 1
    if (workers := min(workers or cores, count)) == 1:
        return list(map(work, range(count)))
    with ProcessPoolExecutor(workers, get_context("fork"), _work.append, (work,)) as pool:
        return list(pool.map(_run, range(count)))


def _run(number: int) -> Results:
    return _work[-1](number)


def sweep_frame(runs: Sequence[Results], library: str = "pandas") -> Any:
    """A row for each run with its parameters and figures, for "pandas", "polars" or "arrow"."""
    columns = {name: [one.swept[name] for one in runs] for name in runs[0].swept}
    columns |= {name: [getattr(one, name) for one in runs] for name in _FIGURES}
    return frame_of(columns | {"fills": [len(one.fills) for one in runs]}, library)
