// Where memories stand, by the hash of a name: no search reads more than one of them, and no command
// waits until all of them have moved to a larger table.
#pragma once

#include <vector>

#include "memory/pool.hpp"

namespace lockstep {

// Parts of one size, chosen by the first bits of a hash; a part that fills up is split in two by the
// next bit. Names that nobody made for it need some twenty bits for 10^9 of them: a part that cannot
// be split any more is an attack, and what it has no room for is searched one by one.
class NameTable {
 public:
  struct Slot {
    uint32_t hash;
    uint32_t place;  // 0 = free
  };

  NameTable() : parts_(region_), directory_{parts_.take()} {}

  size_t size() const { return size_; }
  void prefetch(uint32_t hash) const {
    const Part* part = part_of(hash);
    lockstep::prefetch(&part->slots[hash & kMask]);
    lockstep::prefetch(&part->slots[(hash + kProbed) & kMask]);
    lockstep::prefetch(&part->count);
  }
  // The first place under this hash that `is` accepts; 0 = none.
  template <class Is>
  [[gnu::always_inline]] uint32_t find(uint32_t hash, Is&& is) const {
    const Slot* slots = part_of(hash)->slots;
    for (size_t i = hash & kMask; slots[i].place; i = (i + 1) & kMask)
      if (slots[i].hash == hash && is(slots[i].place)) return slots[i].place;
    if (!crowd_.empty()) [[unlikely]]
      for (const Slot& slot : crowd_)
        if (slot.hash == hash && is(slot.place)) return slot.place;
    return 0;
  }
  [[gnu::always_inline]] void put(const Slot& slot) {
    ++size_;
    Part* part = part_of(slot.hash);
    if (part->count < kFull) [[likely]]
      part->put(slot);
    else
      make_room_and_put(slot);
  }
  // A slot that was put.
  [[gnu::always_inline]] void erase(const Slot& slot) {
    --size_;
    Part* part = part_of(slot.hash);
    Slot* slots = part->slots;
    size_t gap = slot.hash & kMask;
    for (; slots[gap].place != slot.place; gap = (gap + 1) & kMask)
      if (!slots[gap].place) [[unlikely]] {
        std::erase_if(crowd_, [&](const Slot& other) { return other.place == slot.place; });
        return;
      }
    // Later slots move up if a search for them would otherwise stop at the gap.
    for (size_t i = (gap + 1) & kMask; slots[i].place; i = (i + 1) & kMask)
      if (((i - slots[i].hash) & kMask) >= ((i - gap) & kMask))
        slots[std::exchange(gap, i)] = slots[i];
    slots[gap] = {};
    --part->count;
  }

 private:
  static constexpr size_t kSlots = 4096, kMask = kSlots - 1, kFull = kSlots / 8 * 5;
  static constexpr size_t kProbed = 4;  // most searches end within so many slots
  static constexpr unsigned kHashBits = 32, kDepthMax = 20;
  struct alignas(64) Part {
    Slot slots[kSlots];
    uint32_t count;
    uint32_t depth;  // bits that all hashes in it have in common

    void put(const Slot& slot) {
      size_t i = slot.hash & kMask;
      while (slots[i].place) i = (i + 1) & kMask;
      slots[i] = slot;
      ++count;
    }
  };

  size_t number_of(uint32_t hash) const { return uint64_t{hash} >> (kHashBits - depth_); }
  Part* part_of(uint32_t hash) const { return directory_[number_of(hash)]; }

  [[gnu::cold, gnu::noinline]] void make_room_and_put(const Slot& slot) {
    Part* part;
    while ((part = part_of(slot.hash))->count == kFull) {
      if (part->depth == kDepthMax) {
        crowd_.push_back(slot);
        return;
      }
      split(part, slot.hash);
    }
    part->put(slot);
  }
  // `hash` is one of those that the part is for.
  void split(Part* part, uint32_t hash) {
    if (part->depth == depth_) {
      std::vector<Part*> twice;
      twice.reserve(directory_.size() * 2);
      for (Part* one : directory_) twice.insert(twice.end(), 2, one);
      directory_ = std::move(twice);
      ++depth_;
    }
    size_t places = size_t{1} << (depth_ - part->depth);  // that name this part
    size_t second = (number_of(hash) & ~(places - 1)) + places / 2;
    Part* other = parts_.take();
    std::fill_n(directory_.begin() + static_cast<ptrdiff_t>(second), places / 2, other);
    // Closed up first, without a branch: whether a slot is taken cannot be predicted.
    Slot taken[kFull + 1];
    size_t count = 0;
    for (Slot& slot : part->slots) {
      taken[count] = std::exchange(slot, {});
      count += taken[count].place != 0;
    }
    part->count = 0;
    other->depth = ++part->depth;
    for (size_t i = 0; i < count; ++i) part_of(taken[i].hash)->put(taken[i]);
  }

  Region region_{4};
  Pool<Part> parts_;
  std::vector<Part*> directory_;
  std::vector<Slot> crowd_;
  unsigned depth_ = 0;
  size_t size_ = 0;
};

}  // namespace lockstep
