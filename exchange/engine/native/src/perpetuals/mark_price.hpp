// R18.2: the mark, from the index and the smoothed premium of the book.
#pragma once

#include "perpetuals/funding.hpp"

namespace lockstep::perp {

// The average price of the impact notional, or the index if the side has less.
inline int64_t impact_price(const Listing& l, const BookSide& side) {
  u128 wanted = std::max<u128>(l.perpetual->terms.impact_notional / l.scale64, 1), qty = 0, value = 0;
  for (size_t i = side.rungs.size(), seen = 0; i-- > 0 && seen < kImpactLevelsMax;) {
    const Level& level = *side.rungs[i].level;
    if (!level.qty) continue;
    ++seen;
    auto price = static_cast<u128>(level.price);
    u128 taken = std::min(static_cast<u128>(level.qty), (wanted - value + price - 1) / price);
    qty += taken;
    if ((value += taken * price) >= wanted) return static_cast<int64_t>(value / qty);
  }
  return l.perpetual->index_price;
}

// The book may lead or trail the index, so only what is beyond both its values is a premium.
inline void sample_premium(Listing& l, uint64_t elapsed_ns, int64_t latest) {
  Contract& c = *l.perpetual;
  int64_t premium = 0, index = c.index_price;
  if (l.phase == Phase::CONTINUOUS_ && index) {
    i128 apart = std::max<i128>(impact_price(l, l.book.bids) - std::max(index, latest), 0) -
                 std::max<i128>(std::min(index, latest) - impact_price(l, l.book.asks), 0);
    premium = within(apart * kWholeRate / index, kPerpetualRateMax);
  }
  c.premium_sum += product(premium, elapsed_ns);
  c.premium_ns += elapsed_ns;
  i128 gap = i128{within(premium, c.terms.basis_cap)} - c.basis;
  c.basis += static_cast<int64_t>(gap * std::min(elapsed_ns, c.terms.basis_window_ns / 10) / c.terms.basis_window_ns);
}

// Moves the mark for a supplied index price; returns the prices to publish.
[[gnu::noinline]] inline SuppliedMark take_index(State& s, Listing& l, const SuppliedMark& row) {
  if (!row.index_price) return row;
  Contract& c = *l.perpetual;
  int64_t latest = s.rules_version >= kRules12 ? row.index_price : c.index_price;
  if (l.supplied.until_ts_ns) sample_premium(l, s.now_ns() - c.sampled_ns, latest);
  int64_t tick = l.instrument.tick_size;
  i128 mark = row.mark_price ? row.mark_price
                             : i128{row.index_price} * (kWholeRate + within(c.basis, c.terms.basis_cap)) / kWholeRate;
  c.mark = std::max<int64_t>(as_price(mark + tick / 2) / tick, 1) * tick;
  c.index_price = row.index_price;
  c.sampled_ns = s.now_ns();
  return {l.id(), c.mark, row.index_price};
}

}  // namespace lockstep::perp
