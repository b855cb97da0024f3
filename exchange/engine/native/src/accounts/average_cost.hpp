// Average cost: an execution against a position takes out cost in proportion, rounded down.
#pragma once

#include "risk/account_limits/day_trades.hpp"

namespace lockstep {

// Moves the cost of a holding by a signed quantity at a price; `value` is the product of both and
// `scale`. Returns what was realised.
[[gnu::flatten]] inline Int256 close_out(Line& held, int64_t qty, int64_t price, uint64_t scale, const Int256& value) {
  if (opens(held.qty, qty)) {
    held.cost += value;
    return {};
  }
  uint64_t closing = closing_qty(held.qty, qty);
  u128 position = magnitude(held.qty);
  Int256 realised = closing == position ? -held.cost : -in_proportion(held.cost, closing, position);
  if (closing == magnitude(qty)) {
    realised -= value;
  } else {
    auto sold = static_cast<i128>(price) * static_cast<int64_t>(closing);
    realised -= product(qty < 0 ? -sold : sold, scale);
  }
  held.cost += value;
  held.cost += realised;
  held.realised += realised;
  return realised;
}

}  // namespace lockstep
