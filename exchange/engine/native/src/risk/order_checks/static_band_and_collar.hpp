// Pre-trade checks of an order's price: the static band (R7.1) and the account's collar (R8.7).
#pragma once

#include "book/executable_qty.hpp"
#include "risk/order_checks/price_protection.hpp"
#include "risk/order_checks/rejection_details.hpp"

namespace lockstep {

// The reject reason for a limit outside the static band. It also sets the rejection's detail.
[[gnu::cold, gnu::noinline]] inline Reason out_of_static_band(State& s, const Listing& l, int64_t price) {
  if (s.rules_version < kRules12) return R::PRICE_OUT_OF_BAND_;
  Band band = l.band();
  std::string text = price_text(l, price) + " is outside today's limits, ";
  text += price_text(l, band.end(Side::SELL_)) + " to " + price_text(l, band.end(Side::BUY_));
  text += "; they move with the reference price " + price_text(l, band.reference) + " at the day's end";
  s.perpetuals.refusal = text.substr(0, kTextMax);
  return R::PRICE_OUT_OF_BAND_;
}

// Whether a price beyond the collar around `anchor` is rejected. If so, sets the rejection's detail. The default retail
// collar also allows an order near the price that the market shows.
[[gnu::cold, gnu::noinline]] inline bool refuses_far_price(State& s, const AccountLimits& limits, Listing& l, int side,
                                                           int64_t price, int64_t anchor, bool is_stop) {
  if (s.rules_version < kRules12) return true;
  int64_t collar = collar_bp(limits);
  std::string remedy = "give a limit within it";
  if (l.guard.valuation.protection_bp && !limits.collar_bp && !is_stop) {
    int64_t indicated = l.session.indicated.price, shown = indicated ? indicated : l.book.opposite(side).best_price();
    bool is_near = shown && is_in_reach(side, collar_limit(side, shown, collar), price);
    if (is_near && (indicated || is_in_reach(side, price, shown))) return false;
    if (shown) remedy += ", or at the market's price " + price_text(l, shown);
  }
  std::string text = "the account's collar around " + price_text(l, anchor) + " allows no ";
  text += (side == Side::BUY_ ? "buy above " : "sale below ") + price_text(l, collar_limit(side, anchor, collar));
  s.perpetuals.refusal = (text + "; " + remedy).substr(0, kTextMax);
  return true;
}

// Whether a price is beyond the account's collar. `stop_price` is that of a waiting stop, and otherwise 0. A stop is
// measured from its stop price until the market has passed that.
inline bool breaks_collar(State& s, const AccountLimits& limits, Listing& l, int side, int64_t price,
                          int64_t stop_price) {
  if (!collar_bp(limits)) return false;
  int64_t mark = l.collar_reference();
  bool is_later = !mark || (side == Side::BUY_ ? stop_price > mark : stop_price < mark);
  int64_t anchor = stop_price && is_later ? stop_price : mark;
  if (!anchor || !price) return false;
  i128 through = side == Side::BUY_ ? price - anchor : anchor - price;
  if (through * kBasisPoints <= i128{anchor} * collar_bp(limits)) return false;
  return refuses_far_price(s, limits, l, side, price, anchor, stop_price != 0);
}

}  // namespace lockstep
