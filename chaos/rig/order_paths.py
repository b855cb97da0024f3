"""Which order path serves, by the nodes' status and metrics."""

from __future__ import annotations

import asyncio
import re
import time
from collections import Counter
from contextlib import closing
from http.client import HTTPConnection

from chaos.rig.cluster import LOOK_S, Cluster, View
from chaos.rig.process import NodeDied

NATIVE, PYTHON = "native", "python"
WAIT_S = 30.0
SAMPLE = re.compile(r'^exchange_commands_total\{path="(\w+)"\} (\S+)$', re.MULTILINE)
FIX_SAMPLE = re.compile(r'^lockstep_fix_requests_total\{.*path="(\w+)".*\} (\S+)$', re.MULTILINE)
LASTING = re.compile(r'\w+ = "|the native ')
"""Reasons for the Python path that do not pass: a setting, or an extension that is not built."""


def commands_by_path(metrics_address: str, sample: re.Pattern[str] = SAMPLE) -> Counter[str]:
    """What a process has counted since its start; nothing for a release without the metric."""
    with closing(HTTPConnection(metrics_address, timeout=WAIT_S)) as connection:
        connection.request("GET", "/metrics")
        text = connection.getresponse().read().decode()
    return Counter({path: int(float(count)) for path, count in sample.findall(text)})


async def wait_native(cluster: Cluster) -> View:
    """Return once the cluster is whole, and each data node that can is native. Raises NodeDied."""
    deadline = time.monotonic() + WAIT_S
    while True:
        view = await cluster.wait_whole()
        reasons = {name: view.nodes[name].order_path_reason for name in cluster.data_names}
        if all(not why or LASTING.match(why) for why in reasons.values()):
            return view
        if time.monotonic() > deadline:
            raise NodeDied(f"not on the native path after {WAIT_S:g} s: {reasons}")
        await asyncio.sleep(LOOK_S)
