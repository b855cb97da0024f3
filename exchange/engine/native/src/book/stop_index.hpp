// The waiting stops of one instrument, sorted by the price that moves them (R4.7).
//
// A print finds the stops that it triggers, and the trailing stops that it moves, in O(log n) each.
// Invariant: a waiting stop is either under its stop price or among the triggered.
#pragma once

#include "book/order.hpp"
#include "memory/sorted.hpp"

namespace lockstep {

inline constexpr int64_t kWholeBp = 10'000;

// The stop price `trail` away from `price`, on the tick that is further away.
inline i128 trailed(int side, i128 tick, i128 price, i128 trail, int unit) {
  bool buying = side == Side::BUY_;
  i128 away;
  if (unit == TrailUnit::BASIS_POINTS_)
    away = buying ? ceil_div(price * (kWholeBp + trail), kWholeBp) : floor_div(price * (kWholeBp - trail), kWholeBp);
  else
    away = buying ? price + trail : price - trail;
  return buying ? ceil_div(away, tick) * tick : floor_div(away, tick) * tick;
}

// The print that moves a trailing stop: lowest for a sell, highest for a buy (may be < 1).
inline i128 moving_price(const Order* o, i128 tick) {
  const OrderTerms& t = o->terms();
  if (t.activation_price) return t.activation_price;
  bool bp = t.trail_unit == TrailUnit::BASIS_POINTS_;
  if (o->is_buy()) {
    i128 target = static_cast<i128>(t.stop_price) - tick;
    return bp ? floor_div(target * kWholeBp, static_cast<i128>(kWholeBp) + t.trail) : target - t.trail;
  }
  i128 target = static_cast<i128>(t.stop_price) + tick;
  return bp ? ceil_div(target * kWholeBp, static_cast<i128>(kWholeBp) - t.trail) : target + t.trail;
}

// The price that triggers a stop. None reaches that of one that is not activated.
inline int64_t trigger_level(const Order* o) {
  if (o->terms().activation_price) return o->is_buy() ? kPriceMax + 1 : 0;
  return o->terms().stop_price;
}

// An order in a set that is sorted by a price, then by age.
struct PricedOrder {
  int64_t price;
  uint64_t order_id;
  Order* order;
  auto operator<=>(const PricedOrder&) const = default;
};

struct TriggeredStop {
  int64_t passed;  // distance by which the prints passed the stop price, negative
  uint64_t order_id;
  int64_t trigger_price;
  Order* order;
  auto operator<=>(const TriggeredStop&) const = default;
};

// Where a stop stands in the index is kept in its extras.
class StopIndex {
 public:
  Sorted<TriggeredStop> triggered;

  bool empty() const {
    auto is_idle = [](const Watchers& w) { return w.rises.empty() && w.falls.empty(); };
    return triggered.empty() && std::all_of(std::begin(by_source_), by_source_ + sources_, is_idle);
  }
  void add(Order* o, int64_t tick) {
    Extras& e = *o->own_extras;
    if (o->flags & kTriggerFlags) sources_ = std::size(by_source_);
    waiting_with(o).insert({trigger_level(o), o->order_id, o});
    if (!e.terms.trail) return;
    // No print lies outside these bounds.
    e.moving_price = static_cast<int64_t>(std::clamp<i128>(moving_price(o, tick), 0, kPriceMax + 1));
    (o->is_buy() ? falling_ : rising_).insert({e.moving_price, o->order_id, o});
  }
  void add_triggered(Order* o, int64_t passed, int64_t trigger_price) {
    o->own_extras->passed = passed;
    o->own_extras->trigger_price = trigger_price;
    triggered.insert({passed, o->order_id, trigger_price, o});
  }
  void discard(Order* o) {
    Extras& e = *o->own_extras;
    if (e.trigger_price) {
      triggered.erase({e.passed, o->order_id, e.trigger_price, o});
      e.trigger_price = 0;
      return;
    }
    waiting_with(o).erase({trigger_level(o), o->order_id, o});
    if (e.terms.trail) (o->is_buy() ? falling_ : rising_).erase({e.moving_price, o->order_id, o});
  }
  // All that wait, in no order.
  template <class F>
  void each(F&& f) const {
    for (const Watchers& w : by_source_) {
      for (auto& stop : w.rises) f(stop.order);
      for (auto& stop : w.falls) f(stop.order);
    }
    for (auto& stop : triggered) f(stop.order);
  }
  // The waiting stops that a price reaches. `source` is their trigger flag,
  // 0 for trades. What is handed over holds until the next price.
  const std::vector<Order*>& reached_by(int64_t price, int source) {
    found_.clear();
    if (source && sources_ == 1) return found_;
    find_up_to(watchers(source).rises, price);
    find_from(watchers(source).falls, price);
    return found_;
  }
  // The trailing stops that a print moves, in no order.
  const std::vector<Order*>& moved_by(int64_t price) {
    found_.clear();
    find_from(falling_, price);
    find_up_to(rising_, price);
    return found_;
  }

 private:
  // By stop price, and by whether they wait for a rise or a fall.
  struct Watchers {
    Sorted<PricedOrder> rises, falls;
  };
  Watchers& watchers(int flags) {
    return by_source_[flags & OrderFlag::TRIGGER_ON_INDEX_ ? 2 : flags & OrderFlag::TRIGGER_ON_MARK_ ? 1 : 0];
  }
  Sorted<PricedOrder>& waiting_with(const Order* o) {
    return o->waits_for_rise() ? watchers(o->flags).rises : watchers(o->flags).falls;
  }

  void find_up_to(const Sorted<PricedOrder>& stops, int64_t price) {
    for (auto& stop : stops) {
      if (stop.price > price) return;
      found_.push_back(stop.order);
    }
  }
  void find_from(const Sorted<PricedOrder>& stops, int64_t price) {
    for (auto it = stops.lower_bound({price, 0, nullptr}); it != stops.end(); ++it) found_.push_back(it->order);
  }

  Watchers by_source_[3];  // trades, mark, index
  size_t sources_ = 1;  // how many of them were ever used
  Sorted<PricedOrder> falling_, rising_;  // trailing stops, by the print that moves them
  std::vector<Order*> found_;
};

}  // namespace lockstep
