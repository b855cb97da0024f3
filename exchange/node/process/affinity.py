"""Pin the process to cores or to a NUMA node.

This happens before recovery, so Linux allocates the engine's memory on the node of those cores.
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from exchange.config.node_config import CpuConfig, parse_cores
from exchange.errors import OperatorFault

NUMA_NODES = Path("/sys/devices/system/node")


def pin(config: CpuConfig) -> None:
    """Apply `[cpu]` to all present and future threads. Raises OperatorFault."""
    if not config.cores and config.numa_node is None:
        return
    if not hasattr(os, "sched_setaffinity"):
        raise OperatorFault("cpu.cores and cpu.numa_node need Linux; remove them")
    available = os.sched_getaffinity(0)
    if config.numa_node is not None:
        path = NUMA_NODES / f"node{config.numa_node}" / "cpulist"
        available = parse_cores(path.read_text("ascii")) if path.exists() else set()
        if not available:
            raise OperatorFault(f"cpu.numa_node = {config.numa_node} has no cores; see `lscpu`")
        if not parse_cores(config.cores) <= available:
            raise OperatorFault(
                f"cpu.cores = {config.cores!r} is outside NUMA node {config.numa_node}, "
                f"which has cores {sorted(available)}"
            )
    # Isolated cores are not in the inherited mask, so only the kernel can say what is allowed.
    cores = parse_cores(config.cores) or available
    for thread in Path("/proc/self/task").iterdir():
        with suppress(OSError):  # the thread has ended, or the check below reports it
            os.sched_setaffinity(int(thread.name), cores)
    granted = os.sched_getaffinity(0)
    if not granted <= cores or (config.cores and granted != cores):
        raise OperatorFault(
            f"[cpu]: cores {sorted(cores - granted)} are not available to this process; see `lscpu`"
        )
