// R19.3, R19.4: check and limit an order against the valuation price.
#pragma once

#include "orders/stale_orders.hpp"
#include "risk/order_checks/price_protection.hpp"
#include "risk/order_checks/rejection_details.hpp"
#include "book/band_followers.hpp"
#include "control/bands.hpp"

namespace lockstep {

// An order with the open quantity and limit that it would have, and what it has open now.
struct Offer {
  uint32_t account_id;
  int side, ord_type, time_in_force, flags;
  int64_t qty, price, former_qty;
};
template <class AnyOrder>
Offer offer_of(const AnyOrder& o, int64_t qty, int64_t price, int64_t former_qty = 0) {
  return {o.account_id, o.side, o.ord_type, o.time_in_force, o.flags, qty, price, former_qty};
}

inline int64_t first_price(State& s, Listing& l, const Offer& o) {
  if (l.phase != Phase::CONTINUOUS_ || o.time_in_force == TimeInForce::AT_THE_CLOSE_) return 0;
  return price_taken(s, l, o.side, o.price, o.qty);
}

inline bool opens_on_stale_price(State& s, const Listing& l, const Offer& o) {
  return l.guard.valuation.is_stale && !(o.flags & OrderFlag::REDUCE_ONLY_) &&
         s.margin_accounts.contains(o.account_id) && o.qty > closable(s, o.account_id, l, o.side);
}

// A far quote shows a real move. On credit it could also give away the venue's money.
[[gnu::cold]] inline bool can_afford(State& s, const Listing& l, const Offer& o) {
  if (!is_on_credit(s, o.account_id)) return true;
  AccountEntry& a = *s.account(o.account_id);
  const Line* line = a.find(l.id());
  i128 others = (!line ? 0 : o.side == Side::BUY_ ? line->buy_qty : line->sell_qty) - o.former_qty;
  i128 qty = others + o.qty, more = std::max<int64_t>(o.qty - o.former_qty, 0);
  return covers_loss(s, o.account_id, {l.id(), o.side, more, at_mark(more, o.price, l)}, qty,
                     Int256(qty) * std::abs(o.price - l.valuation_price()));
}

[[gnu::cold]] inline Reason price_refusal(State& s, const Listing& l, Reason reason, std::string problem,
                                          int side = 0) {
  static constexpr const char* sources[] = {
      "",           "reference price", "trades and quotes", "supplied mark", "index price", "lapsed supplied mark",
      "guard price"};  // by PriceSource
  if (side) problem += (side == Side::BUY_ ? " buy above " : " sale below ") + price_text(l, protection_price(l, side));
  s.perpetuals.refusal = problem + "; the valuation price is " + price_text(l, l.valuation_price()) + ", from the " +
                         sources[valuation_source(l).first];
  return reason;
}

// Whether a limit order may go for a price beyond its protection price, by a call if need be.
[[gnu::cold]] inline bool may_pass(const State& s, const Listing& l, const Offer& o, int64_t price) {
  if (s.rules_version < kRules12) return false;
  if (can_join_call(o)) return true;
  bool is_inside = l.within_band(o.side, price) == price && dynamic_band(s, l).holds(price);
  return is_inside && is_in_reach(o.side, call_edge(s, l, o.side), price);
}

// For a new or replaced order that does not wait.
[[gnu::noinline]] inline Reason refuse_by_price(State& s, Listing& l, const Offer& o) {
  if (opens_on_stale_price(s, l, o))
    return price_refusal(s, l, R::STALE_PRICE_,
                         "a margin account can only reduce its position until there is a current price");
  int64_t bound = protection_price(l, o.side);
  if (!bound || (o.price && is_in_reach(o.side, bound, o.price)) || o.flags & OrderFlag::DARK_BOOK_ ||
      o.ord_type == OrdType::PEGGED_)
    return 0;
  auto refusal = [&](const char* problem, const char* remedy) {
    Reason reason = price_refusal(s, l, R::PRICE_OUT_OF_BAND_, problem, o.side);
    if (s.rules_version >= kRules12) s.perpetuals.refusal = (s.perpetuals.refusal + "; " + remedy).substr(0, kTextMax);
    return reason;
  };
  int64_t taken = first_price(s, l, o);
  if (taken && is_in_reach(o.side, bound, taken)) return 0;
  if (taken && !(o.price && may_pass(s, l, o, taken)))
    return refusal("price protection allows no", "a plain DAY or GTC limit order starts an auction");
  if (!o.price || can_afford(s, l, o)) return 0;
  const char* problem = s.margin_accounts.contains(o.account_id)
                            ? "the account's margin does not cover the loss of this"
                            : "the account is in debt and cannot bear the loss of this";
  return refusal(problem, "trade less, or wait until that moves");
}

// Whether an incoming limit meets an order beyond its protection price, and may go for it.
[[gnu::cold]] inline bool keeps_far_limit(State& s, Listing& l, const Order* o, int64_t bound) {
  Offer offer = offer_of(*o, o->leaves_qty, o->price, o->leaves_qty);
  const auto& rungs = l.book.opposite(o->side).rungs;
  for (size_t i = rungs.size(); i-- > 0;) {
    const Level& level = *rungs[i].level;
    if (!level.auction_qty || is_in_reach(o->side, bound, level.price)) continue;
    return is_in_reach(o->side, o->price, level.price) && may_pass(s, l, offer, level.price) && can_afford(s, l, offer);
  }
  return false;
}

// Limits an incoming order to its protection price; false = it is canceled.
inline bool protect_incoming(State& s, Emitter& out, Listing& l, Order* o) {
  Offer offer = offer_of(*o, o->leaves_qty, o->price);
  if (opens_on_stale_price(s, l, offer)) return cancel(s, out, o, CancelReason::STALE_PRICE_), false;
  int64_t bound = protection_price(l, o->side);
  if (!bound || o->in_dark_book() || o->ord_type == OrdType::PEGGED_) return true;
  if (!o->price) {
    s.extras_of(o).cap_price = tighter_limit(o->side, o->cap_price(), bound);
  } else if (!is_in_reach(o->side, bound, o->price) &&
             (o->terms().stop_price || o->is_exit() || first_price(s, l, offer))) {
    if (is_parked(l, o) && s.rules_version >= kRules12) return true;
    if (keeps_far_limit(s, l, o, bound)) {
      bound = call_edge(s, l, o->side);
      bool may_call = can_join_call(offer) && s.now_ns() >= l.discovery.next_call_ns;
      if (may_call || is_in_reach(o->side, bound, o->price)) return true;
      keep_limit(s, l, o);
    } else if (o->terms().stop_price) {
      keep_limit(s, l, o);
    }
    s.set_price(o, bound);
    out.emit(Restated{CancelReason::BAND_REPRICED_, o->state()});
  }
  return true;
}

}  // namespace lockstep
