// R4.7: stops, trailing stops and if-touched orders.
#pragma once

#include "control/price_bands.hpp"
#include "orders/market_cost.hpp"
#include "orders/reduce_only.hpp"

namespace lockstep {

inline constexpr int64_t kOutOfRange = INT64_MAX;

// Where a trailing stop begins: as given, else away from its activation price or the mark.
inline int64_t first_stop_price(const Listing& l, int side, const OrderTerms& t) {
  int64_t price = t.activation_price ? t.activation_price : l.last_or_reference_price();
  if (t.stop_price || !price) return t.stop_price;
  i128 found = trailed(side, l.instrument.tick_size, price, t.trail, t.trail_unit);
  if (found > INT64_MAX || found < INT64_MIN) return kOutOfRange;
  return static_cast<int64_t>(found);
}
inline void mark_triggered(Listing& l, Order* o, int64_t extreme, int64_t price) {
  int64_t passed = extreme - o->terms().stop_price;
  l.stops.add_triggered(o, passed > 0 ? -passed : passed, price);
}
inline void trigger_waiting(Listing& l, Order* o, int64_t extreme, int64_t price) {
  l.stops.discard(o);
  mark_triggered(l, o, extreme, price);
}
// A protected stop ignores prints that are far from the supplied mark.
inline bool heeds(const Listing& l, const Order* o, int64_t price) {
  if (awaits_regular_hours(l, o)) return false;
  int64_t mark = l.supplied.mark.mark_price, most = o->terms().trigger_protect_bp;
  return !most || !mark || i128{std::abs(price - mark)} * kWholeBp <= i128{mark} * most;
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
    OrderProtection r = release_reach(s, l, *o);
    s.amend(o, [&] { s.extras_of(o).set_reach(r); });
  } else if (i128 on_table = on_tick_table(l.instrument, o->price, o->side); on_table <= kPriceMax) {
    s.set_price(o, static_cast<int64_t>(on_table));  // a trailing limit moves in the smallest tick
  }
  out.emit(Triggered{price, o->state()});
  if (is_held(s, o)) [[unlikely]]
    return cancel(s, out, o, CancelReason::CANCELED_BY_OPERATOR_);
  keep_in_band(s, out, l, o);
  enter(s, out, l, o);
}
// The last price from the source that a stop watches; 0 = there is none.
inline int64_t watched_price(const Listing& l, const Order* o) {
  if (awaits_regular_hours(l, o)) return 0;
  const SuppliedMark& supplied = l.supplied.mark;
  if (o->flags & OrderFlag::TRIGGER_ON_INDEX_) return supplied.index_price;
  if (o->flags & OrderFlag::TRIGGER_ON_MARK_ && supplied.mark_price) return supplied.mark_price;
  return l.last_price && heeds(l, o, l.last_or_reference_price()) ? l.last_or_reference_price() : 0;
}

