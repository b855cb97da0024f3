// R19.8: what an account loses if its orders fill and the price returns to the lending price.
#pragma once

#include "risk/collateral.hpp"
#include "risk/lending_price.hpp"

namespace lockstep {

// The loss in one instrument, and the initial margin and exposure that already cover it.
struct LendingLoss {
  Int256 amount, margin, exposure;
};

// Whether a side's orders stay within the position. A coin's orders in all pairs count.
inline bool side_closes(State& s, uint32_t account_id, const Listing& l, int side, const Change& c) {
  if (!l.is_pair) {
    Leg leg = leg_of(s, account_id, l, c);
    return side == Side::BUY_ ? leg.high() <= 0 : leg.low() >= 0;
  }
  Flow coin = flow_with(s, account_id, l.base_id, c);
  Int256 held = Int256(held_qty(s, account_id, l)) * l.base_scale;
  return side == Side::BUY_ ? coin.incoming <= -held : coin.outgoing <= held;
}

// False if a pair has moved against that side, but the pair that values its coin has not.
inline bool moves_with_holding(State& s, const Listing& l, int side) {
  int64_t price = l.is_pair ? far_lending_price(s, l) : 0, mark = l.quoted_mark();
  if (!price || (side == Side::BUY_) != (price < mark)) return true;
  const Listing* valuing = link_of(s, l.base_id)->pair;
  if (!valuing || valuing->base_id != l.base_id) return false;
  int64_t valuing_price = far_lending_price(s, *valuing);
  if (!valuing_price) return false;
  i128 expected = i128{price} * valuing->quoted_mark() / valuing_price;
  PriceRange near = width_around(l, mark);
  return near.low <= expected && expected <= near.high;
}

// Whether all orders of the change's side together add no risk.
[[gnu::cold]] inline bool only_closes(State& s, uint32_t account_id, const Change& c) {
  const Listing& l = s.at(c.instrument_id);
  return side_closes(s, account_id, l, c.side, c) && moves_with_holding(s, l, c.side);
}

// Orders count a width from the mark, since they can be repriced to there without a check.
inline Int256 order_loss(const Leg& leg, int64_t price) {
  PriceRange worst = width_around(*leg.listing, leg.mark);
  if (price < leg.mark) {
    int64_t lost_bp = kBasisPoints - static_cast<int64_t>(i128{price} * kBasisPoints / worst.high);
    return share(leg.buy_value, lost_bp);
  }
  return Int256(leg.sell_qty) * (price - worst.low) * leg.listing->scale;
}

// Raises a loss if the instrument's currency is worth more at other pairs' lending prices.
inline Int256 at_lending_rate(State& s, const Listing& l, Int256 loss) {
  uint32_t asset = l.currency_id;
  for (const AssetLink* link; (link = link_of(s, asset)) && link->pair; asset = link->parent) {
    int64_t then = far_lending_price(s, *link->pair), now = link->pair->quoted_mark();
    if (asset != link->pair->base_id) std::swap(then, now);
    if (link->pair != &l && then > now && now > 0) loss = floor_div(bounded(loss) * then, static_cast<u128>(now));
  }
  return loss;
}

// The loss at a lending price, with a change to the open orders, in the root currency.
[[gnu::cold]] inline LendingLoss lending_loss(State& s, const AccountLimits& limits, Listing& l, int64_t price, const Change& c) {
  uint32_t account_id = limits.account_id, currency = l.currency_id;
  Leg leg = leg_of(s, account_id, l, c);
  int side = price < leg.mark ? Side::BUY_ : Side::SELL_;
  bool closes = side_closes(s, account_id, l, side, c), is_exempt = closes && moves_with_holding(s, l, side);
  Int256 orders = is_exempt ? Int256() : in_root(s, order_loss(leg, price), currency);
  Int256 position, margin, exposure;
  if (l.is_pair) {  // its rate can value other assets, and their margin
    position = collateral(s, account_id, currency, c).spare(limits);
    PricedAt supposed(s, l, price);
    position -= collateral(s, account_id, currency, c).spare(limits);
    if (closes) margin = exposure = orders;  // a close may use the margin that it frees
  } else {
    position = in_root(s, Int256(leg.position) * (leg.mark - price) * l.scale, currency);
    margin = in_root(s, margin_of(limits, leg, kInitial), currency);
    exposure = in_root(s, leg.worst_case(), currency);
  }
  return {at_lending_rate(s, l, max(position + orders, 0)), margin, exposure};
}

}  // namespace lockstep
