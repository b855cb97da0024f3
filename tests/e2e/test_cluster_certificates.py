"""The certificates of a cluster end, and are renewed while it runs (in process, real sockets)."""

from __future__ import annotations

from pathlib import Path

import pytest

from cli.security import pki
from exchange.node.cluster import link_certificates
from exchange.node.cluster.arbiter_node import ArbiterNode
from tests.e2e.cluster_rig import clustered


@pytest.mark.slow
async def test_every_node_tells_that_its_certificates_end_and_takes_over_new_ones(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(link_certificates, "EXPIRY_ALARM_S", 1_000 * 86_400)
    async with clustered(tmp_path) as cluster:
        for name in ("n1", "dr"):
            core = cluster.data(name).core
            await cluster.until(
                lambda core=core: any("certificates" in text for text in core.alarms.texts),  # type: ignore[misc]
                f"the alarm of {name}",
            )
        arbiter = cluster.running["arbiter"]
        assert isinstance(arbiter, ArbiterNode)
        assert "certificates" in " ".join(arbiter._rows()[0].alarms)  # noqa: SLF001

        folder = tmp_path / "cluster" / "pki"
        pki.renew(folder, tmp_path / "new", days=2_000)
        folder.rename(tmp_path / "old")
        (tmp_path / "new").rename(folder)

        def alarms() -> str:
            told = [cluster.data(name).core.alarms.texts for name in ("n1", "n2", "dr")]
            told.append(arbiter._rows()[0].alarms)  # noqa: SLF001
            return str(told)

        await cluster.until(lambda: "certificates" not in alarms(), "the end of all alarms")
        await cluster.stop("n2")
        await cluster.start("n2")
        await cluster.in_sync("n1", "n2")
