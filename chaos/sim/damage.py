"""Power cuts that damage the stored files of any nodes, which then boot in any order.

Damage is dealt only while each committed entry keeps a good copy, so every invariant must hold.
Some runs end by damaging one entry in all copies; then nobody may serve.
"""

from __future__ import annotations

import random
import shutil
import tempfile
from collections import Counter
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final
from unittest.mock import patch

from chaos.sim.checks import InvariantChecks, Violation
from chaos.sim.files import CLUSTER_ID, FILES, MaterializedDisk, store_snapshot
from chaos.sim.memory_stores import MemorySnapshotStore
from chaos.sim.network import Network
from chaos.sim.node import SimNode
from chaos.sim.register_model import RegisterModel
from chaos.sim.world import MS, SECOND, World
from replication.identity import DR
from replication.log_view import PRIMARY
from replication.repair import directory
from replication.repair.copies import Ask, RepairReply, RepairRequest, answer, repair_from
from replication.repair.directory import DirectoryRepair
from storage import wal
from storage.encryption.master_key import master_key
from storage.tail_doubt import read_doubt

REPAIR_PERIOD_NS: Final = 250 * MS
WAL_HALF_BYTES: Final = 32 * 1024
"""Small, so that laps fill and a run is quick."""

GROWN_WAL_STRIPES: Final = 5
"""In two seeds of five, whose stripes are smaller still."""

_IN_MEMORY: Final = Path("/dev/shm")  # noqa: S108 - only the parent of a private directory


