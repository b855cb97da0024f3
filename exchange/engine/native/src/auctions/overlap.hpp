// R6.2: what orders in a call cannot execute, since others of their account come first.
#pragma once

#include "orders/reduce_only.hpp"

namespace lockstep {

inline bool is_gathered(const Listing& l, const Order* o) {
  return o->is_resting && !o->in_dark_book() && o->is_auctioned() && !is_parked(l, o);
}

// Whether an order comes after another one of its side: it reaches less far, or is the later one.
inline bool is_second(const Order* o, const Order* other) {
  int64_t limit = o->limit(), than = other->limit();
  if (limit == than) return o->order_id > other->order_id;
  if (!limit || !than) return limit;
  return o->is_buy() ? limit < than : limit > than;
}

// Orders in the call in whose place the other one of their OCO takes part. On one side that reaches
// further; of two that would meet each other it is the one entered first.
inline std::vector<Order*> second_of_pairs(const State& s, const Listing& l) {
  std::vector<Order*> found;
  for (auto [id, later] : l.pairs) {
    Order* earlier = s.orders.find(later->linked_id());
    if (!is_gathered(l, later) || !is_gathered(l, earlier)) continue;
    if (earlier->side == later->side) {
      found.push_back(is_second(later, earlier) ? later : earlier);
      continue;
    }
    int64_t bid = (later->is_buy() ? later : earlier)->limit();
    int64_t ask = (later->is_buy() ? earlier : later)->limit();
    if (!bid || bid >= ask) found.push_back(later);
  }
  return found;
}

// Reduce-only orders execute no more than other orders of their account leave of its position; the
// second ones of pairs (sorted) are none of those.
inline Idle beyond_position(State& s, const Listing& l, uint32_t account_id, int side,
                            const std::vector<Order*>& seconds) {
  Idle found;
  i128 room = room_to_reduce(s, account_id, l.id(), side);
  const Line& line = s.line(account_id, l.id());
  if ((side == Side::BUY_ ? line.buy_qty : line.sell_qty) <= room) return found;
  std::vector<Order*> orders = s.select(0, account_id, l.id(), side);
  std::erase_if(orders,
                [&](Order* o) { return !is_gathered(l, o) || std::binary_search(seconds.begin(), seconds.end(), o); });
  std::stable_sort(orders.begin(), orders.end(), [](const Order* a, const Order* b) {
    if (!a->price || !b->price) return !a->price && b->price;
    return a->is_buy() ? a->price > b->price : a->price < b->price;
  });
  for (Order* o : orders) {
    if (o->terms().position_side && !(o->flags & OrderFlag::REDUCE_ONLY_)) continue;  // it opens the other position
    auto executable = static_cast<int64_t>(std::min<i128>(o->leaves_qty, room));
    room -= executable;
    if (executable < o->leaves_qty && o->flags & OrderFlag::REDUCE_ONLY_)
      found.push_back({o, o->leaves_qty - executable});
  }
  return found;
}

// Orders in the call with the quantity that cannot execute, each once.
inline Idle overlap(State& s, Listing& l) {
  Idle found;
  std::vector<Order*> seconds = second_of_pairs(s, l);
  for (Order* o : seconds) found.push_back({o, o->leaves_qty});
  std::sort(seconds.begin(), seconds.end());
  auto at = s.reduce_only.lower_bound({l.id(), 0, 0, nullptr});
  while (at != s.reduce_only.end() && at->instrument_id == l.id()) {
    uint32_t account_id = at->account_id;
    int side = at->order->side;  // a position is reduced from one side
    while (at != s.reduce_only.end() && at->is_of(account_id, l.id())) ++at;
    auto [known, is_new] = l.idle_reducers.try_emplace(account_id);
    l.has_idle = true;
    if (is_new)
      for (int each : {Side::BUY_, Side::SELL_})
        if (each == side || s.is_hedged(account_id, l.id()))
          std::ranges::copy(beyond_position(s, l, account_id, each, seconds), std::back_inserter(known->second));
    found.insert(found.end(), known->second.begin(), known->second.end());
  }
  return found;
}

}  // namespace lockstep
