// R4.7: move released stops and repriced limits with the band, or into a call.
#pragma once

#include "auctions/calls.hpp"
#include "auctions/uncross.hpp"
#include "orders/further_reach.hpp"
#include "orders/incoming.hpp"

namespace lockstep {

[[gnu::cold]] inline std::vector<Order*> band_followers(const Listing& l) {
  std::vector<Order*> found;
  l.each_open([&](Order* o) {
    if (is_follower(o) && !is_parked(l, o)) found.push_back(o);
  });
  std::ranges::sort(found, {}, &Order::order_id);
  return found;
}

inline int64_t own_limit(const Order* o) { return is_market_stop(o) ? 0 : o->cap_price(); }

// The best opposite order, if only a band keeps the two from trading.
inline Order* met_by(Listing& l, const Order* o) {
  Order* met = first_auctioned(l.book.opposite(o->side));
  return met && is_in_reach(o->side, own_limit(o), met->price) ? met : nullptr;
}

// The worst price that protection and the account's own collar allow now; 0 = unknown.
[[gnu::cold]] inline int64_t band_end(State& s, Listing& l, const Order* o) {
  const AccountLimits* limits = limits_of(s, o->account_id);
  int64_t collar = limits ? limits->collar_bp : 0, anchor = l.collar_reference();
  int64_t edge = l.perpetual ? perp::furthest_price(s, l, o) : protection_price(l, o->side);
  if (l.perpetual && !edge) return 0;
  if (!anchor || (edge && !collar)) return edge;
  int64_t usual = l.supplied.mark.mark_price ? kProtectionBp : kMarketCollarBp;
  return tighter_limit(o->side, edge, collar_limit(o->side, anchor, collar ? collar : usual));
}

// The end of the band, or else the opposite price, if that is further and funded; else 0.
[[gnu::cold]] inline int64_t next_price(State& s, Listing& l, const Order* o, int64_t opposite) {
  int side = o->side;
  int64_t edge = band_end(s, l, o);
  if (!edge) return 0;
  if (Band band = l.band(); band.bp && band.reference) edge = tighter_limit(side, edge, band.end(side));
  edge = tighter_limit(side, l.within_band(side, edge), own_limit(o));
  for (int64_t bound : {edge, tighter_limit(side, edge, opposite)}) {
    int64_t price = on_passive_tick(l, side, bound);
    if (!price || is_in_reach(side, o->price, price)) return 0;
    if (l.perpetual || FurtherReach(s, l, price).is_funded(o)) return price;
  }
  return 0;
}

// Whether a call would let two orders trade, and nothing else will.
[[gnu::cold]] inline bool needs_call(State& s, const Listing& l, const Order* o, const Order* met) {
  bool is_overruled = o->terms().stop_price && l.supplied.mark.mark_price;
  if (l.perpetual || is_overruled || l.matching.band.pause_ts_ns) return false;
  bool were_called = std::max(o->order_id, met->order_id) <= l.discovery.called_id;
  if (were_called && l.last_price == l.discovery.called_price) return false;
  if (is_market_stop(o) && (is_prevented(o, met) || is_prevented(met, o))) return false;
  int64_t price = is_market_stop(o) ? met->price : o->cap_price();
  if (is_market_stop(o) && !lone_reach(s, l).holds(price)) return false;
  return l.band().holds(price) && FurtherReach(s, l, price).is_funded(o);
}

// Lets stops take part as market orders, and limits that would trade at their own price.
[[gnu::cold]] inline void join_call(State& s, Emitter& out, Listing& l) {
  if (l.perpetual || !l.discovery.has_followers) return;
  for (Order* o : band_followers(l)) {
    int64_t price = 0;
    if (is_market_stop(o)) {
      o->own_extras->set_reach({o->price, o->price});
    } else {
      price = on_passive_tick(l, o->side, o->cap_price());
      bool is_new = price && price != o->price && l.band().holds(price);
      if (!is_new || !met_by(l, o) || !FurtherReach(s, l, price).is_funded(o)) continue;
    }
    s.withdraw(o);
    restate_at_band(s, out, o, price);
    s.rest(o);
  }
}

[[gnu::cold]] inline void start_follower_call(State& s, Emitter& out, Listing& l, int64_t price) {
  PriceDiscovery& seen = l.discovery;
  if (s.now_ns() < seen.next_call_ns) return s.follow_band_soon(l);
  seen.called_id = s.head.last_order_id;
  seen.called_price = l.last_price;
  interrupt(s, out, l, price, protected_price(l), "price protection");
}

// Timer FOLLOW_BAND: reviews the orders that follow the band, in the order of their entry.
[[gnu::cold]] inline void follow_band(State& s, Emitter& out, Listing& l) {
  std::vector<Order*> orders = band_followers(l);
  l.discovery.follow_ns = 0;
  l.discovery.has_followers = !orders.empty();
  bool is_moving = !orders.empty() && next_guard_step(s, l);
  for (Order* o : orders) {
    if (l.phase != Phase::CONTINUOUS_) break;
    const Order* met = is_follower(o) ? met_by(l, o) : nullptr;
    if (!met) continue;
    if (int64_t price = next_price(s, l, o, met->price)) {
      s.withdraw(o);
      restate_at_band(s, out, o, price);
      enter(s, out, l, o);
    } else if (is_moving) {
      s.review_guard_soon(l);
    } else if (needs_call(s, l, o, met)) {
      start_follower_call(s, out, l, met->price);
    }
  }
  if (is_call(l.phase)) join_call(s, out, l);
}

}  // namespace lockstep
