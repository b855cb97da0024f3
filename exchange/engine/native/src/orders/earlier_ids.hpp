// R10.4: the keys of orders' earlier client ids that outlived the id window.
#pragma once

#include "book/order.hpp"
#include "memory/split_map.hpp"

namespace lockstep {

class EarlierIds {
 public:
  // Keeps an earlier id of an order, unless it has enough. It leaves any other order.
  [[gnu::noinline]] void add(Order* o, uint64_t key) {
    o->has_earlier_ids = true;
    std::vector<uint64_t>& keys = of_order_[o->order_id];
    if (keys.size() >= kEarlierIdsMax) return;
    if (uint64_t former = std::exchange(by_key_[key], o->order_id)) std::erase(of_order_[former], key);
    keys.push_back(key);
  }
  // 0 = none.
  uint64_t order_id(uint64_t key) const {
    const uint64_t* found = by_key_.find(key);
    return found ? *found : 0;
  }
  template <class F>
  void each_of(const Order* o, F&& f) const {
    if (o->has_earlier_ids)
      for (uint64_t key : *of_order_.find(o->order_id)) f(key);
  }
  [[gnu::noinline]] void forget(const Order* o) {
    each_of(o, [&](uint64_t key) { by_key_.erase(key); });
    of_order_.erase(o->order_id);
  }

 private:
  SplitMap<std::vector<uint64_t>> of_order_;
  SplitMap<uint64_t> by_key_;
};

}  // namespace lockstep
