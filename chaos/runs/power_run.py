"""A cluster run of real power cuts, with each node's data on a disk image of its own."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from chaos.faults.power_faults import PowerCuts
from chaos.rig.disk_image import FILE_SYSTEMS, DiskImage
from chaos.rig.late_checkpoint_node import LATE_CHECKPOINT_NODE
from chaos.rig.process import SERVE
from chaos.rig.site import LAYOUTS, loopback
from chaos.runs.cluster_run import ClusterRun, ClusterSummary
from storage.durable import make_directory


def run(
    directory: Path,
    *,
    seed: int,
    cuts: int,
    layout: str,
    tell: Callable[[str], None],
    file_system: str = FILE_SYSTEMS[0],
    serve: Sequence[str] = SERVE,
    late_checkpoints: bool = False,
) -> ClusterSummary:
    """Run to the end, or to the first violation. The images stay, unmounted.

    With `late_checkpoints`, the cuts meet grown write-ahead logs with long laps.
    """
    kinds, mode = LAYOUTS[layout]
    site = loopback(directory, relayed=False, kinds=kinds)
    images = {}
    with ExitStack() as mounts:
        for node in site.nodes:
            image = images[node.name] = DiskImage(node.directory / "disk", file_system)
            mounts.callback(image.unmount)
            image.mount()
            make_directory(image.place / node.data.name)
            node.data.symlink_to(image.place / node.data.name)
        power = PowerCuts(images, tell, in_long_laps=late_checkpoints)
        made = ClusterRun(
            directory,
            seed,
            tell,
            serve=LATE_CHECKPOINT_NODE if late_checkpoints else serve,
            site=site,
            on_single_copy=mode,
            settle=power.wait_repaired,
        )
        return asyncio.run(made.run(power.draw(seed, cuts)))
