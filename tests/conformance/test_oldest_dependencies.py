"""The package works with the lower bounds of the libraries that trading bots also pin."""

from __future__ import annotations

import os
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from exchange.codegen.protobuf_version import OLDEST_PROTOBUF

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(900)]
ROOT = Path(__file__).parents[2]
SHARED = {
    *("protobuf", "grpcio-status", "grpcio-health-checking", "grpcio-reflection"),
    *("googleapis-common-protos", "cryptography", "click"),
}
TESTS = (
    "tests/cli/security",
    "tests/cli/test_exctl.py",
    "tests/cli/test_typed_input.py",
    "tests/exchange/client/transport/test_retry.py",
    "tests/exchange/rpc/access/tls/test_revoked_certificates.py",
    "tests/exchange/services/web/binance/test_binance_sockets.py",
    "tests/exchange/testing/test_venue.py",
    "tests/storage/encryption/test_encryption.py",
)


def lower_bounds():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    needs = [need for need in map(Requirement, project["dependencies"]) if need.name in SHARED]
    return {x.name: bound.version for x in needs for bound in x.specifier if bound.operator == ">="}


def test_the_oldest_versions_pass(tmp_path):
    bounds = lower_bounds()
    assert bounds.keys() == SHARED
    assert bounds["protobuf"] == OLDEST_PROTOBUF
    pins = [f"{name}=={version}" for name, version in bounds.items()]
    install = ["install", "--quiet", "--no-deps", f"--target={tmp_path}", *pins]
    subprocess.check_call([sys.executable, "-m", "pip", *install])
    env = os.environ | {"PYTHONPATH": str(tmp_path)}
    probe = "import google.protobuf as p; print(p.__version__)"
    loaded = subprocess.check_output([sys.executable, "-c", probe], env=env, text=True)
    assert loaded.strip() == OLDEST_PROTOBUF
    subprocess.check_call([sys.executable, "-m", "pytest", "-qx", *TESTS], env=env, cwd=ROOT)
