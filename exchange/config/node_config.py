"""Node configuration and its defaults.

Read once from TOML. Unknown keys, wrong types and out-of-range values are refused.

    node_name = "n1"
    data_dir = "/var/lib/lockstep"
    listen = "127.0.0.1:7001"
    [auth]
    mode = "token"
    token_file = "tokens.toml"

A relative path counts from the directory of the file, so a folder that holds both can be moved.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Annotated, Literal

import msgspec

from exchange.config.address import (
    is_loopback,
    join_address,
    listen_setting,
    parse_address,
    share_a_port,
)
from exchange.config.cluster_config import NODE_NAME, ClusterConfig, check_cluster
from exchange.config.tracing_config import TracingConfig, check_tracing
from exchange.errors import OperatorFault
from exchange.files.documents import load
from exchange.model.venue.editions import default_of, keys_of_table, parse_edition
from exchange.model.wire.codec import ENTRY_BYTES_MAX, ENTRY_COMMANDS_MAX

MEMBER_RATE = 10_000
"""Far above what members need, and an hour of it still fits into the memory of a node."""
OUCH_OFFSET = 200
SECRETS_KEY_FILE = "secrets.key"

BACKDATE_VARIABLE = "LOCKSTEP_DEMO_LAG_FILE"
"""Set by `exchange up --demo` for the nodes of a new exchange; see `BackdatedClock`."""

Positive = Annotated[int, msgspec.Meta(ge=1)]


class AuthConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Client authentication.

    In mode `open`, callers state their member in gRPC metadata without proof, so it is allowed on
    loopback only. Mode `token` checks bearer tokens against `token_file`. With
    `tls.client_ca_file`, a client certificate identifies the caller. API keys work in every mode.

    Attributes:
        secrets_key_file: encrypts API secrets; the same on all data nodes. Default: `secrets.key`
            beside the cluster's CA certificate, or in the data directory of a single node.
    """

    mode: Literal["open", "token"] = "open"
    token_file: str = ""
    secrets_key_file: str = ""


class TlsConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The server's PEM files. Without them TLS is off, which is allowed on loopback only.

    A running node reloads the files when they change.

    Attributes:
        client_ca_file: require client certificates signed by these authorities; "" = none.
        client_crl_file: certificate revocation lists signed by those authorities; "" = none.
    """

    certificate_file: str = ""
    key_file: str = ""
    client_ca_file: str = ""
    client_crl_file: str = ""


class LimitsConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Size, concurrency and rate limits of a node.

    Attributes:
        entry_commands, entry_bytes: maximum size of a log entry. The rest goes into the next.
        pending_commands, pending_bytes: maximum of admitted but unanswered commands. Further ones
            get RESOURCE_EXHAUSTED.
        message_bytes: maximum size of a gRPC message. The transport refuses larger ones.
        session_commands: maximum commands per OrderSession message. More get INVALID_ARGUMENT.
        deadline_s_max: the default and maximum deadline of a unary call.
        disk_reserve_bytes: with less free disk, only commands that reduce risk are admitted.
        memory_bytes: memory that this node may use, besides any cgroup limit or rlimit; 0 = the
            machine's. An alarm is raised at 80 %, and new orders are refused at 90 %.
        calls: maximum open calls and streams. Further ones get RESOURCE_EXHAUSTED, except those
            of operators.
        caller_calls: the same limit per member, or per host for anonymous callers.
        connection_calls: the same limit per connection, in token mode without client
            certificates. Further calls wait in the client, or are reset.
        stranger_rate: calls per second of all unauthenticated clients together. Further calls
            are queued; 0 = unlimited.
        member_rate: commands per second of one member, including cancels. Further ones get
            RESOURCE_EXHAUSTED; 0 = unlimited. The default is 10,000, or unlimited without
            authentication, where a caller can use any member's name.
    """

    entry_commands: Positive = 4096
    entry_bytes: Positive = 1 << 20
    pending_commands: Positive = 65_536
    pending_bytes: Positive = 16 << 20
    message_bytes: Positive = 1 << 20
    session_commands: Positive = 4096
    deadline_s_max: Positive = 60
    disk_reserve_bytes: Annotated[int, msgspec.Meta(ge=0)] = 256 << 20
    calls: Positive = 16_384
    caller_calls: Positive = 4096
    connection_calls: Positive = 256
    stranger_rate: Annotated[int, msgspec.Meta(ge=0)] = 100
    member_rate: Annotated[int, msgspec.Meta(ge=0)] | None = None
    memory_bytes: Annotated[int, msgspec.Meta(ge=0)] = 0


class ScrubConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The background check that reads all stored data, so that damage is repaired early.

    Attributes:
        cpu_percent: the share of one core that it uses while it runs; 0 = no check.
        pause_s: seconds between two passes. The first begins at most five minutes after the start.
    """

    cpu_percent: Annotated[float, msgspec.Meta(ge=0, le=100)] = 1.0
    pause_s: Annotated[float, msgspec.Meta(ge=1, le=30 * 86400)] = 6 * 3600.0


class SnapshotConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Automatic snapshots of the engine's state.

    A node takes one when that shortens recovery, and at the end of a busy trading day. With
    `[retention]`, it takes one at every day end.

    Attributes:
        every_commands: take one after this many commands, or less often if snapshots are large.
            0 = no fixed number, or a million for the reference engine.
        keep: how many of the newest snapshots are kept.
    """

    every_commands: Annotated[int, msgspec.Meta(ge=0)] = 0
    keep: Positive = 3


class RetentionConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How much of the log a node keeps; 0 = all of it. Each limit removes the oldest entries.

    An entry is pruned, with its events, only after it has been written to DATA/archive and the
    oldest retained snapshot (`snapshots.keep`) covers it.

    Attributes:
        days: prune a UTC day's entries this many days later, by the time of the newest entry.
        bytes: maximum size of the log and events in the database, without snapshots and archive.
        disk_percent: the same as a share of the file system that holds `data_dir`.
        consumer_events: events beyond these limits that are kept for a registered consumer that
            has not stored them. An alarm is raised when it lags by half as many.
        archive_bytes: the oldest files of the local archive are deleted beyond this; 0 = never.
        archive_url: s3://BUCKET/PREFIX to move archive files to; "" = they stay local.
        archive_endpoint, archive_region: of the S3 service; "" = from the AWS environment.
    """

    days: Annotated[int, msgspec.Meta(ge=0)] = 0
    bytes: Annotated[int, msgspec.Meta(ge=0)] = 0
    consumer_events: Annotated[int, msgspec.Meta(ge=0)] = 100_000_000
    archive_bytes: Annotated[int, msgspec.Meta(ge=0)] = 0
    archive_url: str = ""
    archive_endpoint: str = ""
    archive_region: str = ""
    disk_percent: Annotated[int, msgspec.Meta(ge=0, le=100)] = 0


class EncryptionConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Encryption at rest.

    Attributes:
        key: path or `pkcs11:` URI of the master key. A new directory is encrypted with it and a
            plain one is refused. "" = plain, or the key that an encrypted directory recorded.
    """

    key: str = ""


class ClockConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where the node reads its clock's error bound, and how far it may be from the others'.

    Attributes:
        source: "chrony" or "ptp". With "none" the clock counts as unsynchronised, without an alarm.
        address: the daemon's socket, or chrony's host; "" = its default.
        ptp_domain: ptp4l's domain number.
        warning_us, critical_us: alarm thresholds. Default: 10 and 100 for PTP, 1,000 and 100,000
            for chrony.
        max_age_s: chrony's last measurement must be newer; set it above twice its poll interval.
        period_s: time between readings.
        max_offset_ms: a voter whose clock differs from the others' by more raises an alarm and
            does not take the lead; 0 = no comparison.
    """

    source: Literal["none", "chrony", "ptp"] = "none"
    address: str = ""
    ptp_domain: Annotated[int, msgspec.Meta(ge=0, le=255)] = 0
    warning_us: Positive | None = None
    critical_us: Positive | None = None
    max_age_s: Positive = 2100
    period_s: Annotated[float, msgspec.Meta(ge=0.1, le=60)] = 5.0
    max_offset_ms: Annotated[int, msgspec.Meta(ge=0, le=86_400_000)] = 2000


class OuchConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """OUCH 4.2 order entry. It uses TLS if `[tls]` is set, which it must be beyond loopback.

    Attributes:
        listen: HOST:PORT; "" = off. "auto" = loopback, 200 above the API's port or any free one.
        cancel_on_disconnect: cancel the orders of a connection when it ends, also by failover.
        inline_commit: obsolete, and ignored.
        connections: maximum number of sessions; as many again may be waiting to log in.
        strict: reject a request with a field that cannot be applied, instead of ignoring it.
        day_events: send System Events. This and `strict` apply from a login's next session, and
            follow the venue's edition if they are not set.
    """

    listen: str = ""
    cancel_on_disconnect: bool = True
    inline_commit: bool = True
    connections: Positive = 256
    strict: bool | None = None
    day_events: bool | None = None

    def overrides(self) -> dict[str, bool]:
        """The settings of an edition that are set here."""
        values = {key: getattr(self, name) for name, key in keys_of_table("ouch").items()}
        return {key: value for key, value in values.items() if value is not None}

    def is_on(self, key: str, edition: str) -> bool:
        """Such a setting, or else the edition's default."""
        return bool(self.overrides().get(key, default_of(edition, key)))


class CpuConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where and how the node's process runs.

    Attributes:
        cores: pin it to these, such as "2-5,8"; "" = any.
        numa_node: pin it to the cores of this NUMA node, whose memory it then prefers.
        busy_poll_us: after a command, poll the sockets for this long instead of sleeping.
    """

    cores: str = ""
    numa_node: Annotated[int, msgspec.Meta(ge=0)] | None = None
    busy_poll_us: Annotated[int, msgspec.Meta(ge=0, le=60_000_000)] = 0


def parse_cores(text: str) -> set[int]:
    """The numbers in a list such as "2-5,8". Raises OperatorFault."""
    cores: set[int] = set()
    for part in text.replace(",", " ").split():
        found = re.fullmatch(r"(\d{1,4})(?:-(\d{1,4}))?", part)
        span = range(int(found[1]), int(found[2] or found[1]) + 1) if found else ()
        if not span:
            raise OperatorFault(f'cpu.cores = {text!r} must be a list such as "2-5,8"')
        cores.update(span)
    return cores


class ChaosConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Fault injection for tests. It is refused unless all addresses are on loopback.

    clock_offset_file: a file whose decimal number of nanoseconds is added to the wall clock that
        stamps entries, read again for every entry; "" or an absent file = the true time.
    """

    clock_offset_file: str = ""


class NodeConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One node.

    Attributes:
        data_dir: the directory of the log, events and snapshots; created if missing.
        listen: HOST:PORT of the public API; port 0 = any free one.
        cluster_id: must match the data directory; "" = use the stored id, or generate one.
        engine: "auto" (the native engine where it is built), "reference" or "native".
        codec: the order session codec: "auto" (native where it is built), "python" or "native".
        order_path: "auto" (the native path where it is built), "python", or "native", with which
            a node that lacks it does not start.
        link_listen: HOST:PORT of the binary links for the venue's gateways and feeds; beyond
            loopback it needs `[tls]`. "auto" = a free port on loopback; "off" or "" = none, and
            they use gRPC.
        durability: with "sync", an acknowledged entry survives power loss. The obsolete value
            "metasync_off" is treated as "sync", with a warning.
        log_map_bytes: maximum size of the log file; by default only the disk limits it.
        index_map_bytes: the same for events and snapshots.
        reflection: whether gRPC reflection lists the services.
        metrics_listen: HOST:PORT of /metrics and /healthz; "" = none. Beyond loopback it needs
            `tls.client_ca_file`.
        expected_services: services to report as absent while no process runs them.
        edition: that of a new venue, such as "0.4". A venue that has a log keeps its own.
        cluster: the cluster's nodes. Without it the node runs alone, as with `--single`.
    """

    data_dir: str
    node_name: str = "n1"
    listen: str = "127.0.0.1:7001"
    cluster_id: str = ""
    engine: str = "auto"
    codec: str = "auto"
    durability: Literal["sync", "metasync_off"] = "sync"
    log_map_bytes: Positive | None = None
    index_map_bytes: Positive | None = None
    reflection: bool = True
    metrics_listen: str = ""
    auth: AuthConfig = AuthConfig()
    tls: TlsConfig = TlsConfig()
    limits: LimitsConfig = LimitsConfig()
    snapshots: SnapshotConfig = SnapshotConfig()
    retention: RetentionConfig = RetentionConfig()
    cluster: ClusterConfig | None = None
    chaos: ChaosConfig = ChaosConfig()
    encryption: EncryptionConfig = EncryptionConfig()
    clock: ClockConfig = ClockConfig()
    ouch: OuchConfig = OuchConfig()
    cpu: CpuConfig = CpuConfig()
    tracing: TracingConfig = TracingConfig()
    expected_services: tuple[str, ...] = ()
    edition: str | float = ""
    order_path: Literal["auto", "python", "native"] = "auto"
    link_listen: str = "auto"
    scrub: ScrubConfig = ScrubConfig()

    def first_edition(self) -> str:
        """`edition` in its usual spelling. Raises OperatorFault for an unknown one."""
        try:
            return "" if self.edition == "" else parse_edition(self.edition)
        except ValueError as error:
            raise OperatorFault(f"edition: {error}") from None

    def listen_address(self) -> tuple[str, int]:
        """Host and port of the API. Raises OperatorFault if `listen` is not HOST:PORT."""
        return parse_address("listen", self.listen)

    def member_rate(self) -> int:
        """Commands a second that one member may send; 0 = any number."""
        if self.limits.member_rate is not None:
            return self.limits.member_rate
        believes = self.auth.mode == "open" and not self.tls.client_ca_file
        return 0 if believes else MEMBER_RATE

    def is_loopback(self) -> bool:
        """Whether the API is reachable from this machine only."""
        return is_loopback(self.listen_address()[0])


def load_config(path: Path) -> NodeConfig:
    """Read and check a TOML file.

    Raises:
        OperatorFault: absent, not TOML, an unknown key, a wrong type, or settings that contradict
            each other; the message names the file and the key.
    """
    config = _from_beside(path.parent, load(path, NodeConfig))
    config = msgspec.structs.replace(
        config,
        link_listen=listen_setting(config.link_listen),
        metrics_listen=listen_setting(config.metrics_listen),
        ouch=msgspec.structs.replace(config.ouch, listen=listen_setting(config.ouch.listen)),
    )
    check_config(config)
    return config


def _from_beside(directory: Path, config: NodeConfig) -> NodeConfig:
    """Resolve a configuration's relative paths from `directory`. An empty path stays empty."""

    def placed[Part: msgspec.Struct](part: Part, *names: str) -> Part:
        found = {name: getattr(part, name) for name in names}
        paths = {
            name: str(directory / Path(path).expanduser()) for name, path in found.items() if path
        }
        return msgspec.structs.replace(part, **paths)

    if not config.encryption.key.startswith("pkcs11:"):
        config = msgspec.structs.replace(config, encryption=placed(config.encryption, "key"))
    cluster = config.cluster
    if cluster is not None:
        links = placed(cluster.tls, "cert", "key", "ca", "crl")
        cluster = msgspec.structs.replace(cluster, tls=links)
    return msgspec.structs.replace(
        placed(config, "data_dir"),
        auth=placed(config.auth, "token_file", "secrets_key_file"),
        tls=placed(config.tls, *TlsConfig.__struct_fields__),
        cluster=cluster,
        chaos=placed(config.chaos, "clock_offset_file"),
    )


def check_metrics_listen(listen: str, tls: TlsConfig) -> None:
    """Refuse a metrics endpoint that other hosts could read without a certificate."""
    is_protected = tls.certificate_file and tls.client_ca_file
    if listen and not is_loopback(parse_address("metrics_listen", listen)[0]) and not is_protected:
        raise OperatorFault(
            f"metrics_listen = {listen!r} is not a loopback address, so it needs [tls] with "
            "client_ca_file"
        )


