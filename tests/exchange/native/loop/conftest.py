"""Cleanup for the sockets and threads of the native loop's tests."""

from __future__ import annotations

from contextlib import ExitStack

import pytest


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened
