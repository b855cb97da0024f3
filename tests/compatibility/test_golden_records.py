"""The golden commands and events of a release, which LOCKSTEP_REWRITE_GOLDEN cannot rewrite."""

from __future__ import annotations

from pathlib import Path

import pytest

from exchange.model.wire.codec import (
    command_records,
    decode_batch,
    decode_command,
    encode_command,
    encode_event,
)
from tests.compatibility.visitor import extract
from tests.golden.golden_file import read_hex

ARCHIVES = sorted(Path(__file__).parent.glob("*/golden.tar.xz"))


@pytest.fixture(params=ARCHIVES, ids=lambda path: path.parent.name)
def golden(request, tmp_path):
    extract(request.param, tmp_path)
    return tmp_path


def test_a_released_command_is_encoded_to_the_same_bytes(golden):
    for path in (golden / "commands").iterdir():
        _, entry = read_hex(path)
        (record,) = command_records(entry)
        assert entry.endswith(encode_command(decode_command(record), record.session_id)), path.name


def test_a_released_event_is_encoded_to_the_same_bytes(golden):
    for path in (golden / "events").iterdir():
        _, batch = read_hex(path)
        _, (record,) = decode_batch(batch)
        if ".engine-" not in path.name:  # a layout from before 0.1.0, which is only decoded
            assert batch.endswith(encode_event(record.event, record.command_no)), path.name
