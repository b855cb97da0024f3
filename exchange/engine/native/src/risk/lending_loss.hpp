// R19.8: what an account loses if its orders fill and the price returns to the lending price.
#pragma once

#include "risk/collateral.hpp"

namespace lockstep {

// That loss in one instrument, with the initial margin and the exposure counted there.
struct LendingLoss {
  Int256 amount, margin, exposure;
};

// Orders count a width from the mark, since they can be repriced to there without a check.
inline Int256 order_loss(const Leg& leg, i128 held, int64_t price) {
  PriceRange worst = width_around(*leg.listing, leg.mark);
  if (price < leg.mark && leg.buy_qty > -held) {
    int64_t lost_bp = kBasisPoints - static_cast<int64_t>(i128{price} * kBasisPoints / worst.high);
    return share(leg.buy_value, lost_bp);
  }
  if (price > leg.mark && leg.sell_qty > held) return Int256(leg.sell_qty) * (price - worst.low) * leg.listing->scale;
  return {};
}

// The loss at a lending price, with a change to the open orders, in the root currency.
[[gnu::cold]] inline LendingLoss lending_loss(State& s, const AccountLimits& limits, Listing& l, int64_t price, const Change& c) {
  uint32_t account_id = limits.account_id, currency = l.currency_id;
  Leg leg = leg_of(s, account_id, l, c);
  i128 held = held_qty(s, account_id, l);
  Int256 amount = in_root(s, order_loss(leg, held, price), currency), exposure;
  if (l.is_pair) {  // a pair can price other assets too
    i128 borrowed = std::max<i128>(leg.sell_qty - held, 0);  // only debts are exposure
    exposure = Int256(borrowed) * leg.mark * l.scale;
    amount += collateral(s, account_id, currency).equity;
    PricedAt supposed(s, l, price);
    amount -= collateral(s, account_id, currency).equity;
  } else {
    amount += in_root(s, Int256(held) * (leg.mark - price) * l.scale, currency);
    exposure = leg.worst_case();
  }
  Int256 margin = l.has_own_margin ? own_margin(limits, leg, kInitial) : share(exposure, margin_bp(limits, kInitial));
  return {max(amount, 0), in_root(s, margin, currency), in_root(s, exposure, currency)};
}

}  // namespace lockstep
