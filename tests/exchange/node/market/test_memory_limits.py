"""Limits of enclosing cgroups, in both versions."""

from __future__ import annotations

import pytest

from exchange.node.market.memory_limits import memory_limits

V2 = {
    "proc/self/cgroup": "0::/pod/node\n",
    "sys/fs/cgroup/pod/node/memory.max": "max\n",
    "sys/fs/cgroup/pod/memory.max": "9000\n",
    "sys/fs/cgroup/pod/memory.stat": "anon 700\nfile 8000\n",
}
V1_IN_A_CONTAINER = {
    "proc/self/cgroup": "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n",
    "sys/fs/cgroup/memory/memory.limit_in_bytes": "9000\n",
    "sys/fs/cgroup/memory/memory.stat": "total_cache 8000\ntotal_rss 700\n",
}
STATUS = "Name:\tnode\nVmSize:\t9 kB\nVmData:\t7 kB\nVmRSS:\t5 kB\nRssAnon:\t2 kB\n"


@pytest.mark.parametrize("files", [V2, V1_IN_A_CONTAINER])
def test_a_cgroup_counts_without_its_file_cache(tmp_path, files):
    for name, text in {**files, "proc/self/status": STATUS}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert memory_limits(4096, tmp_path)[1:3] == [
        ("the cgroup limit", 700, 9000),
        ("limits.memory_bytes", 2048, 4096),
    ]