def check_config(config: NodeConfig) -> None:
    """Refuse settings that contradict each other, by name. Raises OperatorFault."""
    if not NODE_NAME.fullmatch(config.node_name):
        raise OperatorFault(
            f"node_name = {config.node_name!r} must be 1 to 32 of a-z 0-9 -, beginning with a "
            "letter or digit"
        )
    if not config.data_dir:
        raise OperatorFault('data_dir = "" names no directory; give the path of one')
    config.listen_address()
    config.first_edition()
    check_metrics_listen(config.metrics_listen, config.tls)
    check_tracing(config.tracing)
    tls = config.tls
    if bool(tls.certificate_file) != bool(tls.key_file):
        raise OperatorFault("tls.certificate_file and tls.key_file go together: give both or none")
    if tls.client_ca_file and not tls.certificate_file:
        raise OperatorFault("tls.client_ca_file needs tls.certificate_file and tls.key_file")
    if tls.client_crl_file and not tls.client_ca_file:
        raise OperatorFault("tls.client_crl_file needs tls.client_ca_file, who sign it")
    if config.auth.mode == "token" and not config.auth.token_file:
        raise OperatorFault('auth.mode = "token" needs auth.token_file')
    if not config.is_loopback():
        if config.auth.mode == "open" and not tls.client_ca_file:
            raise OperatorFault(
                f"listen = {config.listen!r} is reachable from outside and auth.mode is open, so "
                'anyone could trade; set auth.mode = "token" or tls.client_ca_file'
            )
        if not tls.certificate_file:
            raise OperatorFault(
                f"listen = {config.listen!r} is reachable from outside and has no TLS; set "
                "tls.certificate_file and tls.key_file"
            )
    _check_port("ouch.listen", config.ouch.listen, tls, 7201)
    _check_port("link_listen", config.link_listen, tls, 7301)
    parse_cores(config.cpu.cores)
    _check_limits(config.limits)
    _check_retention(config.retention)
    if config.cluster is not None:
        check_cluster(config.cluster, config.node_name, config.cluster_id)
    _check_distinct_ports(config)
    on_loopback = config.is_loopback() and (config.cluster is None or config.cluster.is_loopback)
    if config.chaos != ChaosConfig() and not on_loopback:
        raise OperatorFault(
            "chaos is for tests: every address of node and cluster must be loopback"
        )


def _check_port(key: str, listen: str, tls: TlsConfig, example: int) -> None:
    if listen in {"", "auto"}:
        return
    try:
        host, _ = parse_address(key, listen)
    except OperatorFault:
        raise OperatorFault(
            f'{key} = {listen!r} must be "auto", "off" or HOST:PORT, such as "127.0.0.1:{example}"'
        ) from None
    if not (is_loopback(host) or tls.certificate_file):
        raise OperatorFault(
            f"{key} = {listen!r} is reachable from outside and has no TLS; set "
            "tls.certificate_file and tls.key_file"
        )


def _check_distinct_ports(config: NodeConfig) -> None:
    cluster, name = config.cluster, config.node_name
    taken = {"this node's peer address": cluster.listen_for_peers(name)} if cluster else {}
    own = {"listen": config.listen, "metrics_listen": config.metrics_listen}
    if cluster is None or cluster.node(name).kind != "arbiter":
        own |= {"ouch.listen": config.ouch.listen, "link_listen": config.link_listen}
    for key, value in own.items():
        if value in {"", "auto"}:
            continue
        if key == "link_listen" and cluster and cluster.is_loopback:  # all share this machine
            for node in cluster.nodes:
                taken[f"cluster.nodes {node.name}.api"] = parse_address("api", node.api)
                taken[f"cluster.nodes {node.name}.peer"] = parse_address("peer", node.peer)
        address = parse_address(key, value)
        for owner, other in taken.items():
            if share_a_port(address, other):
                raise OperatorFault(
                    f"{key} = {value!r} has the same port as {owner} ({join_address(*other)}); "
                    "choose another port"
                )
        taken[key] = address


# Each pair: the first may not exceed the second.
def _check_limits(limits: LimitsConfig) -> None:
    ladder = (
        ("entry_commands", ENTRY_COMMANDS_MAX, "the log format allows no more"),
        ("entry_bytes", ENTRY_BYTES_MAX, "the log format allows no more"),
        ("session_commands", "entry_commands", "one message must fit one entry"),
        ("entry_commands", "pending_commands", "a full entry would never be admitted"),
        ("entry_bytes", "pending_bytes", "a full entry would never be admitted"),
    )
    for key, bound, why in ladder:
        value = getattr(limits, key)
        most = getattr(limits, bound) if isinstance(bound, str) else bound
        if value > most:
            name = f"limits.{bound} = {most}" if isinstance(bound, str) else str(most)
            raise OperatorFault(f"limits.{key} = {value} exceeds {name}: {why}")


def _check_retention(retention: RetentionConfig) -> None:
    url = retention.archive_url
    if url and not re.fullmatch(r"s3://[\w.-]+(/.*)?", url):
        raise OperatorFault(
            f"retention.archive_url = {url!r} must be s3://BUCKET/PREFIX; for another disk, make "
            "DATA/archive a link"
        )
    if url and retention.archive_bytes:
        raise OperatorFault(
            "retention.archive_bytes bounds a local archive only; with archive_url, use the "
            "bucket's lifecycle rules"
        )
