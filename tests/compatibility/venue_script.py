"""What a recorded venue went through, and what it is asked after it has been opened again.

Questions are given as `(label, function)`. Labels are the keys of the recorded answers.
"""

from __future__ import annotations

import hashlib
import re
from functools import partial

import grpc
from packaging.version import Version

from exchange.api.v1.runtime_service_pb2 import ReplayEventsRequest, SubscribeEventsRequest
from exchange.api.v1.runtime_service_pb2_grpc import EventServiceStub

PASSWORD = "correct horse battery"
SIGN_IN = {"user": "rita", "password": PASSWORD}

SETUP = """
cash adjust alice alice USD 100000 --reason wire --request-id wire
cash deliver bob bob ABC 100 --price 90 --reason transfer
limits set alice alice --type cash
fees set --maker-ppm 10 --taker-ppm 30
member update alice --lei 5493001KJTIIGC8Y1R12
restrict add --member bob --symbol BTC-USD --reason insider
record put desk notice/1 "Early close"
index define TOP ABC
user add rita --role risk
member add hedger
kyc require on
kyc import-sanctions {folder}/sanctions.csv --list eu
account add alice ivy
account add alice joe
kyc submit alice --account ivy --full-name "Ivy Example" --country DE
kyc decide alice approved --account ivy --note checked
kyc submit alice --account joe --full-name "Example Holdings" --country DE
surveillance import owners {folder}/owners.csv
algo designate mm1 ABC --max-spread-bp 200 --min-qty 5
clearing collateral 5000 USD --member alice
action announce ABC cash-dividend --amount 0.25 --ex 2090-02-01 --pay 2090-02-15
order submit --member alice --cl-ord-id a1 ABC buy 20 99.50 --tif GTC
order submit --member bob --cl-ord-id b1 ABC sell 4 market
order submit --member mm1 --cl-ord-id m1 ABC sell 70 101 --tif GTC
order submit --member mm1 --cl-ord-id m2 BTC-USD sell 0.5 60000 --tif GTC
order submit --member mm2 --cl-ord-id n1 BTC-USD buy 0.125 60000
order submit --member mm1 --cl-ord-id m3 XYZ sell 30 25 --tif GTC
order submit --member bob --cl-ord-id w1 XYZ buy 5 25
order submit --member bob --cl-ord-id w2 XYZ buy 5 25
order submit --member bob --cl-ord-id w3 XYZ buy 5 25
algo submit --member alice ABC buy 2 --strategy twap --duration 1s --limit 61
party set alice --name "Alice Example AG" --country DE --bic EXAMDEFF
funding set USD --deposit-address "Example Bank 12345678" --withdrawal-fee 5
withdrawal allow USD DE89370400440532013000 --member alice
member add fund
cash adjust fund fund USD 9000 --reason capital
cash adjust mm1 mm1 USD 50000 --reason wire
instrument add P-PERP --asset-class future --currency USD --tick 0.1 --qty-decimals 3
perpetual set P-PERP --insurance-member fund --tier 50000:20:0.01 --funding-interval 10s
session open P-PERP
marks set P-PERP --index 2000 --valid 1h
perpetual margin P-PERP add 3000 --member alice
perpetual margin P-PERP add 4000 --member mm1
perpetual leverage P-PERP 10 --mode isolated --member alice
order submit --member mm1 --cl-ord-id p1 P-PERP sell 1.5 2000 --tif GTC
order submit --member alice --cl-ord-id p2 P-PERP buy 0.75 2000
member add finance
ledger own finance
account add bob closing
account reduce-only bob closing
cash adjust hedger hedger USD 20000 --reason wire
perpetual position-mode hedge --member hedger
perpetual margin P-PERP add 2000 --member hedger
order submit --member hedger --cl-ord-id h1 P-PERP buy 0.25 2000 --position-side long
order submit --member mm1 --cl-ord-id p4 P-PERP buy 0.125 1999 --tif GTC
order submit --member hedger --cl-ord-id h2 P-PERP sell 0.125 1999 --position-side short
order submit --member hedger --cl-ord-id h3 ABC buy 2 101
order submit --member hedger --cl-ord-id h4 ABC buy 1 97 --tif GTC --extended-hours
incident bust --from -10m --to now --symbol ABC --party hedger --reason runaway --yes
clearing configure commissions.alice.bp=5
funding set BTC --network BEP20
funding set-network BTC ERC20 --deposits-paused --withdrawal-fee 0.0001
funding import-addresses BEP20 {folder}/addresses.csv --fresh
deposit request BTC 0.5 --member hedger
"""
BRACKET = {
    "symbol": "ABC",
    "side": "BUY",
    "quantity": "2",
    "price": "96",
    "timeInForce": "GTC",
    "takeProfitPrice": "104",
    "stopLossPrice": "94",
    "clientOrderId": "bracket",
}
UNFILLED_ORDER = "order submit --member mm1 XYZ buy 1 24 --tif IOC"
PAYMENTS = {
    "deposited": "deposit request USD 5000",
    "announced": "deposit request USD 70",
    "paid": "withdrawal request USD 1200 DE89370400440532013000",
    "claimed": "withdrawal request USD 300 DE89370400440532013000",
    "in_review": "withdrawal request USD 40 DE89370400440532013000",
}
FILES = {
    "sanctions.csv": "name,id\nExample Holdings,EU-1\n",
    "owners.csv": "owner,member\ngroup,bob\ngroup,mm1\n",
    "addresses.csv": "address\n" + "".join(f"0x{number:040x}\n" for number in range(1, 31)),
    "passport.pdf": "%PDF-1.4\n%%EOF\n",
}
WATCHLIST = {"changes": [{"name": "Shares", "add": ["XYZ", "ABC"]}]}
MIDDLE = """
perpetual set P-PERP --funding-interval 8h
funding settle {deposited} completed --reference "wire 4711"
funding approve {paid}
funding claim {paid}
funding settle {paid} completed --reference "wire 4712"
liabilities publish
surveillance comment {alert} "asked the member"
surveillance rank
clearing settle --through {settle}
audit seal
audit rotate
audit head --out {folder}/head.json
order submit --member bob --cl-ord-id b2 ABC sell 1 99.50
order submit --member bob --cl-ord-id b3 XYZ buy 1 25
history query "SELECT count(*) FROM trades"
snapshot create
"""
TAIL = """
funding approve {claimed}
funding claim {claimed} --last-paid {paid}
order submit --member alice --cl-ord-id p3 P-PERP buy 0.125 2000
order submit --member bob --cl-ord-id b4 ABC sell 2 99.50
order replace --member mm1 m1 --qty 60
bust 1 --reason error --yes
approval require roles
fairness set --batch-window-us 100
halt BTC-USD --reason news --yes
"""

