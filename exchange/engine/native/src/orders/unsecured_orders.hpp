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

// The orders of a side, and for a coin those of all its pairs.
inline std::vector<Order*> orders_on_side(State& s, const Listing& l, int side) {
  if (!l.is_pair) return s.select(0, 0, l.id(), side);
  std::vector<Order*> orders;
  for (auto& one : s.listings)
    if (one->is_pair && one->base_id == l.base_id) std::ranges::copy(s.select(0, 0, one->id(), side), std::back_inserter(orders));
  return orders;
}

// Whether it is a stop, also a triggered one, or would take the other leg of an OCO along.
inline bool is_protective(const Order* o) { return o->terms().stop_price || o->linked_id(); }

inline void trim_unsecured(State& s, Emitter& out, Order* o) {
  fit_to_position(s, out, {o}, CancelReason::UNFUNDED_);
  if (!o->leaves_qty || (o->flags & OrderFlag::REDUCE_ONLY_ && is_protective(o))) return;
  if (!only_closes(s, o->account_id, {o->instrument_id, o->side, 0, {}})) cancel(s, out, o, CancelReason::UNFUNDED_);
}

// Reviews an instrument and its options after a move: newest orders first, and stops last.
[[gnu::cold]] inline void trim_unsecured_orders(State& s, Emitter& out, const Listing& moved) {
  auto review = [&](const Listing& l) {
    int64_t price = far_lending_price(s, l);
    if (!price) return;
    std::vector<Order*> orders = orders_on_side(s, l, price < l.quoted_mark() ? Side::BUY_ : Side::SELL_);
    std::ranges::sort(orders, {}, [](const Order* o) {
      return std::tuple(is_protective(o), o->flags & OrderFlag::REDUCE_ONLY_, ~o->order_id);
    });
    std::set<uint32_t> secured;
    for (Order* o : orders) {
      if (secured.contains(o->account_id) || !o->leaves_qty || o->is_suspended()) continue;
      if (is_secured(s, o->account_id, l.currency_id))
        secured.insert(o->account_id);
      else
        trim_unsecured(s, out, o);
    }
  };
  review(moved);
  for (const auto& option : moved.options) review(s.at(option.first));
}

}  // namespace lockstep
