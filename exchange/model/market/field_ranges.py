"""What each field of an admin command must be, in words, for INVALID_FIELD errors."""

from __future__ import annotations

from exchange.model.market.instrument import BAND_MAX_BP, MULTIPLIER_MAX
from exchange.model.money.risk import (
    BASIS_POINTS,
    FEE_MAX_PPM,
    FEE_TIER_MAX,
    RATE_MAX,
    SHARE_MAX_BP,
)
from exchange.model.money.valuation import PROTECTION_MAX_BP
from exchange.model.units import LARGE_QTY_MAX, PRICE_MAX, QTY_DECIMALS_MAX, QTY_MAX

_RANGES = {
    "symbol": "1 to 32 of A-Z 0-9 . _ - / : & or a 21-character option symbol",
    "currency asset": "upper case: 1 to 16 letters or digits",
    "mic": "4 upper-case letters or digits",
    "tick_size": f"1 to {PRICE_MAX:,} smallest price units",
    "lot_size max_order_qty": f"1 to {LARGE_QTY_MAX:,} smallest units",
    "min_block_qty": f"1 to {QTY_MAX:,} smallest units",
    "min_closing_qty": f"0 to {QTY_MAX:,} smallest units",
    "adv_qty": f"0 to {LARGE_QTY_MAX:,} smallest units",
    "qty_decimals": f"0 to {QTY_DECIMALS_MAX}",
    "min_order_qty": "above 0 and at most max_order_qty",
    "reference_price": "a multiple of the tick size within the price range",
    "static_band_bp dynamic_band_bp": f"0 to {BAND_MAX_BP}",
    "contract_multiplier": f"1 to {MULTIPLIER_MAX}",
    "base_asset": "set once, not the currency, and on crypto or equity with multiplier 1",
    "haircut_bp": f"0 to {BASIS_POINTS}, and 0 without a base_asset",
    "price_decimals": "fixed at listing, and at most 18 minus qty_decimals",
    "price_offset": "fixed at listing, a multiple of the tick size, and 0 except for futures",
    "isin": "12 characters with a valid check digit",
    "lei": "20 characters with valid check digits",
    "window_ns": "above 0 where there is a limit, and for runaway limits at most 7 days",
    "expiry_ts_ns": "a future time, on a future, option or bond",
    "option": "complete (underlying, strike, type), on an option with an expiry",
    "bond": "on a bond with an expiry, with a face value of 100 x the multiplier, and 1, 2, 4 or "
    "12 coupons a year unless the coupon is 0",
    "tick_table": "ascending in price and tick, each price on its own tick and the one below",
    "collar_bp": f"0 to {BASIS_POINTS}",
    "concentration_bp adv_bp initial_margin_bp": f"0 to {SHARE_MAX_BP}",
    "maintenance_margin_bp": "at most the initial margin (the defaults are 2500 and 5000)",
    "call_grace_ns": "at most 7 days",
    "tier fee_tier": f"0 to {FEE_TIER_MAX}",
    "order_rate session_rate": f"0 to {RATE_MAX}",
    "order_burst session_burst": f"0 to {RATE_MAX}, and 0 if there is no rate",
    "maker_ppm": f"-{FEE_MAX_PPM} to {FEE_MAX_PPM}",
    "taker_ppm": f"-{FEE_MAX_PPM} to {FEE_MAX_PPM}, and cover the maker's rebate",
    "auction_ppm": f"0 to {FEE_MAX_PPM}",
    "dynamic_window_ns": "above 0 and at most 1h",
    "volatility_call_ns breaker_halt_ns": "above 0 and at most 1d",
    "breaker_cutoff_ns": "at most 1d",
    "random_end_max_ns": "at most 5m",
    "breaker_1_bp breaker_2_bp breaker_3_bp": f"ascending, from 1 to {BASIS_POINTS}",
    "cross_interval_ns": "0, or 1s to 1d",
    "is_continuous": "true for an open book without crossing sessions",
    "qty": f"above 0 and at most {QTY_MAX:,} smallest units or the instrument's max_order_qty; in "
    "a correction, a lot multiple up to the traded quantity",
    "amount": "other than 0",
    "initial_bp": f"0 to {SHARE_MAX_BP}; spot pairs and options have no rates of their own",
    "maintenance_bp maintenance_amount spread_maintenance_amount": "above 0 and at most its "
    "initial counterpart, or 0 together with it",
    "initial_amount": "at most 10^12; spot pairs and options have no amounts of their own",
    "spread_group_id": "set on a future, and name a future of the same currency and contract size "
    "that has spread charges and is in no other group",
    "spread_initial_amount": "at most 10^12, and set only on the future that names its group",
    "option_bp": f"0 to {BASIS_POINTS}, and set on the underlying",
    "option_floor_bp": "at most option_bp (the defaults are 1000 and 2000)",
    "scan_bp lead_bp warning_bp": f"0 to {BASIS_POINTS}",
    "mark_price index_price": "within the instrument's price range",
    "scenarios": "empty, or 10 prices of an option",
    "valid_ns": "above 0 and at most 7 days",
    "protection_bp": f"0 to {PROTECTION_MAX_BP}",
    "limit_band_bp": f"0 to {BASIS_POINTS - 1}",
    "limit_window_ns limit_state_ns": "at most 1h",
    "top_min_qty top_max_qty min_allocation_qty": f"0 to {LARGE_QTY_MAX:,} smallest units",
    "maker_per_unit": "at most 10^9 either way",
    "taker_per_unit": "at most 10^9, and cover the maker's rebate",
    "auction_per_unit per_order": "0 to 10^9",
}
REQUIREMENTS = {
    name: f"must be {text}" for names, text in _RANGES.items() for name in names.split()
}