STORED = """
order list
order show --member alice a1
book ABC
trades ABC
trades XYZ
positions
instrument list
instrument show BTC-USD
member list
account list alice
account show alice
ledger show alice
ledger balances
limits get
limits get-members
margin show
fees show
restrict list
kill status
phase show
band show ABC
record list desk
record get desk notice/1
record get desk missing
user list
apikey list
approval list
kyc list
kyc alerts
kyc screen "Example Holdings"
surveillance alerts
surveillance show {alert}
surveillance list owners
audit key
audit trail --kind trade --all
audit check --key {folder}/keys.json --since {folder}/head.json
clearing trades
clearing obligations --status closed
clearing balances
clearing journal --member alice
clearing lots --member alice
clearing rules
action list
algo list --member alice
algo show --member alice {parent}
algo routes {parent}
fix sessions
quote ABC XYZ
candles ABC --interval 1m --from 2020-01-01
index list
history query "SELECT * FROM trades ORDER BY ALL"
history query "SELECT * FROM orders ORDER BY ALL"
itch instruments
"""
STORED_ON_S2 = """
audit trail --kind trade --all
history query "SELECT * FROM trades ORDER BY ALL"
itch listen --start 1 --limit 6
candles XYZ --interval 1m --from 2020-01-01
"""
STORED_REST = """
/me /portfolio /portfolio/alice /trades /orders /orders/1 /orders/999 /instruments /instruments/ABC
/market-data/quote/ABC /market-data/order-book/ABC /market-data/trades/ABC /market-data/status/ABC
/market-data/candles/ABC?interval=1m /market-data/book-orders/ABC /market-data/queue-position/1
/market-data/indices /clearing/trades /clearing/lots /algos/parents /kyc/status?account=ivy /users
"""
STORED_BINANCE = """
ping time exchangeInfo depth?symbol=ABC trades?symbol=ABC historicalTrades?symbol=ABC
aggTrades?symbol=ABC klines?symbol=ABC&interval=1m ticker/bookTicker ticker/price
depth?symbol=NOPE /sapi/v1/system/status
"""
STORED_BINANCE_SIGNED = """
account openOrders allOrders?symbol=ABC myTrades?symbol=ABC order?symbol=ABC&orderId=1
/sapi/v1/asset/tradeFee
"""
STORED_CHANNELS = ("book", "quotes", "book-orders", "status", "trades", "portfolio", "executions")

