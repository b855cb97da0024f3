// R7: an instrument's trading reference, the widths of its bands, and the collar of its calls.
#pragma once

#include "book/band_followers.hpp"
#include "declarations.hpp"
#include "risk/edition.hpp"

namespace lockstep {

// The figures of the US limit up-limit down plan and of its reopening auctions.
inline constexpr int64_t kPlanCollarBp = 500, kPlanCheapBp = 2'000, kPlanPennyBp = 7'500, kPlanTier2Bp = 1'000;
inline constexpr int kPlanCheapCents = 300, kPlanPennyCents = 75, kPlanLeastCents = 15;
inline constexpr uint32_t kDoublingsMax = 62;

// The price of the last trade that is old enough, 0 = none.
inline int64_t trailed_price(const State& s, const SessionState& session) {
  int64_t found = 0;
  for (auto& [ts_ns, price] : session.trail) {
    if (static_cast<i128>(ts_ns) > static_cast<i128>(s.now_ns()) - static_cast<i128>(session.rules.dynamic_window_ns))
      break;
    found = price;
  }
  return found;
}
inline int64_t dynamic_reference(const State& s, const Listing& l) {
  if (int64_t found = trailed_price(s, l.session)) return found;
  return l.session.dynamic_base ? l.session.dynamic_base : l.instrument.reference_price;
}

// The price at the middle of price protection, or the last price where there is none.
inline int64_t protected_price(const Listing& l) { return l.is_guarded ? l.valuation_price() : l.collar_reference(); }

// The price at the middle of the instrument's band or of its call's collar; 0 = none.
inline int64_t trading_reference(const State& s, const Listing& l) {
  if (l.discovery.pause_price) return l.discovery.pause_price;
  if (l.matching.band.reference_price) return l.matching.band.reference_price;
  return l.session.rules.dynamic_band_bp ? dynamic_reference(s, l) : protected_price(l);
}

// The width of the dynamic band in this session; 0 = there is none.
inline uint32_t dynamic_band_bp(const Listing& l) {
  return (l.session.rules.dynamic_band_bp * l.hours.current.band_percent + 99) / 100;
}

// Whether the US plan governs the instrument's limit up-limit down band.
inline bool follows_luld_plan(const State& s, const Listing& l) {
  bool is_us_equity = l.instrument.asset_class == AssetClass::EQUITY_ && l.currency == "USD";
  return is_us_equity && l.matching.rules.limit_band_bp && has_trading_edition(s, kLuldPlanEditions);
}

inline i128 cents(const Listing& l, int count) { return i128{count} * power_of_ten(l.instrument.price_decimals) / 100; }

// R7.6: the width of that band on each side, in ten-thousandths of a price unit.
inline i128 limit_band_width(const State& s, const Listing& l, i128 reference) {
  int64_t bp = l.matching.rules.limit_band_bp, percent = l.hours.current.band_percent;
  i128 width = reference * bp, close = l.instrument.reference_price ? l.instrument.reference_price : reference;
  bool is_cheap = close <= cents(l, kPlanCheapCents);
  if ((is_cheap || percent > 100) && follows_luld_plan(s, l)) {
    if (close < cents(l, kPlanPennyCents))
      width = std::min(cents(l, kPlanLeastCents) * kBasisPoints, reference * kPlanPennyBp);
    else if (is_cheap)
      width = reference * std::max(bp, kPlanCheapBp);
    else if (bp >= kPlanTier2Bp && !l.hours.extended_from)
      percent = 100;
  }
  return percent == 100 ? width : width * percent / 100;
}

// Whether it has price protection, a dynamic band or limit up-limit down.
inline bool has_moving_band(const Listing& l) {
  return l.session.rules.dynamic_band_bp || l.matching.rules.limit_band_bp || l.guard.valuation.protection_bp;
}

// Whether limit orders meet the instrument's own band instead of default price protection.
inline bool own_band_decides(const State& s, const Listing& l) {
  bool has_own = l.matching.band.high || dynamic_band_bp(l);
  return has_own && !l.guard.valuation.is_explicit && has_trading_edition(s, kOneBandEditions);
}

// R19.3: beyond which price a limit starts a protection call; 0 = never.
// A thin auction moves this end of the band, for as long as its price is not disproved.
[[gnu::cold]] inline int64_t call_edge(const State& s, const Listing& l, int side) {
  if (own_band_decides(s, l)) return 0;
  const PriceDiscovery& seen = l.discovery;
  int64_t edge = protection_price(l, side);
  if (!edge || !seen.collar_price) return edge;
  PriceRange near = protection_range(l, seen.collar_price);
  bool is_buy = side == Side::BUY_;
  int64_t end = on_passive_tick(l, side, is_buy ? near.high : near.low);
  if (is_buy) return seen.high >= seen.collar_price ? std::max(edge, end) : edge;
  return seen.low && seen.low <= seen.collar_price ? std::min(edge, end) : edge;
}

[[gnu::cold]] inline PriceRange widened(const State& s, const Listing& l, int64_t middle, uint32_t count) {
  i128 price = middle, width;
  bool is_paused = l.discovery.pause_price;
  if (is_paused && follows_luld_plan(s, l)) {
    i128 distance =
        std::max<i128>({price * kPlanCollarBp / kBasisPoints, cents(l, kPlanLeastCents), 1}) * (i128{count} + 1);
    return {valid_price(price - distance), valid_price(price + distance)};
  }
  if (is_paused)
    width = std::max<i128>(price * l.matching.rules.limit_band_bp / kBasisPoints, 1);
  else
    width = std::max(l.protection_width(middle), valid_price(price * l.session.rules.dynamic_band_bp / kBasisPoints));
  i128 high = price + (width << std::min(count, kDoublingsMax));
  return {valid_price(std::min(price - width, price * price / high)), valid_price(high)};
}

// R6.4: the prices at which a timed call may uncross now.
[[gnu::cold]] inline PriceRange call_collar(const State& s, const Listing& l) {
  int64_t reference = trading_reference(s, l);
  if (!reference) return {1, kPriceMax};
  const PriceDiscovery& seen = l.discovery;
  PriceRange collar = widened(s, l, reference, seen.widenings);
  for (int64_t price : {seen.collar_price, seen.pause_price ? 0 : protected_price(l)}) {
    if (!price) continue;
    PriceRange other = widened(s, l, price, 0);
    collar = {std::min(collar.low, other.low), std::max(collar.high, other.high)};
  }
  return collar;
}

}  // namespace lockstep
