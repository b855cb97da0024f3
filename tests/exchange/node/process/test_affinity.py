"""CPU and NUMA pinning."""

from __future__ import annotations

import os

import pytest

from exchange.config.node_config import CpuConfig, parse_cores
from exchange.errors import OperatorFault
from exchange.node.process import affinity

pytestmark = pytest.mark.skipif(not hasattr(os, "sched_setaffinity"), reason="needs Linux")


def test_a_process_is_pinned_or_told_why_not(tmp_path, monkeypatch):
    before = os.sched_getaffinity(0)
    (tmp_path / "node1").mkdir()
    (tmp_path / "node1/cpulist").write_text(f"{max(before)}\n")
    monkeypatch.setattr(affinity, "NUMA_NODES", tmp_path)
    try:
        for config, core in (CpuConfig(str(min(before))), min), (CpuConfig(numa_node=1), max):
            affinity.pin(config)
            assert os.sched_getaffinity(0) == {core(before)}
        for config, text in {
            CpuConfig("9999"): "not available",
            CpuConfig("9999", 1): "outside NUMA node 1",
            CpuConfig("", 2): "has no cores",
            CpuConfig("3-1"): "must be a list",
        }.items():
            with pytest.raises(OperatorFault, match=text):
                affinity.pin(config)
    finally:
        affinity.pin(CpuConfig(",".join(map(str, before))))
    assert parse_cores("2-4, 8") == {2, 3, 4, 8}