STORED_SINCE_0_3 = """
order history --member mm1
order fills --member alice
order trades ABC
party show alice
funding assets
deposit list
withdrawal list
withdrawal allowed --member alice
liabilities show
liabilities verify --member alice
perpetual show P-PERP
perpetual positions --member alice
perpetual wallets --member mm1
perpetual funding P-PERP
perpetual income --member alice
consolidated trades ABC
"""
STORED_REST_SINCE_0_3 = """
/order-history /market-data/trade-history/ABC /deposits /deposits/address?asset=USD /withdrawals
/withdrawal-addresses /funding/assets /liabilities /liabilities/proof /perpetuals/account
/perpetuals /perpetuals/income /perpetuals/funding-rates?symbol=P-PERP /consolidated/trades/ABC
/amounts-owed /marks /margin-terms /trading-costs/ABC
"""
NEEDS_WHOLE_LOG = (
    "perpetual funding",
    "perpetual income",
    "/perpetuals/funding",
    "/perpetuals/income",
)
STORED_FUTURES = "v1/exchangeInfo v1/leverageBracket v1/openOrders v3/account v3/positionRisk"
CHANGES_SINCE_0_3 = """
funding settle {claimed} completed --reference "wire 4713"
funding settle {announced} completed --reference "wire 4711"
withdrawal cancel {in_review}
order submit --member alice --cl-ord-id p3 P-PERP buy 0.125 2000
perpetual margin P-PERP add 10 --member alice
order cancel --member mm1 p1
"""

STORED_SINCE_0_4 = """
ledger balance-sheet --asset USD --from 2020-01-01
ledger journal --from 2020-01-01
account show bob closing
order show --member alice bracket
order history --member mm2
funding stops
"""
STORED_SINCE_0_5 = """
perpetual position-mode --member hedger
perpetual positions --member hedger
order show --member hedger h4
order history --member hedger
incident list
incident show {incident}
funding addresses
funding addresses 0x0000000000000000000000000000000000000001
surveillance cases --status all
kyc documents alice --account ivy
"""
CHANGES_SINCE_0_5 = """
order submit --member hedger --cl-ord-id h5 P-PERP buy 0.125 1990 --position-side short
perpetual position-mode one-way --member hedger
"""
STORED_IN_BUCKET = """
audit trail --symbol XYZ --all
clearing journal
clearing trades --member bob
clearing lots --member bob
order history --member bob
order history --member alice
order history --member mm1 --symbol XYZ
order fills --member bob
order fills --member mm1
order show --member bob w1
archive list s3://lockstep/archive
archive fetch s3://lockstep/archive {folder}/fetched
"""
HISTORY_TABLES = ("trades", "quotes", "candles", "adjustments", "funding", "orders")