inline bool stop_waits(const Order* o, int64_t last) {
  int64_t stop = trigger_level(o);
  return !last || (o->waits_for_rise() ? last < stop : last > stop);
}
// R9.4: lets the stops wait on that a revised trade triggered and that were not released yet.
inline void take_back_print(Listing& l, int64_t price) {
  std::vector<Order*> waiting;
  for (auto& stop : l.stops.triggered)
    if (stop.trigger_price == price && stop_waits(stop.order, watched_price(l, stop.order)))
      waiting.push_back(stop.order);
  for (Order* o : waiting) {
    l.stops.discard(o);
    l.stops.add(o, l.instrument.tick_size);
  }
}
inline void trail_stop(State& s, Listing& l, Order* o, int64_t price) {
  OrderTerms& t = o->own_extras->terms;
  int64_t tick = l.instrument.tick_size;
  l.stops.discard(o);
  i128 away = trailed(o->side, tick, price, t.trail, t.trail_unit), former = t.stop_price;
  auto stop = static_cast<int64_t>(o->is_buy() ? std::min(away, former) : std::max(away, former));
  if (o->price) {
    i128 limit = static_cast<i128>(o->price) + stop - t.stop_price;
    i128 most = kPriceMax / tick * tick;
    s.set_price(o, static_cast<int64_t>(std::min(std::max<i128>(limit, tick), most)));
  }
  t.stop_price = stop;
  t.activation_price = 0;
  o->last_ts_ns = s.now_ns();
  l.stops.add(o, tick);
}
// Lets a stop that stands nowhere wait, or act at once if the last trade triggers it.
inline void place_stop(State& s, Emitter& out, Listing& l, Order* o) {
  o->is_waiting = true;
  s.keep(o);
  note_position(s, out, o);
  int64_t last = watched_price(l, o);
  if (stop_waits(o, last)) {
    l.stops.add(o, l.instrument.tick_size);
    int64_t start = o->terms().activation_price;
    if (start && last && (o->is_buy() ? last <= start : last >= start)) {
      trail_stop(s, l, o, last);
      out.emit(TermsChanged{o->state(), o->terms()});
    }
  } else if (l.phase == Phase::CONTINUOUS_) {
    release(s, out, l, o, last);
  } else {
    mark_triggered(l, o, last, last);
  }
}
// Shows the prints since the last round to the waiting stops.
inline void take_prints(State& s, Emitter& out, Listing& l) {
  if (l.prints.empty()) return;
  if (std::exchange(l.option_state.kept_quote, 0)) s.stakes.mark_may_move(l);
  if (l.matching.rules.limit_band_bp) sample_prints(s, l);
  if (l.stops.empty()) {
    l.prints.clear();
    return;
  }
  auto [low, high] = std::minmax_element(l.prints.begin(), l.prints.end());
  auto& moved = s.chosen;
  moved.clear();
  for (int64_t price : l.prints) {
    for (int source : {0, int{OrderFlag::TRIGGER_ON_MARK_}}) {
      if (source && l.supplied.mark.mark_price) break;
      for (Order* o : l.stops.reached_by(price, source))
        if (heeds(l, o, price)) trigger_waiting(l, o, o->waits_for_rise() ? *high : *low, price);
    }
    for (Order* o : l.stops.moved_by(price)) {
      if (!heeds(l, o, price)) continue;
      trail_stop(s, l, o, price);
      moved.push_back({o->order_id, o});
    }
  }
  l.prints.clear();
  std::sort(moved.begin(), moved.end());
  moved.erase(std::unique(moved.begin(), moved.end()), moved.end());
  for (auto [id, o] : moved) out.emit(TermsChanged{o->state(), o->terms()});
}
// Shows a new mark and index price to the stops that watch them.
inline void show_supplied(Listing& l) {
  auto show = [&](int source, int64_t price) {
    if (!price) return;
    for (Order* o : l.stops.reached_by(price, source)) {
      if (awaits_regular_hours(l, o)) continue;
      trigger_waiting(l, o, price, price);
      l.book.mark();
    }
  };
  show(OrderFlag::TRIGGER_ON_MARK_, l.supplied.mark.mark_price);
  show(OrderFlag::TRIGGER_ON_INDEX_, l.supplied.mark.index_price);
  int64_t last = l.last_price && l.supplied.mark.mark_price ? l.last_or_reference_price() : 0;
  if (!last) return;
  for (Order* o : l.stops.reached_by(last, 0)) {
    if (!o->terms().trigger_protect_bp || !heeds(l, o, last)) continue;
    trigger_waiting(l, o, last, last);
    l.book.mark();
  }
}

// R3.7: exits must cover the fills so far before anything else trades.
inline bool are_exits_due(const State& s) { return !s.brackets.touched.empty() && s.rules_version >= kRules10; }

// Releases one round of triggered stops; says whether there was any.
inline bool release_stops(State& s, Emitter& out, Listing& l) {
  size_t count = l.stops.triggered.size();
  for (size_t i = 0; i < count; ++i) {
    if (l.stops.triggered.empty() || l.phase != Phase::CONTINUOUS_ || are_exits_due(s)) break;
    TriggeredStop first = *l.stops.triggered.begin();
    l.stops.discard(first.order);
    release(s, out, l, first.order, first.trigger_price);
  }
  return count > 0;
}

}  // namespace lockstep
