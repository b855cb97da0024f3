// The lending price (R19.8), which follows the guard price by half a protection width a day.
#pragma once

#include "declarations.hpp"
#include "risk/prices/asset_rates.hpp"
#include "risk/prices/marks.hpp"

namespace lockstep {

// The whole days since the lending price was stored. That time can be in the future if the symbol came from a shard
// whose clock is ahead.
inline uint64_t lending_days_passed(const State& s, const Listing& l) {
  return (std::max(s.now_ns(), l.discovery.lending_ns) - l.discovery.lending_ns) / kDayNs;
}

// The stored lending price, moved towards the guard price for each whole day since.
inline int64_t lending_price(const State& s, const Listing& l) {
  int64_t stored = l.discovery.lending_price, guard_price = l.guard.valuation.price;
  if (!stored || !guard_price || !l.guard.valuation.protection_bp) return guard_price;
  i128 distance = i128{lending_days_passed(s, l)} * (l.protection_width(stored) / 2);
  return static_cast<int64_t>(std::clamp<i128>(guard_price, stored - distance, stored + distance));
}

// Stores the current lending price. Call this before the book moves the guard price.
inline void store_lending_price(const State& s, Listing& l) {
  PriceDiscovery& seen = l.discovery;
  int64_t price = lending_price(s, l);
  if (price == l.guard.valuation.price)
    seen.lending_ns = s.now_ns();
  else
    seen.lending_ns += lending_days_passed(s, l) * kDayNs;
  seen.lending_price = price;
}

inline int64_t lending_price_beyond_width(const State& s, const Listing& l) {
  int64_t price = lending_price(s, l), distance = std::abs(l.guard.valuation.price - price);
  return distance && distance > l.protection_width(price) ? price : 0;
}

// The lending price if it is more than a protection width from the guard price; else 0. Long options are paid in full,
// so an option's lending price counts only above its mark, where the writer loses.
[[gnu::noinline]] inline int64_t far_lending_price(const State& s, const Listing& l) {
  if (l.supplied.mark.mark_price || l.is_retired()) return 0;
  int64_t price = lending_price_beyond_width(s, l);
  if (!l.underlying) return price;
  if (l.delivers_any([&](const Listing& one) { return far_lending_price(s, one) != 0; })) {
    auto price_of = [&](const Listing& one) {
      int64_t far = far_lending_price(s, one);
      return far ? far : one.valuation_price();
    };
    int64_t spot = spot_with_prices(l, price_of(*l.underlying), price_of);
    if (spot != kNoSpot) price = std::max(price, static_cast<int64_t>(intrinsic_value(l, spot)));
  }
  return price > l.valuation_price() ? price : 0;
}

// The range of a pooled asset's exchange rate if its pairs may return to their lending prices. The pair `skipped`
// counts at its valuation price only.
class RateRange {
 public:
  [[gnu::noinline]] RateRange(State& s, uint32_t asset, const Listing* skipped = nullptr) {
    for (const AssetLink* link; (link = link_of(s, asset)) && link->pair; asset = link->parent) {
      int64_t price = far_lending_price(s, *link->pair), mark = link->pair->valuation_price();
      if (!price || !mark || link->pair == skipped) continue;
      if (!cause) cause = link->pair;
      ratios_.push_back(asset == link->pair->base_id ? std::pair(price, mark) : std::pair(mark, price));
    }
  }
  // These two restate a value from the current rate to the lowest or the highest one.
  Int256 lowest(const Int256& value) const { return scaled(value, false); }
  Int256 highest(const Int256& value) const { return scaled(value, true); }

  const Listing* cause = nullptr;  // the first pair in the asset's chain with a far lending price

 private:
  [[gnu::noinline]] Int256 scaled(Int256 value, bool upwards) const {
    for (auto [then, now] : ratios_)
      if ((then > now) == upwards)
        value = min(floor_div(min(value, kAmountMax) * then, static_cast<u128>(now)), kAmountMax);
    return value;
  }
  std::vector<std::pair<int64_t, int64_t>> ratios_;
};

}  // namespace lockstep