CHANGES = """
order submit --member bob --cl-ord-id b4 ABC sell 2 99.50
order submit --member bob --cl-ord-id b5 ABC sell 1 99.50
order submit --member alice --account joe --cl-ord-id j1 ABC buy 1 99
order submit --member bob --cl-ord-id b6 XYZ buy 2 24
order replace --member bob b6 --qty 3 --cl-ord-id b7
order cancel --member bob b7
cash adjust alice alice USD 100000 --reason wire --request-id wire
resume BTC-USD --direct --reason over --yes
"""
BUY = "symbol=ABC&side=BUY&type=LIMIT&timeInForce=GTC&quantity=2"
REPLACED = "cancelOrigClientOrderId=c2&cancelReplaceMode=STOP_ON_FAILURE"
BINANCE_ORDERS = (
    f"POST order?{BUY}&price=101&newClientOrderId=c1",
    f"POST order?{BUY}&price=98&newClientOrderId=c2",
    f"POST order/cancelReplace?{BUY}&price=97&newClientOrderId=c3&{REPLACED}",
    "DELETE order?symbol=ABC&origClientOrderId=c3",
    f"POST order?{BUY}&price=98.001&newClientOrderId=c4",
)
FIX_ORDER = "55=ABC|54=1|40=2|59=1|60=NOW"
FIX_DIALOGUE = {
    "35=H|11=f2|55=ABC|54=1": 1,
    f"35=G|11=f3|41=f2|{FIX_ORDER}|38=6|44=98.5": 1,
    "35=F|11=f4|41=f3|55=ABC|54=1|60=NOW": 1,
    "35=F|11=f5|41=f3|55=ABC|54=1|60=NOW": 1,
    f"35=D|11=f6|{FIX_ORDER}|38=1|44=101": 2,
    f"35=D|11=f7|{FIX_ORDER}|38=1|44=98.001": 1,
    "35=q|11=f8|530=1|55=XYZ|60=NOW": 1,
    "35=V|262=a|263=0|264=0|267=2|269=0|269=1|146=1|55=ABC": 1,
    "35=x|320=b|559=0|55=ABC": 1,
    "35=e|324=c|55=ABC|263=0": 1,
    "35=g|335=d|263=0": 1,
    "35=BE|923=u|924=1|553=x": 1,
    "35=AD|568=t|569=1|55=BTC-USD|580=2|75=20200101|75=20990101": 3,
}


def lines(text):
    return text.strip().splitlines()


def is_since(release, notes):
    """Whether this release or a later one recorded a venue. The notes of 0.2.0 name none."""
    return Version(notes.get("release", "0.2.0")) >= Version(release)


def has_forked(v):
    """From rules version 10, a restore starts a new history, with new ITCH and FIX sessions."""
    return is_since("0.3.0", v.notes) and (v.folder / "backup").exists()


def log_on(v):
    """A FIX session and the answer to its Logon."""
    fix, (key, secret) = v.fix(), v.notes["mm2"].split(":")
    reset = ""
    if has_forked(v):
        fix.next_out, reset = 1, "141=Y|"
    return fix, fix.ask(f"35=A|98=0|108=300|{reset}553={key}|554={secret}")


def subscribe(v, channel):
    """The subscription's reply and snapshot, and the function that reads on."""
    request = {"op": "subscribe", "id": 1, "channel": channel}
    request |= {} if channel in {"portfolio", "executions", "indices"} else {"symbol": "ABC"}
    request |= {"interval": "1m"} if channel == "candles" else {}
    receive = v.websocket("/api/v1/stream", request, user="alice")
    return [receive(), receive()], receive


