// R4.7: stops and trailing stops.
#pragma once

#include "orders/market_cost.hpp"

namespace lockstep {

inline bool is_stop(int t) {
  return t == OrdType::STOP_ || t == OrdType::STOP_LIMIT_ || t == OrdType::TRAILING_STOP_ ||
         t == OrdType::TRAILING_STOP_LIMIT_;
}
inline bool is_trailing(int t) {
  return t == OrdType::TRAILING_STOP_ || t == OrdType::TRAILING_STOP_LIMIT_;
}

inline constexpr int64_t kOutOfRange = INT64_MAX;

// Where a trailing stop begins: as given, else away from the mark.
inline int64_t first_stop_price(const Listing& l, int side, const OrderTerms& t) {
  int64_t price = l.mark();
  if (t.stop_price || !price) return t.stop_price;
  i128 found = trailed(side, l.instrument.tick_size, price, t.trail, t.trail_unit);
  if (found > INT64_MAX || found < INT64_MIN) return kOutOfRange;
  return static_cast<int64_t>(found);
}
inline void mark_triggered(Listing& l, Order* o, int64_t extreme, int64_t price) {
  int64_t passed = extreme - o->terms().stop_price;
  l.stops.add_triggered(o, passed > 0 ? -passed : passed, price);
}
// R7.1: the static band may have moved since a stop was entered: its limit stays inside.
inline void keep_in_band(State& s, Emitter& out, Listing& l, Order* o) {
  Band band = l.band();
  if (!o->price || band.holds(o->price)) return;
  int64_t tick = l.instrument.tick_size, reference = l.instrument.reference_price;
  if (o->is_buy() != (o->price > reference)) return;
  int64_t end = band.end(o->side);
  i128 price = o->is_buy() ? end / tick * tick : ceil_div(end, tick) * tick;
  price = on_tick_table(l.instrument, price, o->side);
  if (!is_valid_price(l, price)) return;
  s.set_price(o, static_cast<int64_t>(price));
  out.emit(Restated{CancelReason::BAND_REPRICED_, o->state()});
}
inline void release(State& s, Emitter& out, Listing& l, Order* o, int64_t price) {
  o->is_waiting = false;
  o->last_ts_ns = s.now_ns();
  if (!o->price) {
    Reach r = release_reach(s, l, *o);
    s.amend(o, [&] { s.extras_of(o).set_reach(r); });
  } else if (i128 on_table = on_tick_table(l.instrument, o->price, o->side); on_table <= kPriceMax) {
    s.set_price(o, static_cast<int64_t>(on_table));  // a trailing limit moves in the smallest tick
  }
  out.emit(Triggered{price, o->state()});
  keep_in_band(s, out, l, o);
  enter(s, out, l, o);
}
inline bool stop_waits(const Order* o, int64_t last) {
  int64_t stop = o->terms().stop_price;
  return !last || (o->is_buy() ? last < stop : last > stop);
}
// R9.4: lets the stops wait on that a revised trade triggered and that were not released yet.
inline void take_back_print(Listing& l, int64_t price) {
  int64_t last = l.last_price ? l.mark() : 0;
  std::vector<Order*> waiting;
  for (auto& stop : l.stops.triggered)
    if (stop.trigger_price == price && stop_waits(stop.order, last)) waiting.push_back(stop.order);
  for (Order* o : waiting) {
    l.stops.discard(o);
    l.stops.add(o, l.instrument.tick_size);
  }
}
// Lets a stop that stands nowhere wait, or act at once if the last trade triggers it.
inline void place_stop(State& s, Emitter& out, Listing& l, Order* o) {
  o->is_waiting = true;
  s.keep(o);
  int64_t last = l.last_price ? l.mark() : 0;
  if (stop_waits(o, last))
    l.stops.add(o, l.instrument.tick_size);
  else if (l.phase == Phase::CONTINUOUS_)
    release(s, out, l, o, last);
  else
    mark_triggered(l, o, last, last);
}
inline void trail_stop(State& s, Listing& l, Order* o, int64_t price) {
  OrderTerms& t = o->own_extras->terms;
  int64_t tick = l.instrument.tick_size;
  l.stops.discard(o);
  auto stop = static_cast<int64_t>(trailed(o->side, tick, price, t.trail, t.trail_unit));
  if (o->price) {
    i128 limit = static_cast<i128>(o->price) + stop - t.stop_price;
    i128 most = kPriceMax / tick * tick;
    s.set_price(o, static_cast<int64_t>(std::min(std::max<i128>(limit, tick), most)));
  }
  t.stop_price = stop;
  o->last_ts_ns = s.now_ns();
  l.stops.add(o, tick);
}
// Shows the prints since the last round to the waiting stops.
inline void take_prints(State& s, Emitter& out, Listing& l) {
  if (l.prints.empty()) return;
  if (l.stops.empty()) {
    l.prints.clear();
    return;
  }
  auto [low, high] = std::minmax_element(l.prints.begin(), l.prints.end());
  auto& moved = s.chosen;
  moved.clear();
  for (int64_t price : l.prints) {
    for (Order* o : l.stops.take_triggered_by(price))
      mark_triggered(l, o, o->is_buy() ? *high : *low, price);
    for (Order* o : l.stops.moved_by(price)) {
      trail_stop(s, l, o, price);
      moved.push_back({o->order_id, o});
    }
  }
  l.prints.clear();
  std::sort(moved.begin(), moved.end());
  moved.erase(std::unique(moved.begin(), moved.end()), moved.end());
  for (auto [id, o] : moved) out.emit(TermsChanged{o->state(), o->terms()});
}
// Releases one round of triggered stops; says whether there was any.
inline bool release_stops(State& s, Emitter& out, Listing& l) {
  size_t count = l.stops.triggered.size();
  for (size_t i = 0; i < count; ++i) {
    if (l.stops.triggered.empty() || l.phase != Phase::CONTINUOUS_) break;
    TriggeredStop first = *l.stops.triggered.begin();
    l.stops.discard(first.order);
    release(s, out, l, first.order, first.trigger_price);
  }
  return count > 0;
}

}  // namespace lockstep
