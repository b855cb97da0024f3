"""`make proto`: its output is committed, it refuses incomplete RPCs, and it completes new ones."""

from __future__ import annotations

import importlib.util
import re
import shutil
import subprocess
import sys

import pytest

from cli.commands.trading.order import order
from exchange.api.v1.index import HOST_OF, PER_SHARD_HOSTS
from exchange.client.shards.routing import ROUTERS
from exchange.codegen import order_terms
from exchange.codegen.__main__ import CODEC_HEADER, COMMON_PROTO, generate, generate_terms
from exchange.model.orders.term_table import Term, TermUnit
from exchange.rpc.catalogue import all_rpcs
from exchange.services.runtime.definition import load_service
from exchange.services.web.market.account_views import Order
from exchange.services.web.market.order_requests import NewOrder
from tests.tidy_source import GENERATED, ROOT

PROTO = """\
syntax = "proto3";
package exchange.api.v1;
import "exchange/api/v1/options.proto";
option go_package = "lockstep/exchange/api/v1;apiv1";
message Quote { int64 price = 1; }
service QuoteService {
  // One price.
  rpc GetQuote(Quote) returns (Quote) { %s }
}
"""
PUBLIC = 'option (rules) = {permission: "public", shard: HOME'

pytestmark = pytest.mark.skipif(
    importlib.util.find_spec("grpc_tools") is None,
    reason="grpcio-tools and mypy-protobuf are not installed: make setup",
)


def generated(root):
    names = {path.relative_to(root).as_posix(): path for path in root.glob("exchange/**/*.py*")}
    return {name: path.read_bytes() for name, path in names.items() if GENERATED.match(name)}


def differing(root, fresh):
    """The generated files that are missing, left over or different below `root`."""
    have, want = generated(root), generated(fresh)
    return sorted(name for name in have.keys() | want.keys() if have.get(name) != want.get(name))


def write_proto(root, options):
    folder = root / "proto/exchange/api/v1"
    folder.mkdir(parents=True)
    shutil.copy(ROOT / "proto/exchange/api/v1/options.proto", folder)
    (folder / "quote.proto").write_text(PROTO % options)


def test_generated_code_equals_the_proto_files(tmp_path):
    generate_terms(ROOT, tmp_path)
    generate(ROOT, tmp_path)

    assert differing(ROOT, tmp_path) == []
    for name in (COMMON_PROTO, CODEC_HEADER):
        assert (ROOT / name).read_text() == (tmp_path / name).read_text(), "run `make proto`"


@pytest.mark.parametrize(
    ("row", "problem"),
    [
        ({"proto": 8}, "proto 8 is taken"),
        ({"fix": 110}, "fix 110 is taken"),
        ({"fix": 38}, "fix 38 is taken"),
        ({"option": "tif"}, "option 'tif' is taken"),
        ({"option": "hidden"}, "option 'hidden' is taken"),
        ({"name": "class"}, "name 'class' must be in snake_case, and not a Python keyword"),
        ({"since": 8}, "trial: a new term goes last, with the unreleased rules version"),
    ],
)
def test_a_faulty_term_is_refused_before_anything_is_written(tmp_path, monkeypatch, row, problem):
    term = Term(
        **{"name": "trial", "proto": 90, "since": 99} | row, unit=TermUnit.COUNT, summary=""
    )
    for table in ("ALL_TERMS", "NAMED_TERMS"):
        monkeypatch.setattr(order_terms, table, (*getattr(order_terms, table), term))

    with pytest.raises(ValueError, match=re.escape(f"term_table.py: {problem}")):
        generate_terms(ROOT, tmp_path)
    assert not list(tmp_path.iterdir())


def test_a_term_cannot_take_the_name_of_an_option_or_field(monkeypatch):
    options = [one for verb in ("submit", "replace") for one in order.commands[verb].params]
    used = {
        "option": {one.name for one in options},
        "rest": {*NewOrder.__struct_fields__, *Order.__struct_fields__},
    }
    terms, missed = order_terms.NAMED_TERMS, []
    for column, names in used.items():
        for name in sorted(names):
            term = Term("trial", TermUnit.COUNT, 90, "", **{column: name})
            monkeypatch.setattr(order_terms, "NAMED_TERMS", (*terms, term))
            if not any(order_terms.problems()):
                missed.append(f"{column} {name}")

    assert not missed, f"add them to exchange/codegen/order_terms.py: {', '.join(missed)}"


def test_a_generated_file_that_differs_is_caught(tmp_path):
    here, fresh, api = tmp_path / "here", tmp_path / "fresh", "exchange/api/v1"
    write_proto(tmp_path, PUBLIC + "};")
    generate(tmp_path, here)
    shutil.copytree(here, fresh)
    assert len(generated(fresh)) == 11
    assert differing(here, fresh) == []

    (here / api / "quote_pb2.py").write_text("# edited by hand\n")
    (here / api / "quote_pb2_grpc.pyi").unlink()
    (here / api / "gone_pb2.py").write_text("")

    assert differing(here, fresh) == [
        f"{api}/gone_pb2.py",
        f"{api}/quote_pb2.py",
        f"{api}/quote_pb2_grpc.pyi",
    ]


