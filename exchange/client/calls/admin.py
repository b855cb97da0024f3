"""AdminService calls for instruments.

Commands are retried under their `request_id` (None = a new UUID). A rejection raises RefusedError.
"""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from typing import Unpack

from google.protobuf.field_mask_pb2 import FieldMask

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.api.v1.common_pb2 import Instrument
from exchange.client.api_number import number
from exchange.client.calls.generated import PlainCalls
from exchange.client.calls.instrument_terms import InstrumentTerms, set_terms
from exchange.client.decimals import Number, check_number, price_units, quantity_units, scaled
from exchange.client.orders.commands import new_id
from exchange.model.enums import AssetClass, StpMode
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import LARGE_QTY_MAX, NOTIONAL_MAX, PRICE_DECIMALS, QTY_MAX


def instrument(
    symbol: str,
    asset_class: AssetClass | str | int,
    *,
    currency: str,
    mic: str,
    tick_size: Number,
    lot_size: Number = 1,
    qty_decimals: int = 0,
    min_order_qty: Number = 0,
    max_order_qty: Number | None = None,
    max_order_notional: int = 0,
    max_order_value: str | Decimal | None = None,
    reference_price: Number = 0,
    static_band_bp: int = 0,
    contract_multiplier: int = 1,
    stp_default: StpMode | str | int | None = None,
    price_decimals: int | None = None,
    min_price: str | Decimal | None = None,
    **terms: Unpack[InstrumentTerms],
) -> Instrument:
    """Build an `Instrument` message for `create_instrument`.

    Args:
        symbol: 1 to 32 of A-Z 0-9 . _ - / : & or a space-padded 21-character option symbol.
        asset_class: an AssetClass or its name, such as "equity".
        currency: quote currency, 1 to 16 of A-Z 0-9.
        mic: market identifier code, 4 of A-Z 0-9.
        tick_size: smallest price step; int = units of 1e-9, str or Decimal = quote currency.
        lot_size: smallest quantity step; int = smallest units, str or Decimal = displayed units.
        qty_decimals: one base unit is 10**-qty_decimals of what is shown; 0 to 9.
        min_order_qty: as lot_size; 0 = lot_size.
        max_order_qty: as lot_size; None = 2**40 smallest units, 10**18 for pairs and scaled prices.
        max_order_notional: 1e-9 quote units times smallest units; 0 = no limit.
        max_order_value: the same limit in the quote currency.
        reference_price: previous close, as tick_size; 0 = none.
        static_band_bp: basis points around reference_price; 0 = no band.
        contract_multiplier: value of one price unit and one whole unit of quantity.
        stp_default: None = CANCEL_INCOMING.
        price_decimals: None = 9, unless the tick or the reference price need another scale.
        min_price: zero or negative: the lowest price of a future.
        terms: spot pair, tick table, expiry, option and bond terms and so on.

    Raises:
        TypeError, ValueError: a price is not a number, or there is no such asset class.
    """
    check_number(tick_size, "price")
    raw = PriceScale(PRICE_DECIMALS if price_decimals is None else price_decimals)
    scale = PriceScale.fitting(
        raw.text(tick_size) if isinstance(tick_size, int) else tick_size,
        reference_price if isinstance(reference_price, str | Decimal) else None,
        min_price,
        raw.decimals if isinstance(tick_size, int) else price_decimals,
    )
    if max_order_qty is None:
        max_order_qty = (
            LARGE_QTY_MAX if terms.get("base_asset") or not scale.is_default else QTY_MAX
        )
    if contract_multiplier == 1:
        contract_multiplier = terms.get("face_value", 0) // 100 or 1
    lot_size, min_order_qty, max_order_qty = (
        quantity_units(qty, qty_decimals) for qty in (lot_size, min_order_qty, max_order_qty)
    )
    if max_order_value is not None:
        decimals = scale.decimals + qty_decimals
        max_order_notional = scaled(str(max_order_value), decimals, "max_order_value", NOTIONAL_MAX)
    message = Instrument(
        symbol=symbol,
        asset_class=number(AssetClass, asset_class),
        currency=currency,
        mic=mic,
        tick_size=price_units(tick_size, scale.steps),
        lot_size=lot_size,
        qty_decimals=qty_decimals,
        min_order_qty=min_order_qty or lot_size,
        max_order_qty=max_order_qty,
        max_order_notional=str(max_order_notional),
        reference_price=price_units(reference_price, scale),
        static_band_bp=static_band_bp,
        contract_multiplier=contract_multiplier,
        stp_default=number(StpMode, stp_default),
        price_decimals=None if scale.is_default else scale.decimals,
        price_offset=scale.offset,
    )
    set_terms(message, terms)
    return message


class AdminCalls(PlainCalls):
    """The client's methods to create and update instruments (AdminService)."""

    async def create_instrument(
        self, new: Instrument, *, request_id: str | None = None, shard: str = ""
    ) -> pb.CreateInstrumentResponse:
        """Add an instrument (see `instrument`); it is CLOSED at first.

        On a venue with shards it goes to `shard`, by default to that of its underlying or else
        the one with the fewest symbols.
        """
        if shard:
            await self.place([new], shard)
        request = pb.CreateInstrumentRequest(request_id=request_id or new_id(), instrument=new)
        return await self._keyed(self._admin.CreateInstrument, request)

    async def create_instruments(
        self, new: Iterable[Instrument], *, shard: str = ""
    ) -> list[pb.RefusedInstrument]:
        """Add up to 200 instruments in one call, and return those that were refused."""
        requests = [pb.CreateInstrumentRequest(request_id=new_id(), instrument=one) for one in new]
        if shard:
            await self.place([one.instrument for one in requests], shard)
        batch = pb.BatchCreateInstrumentsRequest(requests=requests)
        key = requests[0].request_id if requests else ""
        answer, _ = await self._command(self._admin.BatchCreateInstruments, batch, key)
        return list(answer.refused)

    async def update_instrument(
        self,
        changed: Instrument,
        fields: list[str],
        *,
        request_id: str | None = None,
        confirm_far_price: bool = False,
    ) -> pb.UpdateInstrumentResponse:
        """Update the listed `fields` of instrument `changed.symbol` from `changed`."""
        request = pb.UpdateInstrumentRequest(
            request_id=request_id or new_id(),
            instrument=changed,
            confirm_far_price=confirm_far_price,
            update_mask=FieldMask(paths=fields),
        )
        return await self._keyed(self._admin.UpdateInstrument, request)

    async def apply_ex_date(
        self,
        symbol: str,
        reason: str,
        *,
        ratio: tuple[int, int] = (0, 0),
        dividend: int = 0,
        request_id: str | None = None,
    ) -> pb.ApplyExDateResponse:
        """Split by `ratio` (new, old) or detach a `dividend` in price units, adjusting orders."""
        request = pb.ApplyExDateRequest(
            request_id=request_id or new_id(),
            symbol=symbol,
            num=ratio[0],
            den=ratio[1],
            dividend=dividend,
            reason=reason,
        )
        return await self._keyed(self._admin.ApplyExDate, request)
