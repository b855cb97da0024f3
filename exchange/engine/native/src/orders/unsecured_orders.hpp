// R19.8: end the opening orders that were accepted before the price left the lending price.
#pragma once

#include "orders/unfunded.hpp"
#include "risk/lagging_positions.hpp"

namespace lockstep {

inline bool is_secured(State& s, uint32_t account_id, uint32_t currency) {
  const AccountLimits& limits = s.account(account_id)->limits;
  bool is_margin = limits.account_type == AccountType::MARGIN_;
  if (!is_margin && !limits.credit_limit) return true;
  Lag lag = lag_of(s, limits, currency, {}, nullptr, /*with_latest=*/false);
  Collateral worth = collateral(s, account_id, currency);
  if (is_margin && lag.margin > max(worth.spare(limits), 0)) return false;
  return !limits.credit_limit || lag.credit <= max(Int256(limits.credit_limit) - credit_used(worth), 0);
}

// Reviews an instrument and its options after a move: newest orders first, and stops last.
[[gnu::cold]] inline void trim_unsecured_orders(State& s, Emitter& out, const Listing& moved) {
  auto review = [&](const Listing& l) {
    int64_t price = far_lending_price(s, l);
    if (!price) return;
    std::vector<Order*> orders = s.select(0, 0, l.id(), price < l.quoted_mark() ? Side::BUY_ : Side::SELL_);
    std::ranges::sort(orders, {}, [](const Order* o) { return std::pair(bool{o->is_waiting}, ~o->order_id); });
    std::set<uint32_t> secured;
    for (Order* o : orders) {
      if (secured.contains(o->account_id) || !o->leaves_qty) continue;
      if (is_secured(s, o->account_id, l.currency_id))
        secured.insert(o->account_id);
      else
        fit_to_position(s, out, {o}, CancelReason::UNFUNDED_);
    }
  };
  review(moved);
  for (const auto& option : moved.options) review(s.at(option.first));
}

}  // namespace lockstep
