// The protection price of an order without a limit (R8.7, R8.11): how far it may execute, and the price at which it is
// reserved. The reference engine's price_protection.py has the table by order type.
#pragma once

#include "risk/account_value/valuation.hpp"

namespace lockstep {

inline constexpr int64_t kRetailCollarBp = 500, kMarketCollarBp = 500;

// An account's limits in force; null if it has none.
inline const AccountLimits* limits_of(const State& s, uint32_t account_id) {
  AccountEntry* a = s.account(account_id);
  return a && a->has_limits ? &a->limits : nullptr;
}

// An account's collar in basis points: its own, or the default for retail; 0 = none.
inline int64_t collar_bp(const AccountLimits& l) {
  if (l.collar_bp) return l.collar_bp;
  return l.flags & AccountFlag::RETAIL_ ? kRetailCollarBp : 0;
}

// Where a protection price starts: the far touch in continuous trading, and the mark in other phases. If that is
// missing, the other one is used.
inline int64_t starting_price(Listing& l, int side) {
  int64_t far = l.book.opposite(side).best_price();
  if (far && l.phase == Phase::CONTINUOUS_) return far;
  int64_t mark = l.collar_reference();
  return mark ? mark : far;
}

// The price at which a limit order is checked: its limit, or for a sale a higher far touch.
inline int64_t risk_check_price(Listing& l, int side, int64_t price) {
  return side == Side::BUY_ ? price : std::max(price, starting_price(l, side));
}

// The most aggressive limit that is at most `bp` basis points through `price`.
inline int64_t collar_limit(int side, int64_t price, i128 bp) {
  if (side == Side::BUY_)
    return static_cast<int64_t>(std::min<i128>(price * (kBasisPoints + bp) / kBasisPoints, kPriceMax));
  return static_cast<int64_t>(std::max<i128>(-floor_div(price * (bp - kBasisPoints), kBasisPoints), 1));
}

// The less aggressive of two limit prices, where 0 means no limit.
inline int64_t tighter_limit(int side, int64_t one, int64_t other) {
  return side == Side::BUY_ && one && other ? std::min(one, other) : std::max(one, other);
}

// The worst price at which a liquidation order may execute; 0 = there is no mark. It starts from the mark, because the
// far touch may be a stub quote.
inline int64_t forced_order_limit(const Listing& l, int side) {
  Band band = l.band();
  int64_t bound = protection_price(l, side);
  if (band.bp && band.reference) return tighter_limit(side, band.end(side), bound);
  int64_t mark = l.is_modelled ? l.valuation_price() : l.collar_reference();
  if (!l.underlying) return tighter_limit(side, mark ? collar_limit(side, mark, kMarketCollarBp) : 0, bound);
  i128 reach = closing_range(l, mark);
  return tighter_limit(
      side, static_cast<int64_t>(std::clamp<i128>(side == Side::BUY_ ? mark + reach : mark - reach, 1, kPriceMax)),
      bound);
}

// The reserved price and the protection price of a NewOrder or an Order that is entered now.
template <class AnyOrder>
OrderProtection order_protection(const State& s, Listing& l, const AnyOrder& o, const OrderTerms& t = kNoTerms) {
  bool pegged = o.ord_type == OrdType::PEGGED_, buying = o.side == Side::BUY_;
  if (o.price && !pegged) return {risk_check_price(l, o.side, o.price), 0};
  const AccountLimits* limits = limits_of(s, o.account_id);
  int64_t price = starting_price(l, o.side);
  if (buying) price = std::max(price, t.stop_price);
  bool is_bounded = limits && (limits->account_type || limits->credit_limit || collar_bp(*limits));
  // An unbounded buy trades past the far touch, which may be one lot, so the mark is a floor.
  int64_t worst = buying ? std::max(price, l.collar_reference()) : price, cap = 0;
  if (!worst) worst = t.stop_price;
  if (is_bounded && price) {
    i128 reach = collar_bp(*limits);
    if (!reach) reach = l.instrument.static_band_bp;
    if (!reach) reach = kMarketCollarBp;
    cap = collar_limit(o.side, price, reach);
    if (buying) worst = cap;
  }
  if (pegged && t.peg_limit) {
    if (buying) {
      worst = cap ? std::min(cap, t.peg_limit) : t.peg_limit;
      cap = is_bounded ? worst : 0;
    } else if (!worst) {
      worst = t.peg_limit;
    }
  }
  return {worst, cap};
}

// The prices of a triggered stop without a limit, before its funds are considered. With an account's collar they start
// from the collar's reference price, because no check has seen the far touch.
inline OrderProtection released_stop_protection(const State& s, Listing& l, const Order& stop) {
  OrderProtection r = order_protection(s, l, stop);
  const AccountLimits* limits = limits_of(s, stop.account_id);
  int64_t collar = limits ? collar_bp(*limits) : 0, mark = l.collar_reference();
  if (collar && mark) {
    r.cap = collar_limit(stop.side, mark, collar);
    r.worst = stop.is_buy() ? r.cap : mark;
  }
  return r;
}

}  // namespace lockstep
