"""The `kafka` service. Its position advances only past records that the brokers acknowledged."""

from __future__ import annotations

import asyncio
import time
from typing import Annotated, Any, Literal

import msgspec

from exchange.errors import OperatorFault
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.files.text import read_secret
from exchange.model.units import NS_PER_MS
from exchange.redaction import conceal
from exchange.services.kafka.checkpoint import KafkaDestination, starting_position
from exchange.services.kafka.records import FORK_HEADER, TOPICS, fork_record
from exchange.services.runtime import Context, Page, Service

LINGER_MS = 50
CHECKPOINT_S = 1.0
ALARM_S = 5.0
FLUSH_S = 0.2
RECORDS_PER_TURN = 500
DELIVERY = {"enable.idempotence": True, "acks": "all", "message.timeout.ms": 0}
"""Retry for ever and keep the order within a partition. These cannot be overridden."""


Topic = Literal["trades", "quotes", "depth", "executions", "forks", "marks", "funding", "payments"]


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the Kafka sink.

    Attributes:
        brokers: HOST:PORT, several with commas; required.
        prefix: put before each topic's name.
        topics: which to write. Executions name members and show hidden orders. "forks" has a
            record for each restore or DR promotion. "marks", "funding" and "payments" are for
            futures and perpetuals; payments name members too.
        start: where the sink begins if no copy of it has run before.
        password_file: holds the SASL password.
        properties: further librdkafka settings, such as "security.protocol".
    """

    brokers: str = ""
    prefix: Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z0-9._-]{0,200}$")] = "lockstep."
    topics: tuple[Topic, ...] = (
        "trades",
        "quotes",
        "depth",
        "executions",
    )
    start: Literal["earliest", "latest"] = "earliest"
    password_file: str = ""
    properties: dict[str, str | int | bool] = {}


class KafkaSink:
    """The Kafka producer that publishes the events, and reports trouble as an alarm."""

    def __init__(self, ctx: Context[Config]) -> None:
        from confluent_kafka import KafkaException, Producer

        self._ctx, config = ctx, ctx.config
        self._trouble = self._refusal = ""
        if not config.brokers:
            raise OperatorFault("name the brokers: --set kafka.brokers=HOST:PORT")
        if fixed := DELIVERY.keys() & config.properties.keys():
            raise OperatorFault(
                f"remove {min(fixed)} from kafka.properties: delivery depends on it"
            )
        settings: dict[str, Any] = {
            "partitioner": "murmur2_random",
            "compression.type": "lz4",
            "log_level": 2,
        }
        settings |= {**config.properties, **DELIVERY, "bootstrap.servers": config.brokers}
        settings |= {"error_cb": self._on_error, "on_delivery": self._on_delivery}
        if config.password_file:
            settings["sasl.password"] = read_secret(ctx.path(config.password_file))
        for key, value in config.properties.items():
            if key.endswith(
                ("password", "secret", "passphrase", "key.pem", ".jaas.config", "bearer.config")
            ):
                conceal(str(value))
        try:
            self._producer = Producer(settings)
        except KafkaException as error:
            raise OperatorFault(f"kafka.properties: {error.args[0].str()}") from error
        ctx.cleanup.callback(self._producer.purge)

    async def deliver(self, page: Page, directory: Directory) -> None:
        """Return once every record of a page is acknowledged."""
        ctx = self._ctx
        forks: dict[int, Any] = {
            fork.first_seq: [(FORK_HEADER, msgspec.json.encode(fork_record(fork)))]
            for fork in reversed(ctx.home.forks)
        }
        for topic in dict.fromkeys(ctx.config.topics):
            for count, record in enumerate(TOPICS[topic](page.batches, directory), 1):
                message = ctx.config.prefix + topic, msgspec.json.encode(record), record["symbol"]
                at_ms = int(record["ts_ns"]) // NS_PER_MS
                headers = next((forks[first] for first in forks if first <= record["seq"]), None)
                try:
                    self._producer.produce(*message, timestamp=at_ms, headers=headers)
                except BufferError:
                    await self._drain()
                    self._producer.produce(*message, timestamp=at_ms, headers=headers)
                if not count % RECORDS_PER_TURN:
                    await asyncio.sleep(0)
        await self._drain()

    async def _drain(self) -> None:
        ctx, alarm_at = self._ctx, time.monotonic() + ALARM_S
        while await asyncio.to_thread(self._producer.flush, FLUSH_S):
            if time.monotonic() > alarm_at and "broker" not in ctx.alarms:
                ctx.alarm("broker", f"{ctx.config.brokers} does not acknowledge: {self._trouble}")
        if self._refusal:
            raise OperatorFault(self._refusal)
        ctx.alarm("broker", "")

    def _on_error(self, error: Any) -> None:
        self._trouble = error.str()

    def _on_delivery(self, error: Any, message: Any) -> None:
        if error is not None:
            self._refusal = f"Kafka refused a record for {message.topic()}: {error.str()}"


def _require_terms(directory: Directory, seq: int) -> None:
    """A record that was sent with the wrong symbol or units cannot be taken back."""
    try:
        directory.require_terms(0, seq)
    except UnreadableRecord as error:
        raise OperatorFault(
            f"events from {seq} on could get the wrong symbol or decimals. First run `exctl "
            f"service rebuild kafka`, which sends everything again from event 1. Cause: {error}"
        ) from error


async def run(ctx: Context[Config]) -> None:
    """Deliver events until cancelled."""
    sink = KafkaSink(ctx)
    ctx.ready()
    await ctx.lease()
    to = KafkaDestination.of(ctx.config.prefix, ctx.config.brokers)
    position = await starting_position(ctx, to, latest=ctx.config.start == "latest")
    await ctx.save_checkpoint(position)
    # From the first event, a directory of its own also has the changes that left no record.
    due, own = 0.0, None if position.seq else Directory()
    async for page in ctx.events(position, linger_ms=LINGER_MS):
        if own:
            for batch in page.batches:
                own.on_batch(batch)
        elif page.batches:
            _require_terms(ctx.directory, page.batches[0].head.first_seq)
        await sink.deliver(page, own or ctx.directory)
        if page.position.seq >= ctx.home.directory_position.seq:
            own = None
        if page.position != position and time.monotonic() >= due:
            position, due = page.position, time.monotonic() + CHECKPOINT_S
            await ctx.save_checkpoint(position)


SERVICE = Service(
    run,
    Config,
    summary="trades, quotes, depth and executions to Kafka",
    extra="kafka",
    needs=("confluent_kafka",),
    rebuilds=True,
    rewind=lambda state, _: state,
)
