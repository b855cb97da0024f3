from exchange.api.v1 import common_pb2 as _common_pb2
from exchange.api.v1 import options_pb2 as _options_pb2
from exchange.api.v1 import order_service_pb2 as _order_service_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SubscribeEventsRequest(_message.Message):
    __slots__ = ("after_seq", "after_ts_ns", "kinds", "linger_ms", "quiet_ms", "awaited_seq", "event_kinds")
    AFTER_SEQ_FIELD_NUMBER: _ClassVar[int]
    AFTER_TS_NS_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    LINGER_MS_FIELD_NUMBER: _ClassVar[int]
    QUIET_MS_FIELD_NUMBER: _ClassVar[int]
    AWAITED_SEQ_FIELD_NUMBER: _ClassVar[int]
    EVENT_KINDS_FIELD_NUMBER: _ClassVar[int]
    after_seq: int
    after_ts_ns: int
    kinds: _containers.RepeatedScalarFieldContainer[int]
    linger_ms: int
    quiet_ms: int
    awaited_seq: int
    event_kinds: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, after_seq: _Optional[int] = ..., after_ts_ns: _Optional[int] = ..., kinds: _Optional[_Iterable[int]] = ..., linger_ms: _Optional[int] = ..., quiet_ms: _Optional[int] = ..., awaited_seq: _Optional[int] = ..., event_kinds: _Optional[_Iterable[int]] = ...) -> None: ...

class SubscribeEventsResponse(_message.Message):
    __slots__ = ("header", "seq", "ts_ns", "batches", "fragment", "heartbeat")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TS_NS_FIELD_NUMBER: _ClassVar[int]
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    FRAGMENT_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    seq: int
    ts_ns: int
    batches: _containers.RepeatedScalarFieldContainer[bytes]
    fragment: bytes
    heartbeat: bool
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., seq: _Optional[int] = ..., ts_ns: _Optional[int] = ..., batches: _Optional[_Iterable[bytes]] = ..., fragment: _Optional[bytes] = ..., heartbeat: _Optional[bool] = ...) -> None: ...

class ReplayEventsRequest(_message.Message):
    __slots__ = ("events",)
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    events: SubscribeEventsRequest
    def __init__(self, events: _Optional[_Union[SubscribeEventsRequest, _Mapping]] = ...) -> None: ...

class ReplayEventsResponse(_message.Message):
    __slots__ = ("header", "page")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    PAGE_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    page: SubscribeEventsResponse
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., page: _Optional[_Union[SubscribeEventsResponse, _Mapping]] = ...) -> None: ...

class OpenEventLinkRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class OpenEventLinkResponse(_message.Message):
    __slots__ = ("header", "link", "seq")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    link: _order_service_pb2.LinkOffer
    seq: int
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., link: _Optional[_Union[_order_service_pb2.LinkOffer, _Mapping]] = ..., seq: _Optional[int] = ...) -> None: ...

class SubscribeAccessEventsRequest(_message.Message):
    __slots__ = ("after", "packed")
    class AfterEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    AFTER_FIELD_NUMBER: _ClassVar[int]
    PACKED_FIELD_NUMBER: _ClassVar[int]
    after: _containers.ScalarMap[str, int]
    packed: bool
    def __init__(self, after: _Optional[_Mapping[str, int]] = ..., packed: _Optional[bool] = ...) -> None: ...

class SubscribeAccessEventsResponse(_message.Message):
    __slots__ = ("header", "events", "last_number", "packed", "run")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    LAST_NUMBER_FIELD_NUMBER: _ClassVar[int]
    PACKED_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    events: _containers.RepeatedCompositeFieldContainer[AccessEvent]
    last_number: int
    packed: PackedAccessEvents
    run: AccessLogRun
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., events: _Optional[_Iterable[_Union[AccessEvent, _Mapping]]] = ..., last_number: _Optional[int] = ..., packed: _Optional[_Union[PackedAccessEvents, _Mapping]] = ..., run: _Optional[_Union[AccessLogRun, _Mapping]] = ...) -> None: ...

