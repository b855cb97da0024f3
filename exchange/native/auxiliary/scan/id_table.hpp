// A hash table for integer ids.
#pragma once

#include <concepts>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

namespace lockstep::scan {

// A hash map from non-zero ids to values at stable addresses. It uses open addressing, and recycles the storage of
// erased values.
template <class Value>
class IdTable {
 public:
  size_t size() const { return values_.size() - free_.size(); }
  Value* find(int64_t id) const { return slots_[place(id)].value; }

  // A new value is to be assigned: it may hold what an erased one left.
  Value& operator[](int64_t id) {
    if (values_.size() * 3 > slots_.size())
      for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(slots_.size() * 2)))
        if (slot.value) slots_[place(slot.id)] = slot;
    __builtin_prefetch(&slots_[hash(static_cast<uint64_t>(id) + kIdsAhead) & (slots_.size() - 1)]);
    Slot& slot = slots_[place(id)];
    if (slot.value) return *slot.value;
    if (free_.empty()) free_.push_back(&values_.emplace_back());
    slot = {id, free_.back()};
    free_.pop_back();
    return *slot.value;
  }

  // The id must be present. Later slots move up, so that no search meets a hole.
  void erase(int64_t id) {
    size_t hole = place(id), mask = slots_.size() - 1;
    free_.push_back(slots_[hole].value);
    for (size_t at = (hole + 1) & mask; slots_[at].value; at = (at + 1) & mask)
      if (((at - hash(slots_[at].id)) & mask) >= ((at - hole) & mask)) slots_[std::exchange(hole, at)] = slots_[at];
    slots_[hole] = {};
  }

  // The values in the order of their storage, erased ones included. A place stays the same while the table changes.
  const std::deque<Value>& storage() const { return values_; }

  void each(auto&& visit) const {
    for (const Slot& slot : slots_)
      if (slot.value) visit(*slot.value);
  }

 private:
  // New ids mostly count up, so an insertion fetches the slot of a later one.
  static constexpr uint64_t kIdsAhead = 8;

  // One bucket of the table. An id of 0 marks it as free.
  struct Slot {
    int64_t id = 0;
    Value* value = nullptr;
  };

  // Ids that count up fill a cache line of slots before they move to another.
  static size_t hash(std::integral auto id) {
    auto bits = static_cast<uint64_t>(id);
    return ((bits >> 2) * 0x9E3779B97F4A7C15ull >> 32) ^ (bits & 3);
  }
  size_t place(int64_t id) const {
    size_t mask = slots_.size() - 1, at = hash(id) & mask;
    while (slots_[at].value && slots_[at].id != id) at = (at + 1) & mask;
    return at;
  }

  std::vector<Slot> slots_ = std::vector<Slot>(8);
  std::deque<Value> values_;
  std::vector<Value*> free_;
};

}  // namespace lockstep::scan