def test_a_proto_folder_without_files_is_refused(tmp_path):
    with pytest.raises(ValueError, match=r"no \.proto files"):
        generate(tmp_path, tmp_path)


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("option (rules) = {shard: HOME};", "permission '' must be one of public, "),
        ('option (rules) = {permission: "root", shard: HOME};', "permission 'root' must be"),
        ('option (rules) = {permission: "public"};', "it has no shard rule"),
        ('option (rules) = {permission: "public", shard: BY_SYMBOL};', "BY_SYMBOL needs a symbol"),
        ('option (rules) = {permission: "public", shard: SPANNING};', "a service with a host"),
        (PUBLIC + ', symbol: "price.symbol"};', "its request has no field price.symbol"),
        (PUBLIC + ', approval: "cash"};', "a request that can wait for approval needs"),
        (PUBLIC + ', rest: "/quote"};', "rest '/quote' must be a method and a path"),
        (PUBLIC + '}; option (python) = "quote(qty)";', "option python: 'qty' is not one of"),
    ],
)
def test_an_incomplete_rpc_fails_the_build(tmp_path, options, problem):
    write_proto(tmp_path, options)

    with pytest.raises(ValueError, match=re.escape(f"QuoteService.GetQuote: {problem}")):
        generate(tmp_path, tmp_path)
    assert generated(tmp_path) == {}


@pytest.mark.parametrize("option", ["", 'option go_package = "lockstep/quotes";'])
def test_a_file_outside_the_go_package_fails_the_build(tmp_path, option):
    write_proto(tmp_path, PUBLIC + "};")
    proto = tmp_path / "proto/exchange/api/v1/quote.proto"
    proto.write_text(re.sub("option go_package.*", option, proto.read_text()))

    with pytest.raises(ValueError, match=r"quote\.proto: it needs the line option go_package"):
        generate(tmp_path, tmp_path)
    assert generated(tmp_path) == {}


def test_the_routers_and_hosts_that_options_name_exist():
    """A wrong guard, scope or kyc stops every server at its start; these would fail on use."""
    assert {rpc.rules.router for rpc in all_rpcs() if not rpc.host} == {"", *ROUTERS}
    assert {rpc.rules.router for rpc in all_rpcs() if rpc.host} == {"", "first_answer"}
    hosts = set(HOST_OF.values()) - {""}
    assert {name for name in hosts if not load_service(name).spans} == PER_SHARD_HOSTS


NEW_RPC = """\
  // Sets the message of the day.
  rpc SetMotto(SetMottoRequest) returns (SetMottoResponse) {
    option (rules) = {permission: "market_control", shard: SHARED, approval: "mottos",
      rest: "POST /motto"};
    option (python) = "set_motto(text, *, request_id?) -> text";
  }
}
message SetMottoRequest { string request_id = 1; string text = 2; }
message SetMottoResponse { string text = 1; }
"""
USE_NEW_RPC = """\
import asyncio, pathlib
from types import SimpleNamespace
from exchange.api.v1.latency_service_pb2 import SetMottoResponse
from exchange.client import Client
from exchange.feeds.refdata.records import Records
from exchange.node_api.servicers.cluster.latency_servicer import LatencyServicer
from exchange.services.web.app import application
from tests.service_rig import refusal
from tests.shard_rig import sharded

async def servicer(self, request, call):
    return SetMottoResponse(text=request.text.upper())

async def main():
    LatencyServicer.SetMotto = servicer
    async with sharded(pathlib.Path("data").resolve(), secure=True, demo=False) as rig:
        await rig.admin.create_member("alice")
        print(await rig.shards["s2"].operator().set_motto("routed"))
        print(await refusal((await rig.admin.shard("s2")).set_motto("elsewhere")))
        print(await refusal(rig.client("alice").set_motto("member")))
        await rig.admin.require_approval(["mottos"])
        print(await refusal(rig.admin.set_motto("held")))
    print(Client.set_motto.__doc__)
    gateway = SimpleNamespace(ctx=SimpleNamespace(records=Records()))
    routes = application(gateway).router.routes()
    print(*(one.method for one in routes if "motto" in str(one.resource)))

asyncio.run(main())
"""


@pytest.mark.slow
def test_a_new_rpc_needs_only_its_declaration_and_servicer(tmp_path):
    for name in ("exchange", "proto"):
        shutil.copytree(ROOT / name, tmp_path / name)
    for name in ("cli", "replication", "storage", "tests"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "data").mkdir()
    proto = tmp_path / "proto/exchange/api/v1/latency_service.proto"
    proto.write_text(proto.read_text().replace("\n}\n", f"\n{NEW_RPC}", 1))
    generate(tmp_path, tmp_path)

    command = [sys.executable, "-c", USE_NEW_RPC]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert done.stdout.splitlines() == [
        "ROUTED",
        "WRONG_SHARD",
        "OPERATOR_REQUIRED",
        "APPROVAL_REQUIRED",
        "Sets the message of the day.",
        "POST",
    ], done.stderr
