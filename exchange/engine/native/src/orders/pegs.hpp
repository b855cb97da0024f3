// R4.6: pegged orders.
#pragma once

#include "orders/incoming.hpp"

namespace lockstep {

inline int64_t held_back(Listing& l, int side, int64_t price) {
  int64_t best = l.book.opposite(side).best_open_price(), tick = l.instrument.tick_size;
  i128 found = price;
  if (side == Side::BUY_) {
    if (best && price >= best) found = (best - 1) / tick * tick;
  } else if (best && price <= best) {
    found = (static_cast<i128>(best) / tick + 1) * tick;
  }
  found = on_tick_table(l.instrument, found, side);
  return is_valid_price(l, found) ? static_cast<int64_t>(found) : 0;
}
inline int64_t peg_price(const Listing& l, const Order* o, int64_t bid, int64_t ask) {
  if (awaits_regular_hours(l, o)) return 0;
  const OrderTerms& t = o->terms();
  bool buying = o->is_buy();
  i128 base;
  if (t.peg == PegType::MIDPOINT_) {
    if (!bid || !ask) return 0;
    i128 sum = static_cast<i128>(bid) + ask;
    base = buying ? sum / 2 : (sum + 1) / 2;
  } else {
    base = buying == (t.peg == PegType::PRIMARY_) ? bid : ask;
    if (!base) return 0;
  }
  i128 price = base + t.peg_offset;
  int64_t tick = l.instrument.tick_size;
  int64_t cap = l.is_guarded ? tighter_limit(o->side, o->cap_price(), protection_price(l, o->side)) : o->cap_price();
  if (buying) {
    if (ask && price >= ask) price = static_cast<i128>(ask) - tick;
    if (t.peg_limit) price = std::min<i128>(price, t.peg_limit);
    if (cap) price = std::min<i128>(price, cap / tick * tick);
  } else {
    if (bid && price <= bid) price = static_cast<i128>(bid) + tick;
    price = std::max<i128>(price, t.peg_limit);
    if (cap) price = std::max(price, ceil_div(cap, tick) * tick);
  }
  if (price > 0) price = l.within_band(o->side, price);
  if (!o->is_midpoint()) price = on_tick_table(l.instrument, price, o->side);
  return is_valid_price(l, price) ? static_cast<int64_t>(price) : 0;
}
inline void place_peg(State& s, Emitter& out, Listing& l, Order* o, int64_t price) {
  bool midpoint = o->is_midpoint();
  if (price && !midpoint) price = held_back(l, o->side, price);
  if (price != o->price) {
    s.set_price(o, price);
    o->last_ts_ns = s.now_ns();
    out.emit(Restated{CancelReason::PEG_REPRICED_, o->state()});
  }
  if (price && midpoint) {
    drop_unsafe_orders(s, out, l, o->side, price);
    match(s, out, l, o);
    if (!o->leaves_qty) return;
  }
  if (price)
    s.rest(o);
  else
    s.keep(o);
}
// The best bid and ask of orders that are no pegs; outside CONTINUOUS there is no reference.
inline std::pair<int64_t, int64_t> peg_reference(const Listing& l) {
  if (l.phase != Phase::CONTINUOUS_) return {0, 0};
  return {l.book.bids.best_anchor(), l.book.asks.best_anchor()};
}
inline void enter_peg(State& s, Emitter& out, Listing& l, Order* o) {
  std::tie(l.peg_bid, l.peg_ask) = peg_reference(l);
  place_peg(s, out, l, o, peg_price(l, o, l.peg_bid, l.peg_ask));
}
// Follows the reference; says whether any peg was taken up.
inline bool reprice_pegs(State& s, Emitter& out, Listing& l) {
  if (l.pegs.empty()) {
    l.peg_bid = l.peg_ask = 0;
    return false;
  }
  auto [bid, ask] = peg_reference(l);
  if (bid == l.peg_bid && ask == l.peg_ask) return false;
  l.peg_bid = bid;
  l.peg_ask = ask;
  auto& movers = s.peg_movers;
  movers.clear();
  for (auto [id, o] : l.pegs) {
    int64_t price = peg_price(l, o, bid, ask);
    if (price != o->price) movers.push_back({o, price});
  }
  for (auto& mover : movers) s.withdraw(mover.first);
  for (auto [o, price] : movers) {
    if (!o->leaves_qty) continue;
    int64_t former = o->price;
    place_peg(s, out, l, o, price);
    if (o->price == former) out.requeued(o);
  }
  return !movers.empty();
}

}  // namespace lockstep
