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
inline int64_t reach_start(Listing& l, int side) {
  int64_t far = l.book.opposite(side).best_price();
  if (far && l.phase == Phase::CONTINUOUS_) return far;
  int64_t mark = l.anchor();
  return mark ? mark : far;
}

// The price at which a limit order is checked: its limit, or for a sale a higher far touch.
inline int64_t judged_at(Listing& l, int side, int64_t price) {
  return side == Side::BUY_ ? price : std::max(price, reach_start(l, side));
}

// The most aggressive limit that is at most `bp` basis points through `price`.
inline int64_t beyond(int side, int64_t price, i128 bp) {
  if (side == Side::BUY_)
    return static_cast<int64_t>(std::min<i128>(price * (kBasisPoints + bp) / kBasisPoints, kPriceMax));
  return static_cast<int64_t>(std::max<i128>(-floor_div(price * (bp - kBasisPoints), kBasisPoints), 1));
}

// The less aggressive of two limit prices, where 0 means no limit.
inline int64_t tighter(int side, int64_t one, int64_t other) {
  return side == Side::BUY_ && one && other ? std::min(one, other) : std::max(one, other);
}

// The worst price at which a liquidation order may execute; 0 = there is no mark. It starts from the mark, because the
// far touch may be a stub quote.
inline int64_t reach_of_forced(const Listing& l, int side) {
  Band band = l.band();
  int64_t bound = protection_price(l, side);
  if (band.bp && band.reference) return tighter(side, band.end(side), bound);
  int64_t mark = l.is_modelled ? l.quoted_mark() : l.anchor();
  if (!l.underlying) return tighter(side, mark ? beyond(side, mark, kMarketCollarBp) : 0, bound);
  i128 reach = closing_range(l, mark);
  return tighter(side,
                 static_cast<int64_t>(std::clamp<i128>(side == Side::BUY_ ? mark + reach : mark - reach, 1, kPriceMax)),
                 bound);
}

// The reserved price and the protection price of a NewOrder or an Order that is entered now.
template <class AnyOrder>
Reach reach_of(const State& s, Listing& l, const AnyOrder& o, const OrderTerms& t = kNoTerms) {
  bool pegged = o.ord_type == OrdType::PEGGED_, buying = o.side == Side::BUY_;
  if (o.price && !pegged) return {judged_at(l, o.side, o.price), 0};
  const AccountLimits* limits = limits_of(s, o.account_id);
  int64_t price = reach_start(l, o.side);
  if (buying) price = std::max(price, t.stop_price);
  bool is_bounded = limits && (limits->account_type || limits->credit_limit || collar_bp(*limits));
  // An unbounded buy trades past the far touch, which may be one lot, so the mark is a floor.
  int64_t worst = buying ? std::max(price, l.anchor()) : price, cap = 0;
  if (!worst) worst = t.stop_price;
  if (is_bounded && price) {
    i128 reach = collar_bp(*limits);
    if (!reach) reach = l.instrument.static_band_bp;
    if (!reach) reach = kMarketCollarBp;
    cap = beyond(o.side, price, reach);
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
inline Reach reach_at_release(const State& s, Listing& l, const Order& stop) {
  Reach r = reach_of(s, l, stop);
  const AccountLimits* limits = limits_of(s, stop.account_id);
  int64_t collar = limits ? collar_bp(*limits) : 0, mark = l.anchor();
  if (collar && mark) {
    r.cap = beyond(stop.side, mark, collar);
    r.worst = stop.is_buy() ? r.cap : mark;
  }
  return r;
}

}  // namespace lockstep