def stored_content(v):
    """Questions that change nothing, and whose answers come from the stored data."""
    is_sharded = "--shards" in v.notes["flags"]
    for words in (*lines(STORED), f"itch listen --start 1 --limit {6 if is_sharded else 20}"):
        yield f"exctl {words}", partial(v.exctl, words)
    for words in lines(STORED_ON_S2) if is_sharded else ():
        if not (has_forked(v) and words.startswith("itch")):  # it would wait for more messages
            yield f"exctl s2 {words}", partial(v.exctl, f"--shard s2 {words}")
    for path in STORED_REST.split():
        yield f"REST {path}", partial(v.rest, "alice", f"GET {path}")
    for user, paths in (("", STORED_BINANCE), ("alice", STORED_BINANCE_SIGNED)):
        for path in paths.split():
            yield f"Binance {path}", partial(v.binance, user, f"GET {path}")
    for channel in STORED_CHANNELS:
        yield f"WebSocket {channel}", lambda channel=channel: subscribe(v, channel)[0]
    if is_since("0.3.0", v.notes):
        pruned = NEEDS_WHOLE_LOG if (v.folder / "bucket").exists() else ()
        for words in lines(STORED_SINCE_0_3):
            if not words.startswith(pruned):
                yield f"exctl {words}", partial(v.exctl, words)
        for path in STORED_REST_SINCE_0_3.split():
            if not path.startswith(pruned):
                yield f"REST {path}", partial(v.rest, "alice", f"GET {path}")
        for path in STORED_FUTURES.split():
            yield f"Binance futures {path}", partial(v.binance, "alice", f"GET /fapi/{path}")
    for words in lines(STORED_SINCE_0_4) if is_since("0.4.0", v.notes) else ():
        yield f"exctl {words}", partial(v.exctl, words)
    for words in lines(STORED_SINCE_0_5) if is_since("0.5.0", v.notes) else ():
        yield f"exctl {words}", partial(v.exctl, words)


def replay_archive(v):
    """The size and digest of the pruned events, which a node derives from its log archive."""
    request = ReplayEventsRequest(events=SubscribeEventsRequest())
    with grpc.insecure_channel(v.endpoint.split(",")[0]) as channel:
        responses = EventServiceStub(channel).ReplayEvents(request)
        events = b"".join(batch for response in responses for batch in response.page.batches)
    return {"bytes": len(events), "digest": hashlib.sha256(events).hexdigest()}


def bucket_content(v):
    """Further questions whose answers come from S3."""
    for words in lines(STORED_IN_BUCKET):
        yield f"bucket {words}", partial(v.exctl, words)
    for table in HISTORY_TABLES:
        yield f"bucket {table}", partial(v.exctl, f'history query "FROM {table} ORDER BY ALL"')
    for path in sorted(v.folder.glob("bucket/cold/segments/*/*")):
        yield (
            f"bucket {path.name}",
            partial(v.exctl, f"audit verify {path} --key {{folder}}/keys.json"),
        )
    yield "bucket replay", partial(replay_archive, v)


def read_document(v):
    answer = v.exctl("kyc download {document} {folder}/downloaded")
    assert "exit" not in answer, answer
    return (v.folder / "downloaded").read_text()


def release_holds(v):
    """Confirm, as staff do after a start of the whole venue, that its data is the newest."""
    answers = {}
    for stop in v.exctl("funding stops")["stops"]:
        gap = re.search(r"\((\S+Z/\S+Z)\)", stop["reason"])
        option = f"--gap {gap[1]}" if gap else ""
        answers[stop["target"]] = v.exctl(f"funding release {stop['target']} {option}")
    return answers


def resumed_sessions(v):
    """Questions, each asked once, that go on from what services stored."""
    yield "checkpoint", partial(v.swap_checkpoint, b"second")
    sign_in = SIGN_IN | {"code": v.one_time_code()}
    yield "sign in", partial(v.sign_in, sign_in)
    if is_since("0.5.0", v.notes):
        yield "watchlists", partial(v.rest, "session", "GET /me/watchlists")
        if not has_forked(v):
            yield "release holds", partial(release_holds, v)
    if "document" in v.notes:
        yield "KYC document", partial(read_document, v)
    v.session, logon = log_on(v)
    yield "FIX logon", lambda: logon
    # With a bucket, only the DR node still has this session's position. The gateway reads on from
    # there, so no News of missing reports may come before the resend.
    if not has_forked(v):
        yield "FIX resend", partial(v.session.ask, "35=2|7=2|16=4", 3)
    if last := v.notes.get("fix_last_report"):
        request = f"35=2|7={last - 1}|16={last}"
        yield "FIX resend from before the kill", partial(v.session.ask, request, 2)


