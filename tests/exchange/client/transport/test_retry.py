"""The retry policy and its final errors (the table in `retry.py`)."""

from __future__ import annotations

import random
from contextlib import suppress

import pytest

from exchange.client import ClientError, OutcomeUnknownError, UnavailableError
from exchange.client.errors import Fault, OverloadedError, ServerFaultError, error_of
from exchange.client.transport.retry import BACKOFF_S_MAX, RetryState

LOST = Fault("UNAVAILABLE", "UNAVAILABLE", "connection lost")
LATE = Fault("DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", "late")
RESET = Fault("INTERNAL", "INTERNAL", "RST_STREAM")
STOPPING = Fault("UNAVAILABLE", "STOPPING", "stopping", is_of_exchange=True)
FULL = Fault("RESOURCE_EXHAUSTED", "QUEUE_FULL", "full", is_of_exchange=True, retry_after_s=0.5)
DISK = Fault("RESOURCE_EXHAUSTED", "DISK_NEARLY_FULL", "disk", is_of_exchange=True)
BROKEN = Fault("INTERNAL", "INTERNAL", "bug", is_of_exchange=True)
INVALID = Fault("INVALID_ARGUMENT", "INVALID_FIELD", "bad", is_of_exchange=True)
NO_MARKET = Fault("UNAVAILABLE", "NODE_HAS_NO_MARKET", "an arbiter", is_of_exchange=True)
DENIED = Fault("PERMISSION_DENIED", "NOT_YOURS", "no", is_of_exchange=True)


def end_of(*faults: Fault, key: str = "k") -> ClientError:
    """The error of a call that met these faults, one second apart, within three seconds."""
    attempts = RetryState(key, deadline=3.0)
    for second, fault in enumerate(faults):
        attempts.sent += 1
        try:
            attempts.wait_s(fault, float(second))
        except ClientError as error:
            assert fault is faults[-1], "it gave up too early"
            return error
    raise AssertionError("it did not give up")


@pytest.mark.parametrize("fault", [LOST, LATE, RESET, STOPPING, FULL])
def test_transient_faults_are_retried(fault: Fault) -> None:
    assert 0 < RetryState("k", deadline=60.0).wait_s(fault, 0.0) < 1


@pytest.mark.parametrize("fault", [INVALID, DENIED, DISK, BROKEN, NO_MARKET])
def test_permanent_faults_are_not_retried(fault: Fault) -> None:
    with pytest.raises(ClientError):
        RetryState("", deadline=60.0).wait_s(fault, 0.0)


@pytest.mark.parametrize("fault", [LOST, LATE, RESET])
def test_a_command_that_may_have_taken_effect_is_unknown(fault: Fault) -> None:
    error = end_of(fault, fault, fault, fault)

    assert isinstance(error, OutcomeUnknownError)
    assert (error.key, error.keys, error.attempts) == ("k", ("k",), 4)


def test_exhausted_read_raises_unavailable() -> None:
    assert isinstance(end_of(LOST, LATE, LOST, LOST, key=""), UnavailableError)


def test_a_command_that_was_never_admitted_is_not_unknown() -> None:
    assert isinstance(end_of(STOPPING, STOPPING, STOPPING, STOPPING), UnavailableError)
    assert isinstance(end_of(FULL, FULL, FULL, FULL), OverloadedError)


def test_an_order_to_an_arbiter_was_never_admitted() -> None:
    assert isinstance(end_of(NO_MARKET), UnavailableError)


def test_outcome_stays_unknown_after_one_ambiguous_attempt() -> None:
    assert isinstance(end_of(LOST, STOPPING, STOPPING, STOPPING), OutcomeUnknownError)
    assert isinstance(end_of(LOST, DISK), OutcomeUnknownError)
    assert isinstance(end_of(LOST, DENIED), OutcomeUnknownError)


def test_definitive_rejection_resolves_an_unknown_outcome() -> None:
    assert end_of(LOST, INVALID).reason == "INVALID_FIELD"


def test_internal_error_makes_a_command_outcome_unknown() -> None:
    assert isinstance(end_of(BROKEN), OutcomeUnknownError)
    assert isinstance(end_of(BROKEN, key=""), ServerFaultError)


def test_backoff_is_capped_and_honors_retry_after() -> None:
    attempts = RetryState("k", deadline=1e9)
    waits = [attempts.wait_s(LOST, 0.0) for _ in range(20)]

    assert waits[0] < 0.05
    assert max(waits) <= BACKOFF_S_MAX
    assert RetryState("k", deadline=60.0).wait_s(FULL, 0.0) >= 0.5


def test_unexpected_status_maps_to_server_fault_error() -> None:
    assert isinstance(error_of(Fault("DATA_LOSS", "DATA_LOSS", "?")), ServerFaultError)


@pytest.mark.parametrize("answer_s", [0.01, 0.1])
@pytest.mark.parametrize("reason", ["STOPPING", "NOT_LEADER"])
def test_a_clear_refusal_stays_clear_up_to_the_deadline(reason, answer_s):
    """No attempt starts so late that the deadline cuts it off and leaves its outcome unknown."""
    for seed in range(200):
        attempts = RetryState("k", deadline=3.0, chance=random.Random(seed))
        now = answer_s
        with suppress(UnavailableError):
            while True:
                now += attempts.wait_s(Fault("UNAVAILABLE", reason, ""), now) + answer_s
                assert now < attempts.deadline
        assert now > attempts.deadline - 1.25 * BACKOFF_S_MAX
