"""Refusals of administrative RPCs. They change no market state, so the tests share one venue."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import grpc
import pytest
import pytest_asyncio
from google.protobuf.message_factory import GetMessageClass

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.api.v1 import common_pb2, dark_service_pb2, risk_service_pb2
from tests.exchange.node_api.venue import M1, OPERATOR, Venue, instrument, refused

pytestmark = pytest.mark.asyncio(loop_scope="module")

SERVICES = {
    "admin": pb.DESCRIPTOR.services_by_name["AdminService"],
    "risk": risk_service_pb2.DESCRIPTOR.services_by_name["RiskService"],
    "dark": dark_service_pb2.DESCRIPTOR.services_by_name["DarkService"],
}
COMMANDS = [
    (stub, method)
    for stub, service in SERVICES.items()
    for method in service.methods
    if "request_id" in method.input_type.fields_by_name
]

TARGET_NIX = ("UNKNOWN_TARGET", "member", "'nix'")
SESSION_77 = ("UNKNOWN_TARGET", "session_id", "77")
MARKET = pb.KillTarget(scope=common_pb2.KILL_SCOPE_MARKET)
UNKNOWN = pb.KillTarget(scope=common_pb2.KILL_SCOPE_MEMBER, member="nix")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def venue() -> AsyncIterator[Venue]:
    async with Venue() as made:
        yield made


def unused_id(venue: Venue) -> str:
    """The engine remembers the request id of a refused command too."""
    return f"r{venue.core.applied_index}"


async def test_there_are_commands_in_every_service() -> None:
    assert {stub for stub, _ in COMMANDS} == set(SERVICES)
    assert len(COMMANDS) > 25


@pytest.mark.parametrize(("stub", "method"), COMMANDS, ids=[m.name for _, m in COMMANDS])
async def test_a_command_asks_first_who_calls_and_then_for_its_key(
    venue: Venue, stub: str, method: Any
) -> None:
    """R1.5, R10.1: nothing of the request is looked at before."""
    call = getattr(getattr(venue, stub), method.name)
    request = GetMessageClass(method.input_type)(request_id="k" * 37)
    before = venue.core.applied_index
    if stub != "admin":  # where nobody proves who calls, AdminService takes all for operators
        assert (await refused(call(request, metadata=M1))).reason == "OPERATOR_REQUIRED"
    got = await refused(call(request, metadata=OPERATOR))
    assert (got.reason, got.metadata["field"]) == ("INVALID_FIELD", "request_id")
    assert venue.core.applied_index == before


KILL = {"reason": "y", "validate_only": True}
"""A kill switch that is only checked; what it is asked of stands beside."""


@pytest.mark.parametrize(
    ("rpc", "fields", "told"),
    [
        ("EngageKillSwitch", {**KILL, "target": {"scope": 1, "session_id": 77}}, SESSION_77),
        ("EngageKillSwitch", {**KILL, "target": {"scope": 3, "member": "nix"}}, TARGET_NIX),
        (
            "ReleaseKillSwitch",
            {"reason": "y", "target": {"scope": 2, "member": "m1", "account": "nix"}},
            ("UNKNOWN_TARGET", "account", "'nix'"),
        ),
        (
            "ReleaseKillSwitch",
            {"reason": "y", "target": {"scope": 2, "member": "nix", "account": "a"}},
            TARGET_NIX,
        ),
        (
            "CancelAllOrders",
            {"reason": "y", "symbol": "NIX"},
            ("UNKNOWN_TARGET", "symbol", "'NIX'"),
        ),
        ("HaltTrading", {"reason": "y", "symbol": "NIX"}, ("UNKNOWN_SYMBOL", "symbol", "'NIX'")),
        ("SetIndex", {"symbol": "NIX", "price": 1}, ("UNKNOWN_SYMBOL", "symbol", "'NIX'")),
        ("CreateAccount", {"member": "nix", "name": "a"}, ("UNKNOWN_MEMBER", "member", "'nix'")),
        (
            "AddRestriction",
            {"reason": "y", "restriction": {"member": "m1", "account": "nix"}},
            ("UNKNOWN_TARGET", "account", "'nix'"),
        ),
        (
            "AdjustPosition",
            {"reason": "y", "member": "m1", "account": "m1", "symbol": "NIX", "qty": 1},
            ("UNKNOWN_SYMBOL", "symbol", "'NIX'"),
        ),
    ],
)
async def test_a_refusal_names_what_is_not_there(
    venue: Venue, rpc: str, fields: dict[str, Any], told: tuple[str, str, str]
) -> None:
    """The engine refuses it in the log, and knows ids only; the gateway knows the request."""
    stub, method = next((stub, method) for stub, method in COMMANDS if method.name == rpc)
    request = GetMessageClass(method.input_type)(request_id=unused_id(venue), **fields)
    got = await refused(getattr(getattr(venue, stub), rpc)(request, metadata=OPERATOR))

    reason, field, name = told
    assert (got.reason, got.metadata["field"]) == (reason, field)
    assert name in got.message


@pytest.mark.parametrize(
    ("rpc", "request_", "code", "reason"),
    [
        ("CreateMember", {"request_id": "x", "name": "m1"}, "ALREADY_EXISTS", "NAME_EXISTS"),
        ("CreateMember", {"request_id": "x", "name": "a b"}, "INVALID_ARGUMENT", "INVALID_NAME"),
        ("CreateMember", {"name": "m9"}, "INVALID_ARGUMENT", "INVALID_REQUEST_ID"),
        ("CreateMember", {"request_id": "x"}, "INVALID_ARGUMENT", "INVALID_FIELD"),
        (
            "CreateMember",
            {"request_id": "member-m1", "name": "m9"},
            "ALREADY_EXISTS",
            "DUPLICATE_REQUEST_ID",
        ),
        (
            "CreateInstrument",
            {"request_id": "x", "instrument": instrument("ABC")},
            "ALREADY_EXISTS",
            "SYMBOL_EXISTS",
        ),
        (
            "CreateInstrument",
            {"request_id": "x", "instrument": instrument("abc")},
            "INVALID_ARGUMENT",
            "INVALID_SYMBOL",
        ),
        (
            "CreateInstrument",
            {"request_id": "x", "instrument": instrument("XYZ", mic="x")},
            "INVALID_ARGUMENT",
            "INVALID_FIELD",
        ),
        ("OpenSession", {"request_id": "x", "symbol": "ABC"}, "FAILED_PRECONDITION", "WRONG_PHASE"),
        ("OpenSession", {"request_id": "x", "symbol": "NIX"}, "NOT_FOUND", "UNKNOWN_SYMBOL"),
        ("HaltTrading", {"request_id": "x"}, "INVALID_ARGUMENT", "REASON_REQUIRED"),
        (
            "EngageKillSwitch",
            {"request_id": "x", "reason": "y", "target": UNKNOWN},
            "NOT_FOUND",
            "UNKNOWN_TARGET",
        ),
        (
            "EngageKillSwitch",
            {"request_id": "x", "reason": "y", "target": UNKNOWN, "validate_only": True},
            "NOT_FOUND",
            "UNKNOWN_TARGET",
        ),
        (
            "EngageKillSwitch",
            {
                "request_id": "x",
                "target": MARKET,
                "validate_only": True,
            },
            "INVALID_ARGUMENT",
            "REASON_REQUIRED",
        ),
        (
            "ReleaseKillSwitch",
            {
                "request_id": "x",
                "reason": "y",
                "target": MARKET,
            },
            "FAILED_PRECONDITION",
            "NOT_ENGAGED",
        ),
        (
            "UpdateMember",
            {"request_id": "x", "member": "nix", "standing": 2},
            "NOT_FOUND",
            "UNKNOWN_MEMBER",
        ),
        (
            "UpdateMember",
            {"request_id": "x", "member": "m1", "standing": 1},
            "FAILED_PRECONDITION",
            "NO_CHANGE",
        ),
        (
            "CreateAccount",
            {"request_id": "x", "member": "nix", "name": "h"},
            "NOT_FOUND",
            "UNKNOWN_MEMBER",
        ),
        (
            "CancelAllOrders",
            {"request_id": "x", "reason": "y", "account": "h"},
            "INVALID_ARGUMENT",
            "INVALID_FIELD",
        ),
        (
            "HaltTrading",
            {"request_id": "x", "reason": "y" * 201},
            "INVALID_ARGUMENT",
            "INVALID_FIELD",
        ),
        (
            "HaltTrading",
            {"request_id": "x", "reason": "y", "symbol": "ABC", "asset_class": 1},
            "INVALID_ARGUMENT",
            "INVALID_FIELD",
        ),
    ],
)
async def test_refused_admin_command_is_a_status_with_its_reason(
    venue: Venue, rpc: str, request_: dict[str, Any], code: str, reason: str
) -> None:
    request = getattr(pb, f"{rpc}Request")(**request_)
    if request.request_id == "x":
        request.request_id = unused_id(venue)
    got = await refused(getattr(venue.admin, rpc)(request, metadata=OPERATOR))

    assert (got.code, got.reason) == (grpc.StatusCode[code], reason)
