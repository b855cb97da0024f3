// R4.7: which resting orders follow the band.
//
// They are released market stops, and limits that a band has repriced. Each has both a price and a
// `cap_price`. For a limit order, that is the limit which its owner gave.
#pragma once

#include "declarations.hpp"

namespace lockstep {

// Whether it is a stop whose owner gave no limit.
inline bool is_market_stop(const Order* o) {
  return o->ord_type == OrdType::STOP_ || o->ord_type == OrdType::TRAILING_STOP_ ||
         o->ord_type == OrdType::MARKET_IF_TOUCHED_;
}
inline bool has_own_cap(const Order* o) {
  return o->ord_type == OrdType::PEGGED_ || o->ord_type == OrdType::MARKET_TO_LIMIT_;
}

// Whether its instructions let it wait for an auction and trade there.
template <class AnyOrder>
bool can_join_call(const AnyOrder& o) {
  bool is_immediate = o.time_in_force == TimeInForce::IOC_ || o.time_in_force == TimeInForce::FOK_;
  return !is_immediate && !(o.flags & (OrderFlag::ALL_OR_NONE_ | kPostOnly));
}

// Whether it rests at a price that a band gave it.
inline bool is_follower(const Order* o) {
  if (!o->is_resting || !o->price || !o->cap_price() || has_own_cap(o)) return false;
  return is_market_stop(o) || o->price != o->cap_price();
}

// Remembers the limit of an order that stands nowhere, before a band reprices it.
[[gnu::cold]] inline void keep_limit(State& s, Listing& l, Order* o) {
  if (s.rules_version < kRules12 || has_own_cap(o) || !can_join_call(*o)) return;
  if (!o->cap_price() && !is_market_stop(o)) s.extras_of(o).cap_price = o->price;
  s.expect_followers(l);
}

// A price on a tick: a buy's rounded down, a sale's up; 0 if that is no valid price.
inline int64_t on_passive_tick(const Listing& l, int side, int64_t price) {
  i128 tick = l.instrument.tick_size;
  i128 rounded = on_tick_table(l.instrument, (side == Side::BUY_ ? price : price + tick - 1) / tick * tick, side);
  return rounded <= kPriceMax ? static_cast<int64_t>(rounded) : 0;
}

// Gives an order that stands nowhere another price, and reports it.
[[gnu::cold]] inline void restate_at_band(State& s, Emitter& out, Order* o, int64_t price) {
  s.set_price(o, price);
  o->last_ts_ns = s.now_ns();
  out.emit(Restated{CancelReason::BAND_REPRICED_, o->state()});
}

// Rules version 12 begins: stops follow the band, unless their owner has repriced them.
[[gnu::cold]] inline void adopt_held_stops(State& s, Listing& l) {
  l.each_open([&](Order* o) {
    if (!is_follower(o)) return;
    if (is_market_stop(o) && o->price == on_passive_tick(l, o->side, o->cap_price()))
      s.expect_followers(l);
    else
      o->own_extras->cap_price = 0;
  });
}

}  // namespace lockstep