class Damage:
    """Damages simulated nodes' files at power cuts, and runs their repairs.

    It deals damage until `stop`, and repairs until `close`.
    """

    def __init__(
        self,
        world: World,
        nodes: dict[str, SimNode],
        *,
        network: Network,
        register: RegisterModel,
        checks: InvariantChecks,
        injected: Counter[str],
    ) -> None:
        self._world, self._nodes, self._network = world, nodes, network
        self._register, self._checks, self._injected = register, checks, injected
        self._top = Path(tempfile.mkdtemp(dir=_IN_MEMORY if _IN_MEMORY.is_dir() else None))
        self._key = ""
        if world.odds(25):
            self._key = str(self._top / "master.key")
            master_key(self._key).generate()
        self._patches = ExitStack()
        is_wal_grown = world.seed % 5 in {0, 4}
        self._wal_stripes = GROWN_WAL_STRIPES if is_wal_grown else 1
        stripe_bytes = WAL_HALF_BYTES // 4 if is_wal_grown else WAL_HALF_BYTES
        self._patches.enter_context(patch.object(wal, "HALF_BYTES", stripe_bytes))
        self._patches.enter_context(patch.object(directory.log, "disabled", new=True))
        self._files: dict[str, MaterializedDisk] = {}
        self._repairs: dict[str, DirectoryRepair] = {}
        self._is_active = True
        register.votes_while_down = self._repairs
        world.after(world.between(2_000, 6_000) * MS, self._cut_power)
        world.after(REPAIR_PERIOD_NS, self._repair)

    def stop(self) -> None:
        """Deal no more damage."""
        self._is_active = False

    def close(self) -> None:
        """Remove the files."""
        for repair in self._repairs.values():
            repair.close()
        shutil.rmtree(self._top)
        self._patches.close()

    def is_undecidable(self) -> bool:
        """Whether no node can know that nothing acknowledged is lost, so that none may lead.

        Each in-sync member is then in doubt, under repair or empty, and some node hides entries.
        """
        members = self._register.value.in_sync
        for name in members:
            node = self._nodes[name]
            if node.is_up and not node.disk.doubt and node.disk.incarnation == members[name]:
                return False
        return any(map(self._hides_entries, self._nodes))

    def needs_promotion(self) -> bool:
        """Whether only a spare can vouch for the log, and has pruned what the data nodes lack."""
        members = self._register.value.in_sync
        running = [node for node in self._nodes.values() if node.is_up]
        whole = [node for node in running if node.name in members and not node.disk.doubt]
        if len(whole) != 1 or whole[0].kind != DR:
            return False
        others = (node for node in running if node not in whole)
        return all(node.disk.last_index < whole[0].disk.base_index for node in others)

    def flip_one_entry_each(self) -> None:
        """Damage another entry in each copy, so that no node can start by itself."""
        needed, nodes = self._needed_by_all(), self._nodes.values()
        if len(needed) >= len(nodes):
            self._injected["another entry in each copy"] += 1
            for node, index in zip(nodes, self._world.rng.sample(needed, len(nodes)), strict=True):
                self._power_off(node).flip_entry(index)

    def destroy_an_entry(self) -> None:
        """Damage all copies of an entry that no snapshot covers; raise Violation if one leads."""
        if not (needed := self._needed_by_all()):
            return
        index = self._world.rng.choice(needed)
        self._injected["entry without a good copy"] += 1
        for node in self._nodes.values():
            self._power_off(node).flip_entry(index)
        leaderships = self._checks.leaderships
        self._world.run(self._world.now + 7 * SECOND)
        if self._checks.leaderships > leaderships:
            raise Violation("I1", f"a node leads although entry {index} has no good copy")
        if not any("damaged" in repair.problem for repair in self._repairs.values()):
            raise Violation("I11", f"no node says that entry {index} is damaged")

    def _needed_by_all(self) -> range:
        disks = [node.disk for node in self._nodes.values()]
        first = 1 + max(disk.snapshot.log_index if disk.snapshot else 0 for disk in disks)
        return range(first, min(disk.facts.committed for disk in disks) - 3)  # not the last write

    def _hides_entries(self, name: str) -> bool:
        committed, doubt = self._checks.committed_index, self._nodes[name].disk.doubt
        if repair := self._repairs.get(name):
            if repair.log is None or max(repair.log.damaged, default=0) > committed:
                return True
            doubt, is_member = read_doubt(repair.log.meta), name in self._register.value.in_sync
            return is_member and doubt is not None and doubt.reaches_beyond(repair.log.last_index)
        if doubt and not self._register.value.version:  # the same as a register that was lost
            has_promise = any(node.disk.facts.promised for node in self._nodes.values())
            return has_promise and doubt.is_unbounded
        if doubt is None or name not in self._register.value.in_sync:
            return False
        # Entries that no copy knows to be committed could be those of a deposed primary.
        known = [node.replica.committed_index for node in self._nodes.values() if node.is_up]
        sure_to = max([doubt.after, *known])
        return doubt.reaches_beyond(sure_to) or self._register.value.committed > sure_to

    def _cut_power(self) -> None:
        if not self._is_active:
            return
        world = self._world
        percent = world.rng.choice((50, 100))
        victims = [node for node in self._nodes.values() if node.is_up and world.odds(percent)]
        for node in victims:
            files = self._power_off(node)
            if not files.hit and world.odds(15):
                files.tear_next_write()
                self._injected["torn write"] += 1
        for node in world.rng.sample(victims, len(victims)):
            names = world.rng.choices(list(FILES), list(FILES.values()), k=world.between(0, 2))
            for name in dict.fromkeys(names):
                self._damage(node, name)
        world.after(world.between(3_000, 9_000) * MS, self._cut_power)

    def _power_off(self, node: SimNode) -> MaterializedDisk:
        node.end(power=True, why="power cut")
        node.is_held = True
        # Its own generator, so that a seed's run does not depend on the bytes that LMDB wrote.
        chance = random.Random(self._world.rng.random())
        path = self._top / node.name
        stripes = self._wal_stripes
        files = MaterializedDisk(node.disk, path, self._key, chance, self._checks, stripes=stripes)
        self._files[node.name] = files
        delay_ms = self._world.rng.choice((100, 100, 2_000, 4_000))
        self._world.after(self._world.between(1, delay_ms) * MS, partial(self._boot, node))
        return files

    def _damage(self, node: SimNode, name: str) -> None:
        files = self._files[node.name]
        if not (files.path / name).exists():
            return
        kind, content, touched = files.draw_damage(name)
        others = [other for other in self._nodes.values() if other is not node]
        for index in sorted(touched - {0}):
            if not any(self._has_good_copy(other, node, index) for other in others):
                return
        (files.path / name).write_bytes(content)
        files.hit |= touched
        self._checks.lost_disks.add((node.name, node.disk.incarnation))
        self._injected[f"{kind} in {name}"] += 1
        self._world.note(f"{kind} in {node.name}/{name}")

    def _has_good_copy(self, holder: SimNode, victim: SimNode, index: int) -> bool:
        disk, files = holder.disk, self._files.get(holder.name)
        if index > disk.last_index or index in (files.hit if files else disk.damaged):
            # A primary may still commit what the victim has acknowledged, but then it has a copy.
            return index > max(self._checks.committed_index, disk.last_index)
        at = max(index, disk.base_index, victim.disk.base_index)
        if at > min(disk.last_index, victim.disk.last_index):
            return at == disk.base_index
        return disk.chain_digest(at) == victim.disk.chain_digest(at)

    def _boot(self, node: SimNode) -> None:
        files = self._files[node.name]
        if files.load():
            self._start(node)
        else:
            self._repairs[node.name] = DirectoryRepair(files.path, CLUSTER_ID, 1, self._key)

    def _start(self, node: SimNode) -> None:
        shutil.rmtree(self._files.pop(node.name).path)
        node.is_held = False
        node.start()

    def _repair(self) -> None:
        for name, node in self._nodes.items():
            peers: dict[str, Ask] = {
                peer: partial(self._ask, name, peer) for peer in self._nodes if peer != name
            }
            if repair := self._repairs.get(name):
                repair.try_peers(peers)
                if not repair.problem:
                    self._repairs.pop(name).close()
                    if not self._files[name].load():
                        raise Violation("I12", f"{name} does not start after its repair")
                    self._start(node)
            elif node.is_up and node.disk.damaged:
                for ask in peers.values():
                    repair_from(node.disk, ask)
                if node.disk.damaged and self._world.odds(10):
                    node.replica.skip_damaged(max(node.disk.damaged))
        self._world.after(REPAIR_PERIOD_NS, self._repair)

    def _ask(self, asker: str, name: str, want: RepairRequest) -> RepairReply | None:
        node, reaches = self._nodes[name], self._network.reaches
        if not (reaches(asker, name) and reaches(name, asker)):
            return None
        if repair := self._repairs.get(name):
            return repair.serve(want)
        if not node.is_up or node.paused_until > self._world.now:
            return None
        snapshots = MemorySnapshotStore()
        store_snapshot(node.disk, snapshots)
        leads = node.replica.role.role == PRIMARY and self._register.reachable(name)
        return answer(node.disk, snapshots, want, int(leads))
