// Portfolio margin (R16.4): a risk group's greatest loss over a grid of price scenarios.
#pragma once

#include <optional>

#include "risk/margin_requirements/position_margin.hpp"

namespace lockstep {

inline constexpr int64_t kPortfolioInitialBp = 11'000;  // initial margin is 110 % of the maintenance margin
inline constexpr size_t kScenarios = std::size(kScenarioFifths);

// An option's scenario prices. Lapsed ones count for maintenance margin only: they admit no new risk, but their lapse
// must not cause a margin call.
inline const std::vector<ScenarioPrice>& scenarios_of(const Listing& l, MarginLevel level = kMaintenance) {
  return l.supplied.mark.scenarios.empty() && level == kMaintenance ? l.guard.scenarios : l.supplied.mark.scenarios;
}

inline bool has_scenario_prices(const MarginLeg& leg, MarginLevel level) {
  const Listing& l = *leg.listing;
  if (!leg.mark || l.is_retired()) return false;
  return !l.underlying || (!scenarios_of(l, level).empty() && leg.spot > 0);
}

// The change of a leg's price in the scenario with index `at`.
inline i128 scenario_gain(const MarginLeg& leg, size_t at, int64_t scan_bp) {
  const Listing& l = *leg.listing;
  auto move_of = [&](int64_t price) {
    return floor_div(i128{price} * scan_bp * kScenarioFifths[at], i128{5 * kBasisPoints});
  };
  if (!l.underlying) return move_of(std::abs(leg.mark - l.instrument.price_offset));
  return std::max<i128>(scenarios_of(l)[at].price, intrinsic_value(l, leg.spot + move_of(leg.spot))) - leg.mark;
}

// What a leg's open orders would lose against the mark. Long options are collateral under portfolio margin, so selling
// one too cheaply needs margin too.
inline Int256 portfolio_slippage(const MarginLeg& leg) {
  Int256 slippage = buy_slippage(leg) + sell_slippage(leg);
  if (!leg.listing->underlying || leg.low() < 0) return slippage;
  int64_t least = leg.mark - closing_range(*leg.listing, leg.mark);
  return slippage + max(leg.at_price(leg.sell_qty, least) - leg.sell_value, 0);
}

// A risk group's portfolio margin; nothing without `scan_bp` or if a leg lacks scenario prices.
inline std::optional<Int256> portfolio_margin(const std::vector<MarginLeg>& legs, int64_t scan_bp, MarginLevel level) {
  if (!scan_bp) return {};
  Int256 losses[kScenarios], margin, apart, slippage;
  for (const MarginLeg& leg : legs) {
    i128 low = leg.low(level), high = leg.high(level);
    if (!low && !high) continue;
    if (!has_scenario_prices(leg, level)) return {};
    for (size_t at = 0; at < kScenarios; ++at) {
      i128 gain = scenario_gain(leg, at, scan_bp);
      losses[at] -= min(leg.at_price(low, gain), leg.at_price(high, gain));
    }
    if (leg.listing->underlying) {  // at least 0.375 of the currency for each unit of the underlying
      auto least = static_cast<int64_t>(power_of_ten(leg.listing->instrument.price_decimals) * 3 / 8);
      margin += max(leg.at_price(-low, least), leg.at_price(high, std::min(least, leg.mark)));
    }
    // The grid moves its further shares with the underlying, but they can go the other way.
    if (!leg.listing->extras.empty())
      apart += bp_rounded_up(leg.at_price(std::max(-low, high), with_extras(*leg.listing, 0)), 2 * scan_bp);
    if (level == kInitial) slippage += portfolio_slippage(leg);
  }
  for (const Int256& loss : losses) margin = max(margin, loss);
  margin += apart;
  return level == kInitial ? bp_rounded_up(margin, kPortfolioInitialBp) + slippage : margin;
}

}  // namespace lockstep
