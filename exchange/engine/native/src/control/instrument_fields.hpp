// Which names, identifiers and instrument fields are well formed.
#pragma once

#include "control/listing.hpp"

namespace lockstep {

inline constexpr u128 kNotionalMax = (static_cast<u128>(1) << 127) - 1;
inline constexpr size_t kTickBandsMax = 32;

// Capitals, digits and the characters of `more`.
inline bool matches(std::string_view text, size_t least, size_t most, std::string_view more = "") {
  return least <= text.size() && text.size() <= most && std::ranges::all_of(text, [&](char c) {
           return (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || more.find(c) != more.npos;
         });
}

inline bool is_name(std::string_view text) { return matches(text, 1, 32, "abcdefghijklmnopqrstuvwxyz._-"); }

inline bool is_currency(std::string_view text, uint32_t rules_version = kRules9) {
  return rules_version >= kRules9 ? matches(text, 1, 16) : matches(text, 3, 8);
}

// Spaces only pad the root of a 21-character option symbol.
inline bool is_symbol(std::string_view text, uint32_t rules_version) {
  if (rules_version < kRules9) return matches(text, 1, 16, "._-");
  return matches(text, 1, 32, rules_version >= kRules10 ? "._-/:&" : "._-/:") ||
         (text.size() == 21 && matches(text.substr(0, text.find_last_not_of(' ', 5) + 1), 1, 6) &&
          matches(text.substr(6), 15, 15));
}

inline std::string digits_of(std::string_view text) {
  std::string digits;
  for (char c : text) digits += std::to_string(c <= '9' ? c - '0' : c - 'A' + 10);
  return digits;
}

inline bool is_isin(std::string_view text) {
  if (!matches(text, 12, 12) || text[0] < 'A' || text[1] < 'A' || text[11] > '9') return false;
  std::string digits = digits_of(text);
  int sum = 0;
  for (size_t place = 0; place < digits.size(); ++place) {
    int weighted = (digits[digits.size() - 1 - place] - '0') << place % 2;
    sum += weighted / 10 + weighted % 10;
  }
  return sum % 10 == 0;
}

inline bool is_lei(std::string_view text) {
  if (!matches(text, 20, 20) || text[18] > '9' || text[19] > '9') return false;
  int rest = 0;
  for (char digit : digits_of(text)) rest = (rest * 10 + digit - '0') % 97;
  return rest == 1;
}

inline bool has_valid_option(const Instrument& i) {
  const OptionTerms& o = i.option;
  return i.asset_class == AssetClass::OPTION_ && i.expiry_ts_ns && o.underlying_id && o.strike_price >= 1 &&
         o.strike_price <= kPriceMax && is_OptionType(o.option_type) && is_ExerciseStyle(o.style);
}

inline bool has_valid_bond(const Instrument& i) {
  const BondTerms& b = i.bond;
  uint32_t count = b.coupons_per_year;
  return i.asset_class == AssetClass::BOND_ && b.issue_ts_ns < i.expiry_ts_ns &&
         b.face_value == 100 * i.contract_multiplier && (count <= 2 || count == 4 || count == 12) &&
         b.coupon_ppm <= (count ? 1'000'000u : 0) && is_DayCount(b.day_count);
}

inline bool has_valid_tick_table(const Instrument& i) {
  TickBand below{0, i.tick_size};
  for (auto [from, tick] : i.tick_table) {
    if (from <= below.from_price || from > kPriceMax || tick <= below.tick_size || tick % i.tick_size ||
        i.price_offset % tick || from % tick || from % below.tick_size)
      return false;
    below = {from, tick};
  }
  return i.tick_table.size() <= kTickBandsMax;
}

inline const char* extension_fault(const Instrument& i) {
  bool is_spot = i.asset_class == AssetClass::EQUITY_ || i.asset_class == AssetClass::CRYPTO_;
  bool is_pair = is_spot && i.contract_multiplier == 1 && i.base_asset != i.currency && is_currency(i.base_asset);
  int decimals = i.price_decimals + i.qty_decimals;
  int64_t offset_max = i.asset_class == AssetClass::FUTURE_ ? kPriceMax : 0;
  if (!i.base_asset.empty() && !is_pair) return "base_asset";
  if (i.haircut_bp > (is_pair ? 10'000u : 0)) return "haircut_bp";
  if (decimals > 18 || static_cast<uint64_t>(i.contract_multiplier) > power_of_ten(decimals)) return "price_decimals";
  if (i.price_offset < 0 || i.price_offset > offset_max || i.price_offset % i.tick_size) return "price_offset";
  if (i.min_order_notional > kNotionalMax) return "min_order_notional";
  if (i.allocation && !is_Allocation(i.allocation)) return "allocation";
  if (i.short_sale_rule && !is_ShortSaleRule(i.short_sale_rule)) return "short_sale_rule";
  if (!i.isin.empty() && !is_isin(i.isin)) return "isin";
  if (i.expiry_ts_ns > (is_spot ? 0 : kTimestampMax)) return "expiry_ts_ns";
  if (i.option != OptionTerms{} && !has_valid_option(i)) return "option";
  if (i.bond != BondTerms{} && !has_valid_bond(i)) return "bond";
  return has_valid_tick_table(i) ? "" : "tick_table";
}

// The first field that is out of range, or "".
inline const char* fault_of(const Instrument& i, uint32_t rules_version) {
  int64_t qty_max = rules_version >= kRules9 ? kLargeQtyMax : kQtyMax;
  if (!is_symbol(i.symbol, rules_version)) return "symbol";
  if (!is_AssetClass(i.asset_class)) return "asset_class";
  if (!is_currency(i.currency, rules_version)) return "currency";
  if (!matches(i.mic, 4, 4)) return "mic";
  if (i.tick_size < 1 || i.tick_size > kPriceMax) return "tick_size";
  if (i.lot_size < 1 || i.lot_size > qty_max) return "lot_size";
  if (i.qty_decimals > 9) return "qty_decimals";
  if (i.max_order_qty < 1 || i.max_order_qty > qty_max) return "max_order_qty";
  if (i.min_order_qty < 1 || i.min_order_qty > i.max_order_qty) return "min_order_qty";
  if (i.max_order_notional > kNotionalMax) return "max_order_notional";
  if (i.reference_price < 0 || i.reference_price > kPriceMax || i.reference_price % i.tick_size)
    return "reference_price";
  if (i.static_band_bp > 100'000) return "static_band_bp";
  if (i.contract_multiplier < 1 || i.contract_multiplier > 1'000'000) return "contract_multiplier";
  if (!is_StpMode(i.stp_default)) return "stp_default";
  if (i.status != InstrumentStatus::ACTIVE_ && i.status != InstrumentStatus::RETIRED_) return "status";
  return extension_fault(i);
}

}  // namespace lockstep
