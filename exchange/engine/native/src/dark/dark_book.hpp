// The dark midpoint book: who waits in it, in time priority; the limits of its orders, what was
// published.
#pragma once

#include <optional>
#include <set>

#include "book/order.hpp"

namespace lockstep {

inline int64_t dark_limit(const Order* o) {
  if (int64_t limit = o->limit()) return limit;
  return o->is_buy() ? kPriceMax + 1 : 0;
}
inline bool dark_takes(const Order* o, int64_t price) {
  return o->is_buy() ? price <= dark_limit(o) : price >= dark_limit(o);
}
inline int64_t least_qty(const Order* o) { return std::min(o->terms().min_qty, o->leaves_qty); }

// Whether any two could trade as far as their minimum quantities go: each has at least what the
// other asks for. The sells are ranked by what they ask for, with the largest quantity up to there.
inline bool has_fitting_pair(const std::vector<Order*>& buys, const std::vector<Order*>& sells) {
  std::vector<std::pair<int64_t, int64_t>> ranked;
  for (const Order* sell : sells) ranked.push_back({least_qty(sell), sell->leaves_qty});
  std::sort(ranked.begin(), ranked.end());
  for (size_t i = 1; i < ranked.size(); ++i) ranked[i].second = std::max(ranked[i].second, ranked[i - 1].second);
  return std::any_of(buys.begin(), buys.end(), [&](const Order* buy) {
    std::pair most{buy->leaves_qty, INT64_MAX};
    auto beyond = std::upper_bound(ranked.begin(), ranked.end(), most);
    return beyond != ranked.begin() && beyond[-1].second >= least_qty(buy);
  });
}

struct DarkSide {
  int side = 0;
  Queue orders;
  std::multiset<int64_t> limits;
  i128 open_qty = 0;

  // The orders that would trade at a price, oldest place first; 0 = all.
  std::vector<Order*> at(int64_t price) const {
    std::vector<Order*> found;
    for (Order* o = orders.head; o; o = o->next)
      if (!price || dark_takes(o, price)) found.push_back(o);
    return found;
  }
  bool reaches(int64_t price) const {
    if (limits.empty()) return false;
    return side == Side::BUY_ ? *limits.rbegin() >= price : *limits.begin() <= price;
  }
};

inline DarkRules default_dark_rules(uint32_t instrument_id) { return {instrument_id, 0, 1, 0, 10'000, 0}; }

struct DarkBook {
  DarkRules rules;
  DarkSide bids, offers;
  int64_t tried_price = 0;  // midpoint at which the orders were matched in vain
  uint64_t cross_ns = 0, held_ns = 0;  // when a session is due, and when that one is held
  int64_t indicated[3] = {0, 0, 0};  // by side, 0 = either

  DarkBook(uint32_t id, std::set<uint32_t>& touched) : rules(default_dark_rules(id)), id_(id), touched_(touched) {
    bids.side = Side::BUY_;
    offers.side = Side::SELL_;
  }
  DarkSide& side(int s) { return s == Side::BUY_ ? bids : offers; }
  DarkSide& opposite(int s) { return s == Side::BUY_ ? offers : bids; }
  const DarkSide& opposite(int s) const { return s == Side::BUY_ ? offers : bids; }
  bool is_empty() const { return !bids.orders.head && !offers.orders.head; }
  // Whether no two orders can trade at any price, for their minimum quantities. Found once and kept
  // until something changes.
  bool is_kept_apart() {
    if (!is_apart_) is_apart_ = !has_fitting_pair(bids.at(0), offers.at(0));
    return *is_apart_;
  }
  void touch() {
    tried_price = 0;
    is_apart_.reset();
    touched_.insert(id_);
  }
  void add(Order* o) {
    touch();
    o->own_extras->place = ++last_place_;
    DarkSide& s = side(o->side);
    s.orders.push(o);
    s.limits.insert(dark_limit(o));
    s.open_qty += o->leaves_qty;
    o->is_resting = true;
  }
  void remove(Order* o) {
    touch();
    o->is_resting = false;
    o->own_extras->place = 0;
    DarkSide& s = side(o->side);
    s.orders.remove(o);
    s.limits.erase(s.limits.find(dark_limit(o)));
    s.open_qty -= o->leaves_qty;
  }
  void lower(Order* o, int64_t qty) {
    touch();
    side(o->side).open_qty -= qty;
  }
  std::vector<Order*> by_place() const {
    std::vector<Order*> all;
    for (const DarkSide* s : {&bids, &offers})
      for (Order* o = s->orders.head; o; o = o->next) all.push_back(o);
    std::sort(all.begin(), all.end(), [](const Order* a, const Order* b) { return a->place() < b->place(); });
    return all;
  }

 private:
  uint32_t id_;
  std::set<uint32_t>& touched_;
  uint64_t last_place_ = 0;
  std::optional<bool> is_apart_;
};

}  // namespace lockstep
