"""Party data through exctl: changes, import, erasure and a restore."""

from __future__ import annotations

import json
import shlex

import pytest

from exchange.api.v1.party_service_pb2 import ListPartiesRequest, Party
from exchange.services.identity.parties.checks import merged
from exchange.services.runtime.peers.parties import load_parties
from tests.exchange.services.audit.rig import exctl
from tests.service_rig import refusal, venue

PERSON = {"first_name": "Ivy", "surname": "Li", "birth_date": "1980-10-25"}


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"country": "UK"}, "ISO 3166"),
        ({"bic": "DEUTXXFF"}, "country at places 5-6"),
        ({"lei": "5493001KJTIIGC8Y1R13"}, "check digits"),
        ({"name": "x" * 141}, "at most 140"),
        ({"name": "a\x1b[2J"}, "control character"),
        ({"national_id": "DE123"}, "must start with NIDN"),
        ({"national_id": "NIDN:DE123"}, "needs first_name, surname, birth_date"),
        ({"national_id": "CONCAT:DE19801026IVY##LI###", **PERSON}, "differs from the date"),
        ({"decision_maker": "CONCAT:DE19801325IVY##LI###"}, "must be a date"),
        ({"executor": "ALGO:a-b"}, "letters and digits"),
        ({"cash_account": "#DIV/0!"}, "letters, digits"),
        ({"capacity": "both"}, "not one of agency"),
    ],
)
def test_a_bad_field_is_named(fields, problem):
    (found,) = merged(Party(), Party(**fields))
    assert problem in found


async def test_parties_stay_out_of_the_log_and_can_be_erased(tmp_path):
    async with venue(tmp_path, "identity") as v:

        async def run(line, code=0):
            return await exctl(v, *shlex.split(line), code=code)

        def is_on_disk(text, folder=tmp_path):
            files = (one for one in folder.rglob("*") if one.is_file() and one.suffix != ".csv")
            return any(text.encode() in one.read_bytes() for one in files)

        await run("account add alice ivy")
        point = v.fork_point()
        await run("account add alice lost")
        file = tmp_path / "parties.csv"
        rows = (
            "Member;Account;Legal Name;BIC;Date of Birth\n"
            "house:venue;;Börse Example;;\n"
            "alice;;Alice Securities;alic de ff;\n"
            "alice;lost;Lost Holder;;\n"
            "alice;ivy;山田 Ivy;;25.10.1980\n"
        )
        file.write_text(rows + "bob;;;nonsense;\n")
        assert "bob: bic 'nonsense'" in await run(f"party import {file}", code=1)
        assert "no party data" in await run("party show alice", code=1)
        file.write_text(rows)
        await run(f"party import {file}")
        changed = await run("-o json party set alice/alice --clear name --country de")
        assert json.loads(changed) == {"party": "alice", "country": "DE", "bic": "ALICDEFF"}
        exported = await run("-o csv party list")
        file.write_text(exported)
        await run(f"party import {file}")
        assert await run("-o csv party list") == exported
        assert len(await v.admin.rows(ListPartiesRequest(page_size=1))) == 4
        assert await refusal(v.client("alice").call(ListPartiesRequest())) == "OPERATOR_REQUIRED"
        assert not is_on_disk("山田", point[0])

        await v.fork(point)
        await v.rewound()
        await run("account add alice other")
        parties = await load_parties(v.context("identity"))
        assert list(parties) == ["house:venue", "alice", "alice/ivy"]
        assert parties["alice/ivy"].birth_date == "1980-10-25"
        await run("customer close alice/ivy --note left --yes")
        for erase, text in (
            ("party erase alice/lost", "Lost Holder"),
            ("kyc erase alice --account ivy", "山田"),
        ):
            assert is_on_disk(text, tmp_path / "services")
            await run(f"{erase} --yes")
            assert not is_on_disk(text, tmp_path / "services")
