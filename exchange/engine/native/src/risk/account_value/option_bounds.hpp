// Headroom (headroom.hpp) for options, which holds while the underlying stays in its corridor.
//
// An option's own corridor is only a ceiling on its mark. A long option counts as nothing, since its margin is its
// value. A short one, and every open order, is charged to equity at its worst.
#pragma once

#include "risk/margin_requirements/position_margin.hpp"

namespace lockstep {

// An option's spot at both ends of its underlying's corridor.
inline std::pair<int64_t, int64_t> spot_range(const Listing& option) {
  const Corridor& c = option.underlying->corridor;
  return {spot_with_prices(option, c.low), spot_with_prices(option, c.high)};
}

// The highest mark that a move of the underlying inside its corridor can give an option.
inline int64_t highest_mark(const Listing& option) {
  auto [low, high] = spot_range(option);
  return std::max(option_mark(option, low), option_mark(option, high));
}

// An option's corridor: from zero to its highest mark plus its closing range.
inline Corridor option_corridor(const Listing& option) {
  int64_t mark = highest_mark(option);
  return {0, mark + std::min(closing_range(option, mark) + 1, INT64_MAX - mark)};
}

// An upper bound on the premium and the margin of `qty` short options.
inline Int256 short_charge(const AccountLimits& limits, const Listing& option, i128 qty) {
  if (qty <= 0) return {};
  auto [low, high] = spot_range(option);
  i128 margin = 0;
  for (int64_t spot : {low, high, std::clamp(option.strike(), low, high)})
    margin = std::max(margin, naked_option_margin(limits, option, spot, kInitial));
  return product(margin + option.corridor.high, option.scale64) * Int256(qty);
}

// Sets the headroom figures in the sums of an option's line. Without a mark, a position counts at its cost.
[[gnu::noinline]] inline void bound_option(Sums& sums, const AccountLimits& limits, const Listing& option,
                                           const Line& line) {
  Int256 charge = short_charge(limits, option, std::max<i128>(-line.qty, 0) + line.sell_qty);
  sums.slack = saturated(sums.equity + charge + line.buy_value + max(-line.cost, 0));
  i128 qty = (line.qty < 0 ? -line.qty : line.qty) + line.sell_qty;
  sums.exposure = at_mark(qty, option.corridor.high, option) + abs(line.cost) + max(line.buy_value, line.sell_value);
  // An option that a cash account writes needs cover, for which there is no bound.
  sums.unbounded |= sums.slack >= kBoundMax || (limits.account_type == AccountType::CASH_ && line.sell_qty > line.qty);
}

}  // namespace lockstep
