"""An order as events show it."""

from __future__ import annotations

import msgspec


class OrderState(msgspec.Struct, frozen=True, gc=False):
    """An order as it is after the event (R11.2: order_qty = cum_qty + leaves_qty while live).

    `cum_notional` is the sum of last_px * last_qty: avg_px = cum_notional / cum_qty, exactly.
    `order_id` 0 = the order was refused and never got one.

    Attributes:
        id_scope: among whose ids `cl_ord_id` is unique (`identity.py`); 0 = the member's.
        first_order_id: its id before it first moved to another shard; 0 = it never did.
        source, tags: as the order was entered (`NewOrder`).
    """

    order_id: int
    member_id: int
    account_id: int
    instrument_id: int
    session_id: int
    side: int
    ord_type: int
    time_in_force: int
    stp: int
    ord_status: int
    flags: int
    order_qty: int
    cum_qty: int
    leaves_qty: int
    price: int
    expire_ts_ns: int
    cum_notional: int
    cl_ord_id: str
    id_scope: int = 0
    first_order_id: int = 0
    source: str = ""
    tags: str = ""

    @property
    def identity(self) -> int:
        """The id that it was first given, which stays with it for life."""
        return self.first_order_id or self.order_id
