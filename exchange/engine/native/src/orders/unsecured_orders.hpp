// R19.8: end the opening orders that were accepted before the price left the lending price.
#pragma once

#include "orders/unfunded.hpp"
#include "risk/account_limits/sub_account_limits.hpp"
#include "risk/account_value/lagging_positions.hpp"

namespace lockstep {

inline bool is_secured(State& s, uint32_t account_id, const Listing& l) {
  const AccountLimits& limits = s.account(account_id)->limits;
  bool is_margin = limits.account_type == AccountType::MARGIN_;
  PriceLagCharge lag = price_lag_charge(s, limits, l.currency_id, {}, nullptr, /*with_latest=*/false);
  CollateralValuation worth = value_collateral(s, account_id, l.currency_id);
  if (is_margin && lag.margin > max(worth.spare(limits), 0)) return false;
  Int256 used = credit_used(worth) + lag.credit;
  auto [others, family_limit] = family_credit(s, account_id, l);
  bool is_over_own = limits.credit_limit && used > Int256(limits.credit_limit);
  bool is_over_family = family_limit && used + others > family_limit;
  return !(lag.credit && (is_over_own || is_over_family));
}

// Whether it is a stop, also a triggered one, or would take the other leg of an OCO along.
inline bool is_protective(const Order* o) { return o->terms().stop_price || o->linked_id(); }

inline bool is_borrower(const AccountLimits& limits) {
  return limits.account_type == AccountType::MARGIN_ || limits.credit_limit;
}

// The losing side of an instrument and its options, and both sides of related pairs.
inline std::vector<Order*> exposed_orders(State& s, const Listing& moved) {
  std::vector<Order*> orders;
  if (!far_lending_price(s, moved)) return orders;
  auto add = [&](const Listing& l, int side) {
    l.each_open([&](Order* o) {
      if ((!side || o->side == side) && is_borrower(s.account(o->account_id)->limits)) orders.push_back(o);
    });
  };
  auto add_losing_side = [&](const Listing& l) {
    if (int64_t price = l.is_pair ? 0 : far_lending_price(s, l))
      add(l, price < l.valuation_price() ? Side::BUY_ : Side::SELL_);
  };
  add_losing_side(moved);
  for (const auto& option : moved.options) add_losing_side(*option.second);
  if (!moved.is_pair) return orders;
  for (auto& pair : s.listings) {
    if (!pair->is_pair) continue;
    bool shares_coin = moved.base_id == pair->base_id || moved.base_id == pair->currency_id;
    if (shares_coin || rate_depends_on(s, pair->base_id, moved) || rate_depends_on(s, pair->currency_id, moved))
      add(*pair, 0);
  }
  return orders;
}

inline auto trim_rank(const Order* o) {
  return std::tuple(is_protective(o), o->flags & OrderFlag::REDUCE_ONLY_, ~o->order_id);
}

// The plain orders, in any pair, that sell or buy back the coins that a stop protects.
inline std::vector<Order*> competitors(State& s, const Order* stop) {
  if (!s.at(stop).is_pair || !is_protective(stop)) return {};
  uint32_t coin = s.at(stop).base_id;
  Int256 balance = s.balance(stop->account_id, coin);
  if (!balance || stop->is_buy() != balance.negative()) return {};
  std::vector<Order*> orders = s.select(0, stop->account_id, 0, 0);
  std::erase_if(orders, [&](const Order* o) {
    const Listing& l = s.at(o);
    uint32_t asset = o->side == stop->side ? l.base_id : l.currency_id;
    return !l.is_pair || asset != coin || is_protective(o) || o->is_suspended();
  });
  return orders;
}

// Lowers an order to what closes the position, unless ending its competitors is enough.
inline void trim_unsecured(State& s, Emitter& out, Order* o) {
  constexpr int kReason = CancelReason::UNFUNDED_;
  auto excess_of = [&](const Order* one) { return opening_qty(s, one->account_id, s.at(one), one->side); };
  Int256 excess = excess_of(o);
  if (excess <= Int256()) return;
  std::vector<Order*> others = competitors(s, o);
  std::ranges::sort(others, {}, trim_rank);
  for (Order* other : others) {
    if (other->side == o->side)
      shrink_by(s, out, other, excess_of(other), kReason);
    else  // the coin is its currency
      cancel(s, out, other, kReason);
    excess = excess_of(o);
    if (excess <= Int256() || is_secured(s, o->account_id, s.at(o))) return;
  }
  shrink_by(s, out, o, excess, kReason);
}

// Reviews the orders that a move affects: newest first, and stops last.
[[gnu::cold]] inline void trim_unsecured_orders(State& s, Emitter& out, const Listing& moved) {
  std::vector<Order*> orders = exposed_orders(s, moved);
  std::ranges::sort(orders, {}, trim_rank);
  std::set<std::pair<uint32_t, uint32_t>> secured;
  for (Order* o : orders) {
    std::pair<uint32_t, uint32_t> key(o->account_id, s.at(o).currency_id);
    if (secured.contains(key) || !o->leaves_qty || o->is_suspended()) continue;
    if (is_secured(s, o->account_id, s.at(o)))
      secured.insert(key);
    else
      trim_unsecured(s, out, o);
  }
}

}  // namespace lockstep
