"""The one table from errors to status: complete, documented, and each reason reachable."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from google.rpc.error_details_pb2 import BadRequest, ErrorInfo, RetryInfo
from google.rpc.status_pb2 import Status
from grpc import StatusCode

from exchange.errors import (
    ClientFault,
    InvariantViolation,
    NotLeader,
    NotServing,
    OutcomeUnknown,
    Overloaded,
)
from exchange.feeds.readers.subscription import HistoryGone, SlowReader
from exchange.model.reject import RejectReason
from exchange.rpc.catalogue import all_rpcs
from exchange.rpc.metrics import CODE_NAMES
from exchange.rpc.translate.status import REASONS, answer, code_of_refusal

ROOT = Path(__file__).parents[4]
SPEC = (ROOT / "docs" / "trading/api.md").read_text()
SERVICE_CONFIG = json.loads((ROOT / "proto" / "service_config.json").read_text())["methodConfig"]
ROW = re.compile(r"^\| `([A-Z_]+)` \| ([A-Z_]+) \|", re.MULTILINE)


def test_specification_lists_every_reason_with_its_status() -> None:
    listed = {name: StatusCode[code] for name, code in ROW.findall(SPEC)}
    refusals = {name: code for name, code in listed.items() if name not in REASONS}

    assert {name: code for name, code in listed.items() if name in REASONS} == REASONS
    assert refusals == {name: code_of_refusal(RejectReason[name]) for name in refusals}
    administration = {reason.name for reason in RejectReason if reason >= 600}
    assert administration <= set(listed)


def test_gateway_reasons_and_reject_reasons_share_no_name_with_another_code() -> None:
    for reason in RejectReason:
        assert reason.name not in REASONS


@pytest.mark.parametrize(
    ("error", "code", "reason"),
    [
        (ClientFault("INVALID_FIELD", "x", field="price"), "INVALID_ARGUMENT", "INVALID_FIELD"),
        (ClientFault("UNKNOWN_ORDER", "x"), "NOT_FOUND", "UNKNOWN_ORDER"),
        (ClientFault("LIMIT_REACHED", "x"), "FAILED_PRECONDITION", "LIMIT_REACHED"),
        (Overloaded("QUEUE_FULL", "x"), "RESOURCE_EXHAUSTED", "QUEUE_FULL"),
        (Overloaded("DISK_NEARLY_FULL", "x"), "RESOURCE_EXHAUSTED", "DISK_NEARLY_FULL"),
        (Overloaded("EVENT_INDEX_BEHIND", "x"), "RESOURCE_EXHAUSTED", "EVENT_INDEX_BEHIND"),
        (SlowReader(7), "RESOURCE_EXHAUSTED", "SLOW_READER"),
        (HistoryGone(1, 5, 9), "OUT_OF_RANGE", "SEQ_NOT_AVAILABLE"),
        (NotServing("STOPPING", "x"), "UNAVAILABLE", "STOPPING"),
        (NotServing("NOTHING_TO_SNAPSHOT", "x"), "UNAVAILABLE", "NOTHING_TO_SNAPSHOT"),
        (NotLeader("n2", "127.0.0.1:7002", 4), "UNAVAILABLE", "NOT_LEADER"),
        (ClientFault("REGISTER_CHANGED", "x"), "ABORTED", "REGISTER_CHANGED"),
        (ClientFault("UNKNOWN_NODE", "x", field="node"), "NOT_FOUND", "UNKNOWN_NODE"),
        (OutcomeUnknown("x"), "UNAVAILABLE", "OUTCOME_UNKNOWN"),
        (TimeoutError(), "DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED"),
        (InvariantViolation("X"), "INTERNAL", "INTERNAL"),
        (ValueError("secret"), "INTERNAL", "INTERNAL"),
    ],
)
def test_error_has_its_status(error: Exception, code: str, reason: str) -> None:
    told = answer(error)

    assert (told.code, told.reason) == (StatusCode[code], reason)
    assert "secret" not in told.message
    assert Status.FromString(told.details).code == told.code.value[0]


def test_field_and_wait_are_told_as_details() -> None:
    fault = Status.FromString(answer(ClientFault("INVALID_FIELD", "bad", field="price")).details)
    full = Status.FromString(answer(Overloaded("QUEUE_FULL", "x", retry_after_ms=1250)).details)
    request, retry = BadRequest(), RetryInfo()

    assert fault.details[1].Unpack(request)
    assert request.field_violations[0].field == "price"
    assert full.details[1].Unpack(retry)
    assert (retry.retry_delay.seconds, retry.retry_delay.nanos) == (1, 250_000_000)


def test_long_messages_fit_the_headers() -> None:
    told = answer(ClientFault("INVALID_FIELD", "x" * 100_000, field="price"))

    assert len(told.message) <= 1000
    assert len(told.details) < 4096


def test_service_config_retries_unavailable_only() -> None:
    policies = [row["retryPolicy"] for row in SERVICE_CONFIG if "retryPolicy" in row]

    assert {code for policy in policies for code in policy["retryableStatusCodes"]} == {
        "UNAVAILABLE"
    }
    assert all(policy["maxAttempts"] <= 5 for policy in policies)


def service_config_rows() -> dict[tuple[str, str], dict[str, object]]:
    pairs = [
        ((name["service"], name.get("method", "")), row)
        for row in SERVICE_CONFIG
        for name in row["name"]
    ]
    assert len(dict(pairs)) == len(pairs), "gRPC refuses a config that has a name twice"
    return dict(pairs)


def test_service_config_has_every_method_and_no_stream_ends_by_its_timeout() -> None:
    rows = service_config_rows()
    names = {(rpc.service.full_name, rpc.name) for rpc in all_rpcs()}
    assert {name for name in rows if name[1]} <= names
    for rpc in all_rpcs():
        row = rows.get((rpc.service.full_name, rpc.name)) or rows[rpc.service.full_name, ""]
        is_stream = rpc.method.server_streaming or rpc.method.client_streaming
        assert ("timeout" in row) is not is_stream, rpc.method.full_name


def test_service_config_retries_only_the_reads_of_service_processes() -> None:
    rows = service_config_rows()
    for rpc in all_rpcs():
        row = rows.get((rpc.service.full_name, rpc.name)) or rows[rpc.service.full_name, ""]
        if rpc.host and "timeout" in row:
            assert ("retryPolicy" in row) is rpc.rules.read, rpc.method.full_name


def test_not_leader_says_who_leads() -> None:
    told = Status.FromString(answer(NotLeader("n2", "127.0.0.1:7002", 4)).details)
    info = ErrorInfo()

    assert told.details[0].Unpack(info)
    assert dict(info.metadata) == {
        "leader_id": "n2",
        "leader_endpoint": "127.0.0.1:7002",
        "epoch": "4",
    }
    assert "no leader" in str(NotLeader("", "", 4))


def test_service_config_never_retries_a_cluster_operation() -> None:
    retried = [name for row in SERVICE_CONFIG if "retryPolicy" in row for name in row["name"]]
    assert "exchange.api.v1.ClusterService" not in {name["service"] for name in retried}


def test_metric_labels_are_spelled_as_in_grpc_go() -> None:
    assert {"OK", "Canceled", "InvalidArgument"} <= set(CODE_NAMES.values())


def test_metrics_spell_codes_as_grpc_go_does() -> None:
    from exchange.rpc.metrics import CODE_NAMES

    assert {"OK", "Canceled", "DeadlineExceeded"} <= set(CODE_NAMES.values())