def trading(v):
    """Commands, each sent once, and the messages that they cause."""
    for text, count in FIX_DIALOGUE.items():
        yield f"FIX {text}", partial(v.session.ask, text, count)
    for words in lines(CHANGES):
        yield f"exctl changes {words}", partial(v.exctl, words)
    order = {"symbol": "ABC", "side": "BUY", "quantity": "3", "price": "98"}
    for label, request, body in (
        ("amend", "PATCH /orders/1", {"quantity": "15", "clientOrderId": "r0"}),
        ("place", "POST /orders", order | {"clientOrderId": "r1"}),
        ("reject", "POST /orders", order | {"clientOrderId": "r2", "price": "98.001"}),
        ("refuse", "POST /orders", order | {"side": "UP"}),
        ("cancel", "DELETE /orders/1", None),
        ("cancel all", "DELETE /orders?symbol=ABC", None),
    ):
        yield f"REST {label}", partial(v.rest, "alice", request, body)

    readers = {name: subscribe(v, name)[1] for name in ("trades", "executions")}
    key = v.binance("alice", "POST userDataStream")["body"]["listenKey"]
    for name, stream in (("user", key), ("trade", "abc@trade"), ("aggTrade", "abc@aggTrade")):
        listing = {"method": "LIST_SUBSCRIPTIONS", "id": 1}
        readers[f"Binance {name}"] = receive = v.websocket(f"/ws/{stream}", listing)
        receive(lambda message: "id" in message)
    for request in BINANCE_ORDERS:
        yield f"Binance {request}", partial(v.binance, "alice", request)
    for name, receive in readers.items():
        yield f"WebSocket update {name}", receive
    request = {"id": 1, "method": "depth", "params": {"symbol": "XYZ"}}
    yield "Binance WebSocket API", v.websocket("/ws-api/v3", request)
    for words in lines(CHANGES_SINCE_0_5) if is_since("0.5.0", v.notes) else ():
        yield f"exctl changes {words}", partial(v.exctl, words)
    for words in lines(CHANGES_SINCE_0_3) if is_since("0.3.0", v.notes) else ():
        yield f"exctl changes {words}", partial(v.exctl, words)


def figures(v):
    """Questions whose answers depend on the moment, so that only fields and types are compared."""
    for words in (
        "status",
        "version",
        "digest",
        "capacity show",
        "stats ABC",
        "clearing status",
        "audit head",
    ):
        yield f"exctl {words}", partial(v.exctl, words)
    for path in ("tickers", "statistics/ABC"):
        yield f"REST {path}", partial(v.rest, "", f"GET /market-data/{path}")
    yield "Binance 24hr", partial(v.binance, "", "GET ticker/24hr?symbol=ABC")
    for channel in ("candles", "statistics", "indices", "tickers"):
        yield f"WebSocket {channel}", lambda channel=channel: subscribe(v, channel)[0][1]
    readers = {"book": subscribe(v, "book")[1]}
    for name in ("depth", "depth5", "ticker", "miniTicker", "bookTicker", "kline_1m"):
        listing = {"method": "LIST_SUBSCRIPTIONS", "id": 1}
        readers[f"Binance {name}"] = receive = v.websocket(f"/stream?streams=abc@{name}", listing)
        receive(lambda message: "id" in message)
    v.exctl("order submit --member alice ABC buy 1 101")
    for name, receive in readers.items():
        yield f"WebSocket update {name}", receive


def parts(shape):
    """What a venue is asked. A restored one may issue other ids, so it does not trade."""
    if shape == "cold":
        return stored_content, bucket_content, resumed_sessions
    if shape in {"killed", "sharded", "postgres", "three-copies"}:
        return stored_content, resumed_sessions, trading, figures
    return stored_content, resumed_sessions
