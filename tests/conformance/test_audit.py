"""The audit trail against public vectors, other signature libraries, SoftHSM and PostgreSQL."""

from __future__ import annotations

import json
import subprocess
from base64 import b64decode

import pytest

from exchange.services.audit import merkle
from tests.conformance.judges import judge_python, public_data
from tests.conformance.postgres import postgres
from tests.conformance.softhsm import softhsm
from tests.exchange.services.audit.rig import exctl, trade
from tests.service_rig import venue

pytestmark = pytest.mark.conformance

VERIFIER = """
import json, sys
from base64 import b64decode as raw
from dilithium_py.ml_dsa import ML_DSA_65
from nacl.signing import VerifyKey

receipt = json.load(sys.stdin)
head, key = receipt["head"], receipt["keys"][-1]
lines = [head[name] for name in ("size", "root", "time", "key_id", "segment", "first")]
message = "".join(f"{line}\\n" for line in ["lockstep audit head v1", *lines]).encode()
print(VerifyKey(raw(key["ed25519"])).verify(message, raw(head["signatures"]["ed25519"])) == message)
for text in (message, message + b"x"):
    print(ML_DSA_65.verify(raw(key["ml_dsa_65"]), text, raw(head["signatures"]["ml_dsa_65"])))
"""


@pytest.mark.parametrize(
    ("name", "check", "fields"),
    [
        ("inclusion", merkle.is_included, "leafHash leafIdx treeSize proof root"),
        ("consistency", merkle.is_consistent, "size1 root1 size2 root2 proof"),
    ],
)
def test_the_public_vectors(name, check, fields):
    lines = public_data(f"merkle/{name}.jsonl").read_text().splitlines()
    assert len(lines) == 98
    for case in map(json.loads, lines):
        case["proof"] = list(map(b64decode, case["proof"] or []))
        values = [b64decode(v) if isinstance(v, str) else v for v in map(case.get, fields.split())]
        assert check(*values) != case["wantErr"], case


def judged(receipt):
    command = [judge_python("dilithium_py", "nacl"), "-I", "-c", VERIFIER]
    return subprocess.check_output(command, input=receipt, text=True).split()


async def prove_a_trade(path, **config):
    async with venue(path, "audit", config={"audit": config}) as v:
        await exctl(v, "audit", "key", "--out", path / "keys")
        await trade(v)
        await exctl(v, "audit", "rotate")
        await v.restart("audit")
        assert judged(await exctl(v, "audit", "receipt", "--trade", 1)) == ["True", "True", "False"]
        await exctl(v, "audit", "seal")
        await exctl(v, "audit", "check", "--key", path / "keys")
    return json.loads((path / "services/audit/signing-keys.json").read_text())


async def test_file_keys_and_postgresql(tmp_path):
    with postgres() as url:
        assert (await prove_a_trade(tmp_path, database=url))["ed25519_seed"]


@pytest.mark.covers("dilithium-py", "pynacl", "softhsm2")
async def test_keys_in_a_token(tmp_path):
    with softhsm(tmp_path / "hsm") as token:
        assert not (await prove_a_trade(tmp_path, pkcs11=token.uri("audit")))["ed25519_seed"]
