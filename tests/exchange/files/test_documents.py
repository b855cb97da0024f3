"""Every kind of TOML file accepts the same variations."""

from __future__ import annotations

import pytest

from exchange.config import load_config
from exchange.errors import OperatorFault
from exchange.files.documents import parse
from exchange.rpc.access.auth import read_token_file
from exchange.schedule.document import read_document
from exchange.schedule.moments import parse_length, parse_moment, show_moment

TOKEN = '[[token]]\nname = "{}"\nrole = "Member"\nsha256 = "' + "a" * 64 + '"\n'
STEP = 'format = 1\n[[steps]]\nphase = "closed"\nat = '


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_byte_order_marks(tmp_path, encoding):
    path = tmp_path / "file.toml"
    path.write_text('data_dir = "d"\r\n', encoding)
    assert load_config(path).data_dir == str(tmp_path / "d")
    path.write_text(TOKEN.format("alice"), encoding)
    assert read_token_file(path)[0].role == "member"


def test_a_token_cannot_have_two_owners(tmp_path):
    (tmp_path / "t").write_text(TOKEN.format("alice") + TOKEN.format("ops"))
    with pytest.raises(OperatorFault, match="alice and ops have the same sha256"):
        read_token_file(tmp_path / "t")


@pytest.mark.parametrize(
    "text",
    [
        f"\ufeff{STEP}2035-03-05T16:00:00-05:00",
        f'{STEP}"2035-03-05T16:00:00-0500"',
        f'{STEP}"2035-03-05 21:00 utc"',
        f'{STEP}"2035-03-06 6:00 asia/tokyo"',
        f'{STEP}"2035-03-05 16:00 EST"',
        '{"format": 1, "steps": [{"at": "2035-03-05T21:00z", "phase": "Closed"}]}',
    ],
)
def test_spellings_of_one_schedule(text):
    [step] = read_document(text.encode()).plan(0).steps
    assert show_moment(step.ts_ns) == "2035-03-05T21:00:00+00:00"


@pytest.mark.parametrize("zone", ["EST", "EDT"])
def test_an_abbreviation_in_summer_names_the_region(zone):
    with pytest.raises(OperatorFault, match="America/New_York"):
        parse_moment(f"2035-07-02 16:00 {zone}", now_ns=0)


def test_spellings_of_one_duration():
    assert {parse_length(text) for text in ("1.5h", "1H 30m", "90 minutes")} == {5400 * 10**9}


@pytest.mark.parametrize(
    ("text", "error"),
    [('{"a":1,"a":2}', "twice"), ("a=" + "[" * 5000, "deep|nested"), ("a =\u00a01", "no-break")],
    ids=["duplicate", "deep", "pasted"],
)
def test_malformed_documents(text, error):
    with pytest.raises(OperatorFault, match=error):
        parse(text)


@pytest.mark.parametrize("levels", [101, 3000, 1_000_000])
def test_json_may_have_100_levels(levels):
    assert parse('{"a":' * 100 + "1" + "}" * 100)
    with pytest.raises(OperatorFault, match="nested too deeply; the limit is 100 levels"):
        parse('{"a":' * levels + "1" + "}" * levels)