class AccessLogRun(_message.Message):
    __slots__ = ("log_id", "previous_log_id", "previous_delivered", "stopping")
    LOG_ID_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_LOG_ID_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_DELIVERED_FIELD_NUMBER: _ClassVar[int]
    STOPPING_FIELD_NUMBER: _ClassVar[int]
    log_id: str
    previous_log_id: str
    previous_delivered: int
    stopping: bool
    def __init__(self, log_id: _Optional[str] = ..., previous_log_id: _Optional[str] = ..., previous_delivered: _Optional[int] = ..., stopping: _Optional[bool] = ...) -> None: ...

class PackedAccessEvents(_message.Message):
    __slots__ = ("log_id", "first_number", "origins", "rows")
    LOG_ID_FIELD_NUMBER: _ClassVar[int]
    FIRST_NUMBER_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    log_id: str
    first_number: int
    origins: _containers.RepeatedScalarFieldContainer[bytes]
    rows: bytes
    def __init__(self, log_id: _Optional[str] = ..., first_number: _Optional[int] = ..., origins: _Optional[_Iterable[bytes]] = ..., rows: _Optional[bytes] = ...) -> None: ...

class HeartbeatRequest(_message.Message):
    __slots__ = ("instance", "services", "tokens_version", "revocations_version", "covering", "forwarding_offers")
    class ForwardingOffersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: ForwardingOffer
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[ForwardingOffer, _Mapping]] = ...) -> None: ...
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    TOKENS_VERSION_FIELD_NUMBER: _ClassVar[int]
    REVOCATIONS_VERSION_FIELD_NUMBER: _ClassVar[int]
    COVERING_FIELD_NUMBER: _ClassVar[int]
    FORWARDING_OFFERS_FIELD_NUMBER: _ClassVar[int]
    instance: str
    services: _containers.RepeatedCompositeFieldContainer[ServiceStatus]
    tokens_version: str
    revocations_version: str
    covering: _containers.RepeatedScalarFieldContainer[str]
    forwarding_offers: _containers.MessageMap[str, ForwardingOffer]
    def __init__(self, instance: _Optional[str] = ..., services: _Optional[_Iterable[_Union[ServiceStatus, _Mapping]]] = ..., tokens_version: _Optional[str] = ..., revocations_version: _Optional[str] = ..., covering: _Optional[_Iterable[str]] = ..., forwarding_offers: _Optional[_Mapping[str, ForwardingOffer]] = ...) -> None: ...

class ForwardingOffer(_message.Message):
    __slots__ = ("token", "certificate", "connection_calls", "is_enabled")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    CONNECTION_CALLS_FIELD_NUMBER: _ClassVar[int]
    IS_ENABLED_FIELD_NUMBER: _ClassVar[int]
    token: str
    certificate: bytes
    connection_calls: int
    is_enabled: bool
    def __init__(self, token: _Optional[str] = ..., certificate: _Optional[bytes] = ..., connection_calls: _Optional[int] = ..., is_enabled: _Optional[bool] = ...) -> None: ...

class RevokedCertificates(_message.Message):
    __slots__ = ("issuer", "serial_numbers")
    ISSUER_FIELD_NUMBER: _ClassVar[int]
    SERIAL_NUMBERS_FIELD_NUMBER: _ClassVar[int]
    issuer: bytes
    serial_numbers: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, issuer: _Optional[bytes] = ..., serial_numbers: _Optional[_Iterable[str]] = ...) -> None: ...

class HeartbeatResponse(_message.Message):
    __slots__ = ("header", "role", "last_seq", "auth_mode", "tokens_version", "tokens", "ouch_endpoint", "revocations_version", "revoked")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    LAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    AUTH_MODE_FIELD_NUMBER: _ClassVar[int]
    TOKENS_VERSION_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    OUCH_ENDPOINT_FIELD_NUMBER: _ClassVar[int]
    REVOCATIONS_VERSION_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    role: str
    last_seq: int
    auth_mode: str
    tokens_version: str
    tokens: _containers.RepeatedCompositeFieldContainer[TokenHash]
    ouch_endpoint: str
    revocations_version: str
    revoked: _containers.RepeatedCompositeFieldContainer[RevokedCertificates]
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., role: _Optional[str] = ..., last_seq: _Optional[int] = ..., auth_mode: _Optional[str] = ..., tokens_version: _Optional[str] = ..., tokens: _Optional[_Iterable[_Union[TokenHash, _Mapping]]] = ..., ouch_endpoint: _Optional[str] = ..., revocations_version: _Optional[str] = ..., revoked: _Optional[_Iterable[_Union[RevokedCertificates, _Mapping]]] = ...) -> None: ...

class ListServicesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListServicesResponse(_message.Message):
    __slots__ = ("header", "services", "consumers", "absent")
    class ConsumersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    HEADER_FIELD_NUMBER: _ClassVar[int]
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    ABSENT_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    services: _containers.RepeatedCompositeFieldContainer[ServiceStatus]
    consumers: _containers.ScalarMap[str, int]
    absent: _containers.RepeatedCompositeFieldContainer[ServiceStatus]
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., services: _Optional[_Iterable[_Union[ServiceStatus, _Mapping]]] = ..., consumers: _Optional[_Mapping[str, int]] = ..., absent: _Optional[_Iterable[_Union[ServiceStatus, _Mapping]]] = ...) -> None: ...

class HoldLeaseRequest(_message.Message):
    __slots__ = ("name", "instance", "release")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    name: str
    instance: str
    release: bool
    def __init__(self, name: _Optional[str] = ..., instance: _Optional[str] = ..., release: _Optional[bool] = ...) -> None: ...

class HoldLeaseResponse(_message.Message):
    __slots__ = ("header", "holder", "version", "duration_ms")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    holder: str
    version: int
    duration_ms: int
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., holder: _Optional[str] = ..., version: _Optional[int] = ..., duration_ms: _Optional[int] = ...) -> None: ...

class ReportAccessEventsRequest(_message.Message):
    __slots__ = ("events",)
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[AccessEvent]
    def __init__(self, events: _Optional[_Iterable[_Union[AccessEvent, _Mapping]]] = ...) -> None: ...

class ReportAccessEventsResponse(_message.Message):
    __slots__ = ("header",)
    HEADER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ...) -> None: ...

class VerifySignatureRequest(_message.Message):
    __slots__ = ("key", "payload", "signature")
    KEY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    key: str
    payload: bytes
    signature: bytes
    def __init__(self, key: _Optional[str] = ..., payload: _Optional[bytes] = ..., signature: _Optional[bytes] = ...) -> None: ...

class VerifySignatureResponse(_message.Message):
    __slots__ = ("header", "secret")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ResponseHeader
    secret: str
    def __init__(self, header: _Optional[_Union[_common_pb2.ResponseHeader, _Mapping]] = ..., secret: _Optional[str] = ...) -> None: ...

class TokenHash(_message.Message):
    __slots__ = ("name", "role", "sha256")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    name: str
    role: str
    sha256: str
    def __init__(self, name: _Optional[str] = ..., role: _Optional[str] = ..., sha256: _Optional[str] = ...) -> None: ...

