// An account's loss if its orders fill and a price returns to the lending price (R19.8).
#pragma once

#include "risk/account_value/collateral.hpp"
#include "risk/prices/lending_price.hpp"

namespace lockstep {

// An account's loss in one instrument if its price returns to the lending price, with the initial margin and the
// exposure that already count against that loss.
struct LendingLoss {
  Int256 amount, margin, exposure;
};

// The loss of the open orders at `price`. They count as filled a protection width from the mark, since they can be
// repriced to there without a check.
inline Int256 order_loss(const Leg& leg, int64_t price) {
  PriceRange worst = width_around(*leg.listing, leg.mark);
  if (price < leg.mark && leg.high() > 0) {
    int64_t lost_bp = kBasisPoints - static_cast<int64_t>(i128{price} * kBasisPoints / worst.high);
    return share(leg.buy_value, lost_bp);
  }
  if (price > leg.mark && leg.low() < 0) return Int256(leg.sell_qty) * (price - worst.low) * leg.listing->scale;
  return {};
}

// The loss at `price` in an instrument other than a spot pair, in the root currency.
[[gnu::cold]] inline LendingLoss lending_loss(State& s, const AccountLimits& limits, const Listing& l, int64_t price,
                                              const Change& c) {
  uint32_t currency = l.currency_id;
  Leg leg = leg_of(s, limits.account_id, l, c);
  Int256 loss = Int256(leg.position) * (leg.mark - price) * l.scale + order_loss(leg, price);
  return {RateRange(s, currency).highest(in_root(s, max(loss, 0), currency)),
          in_root(s, margin_of(limits, leg, kInitial), currency), in_root(s, leg.worst_case(), currency)};
}

}  // namespace lockstep
