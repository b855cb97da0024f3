// R19.4: how much of a margin account's equity rests on stale prices.
#pragma once

#include "risk/asset_rates.hpp"

namespace lockstep {

// An amount in the currency in which margin on it is computed.
inline Int256 in_root(State& s, const Int256& amount, uint32_t currency) {
  return link_of(s, currency) ? to_root(amount, rate_of(s, currency)) : bounded(amount);
}

// The value of such holdings in a currency's pool. Options count at least at their strike.
[[gnu::noinline]] inline Int256 stale_value(State& s, uint32_t account_id, uint32_t currency) {
  Int256 total;
  if (!s.stale_count) return total;
  uint32_t root = root_of(s, currency);
  for (Line* line : s.account(account_id)->lines()) {
    const Listing& l = s.at(line->instrument_id);
    bool is_stale = l.guard.valuation.is_stale || (l.underlying && l.underlying->guard.valuation.is_stale);
    if (is_stale && root_of(s, l.currency_id) == root)
      total += in_root(s, abs(Int256(line->qty)) * std::max(l.quoted_mark(), l.strike()) * l.scale, l.currency_id);
  }
  for (auto& [asset, link] : asset_links(s).by_asset)
    if (link.pair && link.pair->guard.valuation.is_stale && link.root == root) total += in_root(s, abs(s.balance(account_id, asset)), asset);
  return total;
}

}  // namespace lockstep
