"""Where the active copy of the sink begins.

Copies share the consumer position in the log, which also holds back retention. A copy's own
checkpoint is more recent, and only saves duplicates.
"""

from __future__ import annotations

from typing import Any

import msgspec

from exchange.model.store.namespaces import CONSUMERS
from exchange.model.store.namespaces import KAFKA_SINK as NAMESPACE
from exchange.services.runtime import Context, Position

KEY = "destination"


class KafkaDestination(msgspec.Struct, frozen=True):
    """The Kafka brokers and topic prefix that the sink's stored position applies to."""

    prefix: str
    brokers: tuple[str, ...]

    @classmethod
    def of(cls, prefix: str, brokers: str) -> KafkaDestination:
        """From the settings."""
        return cls(prefix, tuple(sorted({one.strip().lower() for one in brokers.split(",")})))

    def matches(self, other: KafkaDestination | None) -> bool:
        """Copies need not list all of a cluster's brokers."""
        return bool(other and other.prefix == self.prefix and {*other.brokers} & {*self.brokers})


async def starting_position(ctx: Context[Any], to: KafkaDestination, *, latest: bool) -> Position:
    """The last event that needs no sending. It is shared before this returns; hold the lease."""
    position, _ = ctx.load_checkpoint()
    shared = ctx.records.decoded_or(CONSUMERS, ctx.name, int, 0)
    is_same = to.matches(
        ctx.records.decoded_or(NAMESPACE, KEY, KafkaDestination, KafkaDestination("", ()))
    )
    if ctx.has_checkpoint:
        # At the first event it is a rebuild, or the checkpoint could not be read.
        if is_same and shared and 0 < position.seq < shared:
            position = Position(shared)
    elif shared is not None and (is_same or latest):
        position = Position(shared)
    elif latest:
        position = Position((await ctx.client.status()).last_seq)
    if shared is None or not is_same:
        await ctx.put_record(CONSUMERS, ctx.name, b"%d" % position.seq)
        await ctx.put_record(NAMESPACE, KEY, msgspec.json.encode(to))
    return position
