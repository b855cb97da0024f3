"""Every code block of docs/trading runs and prints what its page shows, unless listed here."""

from __future__ import annotations

import json
import re

import pytest

from tests.exchange.services.kafka.test_kafka import consume, mock  # noqa: F401 - a fixture
from tests.manual.trading_pages import PAGES, Block, Reader, block_with, blocks, reading

pytestmark = pytest.mark.timeout(300)

OUTSIDE_CLIENT = "runs in tests/conformance/test_trading_pages.py"
LEFT_OUT = {
    ("binance-futures", "with_ccxt"): OUTSIDE_CLIENT,
    ("binance-futures", "300.0 "): OUTSIDE_CLIENT,
    ("fix", "g++"): OUTSIDE_CLIENT,
    ("bots", "freqtrade trade"): "make bots runs freqtrade with these files",
    ("certification", "exchange certify"): "waits for the reader's own client",
    ("certification", "FAILED"): "the result of a faulty client",
    ("console", "--demo"): "serves a browser until Ctrl-C",
    ("consolidated", "pip install"): "would change the environment of the tests",
    ("consolidated", "exctl consolidated sources"): "needs three outside venues",
    ("consolidated", "watch_consolidated"): "an endless stream from those venues",
    ("market-making", "QuotingEnv"): "trains a model",
}
"""The reason for each block that does not run here, by its page and some of its words."""

PLAIN, CRYPTO = block_with("api", "exchange up"), block_with("bots", "exchange up")
OFFER = Block("sh", "exctl order submit --member bob ABC sell 100 100")
PURCHASE = Block("sh", "exctl order submit --member alice --cl-ord-id a1 ABC buy 10 100")
ASSUMED = {
    "binance": [CRYPTO],
    "binance-futures": [CRYPTO],
    "fix-perpetuals": [CRYPTO],
    "perpetuals": [CRYPTO],
    "market-data": [PLAIN],
    "market-making": [PLAIN],
    "order-history": [PLAIN, OFFER, PURCHASE],
    "routing": [PLAIN, OFFER],
}
"""What comes before a page that starts no venue itself."""


def steps(page):
    left_out = [block_with(*key) for key in LEFT_OUT if key[0] == page]
    return [block for block in blocks(page) if block not in left_out]


@pytest.mark.parametrize("page", PAGES)
def test_no_block_is_overlooked(page):
    fences = re.findall(r"```|~~~", PAGES[page].read_text("utf-8"))
    assert len(fences) == 2 * len(blocks(page)), "start each block with ```LANGUAGE, unindented"
    assert [one for one in steps(page) if not hasattr(Reader, f"on_{one.language}")] == []


@pytest.mark.parametrize(
    "wrong",
    [
        Block("text", "{...5}"),
        Block("json", '{"seq": 1, "qty": 5}'),
        Block("json", '{"seq": "1", "qty": 4}'),
        Block("json", '{"seq": 1}'),
        Block("sh", "false\ntrue"),
    ],
)
def test_a_wrong_example_is_caught(tmp_path, wrong):
    with pytest.raises(AssertionError, match=r"page shows|\$ false"), reading(tmp_path) as reader:
        reader.follow(Block("sh", """echo '{"seq": 1, "qty": 4}'"""), wrong)


@pytest.mark.slow
@pytest.mark.parametrize("page", [page for page in PAGES if steps(page) and page != "kafka"])
def test_a_page_prints_what_it_shows(tmp_path, page):
    with reading(tmp_path) as reader:
        reader.follow(*ASSUMED.get(page, []), *steps(page))


@pytest.mark.slow
def test_kafka_gets_the_records_that_the_page_shows(tmp_path, mock):  # noqa: F811
    start, trade, execution, *rest = steps("kafka")
    with reading(tmp_path) as reader:
        reader.ports["9092"] = mock.brokers.rpartition(":")[2]
        reader.follow(start)
        # Both orders are accepted before the buyer's fill.
        for block, topic, number in ((trade, "trades", 1), (execution, "executions", 3)):
            reader.printed = json.dumps(consume(mock.brokers, f"lockstep.{topic}", number)[-1])
            reader.follow(block)
        reader.follow(*rest)
