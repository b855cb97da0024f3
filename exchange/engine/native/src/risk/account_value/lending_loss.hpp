// An account's loss if its orders fill and a price returns to the lending price (R19.8).
#pragma once

#include "risk/account_value/collateral.hpp"
#include "risk/prices/lending_price.hpp"

namespace lockstep {

// An account's loss in one instrument if its price returns to the lending price, with the initial margin and the
// exposure that already count against that loss.
struct LendingPriceLoss {
  Int256 amount, margin, exposure;
};

// The loss of the open orders at `price`. They count as filled a protection width from the mark, since they can be
// repriced to there without a check.
inline Int256 order_loss(const MarginLeg& leg, int64_t price) {
  PriceRange worst = protection_range(*leg.listing, leg.mark);
  if (price < leg.mark && leg.high() > 0) {
    int64_t lost_bp = kBasisPoints - static_cast<int64_t>(i128{price} * kBasisPoints / worst.high);
    return bp_rounded_up(leg.buy_value, lost_bp);
  }
  if (price > leg.mark && leg.low() < 0) return Int256(leg.sell_qty) * (price - worst.low) * leg.listing->scale;
  return {};
}

// The loss at `price` in an instrument other than a spot pair, in the root currency.
[[gnu::cold]] inline LendingPriceLoss lending_price_loss(State& s, const AccountLimits& limits, const Listing& l,
                                                         int64_t price, const ExposureChange& c) {
  uint32_t currency = l.currency_id;
  MarginLeg leg = leg_of(s, limits.account_id, l, c);
  Int256 loss = Int256(leg.position) * (leg.mark - price) * l.scale + order_loss(leg, price);
  return {RateRange(s, currency).highest(value_in_root(s, max(loss, 0), currency)),
          value_in_root(s, margin_of(limits, leg, kInitial), currency), value_in_root(s, leg.worst_case(), currency)};
}

}  // namespace lockstep
