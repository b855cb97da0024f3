// R3, R4: what a live order does in the market when it acts as an incoming order.
#pragma once

#include "book/matching.hpp"
#include "perpetuals/order_checks.hpp"
#include "orders/protection.hpp"

namespace lockstep {

inline bool is_valid_price(const Listing& l, i128 price) {
  return 1 <= price && price <= kPriceMax && l.band().holds(price);
}

// The tick nearest to a price that does not take it; 0 if no valid price is left.
inline int64_t price_beside(const Listing& l, int side, int64_t taken) {
  i128 tick = l.instrument.tick_size;
  i128 price = side == Side::BUY_ ? (taken - 1) / tick * tick : (taken / tick + 1) * tick;
  price = on_tick_table(l.instrument, price, side);
  return is_valid_price(l, price) ? static_cast<int64_t>(price) : 0;
}

inline int64_t best_limit(const State& s, Listing& l, const Order* o) {
  i128 limit = l.book.opposite(o->side).best_price();
  if (!limit) {
    int64_t tick = l.instrument.tick_size;
    int64_t hidden = price_taken(s, l, o->side, 0, o->leaves_qty);
    limit = o->is_buy() ? ceil_div(hidden, tick) * tick : hidden / tick * tick;
  }
  auto found = static_cast<int64_t>(limit);
  return is_in_reach(o->side, bound_of(l, o), found) ? found : 0;
}
inline bool stays_passive(State& s, Emitter& out, Listing& l, Order* o) {
  int64_t taken = price_taken(s, l, o->side, o->price, o->leaves_qty);
  if (!taken) return true;
  int64_t beside = o->flags & OrderFlag::POST_ONLY_REPRICE_ ? price_beside(l, o->side, taken) : 0;
  if (!beside) {
    cancel(s, out, o, CancelReason::POST_ONLY_WOULD_TAKE_);
    return false;
  }
  s.set_price(o, beside);
  out.emit(Restated{CancelReason::POST_ONLY_REPRICED_, o->state()});
  return true;
}
inline bool may_act(State& s, Emitter& out, Listing& l, Order* o) {
  int64_t min_qty = o->terms().min_qty;
  bool fok = o->time_in_force == TimeInForce::FOK_;
  if (fok || min_qty) {
    i128 executable = executable_qty(s, l, o);
    if (fok && executable < o->leaves_qty) {
      cancel(s, out, o, CancelReason::FOK_NOT_FILLABLE_);
      return false;
    }
    if (executable < min_qty) {
      cancel(s, out, o, CancelReason::MIN_QTY_NOT_FILLABLE_);
      return false;
    }
  }
  return !(o->flags & kPostOnly) || stays_passive(s, out, l, o);
}
// R7.6: a limit beyond the limit up-limit down band becomes the band.
[[gnu::noinline]] inline void keep_within_limits(State& s, Emitter& out, Listing& l, Order* o) {
  int64_t price = l.within_band(o->side, o->price);
  if (price == o->price) return;
  if (follows_luld_plan(s, l)) keep_limit(s, l, o);
  s.set_price(o, price);
  out.emit(Restated{CancelReason::BAND_REPRICED_, o->state()});
}

// R4.7, R7.6: what a released stop cannot trade rests as far as it may go.
[[gnu::noinline]] inline void hold_stop(State& s, Emitter& out, Listing& l, Order* o) {
  bool is_capped = o->cap_price() && s.rules_version >= kRules11 && o->time_in_force != TimeInForce::IOC_;
  if (!o->terms().stop_price || !(is_capped || (l.matching.band.high && l.phase == Phase::CONTINUOUS_))) return;
  int64_t bound = bound_of(l, o);
  if (o->is_buy() && !is_capped) bound = tighter_limit(o->side, bound, o->extras().worst_price);
  int64_t price = on_passive_tick(l, o->side, bound);
  if (!price) return;
  s.set_price(o, price);
  out.emit(Restated{CancelReason::BAND_REPRICED_, o->state()});
  if (s.rules_version < kRules12) return;
  s.extras_of(o).cap_price = price;
  s.expect_followers(l);
}

[[gnu::cold, gnu::noinline]] inline void await_regular_hours(State& s, Emitter& out, Order* o) {
  if (o->extras().budget || o->time_in_force == TimeInForce::IOC_ || o->time_in_force == TimeInForce::FOK_)
    return cancel(s, out, o, CancelReason::UNFILLED_REMAINDER_);
  s.rest(o);
  out.emit(Requeued{o->instrument_id, o->order_id, 1});
}

// R18.6, R19.3, R19.4; false = the order is canceled.
[[gnu::noinline]] inline bool admit_by_mark(State& s, Emitter& out, Listing& l, Order* o) {
  if (!(l.perpetual ? perp::admit_incoming(s, out, l, o) : protect_incoming(s, out, l, o))) return false;
  if (l.phase == Phase::CONTINUOUS_ && !is_parked(l, o) && !o->in_dark_book() && o->ord_type != OrdType::PEGGED_)
    drop_unsafe_orders(s, out, l, o->side, bound_of(l, o));
  return true;
}

// Whether an at-the-close order is in the book, although the phase implies that it waits.
[[gnu::cold]] inline bool joins_halted_call(const State& s, const Listing& l, const Order* o) {
  bool is_halted_call = l.phase != Phase::CLOSING_AUCTION_ && is_in_closing_call(l);
  return o->time_in_force == TimeInForce::AT_THE_CLOSE_ && is_halted_call && s.rules_version >= kRules12;
}

// Lets a live order that stands nowhere act as incoming order, and settles what is left.
inline void enter(State& s, Emitter& out, Listing& l, Order* o) {
  if (l.has_price_checks && (o->ord_type != OrdType::LIMIT_ || l.needs_price_checks(o->side, o->price) ||
                             l.may_meet_far_order(o->side))) [[unlikely]]
    if (!admit_by_mark(s, out, l, o)) return;
  if (o->in_dark_book()) return enter_dark(s, out, l, o);
  if (o->ord_type == OrdType::PEGGED_) return enter_peg(s, out, l, o);
  bool at_the_close = o->time_in_force == TimeInForce::AT_THE_CLOSE_;
  bool matches = l.phase == Phase::CONTINUOUS_ && !at_the_close;
  if (l.has_matching_rules) [[unlikely]] {
    if (awaits_regular_hours(l, o)) return await_regular_hours(s, out, o);
    if (matches && o->price) keep_within_limits(s, out, l, o);
  }
  if (!may_act(s, out, l, o)) return;
  bool converts = matches && o->ord_type == OrdType::MARKET_TO_LIMIT_ && !o->price;
  if (converts) {
    s.set_price(o, best_limit(s, l, o));
    if (!o->price) return cancel(s, out, o, CancelReason::UNFILLED_REMAINDER_);
  }
  auto entered_qty = o->order_qty;
  match(s, out, l, o);
  if (!o->leaves_qty) return;
  if (!o->price) [[unlikely]]
    hold_stop(s, out, l, o);
  bool waits = !matches || l.phase == Phase::VOLATILITY_AUCTION_;
  if (waits && converts && !o->cum_qty) {
    // Unless a restatement has told its limit, it takes the price of the auction.
    if (o->order_qty == entered_qty) s.set_price(o, 0);
    converts = false;
  }
  bool never_rests = o->time_in_force == TimeInForce::IOC_ || (!o->price && (!waits || o->extras().budget));
  if (never_rests || (converts && !o->cum_qty)) return cancel(s, out, o, CancelReason::UNFILLED_REMAINDER_);
  if (l.has_matching_rules) [[unlikely]]
    note_top_order(l, o);
  s.rest(o);
  if (at_the_close && joins_halted_call(s, l, o)) [[unlikely]]
    out.requeued(o);
}
// The same, with a shortcut for a plain day or GTC order that meets nothing.
[[gnu::always_inline]] inline void enter_or_rest(State& s, Emitter& out, Listing& l, Order* o) {
  bool stays = o->time_in_force == TimeInForce::DAY_ || o->time_in_force == TimeInForce::GTC_;
  if (stays && o->is_plain() && !l.has_matching_rules && !l.perpetual && !l.book.opposite(o->side).is_reached(o->price))
    s.rest_plain(l, o);
  else
    enter(s, out, l, o);
}

}  // namespace lockstep
