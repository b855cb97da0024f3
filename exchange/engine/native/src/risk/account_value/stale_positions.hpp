// The part of a margin account's equity that rests on stale prices (R19.4).
#pragma once

#include "risk/account_value/collateral.hpp"
#include "risk/account_value/lagging_positions.hpp"

namespace lockstep {

// The value of an account's holdings with stale prices in a currency's pool. Options count at least at their strike. If
// `limits` is passed, other positions count less their initial margin.
[[gnu::noinline]] inline Int256 stale_value(State& s, uint32_t account_id, uint32_t currency,
                                            const AccountLimits* limits = nullptr) {
  Int256 total;
  if (!s.stale_count) return total;
  uint32_t root = root_currency(s, currency);
  for (Line* line : s.account(account_id)->lines()) {
    const Listing& l = s.at(line->instrument_id);
    bool is_stale = l.guard.valuation.is_stale || l.delivers_stale();
    if (!is_stale || root_currency(s, l.currency_id) != root) continue;
    Int256 qty = abs(Int256(line->qty)), value = qty * std::max(l.valuation_price(), l.strike()) * l.scale;
    if (limits && !l.underlying) value = max(value - outright_margin(*limits, l, kInitial, value, qty), 0);
    total += value_in_root(s, value, l.currency_id);
  }
  for (auto& [asset, link] : asset_links(s).by_asset)
    if (link.pair && link.pair->guard.valuation.is_stale && link.root == root)
      total += value_in_root(s, abs(s.balance(account_id, asset)), asset);
  return total;
}

// The extra initial margin on holdings with stale prices, so that they secure nothing.
inline Int256 stale_margin(State& s, const AccountLimits& limits, uint32_t currency) {
  return stale_value(s, limits.account_id, currency, &limits);
}

// The spare margin less the charges for stale and lagging prices. It can be negative.
inline Int256 free_margin(State& s, const AccountLimits& limits, uint32_t currency) {
  Int256 spare = value_collateral(s, limits.account_id, currency).spare(limits) - stale_margin(s, limits, currency);
  return spare - price_lag_charge(s, limits, currency).margin;
}

// Whether an order of `qty` only closes, and its side totals at most twice the position. That leaves room for both a
// stop and a take-profit order.
[[gnu::cold]] inline bool is_exit_order(State& s, uint32_t account_id, const ExposureChange& c, i128 qty) {
  i128 room = held_qty(s, account_id, s.at(c.instrument_id)) * (c.side == Side::BUY_ ? -1 : 1);
  return qty <= room && open_qty(s, account_id, s.line(account_id, c.instrument_id), c.side) + c.qty <= 2 * room;
}

// Whether a margin account covers a change to its orders only with holdings at stale prices.
[[gnu::noinline]] inline bool needs_stale_collateral(State& s, const AccountLimits& limits, const ExposureChange& c) {
  uint32_t currency = s.at(c.instrument_id).currency_id;
  Int256 doubt = limits.account_type == AccountType::MARGIN_ ? stale_margin(s, limits, currency) : Int256();
  if (!doubt || is_exit_order(s, limits.account_id, c, c.qty)) return false;
  Int256 spare = value_collateral(s, limits.account_id, currency, c).spare(limits);
  return !spare.negative() && spare < doubt;
}

}  // namespace lockstep
