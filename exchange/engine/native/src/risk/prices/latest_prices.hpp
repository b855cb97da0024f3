// Latest prices (R19.7): trades and quotes that the valuation price has not confirmed.
//
// A far trade lies outside the confirmed range around the valuation price. A run is a series of trades near one price
// at or beyond an end of that range. `Listing::discovery` tracks both.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr int64_t kRunSpread = 10;  // a run ends with a trade more than a tenth from its mean price
inline constexpr uint64_t kFeedDelayNs = 60'000'000'000;  // prices supplied this long after a far trade overrule it

// Stops counting any earlier trade against the valuation price.
inline void forget_far_trades(Listing& l) {
  PriceDiscovery& seen = l.discovery;
  seen.low = seen.high = seen.doubt_qty = 0;
  seen.traded_ns = 0;
}

// Counts a trade as evidence for or against the valuation price.
[[gnu::noinline]] inline void record_price_evidence(State& s, Listing& l, int64_t price, int64_t qty) {
  PriceRange range = l.confirmed_range();
  if (!range.high || s.rules_version < kRules12) return;
  PriceDiscovery& seen = l.discovery;
  if (range.low < price && price < range.high) {
    seen.run_price = seen.run_qty = 0;
  } else if (bool is_same_side = price <= range.low ? seen.run_price < range.high : seen.run_price > range.low;
             !is_same_side || std::abs(price - seen.run_price) > seen.run_price / kRunSpread) {
    seen.run_price = price;
    seen.run_qty = qty;
  } else {
    int64_t total = seen.run_qty + qty;
    seen.run_price = static_cast<int64_t>((i128{seen.run_price} * seen.run_qty + i128{price} * qty) / total);
    seen.run_qty = std::min<int64_t>(total, kPositionMax);
  }
  if (range.holds(price)) {
    seen.doubt_qty -= qty;
    if (seen.doubt_qty <= 0) forget_far_trades(l);
    return;
  }
  if (price < range.low)
    seen.low = seen.low ? std::min(seen.low, price) : price;
  else
    seen.high = std::max(seen.high, price);
  seen.doubt_qty = std::min<int64_t>(seen.doubt_qty + qty, kPositionMax);
  seen.traded_ns = s.now_ns();
  s.note_lag(l);
}

// Stops counting a busted or corrected trade against the valuation price.
inline void reverse_far_trade(Listing& l, int64_t price, int64_t qty) {
  if (l.confirmed_range().holds(price)) return;
  PriceDiscovery& seen = l.discovery;
  seen.run_price = seen.run_qty = 0;
  seen.doubt_qty -= qty;
  if (seen.doubt_qty <= 0) forget_far_trades(l);
}

// Drops the run and the far trades that the confirmed range has reached.
inline void forget_reached_trades(Listing& l) {
  PriceRange range = l.confirmed_range();
  PriceDiscovery& seen = l.discovery;
  if (range.low < seen.run_price && seen.run_price < range.high) seen.run_price = seen.run_qty = 0;
  if (seen.low >= range.low) seen.low = 0;
  if (seen.high <= range.high || !range.high) seen.high = 0;
  if (!seen.low && !seen.high) forget_far_trades(l);
}

// Drops the far trades, the run and the last thin auction, once a price is confirmed.
inline void reset_price_evidence(Listing& l) {
  forget_far_trades(l);
  l.discovery.run_price = l.discovery.run_qty = l.discovery.collar_price = 0;
}

// The price before an auction that moved it by more than a width; 0 once that has expired.
inline int64_t former_price(const State& s, const Listing& l) {
  const PriceDiscovery& seen = l.discovery;
  return seen.former_until_ns && seen.former_until_ns <= s.now_ns() ? 0 : seen.former_price;
}

// Starts or resets the expiry of the pre-auction price after a change of phase or session. Only unbroken continuous
// trading in the regular session lets it expire.
inline void update_former_price_expiry(const State& s, Listing& l) {
  PriceDiscovery& seen = l.discovery;
  if (!former_price(s, l)) return;
  if (l.phase != Phase::CONTINUOUS_ || l.hours.extended_from)
    seen.former_until_ns = 0;
  else if (!seen.former_until_ns)
    seen.former_until_ns = later(s.now_ns(), l.session.rules.volatility_call_ns);
}

// The lowest latest price below the confirmed range and the highest above it; 0 = there is none.
using LatestPrices = std::array<int64_t, 2>;
inline LatestPrices latest_prices(const State& s, const Listing& l) {
  PriceRange range = l.confirmed_range();
  if (!range.high || s.rules_version < kRules12) return {};
  int64_t bid = l.book.shown().bid, ask = l.book.shown().ask;
  if (l.phase != Phase::CONTINUOUS_) {  // nobody can take a quote, so both sides must agree
    if (bid > ask) std::swap(bid, ask);
    if (!bid) ask = 0;
  }
  int64_t indicated = l.session.indicated.price, former = former_price(s, l), lowest = range.low;
  for (int64_t price : {l.discovery.low, ask, indicated, former})
    if (price) lowest = std::min(lowest, price);
  int64_t highest = std::max({l.discovery.high, bid, indicated, former});
  return {lowest < range.low ? lowest : 0, highest > range.high ? highest : 0};
}

}  // namespace lockstep
