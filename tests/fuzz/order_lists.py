"""Turns some of a course's orders into lists, and changes the type or lifetime of open orders."""

from __future__ import annotations

import random
from collections import deque

from msgspec.structs import replace

from exchange.engine.port import Engine
from exchange.model import command as c
from exchange.model.enums import OrderFlag, OrdType, TimeInForce
from exchange.model.layout import CodecError
from exchange.model.orders.identity import REUSE_ID
from exchange.model.orders.terms import NO_TERMS, ChangedTerms, OrderTerms
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.model.wire.codec import decode_command, decode_command_record, encode_command


class OrderLists:
    """Draws from a generator of its own."""

    def __init__(self, seed: int) -> None:
        self._chance = random.Random(seed)
        self._sent: deque[bytes] = deque(maxlen=20)

    def vary(self, records: tuple[bytes, ...], engine: Engine) -> tuple[bytes, ...]:
        chance = self._chance
        varied = [self._list(one, engine) if chance.random() < 0.25 else one for one in records]
        if self._sent and chance.random() < 0.2:
            varied.append(chance.choice(self._sent))
        if live := engine.orders(0, 0, 0, 200, live=True):
            varied.append(encode_command(self._conversion(chance.choice(live).order, engine)))
        return tuple(varied)

    def _price(self, order, engine: Engine) -> int:
        if (view := engine.instrument(order.instrument_id)) is None:
            return 1
        near = min(abs(order.price or view.instrument.reference_price), 1 << 62)
        return near + self._chance.randint(-4, 4) * min(view.instrument.tick_size, 1 << 59)

    def _list(self, record: bytes, engine: Engine) -> bytes:
        try:
            head = decode_command_record(record)
            command = decode_command(head)
        except CodecError:
            return record
        if not isinstance(command, c.NewOrder | c.NewOrderWithTerms):
            return record
        pick, first = self._chance.choice, getattr(command, "order", command)
        first = replace(first, flags=first.flags | pick((0, 0, REUSE_ID)))
        legs, is_oco = [c.ListedOrder(first, getattr(command, "terms", NO_TERMS))], pick((0, 0, 1))
        for number in range(pick((1,) * 20 + (0, 2, 3) if is_oco else (1, 2, 2))):
            is_stop, price = pick((0, 1)), self._price(first, engine)
            order = replace(
                first,
                cl_ord_id=f"{first.cl_ord_id[:30]}.{number}",
                side=pick((1, 2)) if is_oco else first.side % 2 + 1,
                ord_type=OrdType.STOP if is_stop else OrdType.LIMIT,
                price=0 if is_stop else price + pick((0,) * 9 + (1,)),
                time_in_force=TimeInForce.GTD if first.expire_ts_ns else TimeInForce.GTC,
                flags=first.flags & (int(OrderFlag.PRICE_SCALED) | REUSE_ID)
                | pick((0, 0, 0, int(OrderFlag.REDUCE_ONLY))),
            )
            terms = OrderTerms(
                stop_price=price * is_stop,
                oco_cl_ord_id=legs[-1].order.cl_ord_id if is_oco or number else "",
                parent_cl_ord_id="" if is_oco else first.cl_ord_id,
                position_side=legs[0].terms.position_side
                and pick((legs[0].terms.position_side,) * 5 + (1, 2)),
            )
            legs.append(c.ListedOrder(order, terms))
        self._sent.append(encode_command(c.NewOrderList(tuple(legs)), head.session_id))
        return self._sent[-1]

    def _conversion(self, order, engine: Engine) -> c.ReplaceOrderWithTerms:
        pick, price = self._chance.choice, self._price(order, engine)
        tif = pick((0, pick((*TimeInForce, 99))))
        expiry = min(engine.now_ns + pick((0, 10**9, 10**12)), TIMESTAMP_MAX_NS)
        changed = ChangedTerms(
            stop_price=pick((0, 0, 0, 0, price)),
            price_scaled=int(bool(order.flags & OrderFlag.PRICE_SCALED)),
            ord_type=pick((0, 0, OrdType.LIMIT, OrdType.MARKET, pick((*OrdType, 99)))),
            time_in_force=tif,
            expire_ts_ns=expiry if TimeInForce.GTD in {tif, order.time_in_force} else 0,
        )
        qty = pick((0, 0, 0, 0, order.cum_qty, 2 * order.order_qty))
        name = f"v{engine.applied_index}"
        plain = c.ReplaceOrder(order.member_id, order.order_id, qty, pick((0, 0, price)), name, "")
        return c.ReplaceOrderWithTerms(plain, changed)
