"""A cluster node's durable identity: incarnation, promised epoch and generation.

A new or wiped directory gets a new incarnation, so it is not mistaken for the old copy (rule 3 of
`docs/internals/replication.md`).
"""

from __future__ import annotations

import secrets
from typing import Final

from exchange.errors import OperatorFault
from storage.meta import LmdbMeta

INCARNATION_KEY: Final = "incarnation"
PROMISED_KEY: Final = "promised_epoch"
GENERATION_KEY: Final = "generation"
BEGUN_KEY: Final = "begun_generation"
"""The generation that this directory began when its node was promoted; 0 = none."""

_U64_BYTES: Final = 8


class DurableIdentity:
    """A node's durable identity in its data directory: incarnation, epoch and generation.

    Args:
        meta: of the directory.
        generation: as configured.
        is_dr: the node is configured as the dr node, which alone can be a promoted one.

    Raises:
        OperatorFault: the directory belongs to another generation than the configuration says, and
            did not begin it itself.
    """

    def __init__(self, meta: LmdbMeta, generation: int, *, is_dr: bool = False) -> None:
        self._meta = meta
        stored = self._number(GENERATION_KEY)
        if stored and stored < generation:
            raise OperatorFault(
                f"this data directory belongs to generation {stored}, the configuration says "
                f"cluster.generation = {generation}: the DR node was promoted meanwhile. Move the "
                "directory away and start the node with an empty one; it catches up"
            )
        begun = self._number(BEGUN_KEY)
        if is_dr and meta.get(BEGUN_KEY) is None and stored > generation:
            begun = stored  # promoted before this was kept
            meta.put_many({BEGUN_KEY: _encode(begun)})
        self.began_generation = begun > 0 and begun == stored
        """What was acknowledged in its generation is here, if anywhere, until a register begins."""
        self.is_promoted = is_dr and self.began_generation
        """A DR node that an operator promoted: it leads by its own register, whatever generation is
        configured."""
        if stored > generation and not self.is_promoted:
            raise OperatorFault(
                f"this data directory belongs to generation {stored}, the configuration says "
                f"cluster.generation = {generation}: write `generation = {stored}` into node.toml"
            )
        incarnation = self._number(INCARNATION_KEY)
        if not incarnation:
            incarnation = secrets.randbits(62) | 1
            meta.put_many(
                {
                    INCARNATION_KEY: _encode(incarnation),
                    GENERATION_KEY: _encode(generation),
                    BEGUN_KEY: _encode(0),
                }
            )
        self.incarnation = incarnation
        self.generation = max(stored, generation)

    @property
    def promised(self) -> int:
        """Lowest epoch that the node listens to; 0 = it promised nothing."""
        return self._number(PROMISED_KEY)

    def promise(self, epoch: int) -> None:
        """Store the promised epoch; durable on return."""
        self._meta.put_many({PROMISED_KEY: _encode(epoch)})

    def lead_with_others(self) -> None:
        """The register of the voters has begun: from now on this is a copy like others."""
        if self.began_generation and not self.is_promoted:
            self._meta.put_many({BEGUN_KEY: _encode(0)})
            self.began_generation = False

    def begin_generation(self, generation: int, register: bytes, register_key: str) -> None:
        """Store a generation with its register, in one transaction; durable on return."""
        begun = _encode(generation)
        self._meta.put_many({GENERATION_KEY: begun, BEGUN_KEY: begun, register_key: register})
        self.generation = generation
        self.began_generation = self.is_promoted = True

    def _number(self, key: str) -> int:
        raw = self._meta.get(key)
        return 0 if raw is None else int.from_bytes(raw, "little")


def is_of_cluster(meta: LmdbMeta) -> bool:
    """Whether a directory was ever used by a node of a cluster."""
    return meta.get(INCARNATION_KEY) is not None


def _encode(number: int) -> bytes:
    return number.to_bytes(_U64_BYTES, "little")