class ServiceStatus(_message.Message):
    __slots__ = ("name", "instance", "state", "healthy", "endpoints", "seq", "lag_events", "alarms", "pid", "version", "restarts", "notices", "overrides", "findings", "host", "serves_metrics", "data_places", "raised_alarms")
    class EndpointsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class OverridesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    HEALTHY_FIELD_NUMBER: _ClassVar[int]
    ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    LAG_EVENTS_FIELD_NUMBER: _ClassVar[int]
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    PID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    NOTICES_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    SERVES_METRICS_FIELD_NUMBER: _ClassVar[int]
    DATA_PLACES_FIELD_NUMBER: _ClassVar[int]
    RAISED_ALARMS_FIELD_NUMBER: _ClassVar[int]
    name: str
    instance: str
    state: str
    healthy: bool
    endpoints: _containers.ScalarMap[str, str]
    seq: int
    lag_events: int
    alarms: _containers.RepeatedScalarFieldContainer[str]
    pid: int
    version: str
    restarts: int
    notices: _containers.RepeatedScalarFieldContainer[str]
    overrides: _containers.ScalarMap[str, str]
    findings: _containers.RepeatedCompositeFieldContainer[Finding]
    host: str
    serves_metrics: bool
    data_places: _containers.RepeatedCompositeFieldContainer[DataPlace]
    raised_alarms: _containers.RepeatedCompositeFieldContainer[_common_pb2.RaisedAlarm]
    def __init__(self, name: _Optional[str] = ..., instance: _Optional[str] = ..., state: _Optional[str] = ..., healthy: _Optional[bool] = ..., endpoints: _Optional[_Mapping[str, str]] = ..., seq: _Optional[int] = ..., lag_events: _Optional[int] = ..., alarms: _Optional[_Iterable[str]] = ..., pid: _Optional[int] = ..., version: _Optional[str] = ..., restarts: _Optional[int] = ..., notices: _Optional[_Iterable[str]] = ..., overrides: _Optional[_Mapping[str, str]] = ..., findings: _Optional[_Iterable[_Union[Finding, _Mapping]]] = ..., host: _Optional[str] = ..., serves_metrics: _Optional[bool] = ..., data_places: _Optional[_Iterable[_Union[DataPlace, _Mapping]]] = ..., raised_alarms: _Optional[_Iterable[_Union[_common_pb2.RaisedAlarm, _Mapping]]] = ...) -> None: ...

class DataPlace(_message.Message):
    __slots__ = ("kind", "address", "host", "original", "synchronous_standbys", "other_standbys")
    KIND_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    ORIGINAL_FIELD_NUMBER: _ClassVar[int]
    SYNCHRONOUS_STANDBYS_FIELD_NUMBER: _ClassVar[int]
    OTHER_STANDBYS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    address: str
    host: str
    original: bool
    synchronous_standbys: _containers.RepeatedScalarFieldContainer[str]
    other_standbys: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, kind: _Optional[str] = ..., address: _Optional[str] = ..., host: _Optional[str] = ..., original: _Optional[bool] = ..., synchronous_standbys: _Optional[_Iterable[str]] = ..., other_standbys: _Optional[_Iterable[str]] = ...) -> None: ...

class Finding(_message.Message):
    __slots__ = ("check", "serious", "problem", "fix")
    CHECK_FIELD_NUMBER: _ClassVar[int]
    SERIOUS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    FIX_FIELD_NUMBER: _ClassVar[int]
    check: str
    serious: bool
    problem: str
    fix: str
    def __init__(self, check: _Optional[str] = ..., serious: _Optional[bool] = ..., problem: _Optional[str] = ..., fix: _Optional[str] = ...) -> None: ...

class AccessEvent(_message.Message):
    __slots__ = ("log_id", "number", "ts_ns", "kind", "principal", "member", "role", "credential", "address", "gateway", "action", "detail", "log_index", "first_command_no", "command_count", "arrival_ts_ns")
    LOG_ID_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    TS_NS_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    GATEWAY_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    FIRST_COMMAND_NO_FIELD_NUMBER: _ClassVar[int]
    COMMAND_COUNT_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_TS_NS_FIELD_NUMBER: _ClassVar[int]
    log_id: str
    number: int
    ts_ns: int
    kind: str
    principal: str
    member: str
    role: str
    credential: str
    address: str
    gateway: str
    action: str
    detail: str
    log_index: int
    first_command_no: int
    command_count: int
    arrival_ts_ns: int
    def __init__(self, log_id: _Optional[str] = ..., number: _Optional[int] = ..., ts_ns: _Optional[int] = ..., kind: _Optional[str] = ..., principal: _Optional[str] = ..., member: _Optional[str] = ..., role: _Optional[str] = ..., credential: _Optional[str] = ..., address: _Optional[str] = ..., gateway: _Optional[str] = ..., action: _Optional[str] = ..., detail: _Optional[str] = ..., log_index: _Optional[int] = ..., first_command_no: _Optional[int] = ..., command_count: _Optional[int] = ..., arrival_ts_ns: _Optional[int] = ...) -> None: ...
