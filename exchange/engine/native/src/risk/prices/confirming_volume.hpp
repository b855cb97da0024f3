// The confirming volume (R19.2): how much must trade or be quoted to move the guard price. It grows with the positions
// that the price values.
#pragma once

#include "risk/account_value/valuation.hpp"

namespace lockstep {

inline constexpr size_t kDepthLevelsMax = 100;
inline constexpr int64_t kWidthsMax = 50;  // an auction more protection widths away needs no further volume

// The sum of all long positions in an instrument.
[[gnu::hot, gnu::noinline]] inline Int256 open_interest_of(State& s, const Listing& l) {
  Int256 interest;
  for (AccountEntry* a : s.holders(l.id()))
    if (Line* line = a->find(l.id()); line && line->qty > 0) interest += line->qty;
  return interest;
}

// 1 % of the leveraged positions in an instrument and its options, rounded up.
[[gnu::cold]] inline int64_t confirming_qty(State& s, const Listing& l) {
  Int256 leveraged, weight;
  if (l.is_future() || l.underlying) {
    leveraged = open_interest_of(s, l);
  } else if (l.is_pair) {
    for (uint32_t owner : s.margin_accounts) leveraged += abs(Int256(held_qty(s, owner, l)));
  } else if (!s.margin_accounts.empty()) {
    for (const AccountEntry* a : s.holders(l.id()))
      if (a->limits.account_type == AccountType::MARGIN_) leveraged += abs(Int256(held_qty(s, a->row.account_id, l)));
  }
  for (auto [id, option] : l.options) weight += open_interest_of(s, *option) * Int256(delivery_weight(*option, l));
  leveraged += floor_div(weight, underlying_weight(l));
  return (static_cast<int64_t>(min(leveraged, kPositionMax).w[0]) + kThinVolume - 1) / kThinVolume;
}

// Whether a volume reaches the confirming volume and is more than one lot.
[[gnu::cold]] inline bool is_confirming_volume(State& s, const Listing& l, i128 volume) {
  return volume > l.instrument.lot_size && volume >= confirming_qty(s, l);
}

// Whether each side of the book displays `qty` within a protection width of its best price.
[[gnu::cold]] inline bool has_depth(const Listing& l, int64_t qty) {
  for (const BookSide* side : {&l.book.bids, &l.book.asks}) {
    int64_t best = side->best_price(), width = l.protection_width(best);
    i128 depth = 0;
    for (size_t n = 1; n <= std::min(side->rungs.size(), kDepthLevelsMax); ++n) {
      const Level& level = *side->rungs[side->rungs.size() - n].level;
      if (std::abs(level.price - best) <= width) depth += level.qty;
    }
    if (depth < qty) return false;
  }
  return true;
}

// Whether an auction has the confirming volume for each protection width that it moved.
[[gnu::cold]] inline bool auction_confirms_price(State& s, const Listing& l, int64_t price, i128 volume) {
  if (volume <= l.instrument.lot_size || volume < l.session.rules.min_closing_qty) return false;
  int64_t confirmed = l.guard.valuation.price ? l.guard.valuation.price : l.valuation_price();
  if (!confirmed) confirmed = price;
  int64_t widths = std::abs(price - confirmed) / l.protection_width(std::min(price, confirmed));
  return volume >= i128{confirming_qty(s, l)} * std::clamp<int64_t>(widths, 1, kWidthsMax);
}

}  // namespace lockstep
