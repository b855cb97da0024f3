"""Exchanges as a transport for ccxt's own classes. Field names follow the samples in ccxt's source.

Each takes one order for 2 at 3,000, and fills 1 of it at 2,999.
"""

from __future__ import annotations

import json
import time
from datetime import UTC, datetime
from urllib.parse import parse_qsl, urlsplit

BOOK = {"bids": [["2998", "3"]], "asks": [["2999", "1"]]}


class Mock:
    def __init__(self, client, timeout):
        self.client, self.timeout, self.orders = client, timeout, []
        self.loses = ""  # the next order's "request" or "answer"
        client.fetch = self.fetch

    async def fetch(self, url, method="GET", headers=None, body=None):
        parts, body = urlsplit(url), body or ""
        self.sent = dict(parse_qsl(parts.query))
        given = json.loads(body) if body[:1] in {"{", "["} else dict(parse_qsl(body))
        self.sent |= given[0] if isinstance(given, list) else given
        self.last = parts.path.rpartition("/")[2]
        answer = EXCHANGES[self.client.id](self, method, parts.path)
        status, answer = answer if isinstance(answer, tuple) else (200, answer)
        self.client.handle_errors(status, "", url, method, {}, json.dumps(answer), answer, {}, body)
        return answer

    def enter(self, id_field):
        assert "ioc" in json.dumps(self.sent).lower(), self.sent
        if self.loses != "request":
            self.orders.append(self.sent[id_field])
        if self.loses:
            raise self.timeout("no answer")

    def found(self, order_id, client_id=None):
        """The client order id of the order that a query names, as a list."""
        assert {order_id, client_id} - {None, "None", ""}, self.sent
        return [name for name in self.orders if order_id == "77" or client_id == name]


def binance(x, method, path):
    if x.last == "depth":
        return BOOK
    if method == "POST":
        x.enter("newClientOrderId")
    elif not x.found(x.sent.get("orderId"), x.sent.get("origClientOrderId")):
        return 400, {"code": -2013, "msg": "Order does not exist."}
    order = {"symbol": "ETHUSDT", "orderId": 77, "status": "EXPIRED", "price": "3000"}
    return order | {"origQty": "2", "executedQty": "1", "cummulativeQuoteQty": "2999"}


def bitget(x, method, path):
    if x.last == "orderbook":
        return {"code": "00000", "data": BOOK}
    if method == "POST":
        x.enter("clientOid")
        return {"code": "00000", "data": {"orderId": "77"}}
    order = {"symbol": "ETHUSDT", "orderId": "77", "status": "cancelled", "price": "3000"}
    order |= {"size": "2", "baseVolume": "1", "quoteVolume": "2999", "priceAvg": "2999"}
    return {
        "code": "00000",
        "data": [order for _ in x.found(*map(x.sent.get, ("orderId", "clientOid")))],
    }


def bybit(x, method, path):
    if x.last == "orderbook":
        return {"retCode": 0, "result": {"b": BOOK["bids"], "a": BOOK["asks"]}}
    if method == "POST":
        x.enter("orderLinkId")
        return {"retCode": 0, "result": {"orderId": "77"}}
    order = {"symbol": "ETHUSDT", "orderId": "77", "orderStatus": "PartiallyFilledCanceled"}
    order |= {"price": "3000", "qty": "2", "cumExecQty": "1", "cumExecValue": "2999"}
    names = x.found(x.sent.get("orderId"), x.sent.get("orderLinkId")) * (x.last == "history")
    return {"retCode": 0, "result": {"list": [order | {"orderLinkId": one} for one in names]}}


def coinbase(x, method, path):
    if x.last == "product_book":
        return {"pricebook": {k: [{"price": p, "size": q} for p, q in v] for k, v in BOOK.items()}}
    if method == "POST":
        x.enter("client_order_id")
        return {"success": True, "success_response": {"order_id": "77", "product_id": "ETHUSDT"}}
    order = {"order_id": "77", "product_id": "ETHUSDT", "status": "CANCELLED", "filled_size": "1"}
    order |= {"average_filled_price": "2999", "created_time": datetime.now(UTC).isoformat()}
    order["order_configuration"] = {"sor_limit_ioc": {"base_size": "2", "limit_price": "3000"}}
    if x.last != "batch":
        return {"order": order} if x.found(x.last) else (404, {"error": "NOT_FOUND"})
    if "cursor" not in x.sent:
        other = {"order_id": "78", "client_order_id": "other", "filled_size": "2"}
        return {"orders": [order | other], "cursor": "next"}
    return {"orders": [order | {"client_order_id": name} for name in x.orders], "cursor": ""}


def gate(x, method, path):
    if x.last == "order_book":
        return BOOK | {"current": int(time.time() * 1000)}
    if method == "POST":
        x.enter("text")
    elif not x.found(x.last, x.last):
        return 404, {"label": "ORDER_NOT_FOUND", "message": "Order not found"}
    order = {"id": "77", "currency_pair": "ETHUSDT", "status": "cancelled", "finish_as": "ioc"}
    order |= {"type": "limit", "side": "buy", "amount": "2", "price": "3000", "left": "1"}
    return order | {"filled_total": "2999", "avg_deal_price": "2999"}


def kraken(x, method, path):
    order = {"status": "canceled", "vol": "2", "vol_exec": "1", "cost": "2999", "price": "2999"}
    order |= {"opentm": time.time(), "descr": {"pair": "ETHUSDT", "type": "buy", "price": "3000"}}
    result = {"ETHUSDT": BOOK}
    if x.last == "AddOrder":
        x.enter("cl_ord_id")
        result = {"txid": ["77"], "descr": {"order": "buy 2 ETHUSDT @ limit 3000"}}
    elif x.last == "QueryOrders":
        result = {"77": order} if x.found(x.sent["txid"]) else {}
    elif x.last != "Depth":
        names = x.found(None, x.sent["cl_ord_id"])
        result = {"open": {}, "closed": {"77": order | {"cl_ord_id": names[0]}} if names else {}}
    return {"error": [], "result": result}


def kucoin(x, method, path):
    order = {"id": "77", "symbol": "ETHUSDT", "price": "3000", "size": "2", "dealSize": "1"}
    order |= {"dealFunds": "2999", "isActive": False, "cancelExist": True}
    if "orderbook" in path:
        return {"code": "200000", "data": BOOK}
    if method == "POST":
        x.enter("clientOid")
        return {"code": "200000", "data": {"orderId": "77"}}
    is_found = x.found(None, x.last) if "client-order" in path else x.found(x.last)
    return {"code": "200000", "data": order if is_found else None}


def okx(x, method, path):
    if x.last == "books":
        return {"code": "0", "data": [BOOK]}
    if method == "POST":
        x.enter("clOrdId")
        return {"code": "0", "data": [{"ordId": "77", "sCode": "0"}]}
    if not x.found(x.sent.get("ordId"), x.sent.get("clOrdId")):
        return {"code": "51603", "msg": "Order does not exist", "data": []}
    order = {"instId": "ETHUSDT", "instType": "SPOT", "ordId": "77", "state": "canceled"}
    return {
        "code": "0",
        "data": [order | {"px": "3000", "sz": "2", "accFillSz": "1", "avgPx": "2999"}],
    }


EXCHANGES = {
    one.__name__: one for one in (binance, bitget, bybit, coinbase, gate, kraken, kucoin, okx)
}
EXCHANGES["binanceus"] = binance
