"""Power cuts of one, some or all nodes, which boot in any order and with damaged files."""

from __future__ import annotations

import asyncio
import os
import random
import signal
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from chaos.faults.fault import ExpectationFailed, Fault, FaultContext
from chaos.faults.file_damage import LOG, REGISTER, WAL, FileDamage
from chaos.rig.cluster import ClusterProcess
from chaos.rig.disk_image import DiskImage
from replication.raft.journal import check_journal
from storage.errors import CorruptionError, StorageError
from storage.verify import verify
from storage.wal import HALF_BYTES, read_live

LOAD_S_MAX: Final = 1.0
BOOT_GAP_S_MAX: Final = 0.3
LATE_S: Final = 4.0
"""How long the others may try to lead before a late node boots."""

LONG_LAP_S, LONG_LAP_LOOK_S = 120.0, 0.5
REPAIR_S, REPAIR_LOOK_S = 90.0, 1.0
QUICK_SCRUB: Final = {"scrub.cpu_percent": 100, "scrub.pause_s": 3}
"""For a damaged node, which otherwise would first look after five minutes."""


class PowerCuts:
    """Power cut faults for nodes whose data is on disk images.

    `tell` gets a line for each damage. With `in_long_laps`, each cut waits until a victim's
    write-ahead log is written beyond its first stripe.
    """

    def __init__(
        self,
        images: Mapping[str, DiskImage],
        tell: Callable[[str], None],
        *,
        in_long_laps: bool = False,
    ) -> None:
        self._images = images
        self._tell = tell
        self._in_long_laps = in_long_laps
        self._boot_order: list[str] = []
        self._damaged: set[str] = set()

    def draw(self, seed: int, count: int) -> list[Fault]:
        """So many cuts. Every other one, from the first, hits all nodes."""
        chance, nodes = random.Random(seed), len(self._images)
        sizes = [chance.randrange(1, nodes) if number % 2 else nodes for number in range(count)]
        return [
            Fault(f"power_cut_{size}_of_{nodes}", partial(self._cut, size), self._boot)
            for size in sizes
        ]

    async def wait_repaired(self, bent: FaultContext) -> None:
        """Wait until clients trade and no damage is left, which the next cut would add to."""
        await bent.answers_within(REPAIR_S, "after a power cut")
        while self._damaged:
            await _wait_sound(bent, bent.process(self._damaged.pop()))
        await bent.cluster.wait_whole()

    async def _cut(self, size: int, bent: FaultContext) -> None:
        self._boot_order = bent.chance.sample(sorted(self._images), size)
        victims = list(map(bent.process, self._boot_order))
        if self._in_long_laps:
            await _wait_long_lap(victims)
        await asyncio.sleep(bent.chance.uniform(0, LOAD_S_MAX))
        in_sync = (await bent.cluster.wait_whole()).in_sync
        await asyncio.to_thread(self._power_off, victims)
        self._tell(f"   cut, in boot order: {', '.join(self._boot_order)}")
        stopped = {process.node.name: process.data_dir for process in victims}
        chance = random.Random(bent.chance.random())
        damage = await asyncio.to_thread(FileDamage, stopped, in_sync, chance)
        for node, what in await asyncio.to_thread(lambda: list(damage.deal())):
            self._damaged.add(node)
            self._tell(f"   {node}{' (witness)' * (node == damage.witness)}: {what}")

    # Each node leads its own process group. It is stopped first, so that it sees no disk error.
    def _power_off(self, victims: Sequence[ClusterProcess]) -> None:
        images = [self._images[process.node.name] for process in victims]
        for process in victims:
            os.killpg(process.pid, signal.SIGSTOP)
        for image in images:
            image.cut_power()
        for process in victims:
            process.kill_group()
        for image in images:
            image.unmount()
            image.mount()

    async def _boot(self, bent: FaultContext) -> None:
        *early, last = victims = list(map(bent.process, self._boot_order))
        for process in victims:
            process.keys = {key: to for key, to in process.keys.items() if key not in QUICK_SCRUB}
            if process.node.name in self._damaged:
                process.keys |= QUICK_SCRUB
        for process in early:
            process.start()
            await asyncio.sleep(bent.chance.uniform(0, BOOT_GAP_S_MAX))
        if bent.chance.getrandbits(1):
            with suppress(ExpectationFailed):  # the others may be right to wait for it
                await bent.answers_within(LATE_S, "")
        last.start()


async def _wait_long_lap(victims: Sequence[ClusterProcess]) -> None:
    files = [process.data_dir / WAL for process in victims]
    files = [file for file in files if file.exists()]  # an arbiter has none
    deadline = time.monotonic() + LONG_LAP_S
    while files and not await asyncio.to_thread(any, map(_is_in_long_lap, files)):
        if time.monotonic() > deadline:
            raise ExpectationFailed(f"no lap left its first stripe in {LONG_LAP_S:g} s")
        await asyncio.sleep(LONG_LAP_LOOK_S)


def _is_in_long_lap(file: Path) -> bool:
    try:
        return read_live(file).end > HALF_BYTES
    except CorruptionError:  # it was read in the middle of writes; `_wait_sound` finds damage
        return False


async def _wait_sound(bent: FaultContext, process: ClusterProcess) -> None:
    deadline = time.monotonic() + REPAIR_S
    while damage := await asyncio.to_thread(_damage_of, process):
        if time.monotonic() > deadline:
            raise ExpectationFailed(
                f"{process.node.name} is still damaged after {REPAIR_S:g} s: {damage}"
            )
        await asyncio.sleep(REPAIR_LOOK_S)
        await bent.cluster.wait_whole()


def _damage_of(process: ClusterProcess) -> str:
    data_dir = process.data_dir
    try:
        faults = verify(data_dir).faults if (data_dir / LOG).exists() else ()
        return str(faults[0]) if faults else check_journal(data_dir / REGISTER)
    except (StorageError, OSError) as error:  # the node may be replacing a file
        return repr(error)
