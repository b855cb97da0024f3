"""The wheel that the guests install, and the mirrors that it needs."""

from __future__ import annotations

import os

import pytest

from tests.conformance.judges import missing, program
from tests.guests import image


@pytest.fixture(scope="session")
def wheel(tmp_path_factory):
    if os.geteuid():
        missing("the guests need root")
    program("prometheus")
    built = image.build_wheel(tmp_path_factory.mktemp("wheel"))
    image.prepare(built)
    return built
