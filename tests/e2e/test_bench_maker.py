"""`exchange bench --mix maker` on a venue with authentication and cash accounts."""

from __future__ import annotations

import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from click.testing import CliRunner

from cli.exchange import main
from cli.local.demo.starter_market import equity
from cli.local.local_auth import token_path
from cli.local.local_exchange import read_endpoint
from exchange.client import Client
from tests.bench.whole.venue import Setup, running

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]
PROTOCOLS = ["grpc", "ouch", "fix"]
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def venue(tmp_path_factory):
    setup = Setup(funded=True, settings=("ouch.cancel_on_disconnect=false",))
    with running(None, setup, tmp_path_factory.mktemp("maker")) as venue:
        yield venue


class Desk:
    """A new symbol at 10, a buyer with 10,000 USD and a seller with 1,000 shares."""

    def __init__(self, venue, folder):
        self.admin, self._data, self._folder = venue.client, venue.data, folder
        self.symbol, self.endpoint = f"T{next(NUMBERS)}", read_endpoint(venue.data).endpoint
        self.buyer, self.seller = buyer, seller = f"b{self.symbol}", f"s{self.symbol}"
        self.admin.create_instrument(equity(self.symbol, "10"))
        self.admin.open_session(self.symbol)
        for name in (buyer, seller):
            self.admin.create_member(name)
        self.admin.adjust_cash(buyer, buyer, "USD", "10000", reason="test")
        self.admin.adjust_position(seller, seller, self.symbol, 1000, price="10", reason="test")
        self.keys = [self.key(buyer), self.key(seller)]

    def key(self, member):
        made = self.admin.create_api_key(member=member)
        return f"{made.key}:{made.secret}"

    def bench(self, words):
        (self._folder / "keys").write_text("\n".join(self.keys))
        line = (
            f"bench {self.symbol} --mix maker --sessions 2 --rates 390 --duration 1s --yes -o json "
            f"--endpoints {self.endpoint} --timeout 60 --token-file {token_path(self._data)} "
            f"--keys {self._folder}/keys --plot {self._folder}/a.svg {words}"
        )
        return CliRunner().invoke(main, line.split())

    def open_orders(self):
        book = self.admin.order_book(self.symbol)
        return [*book.bids, *book.asks]


@pytest.fixture
def desk(venue, tmp_path):
    return Desk(venue, tmp_path)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_400_requests_make_20_trades_and_leave_no_order(desk, protocol):
    for words in ("", "--price 10.20", "--mix new --rates 20"):
        done = desk.bench(f"--protocol {protocol} {words}")

        assert done.exit_code == 0, done.output
        assert json.loads(done.stdout)["steps"][0]["refused"] == 0
        assert not desk.open_orders()
    (held,) = desk.admin.positions(member=desk.buyer)
    assert held.qty == 2 * 20


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_orders_beyond_the_funds_count_as_refused(desk, protocol):
    desk.admin.adjust_cash(desk.buyer, desk.buyer, "USD", "-9900", reason="test")

    done = desk.bench(f"--protocol {protocol}")

    assert done.exit_code == 0, done.output
    (step,) = json.loads(done.stdout)["steps"]
    assert step["refused"] > 0
    assert not step["kept_up"]
    assert not desk.open_orders()


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_it_stops_when_someone_else_fills_a_quote(desk, protocol):
    with Client(desk.endpoint, token=desk.key("alice")) as alice, ThreadPoolExecutor() as pool:
        run = pool.submit(desk.bench, f"--protocol {protocol} --duration 20s --rates 100")
        while not run.done() and len(desk.open_orders()) < 8:
            time.sleep(0.05)
        alice.submit_order(desk.symbol, "buy", 10, "10.05", tif="ioc")

    assert "from outside this run" in run.result().output
    assert not desk.open_orders()


def test_what_cannot_work_is_refused(desk):
    assert "grpc, ouch or fix, not rest" in desk.bench("--protocol rest").output
    assert "even number of --sessions" in desk.bench("--sessions 1").output
    assert "give a higher --price" in desk.bench("--price 0.05").output
    desk.keys.reverse()
    assert "the account's funds" in desk.bench("").output
    desk.keys[0] = desk.key(desk.buyer)
    assert f"{desk.buyer} would trade with itself" in desk.bench("").output
    with Client(desk.endpoint, token=desk.key("alice")) as alice:
        alice.submit_order(desk.symbol, "buy", 1, "10")
    assert "has open orders" in desk.bench("").output
