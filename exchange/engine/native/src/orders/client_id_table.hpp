// Finds the records of client order ids, full and retired ones, by the 64-bit key that each begins
// with: about 9 bytes per record, and usually one cache line per search.
//
// There are many small tables of different sizes. They double at different moments, so no command
// waits long and memory grows evenly.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <stdexcept>
#include <utility>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "load.hpp"
#include "memory/pages.hpp"

namespace lockstep {

class ClientIdTable {
 public:
  // A place is never 0. With kRetired it counts compact records, else units of full ones.
  static constexpr uint32_t kRetired = 1u << 31;
  static constexpr size_t kFullUnit = 8, kRetiredSize = 22;
  const uint8_t *full = nullptr, *retired = nullptr;  // where they count from

  ClientIdTable() {
    for (size_t no = 0; no < kTables; ++no) tables_[no] = {&first_buckets_[no], 1, 0};
  }
  ClientIdTable(const ClientIdTable&) = delete;
  ClientIdTable& operator=(const ClientIdTable&) = delete;

  [[gnu::always_inline]] void prefetch(uint64_t key) const {
    const Table& t = tables_[key >> kShift];
    lockstep::prefetch(t.buckets + t.home(key));
  }
  // The first place with this key that `is` accepts; 0 = none.
  template <class Is>
  [[gnu::always_inline]] uint32_t find(uint64_t key, Is&& is) const {
    const Table& t = tables_[key >> kShift];
    for (uint32_t at = t.home(key), left = t.size;; at = t.after(at)) {
      const Bucket& b = t.buckets[at];
      for (unsigned hits = b.match(tag_of(key)); hits; hits &= hits - 1) {
        uint32_t place = b.places[std::countr_zero(hits)];
        if (load<uint64_t>(record(place)) == key && is(place)) return place;
      }
      if (!b.passed || !--left) break;
    }
    return 0;
  }
  [[gnu::always_inline]] void put(uint64_t key, uint32_t place) {
    Table& t = tables_[key >> kShift];
    if (t.count++ == t.size * kFull) [[unlikely]] grow(t, key >> kShift);
    t.put(key, place);
  }
  // A record has another place from now on.
  [[gnu::always_inline]] void move(uint64_t key, uint32_t place, uint32_t to) {
    Table& t = tables_[key >> kShift];
    for (uint32_t at = t.home(key), left = t.size; left--; at = t.after(at)) {
      Bucket& b = t.buckets[at];
      for (unsigned hits = b.match(tag_of(key)); hits; hits &= hits - 1)
        if (uint32_t& slot = b.places[std::countr_zero(hits)]; slot == place) [[likely]] {
          slot = to;
          return;
        }
    }
    throw std::runtime_error("a client order id is missing from its table");
  }
  void erase(uint64_t key, uint32_t place) {
    Table& t = tables_[key >> kShift];
    --t.count;
    for (uint32_t at = t.home(key);; at = t.after(at)) {
      Bucket& b = t.buckets[at];
      for (unsigned hits = b.match(tag_of(key)); hits; hits &= hits - 1)
        if (int slot = std::countr_zero(hits); b.places[slot] == place) {
          b.tags[slot] = 0;
          return;
        }
      --b.passed;
    }
  }

 private:
  static constexpr int kShift = 54;
  static constexpr size_t kTables = size_t{1} << (64 - kShift);
  static constexpr uint32_t kSlots = 12, kFull = 10;
  static uint8_t tag_of(uint64_t key) { return std::max<uint8_t>(static_cast<uint8_t>(key >> 32), 1); }

  struct alignas(64) Bucket {
    uint8_t tags[kSlots];  // 0 = free
    uint32_t passed;       // records that found this bucket full and went on
    uint32_t places[kSlots];

    // One bit for each slot with this tag.
    [[gnu::always_inline]] unsigned match(uint8_t tag) const {
#ifdef __SSE2__
      __m128i equal = _mm_cmpeq_epi8(_mm_load_si128(reinterpret_cast<const __m128i*>(this)),
                                     _mm_set1_epi8(static_cast<char>(tag)));
      return static_cast<unsigned>(_mm_movemask_epi8(equal)) & ((1u << kSlots) - 1);
#else
      unsigned hits = 0;
      for (unsigned i = 0; i < kSlots; ++i) hits |= unsigned{tags[i] == tag} << i;
      return hits;
#endif
    }
  };
  struct Table {
    Bucket* buckets = nullptr;
    uint32_t size = 0, count = 0;

    uint32_t home(uint64_t key) const { return static_cast<uint32_t>((key & UINT32_MAX) * size >> 32); }
    uint32_t after(uint32_t at) const { return at + 1 == size ? 0 : at + 1; }
    [[gnu::always_inline]] void put(uint64_t key, uint32_t place) {
      for (uint32_t at = home(key);; at = after(at)) {
        Bucket& b = buckets[at];
        if (unsigned free = b.match(0)) [[likely]] {
          b.tags[std::countr_zero(free)] = tag_of(key);
          b.places[std::countr_zero(free)] = place;
          return;
        }
        ++b.passed;
      }
    }
  };

  const uint8_t* record(uint32_t place) const {
    return place & kRetired ? retired + (place ^ kRetired) * kRetiredSize : full + place * kFullUnit;
  }
  [[gnu::noinline]] void grow(Table& t, size_t no) {
    uint32_t size = t.size > 1 ? 2 * t.size : 32 + no % 32;
    if (!slab_ || used_ + size > slab_->size()) {
      constexpr size_t page = kHugePage / sizeof(Bucket);
      slab_ = std::make_shared<Slab>((size_t{16} * size / page + 1) * page);
      used_ = 0;
    }
    auto old_slab = std::exchange(slabs_[no], slab_);
    Bucket* old = std::exchange(t.buckets, slab_->begin() + std::exchange(used_, used_ + size));
    for (uint32_t at = 0, end = std::exchange(t.size, size); at < end; ++at) {
      if (at + 2 < end)
        for (uint32_t place : old[at + 2].places) lockstep::prefetch(record(place));
      for (uint32_t i = 0; i < kSlots; ++i)
        if (old[at].tags[i]) t.put(load<uint64_t>(record(old[at].places[i])), old[at].places[i]);
    }
  }

  std::array<Table, kTables> tables_;
  std::array<Bucket, kTables> first_buckets_{};  // a small engine needs no slab
  // Tables are cut from huge pages: on small ones nearly every search misses the TLB. They grow in
  // much the same order each time, so a slab empties, and is freed, as a whole.
  using Slab = ZeroedArray<Bucket>;
  std::array<std::shared_ptr<Slab>, kTables> slabs_;
  std::shared_ptr<Slab> slab_;
  size_t used_ = 0;
};

}  // namespace lockstep
