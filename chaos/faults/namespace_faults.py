"""Faults that need namespaces and root: isolation, packet loss and full disks.

Partitions drop packets here, where the relay only delays them.
"""

from __future__ import annotations

import asyncio
from typing import Final

from chaos.faults.disk_faults import has_stopped_itself
from chaos.faults.fault import NAMESPACES, Fault, FaultContext, Step
from chaos.rig.namespace_site import fill, make_room
from chaos.rig.namespaces import NamespaceNetwork

BAD_LINK_S: Final = 3.0
ANSWER_S: Final = 5.0
FULL_S: Final = 1.0


def namespace_network(bent: FaultContext) -> NamespaceNetwork:
    """The cluster's network. Raises TypeError unless its nodes run in namespaces."""
    if not isinstance(bent.network, NamespaceNetwork):
        raise TypeError("this fault needs network namespaces")
    return bent.network


async def _cut_off(bent: FaultContext) -> None:
    """Neither nodes nor clients reach the primary."""
    namespace_network(bent).cut_off(bent.view.primary)


async def _lose(bent: FaultContext) -> None:
    namespace_network(bent).lose()
    await _clients_are_served(bent, "while a tenth of the packets is lost")


async def _narrow(bent: FaultContext) -> None:
    namespace_network(bent).narrow()
    await _clients_are_served(bent, "over links of 2 Mbit/s")


async def _clients_are_served(bent: FaultContext, why: str) -> None:
    await asyncio.sleep(BAD_LINK_S)
    await bent.answers_within(ANSWER_S, why)


async def _heal(bent: FaultContext) -> None:
    namespace_network(bent).heal()


async def _fill_primary(bent: FaultContext) -> None:
    fill(bent.cluster.disks[bent.view.primary])


async def _fill_standby(bent: FaultContext) -> None:
    """Clients do not notice for long."""
    fill(bent.cluster.disks[bent.standby])
    await asyncio.sleep(FULL_S)
    await bent.answers_within(ANSWER_S, f"after the disk of {bent.standby} was full")


def _emptied(*, of_primary: bool) -> Step:
    """It stopped itself; then there is room again, and it is started."""

    async def undo(bent: FaultContext) -> None:
        name = bent.view.primary if of_primary else bent.standby
        await has_stopped_itself(bent.process(name))
        make_room(bent.cluster.disks[name])
        bent.cluster.start()

    return undo


IN_NAMESPACES = (
    Fault("cut_off_primary", _cut_off, _heal, switches=True, needs=NAMESPACES, weight=3),
    Fault("lossy_network", _lose, _heal, needs=NAMESPACES),
    Fault("narrow_network", _narrow, _heal, needs=NAMESPACES),
    Fault(
        "disk_full_primary",
        _fill_primary,
        _emptied(of_primary=True),
        switches=True,
        needs=NAMESPACES,
    ),
    Fault("disk_full_standby", _fill_standby, _emptied(of_primary=False), needs=NAMESPACES),
)
"""Every fault that needs namespaces."""
