// Finds the records of client order ids, full and retired ones, by the 64-bit key that each begins
// with: about 9 bytes per record, and usually one cache line per search.
//
// Ids that count up share a stem: their keys differ only in bits 36 to 39, the digit. From the third
// on they move to a group, which has a place for each digit and takes one slot of the table.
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
#include "memory/region.hpp"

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
  // A place with this key that `is` accepts; 0 = none.
  template <class Is>
  [[gnu::always_inline]] uint32_t find(uint64_t key, Is&& is) const {
    uint32_t found = 0;
    each_slot(key, [&](Bucket& b, int slot) {
      uint32_t place = b.places[slot];
      if (b.tags[slot] & kGrouped)
        place = groups_[place].stem == stem_of(key) ? groups_[place].places[digit_of(key)] : 0;
      else if (key_at(place) != key)
        return false;
      if (place && is(place)) found = place;
      return found != 0;
    });
    return found;
  }
  // Also notes where the key would go: a command asks for its id and then puts it, with one search.
  [[gnu::always_inline]] bool contains(uint64_t key) const {
    const Table& t = tables_[key >> kShift];
    last_.key = key;
    last_.home = t.buckets + t.home(key);
    last_.tag = tag_of(key);
    last_.is_current = true;
    last_.alone_count = 0;
    last_.in_group = nullptr;
    bool is_found = false;
    each_slot(key, [&](Bucket& b, int slot) __attribute__((always_inline)) {
      if (b.tags[slot] & kGrouped) {
        Group& g = groups_[b.places[slot]];
        if (g.stem != stem_of(key)) return false;
        if (g.places[digit_of(key)])
          is_found = true;
        else
          last_.in_group = &g.places[digit_of(key)];
      } else if (uint64_t other = key_at(b.places[slot]); other == key) {
        is_found = true;
      } else if (stem_of(other) == stem_of(key) && last_.alone_count < kAloneMax) {
        last_.alone[last_.alone_count++] = {&b, slot};
      }
      return false;
    });
    return is_found;
  }
  [[gnu::always_inline]] void put(uint64_t key, uint32_t place) {
    if (!last_.is_current || last_.key != key) [[unlikely]]
      search(key);
    last_.is_current = false;
    if (last_.in_group)
      *last_.in_group = place;
    else if (last_.alone_count < kAloneMax || !gather(key, place, last_.alone))
      insert(key, place);
  }
  // A record has another place from now on.
  [[gnu::always_inline]] void move(uint64_t key, uint32_t place, uint32_t to) {
    bool is_done = each_slot(key, [&](Bucket& b, int slot) {
      uint32_t& kept = b.tags[slot] & kGrouped ? groups_[b.places[slot]].places[digit_of(key)] : b.places[slot];
      return kept == place && (kept = to);
    });
    if (!is_done) throw std::runtime_error("a client order id is missing from its table");
  }
  void erase(uint64_t key, uint32_t place) {
    last_.is_current = false;
    each_slot(key, [&](Bucket& b, int slot) {
      if (b.tags[slot] & kGrouped) {
        Group& g = groups_[b.places[slot]];
        if (g.places[digit_of(key)] != place) return false;
        g.places[digit_of(key)] = 0;
        if (std::ranges::any_of(g.places, std::identity())) return true;
        g.stem = std::exchange(free_group_, b.places[slot] + 1);
      } else if (b.places[slot] != place) {
        return false;
      }
      vacate(key, b, slot);
      return true;
    });
  }

 private:
  static constexpr int kShift = 54;
  static constexpr size_t kTables = size_t{1} << (64 - kShift);
  static constexpr uint32_t kSlots = 12, kFull = 10;
  static constexpr uint8_t kGrouped = 0x80;
  static constexpr unsigned kAloneMax = 2;
  [[gnu::always_inline]] static uint8_t tag_of(uint64_t key) {
    return std::max<uint8_t>(static_cast<uint8_t>(key >> 40 & 0x7F), 1);
  }
  static uint64_t stem_of(uint64_t key) { return key & ~(uint64_t{0xF} << 36); }
  static unsigned digit_of(uint64_t key) { return key >> 36 & 0xF; }

  struct Group {
    uint64_t stem;  // of a free group: the next one, plus one
    uint32_t places[16];
  };

  struct alignas(64) Bucket {
    uint8_t tags[kSlots];  // 0 = free
    uint32_t passed;  // records that found this bucket full and went on
    uint32_t places[kSlots];

    // One bit for each slot with this tag, of a group or not.
    [[gnu::always_inline]] unsigned match(uint8_t tag) const {
#ifdef __SSE2__
      __m128i all = _mm_load_si128(reinterpret_cast<const __m128i*>(this));
      __m128i equal = _mm_cmpeq_epi8(all & _mm_set1_epi8(0x7F), _mm_set1_epi8(static_cast<char>(tag)));
      return static_cast<unsigned>(_mm_movemask_epi8(equal)) & ((1u << kSlots) - 1);
#else
      unsigned hits = 0;
      for (unsigned i = 0; i < kSlots; ++i) hits |= unsigned{(tags[i] & 0x7F) == tag} << i;
      return hits;
#endif
    }
    // False if it is full.
    [[gnu::always_inline]] bool put(uint8_t tag, uint32_t place) {
      unsigned free = match(0);
      if (!free) [[unlikely]]
        return false;
      tags[std::countr_zero(free)] = tag;
      places[std::countr_zero(free)] = place;
      return true;
    }
  };
  struct Slot {
    Bucket* bucket;
    int no;
  };
  // What `contains` saw of a key's stem.
  struct Search {
    uint64_t key;
    bool is_current;  // nothing was put or erased since
    uint8_t alone_count, tag;
    Bucket* home;
    uint32_t* in_group;  // its free place in a group, if there is one
    Slot alone[kAloneMax];  // records outside a group
  };
  struct Table {
    Bucket* buckets = nullptr;
    uint32_t size = 0, count = 0;

    uint32_t home(uint64_t key) const { return static_cast<uint32_t>((key & UINT32_MAX) * size >> 32); }
    uint32_t after(uint32_t at) const { return at + 1 == size ? 0 : at + 1; }
    [[gnu::always_inline]] void put(uint64_t key, uint8_t tag, uint32_t place) {
      for (uint32_t at = home(key); !buckets[at].put(tag, place); at = after(at)) ++buckets[at].passed;
    }
  };

  const uint8_t* record(uint32_t place) const {
    return place & kRetired ? retired + (place ^ kRetired) * kRetiredSize : full + place * kFullUnit;
  }
  uint64_t key_at(uint32_t place) const { return load<uint64_t>(record(place)); }
  const void* target(const Bucket& b, uint32_t slot) const {
    return b.tags[slot] & kGrouped ? static_cast<const void*>(groups_ + b.places[slot]) : record(b.places[slot]);
  }
  // Calls `f(bucket, slot)` for the slots that may have a key's stem, until it returns true.
  template <class F>
  [[gnu::always_inline]] bool each_slot(uint64_t key, F&& f) const {
    const Table& t = tables_[key >> kShift];
    for (uint32_t at = t.home(key);; at = t.after(at)) {
      Bucket& b = t.buckets[at];
      for (unsigned hits = b.match(tag_of(key)); hits; hits &= hits - 1)
        if (f(b, std::countr_zero(hits))) return true;
      if (!b.passed) [[likely]]
        return false;
      if (t.after(at) == t.home(key)) return false;
    }
  }
  [[gnu::hot, gnu::noinline]] void search(uint64_t key) const { contains(key); }
  // For the key of the last search.
  [[gnu::always_inline]] void insert(uint64_t key, uint32_t place) {
    Table& t = tables_[key >> kShift];
    if (t.count++ == t.size * kFull) [[unlikely]]
      grow(t, key >> kShift);
    else if (last_.home->put(last_.tag, place)) [[likely]]
      return;
    t.put(key, last_.tag, place);
  }
  void vacate(uint64_t key, Bucket& b, int slot) {
    Table& t = tables_[key >> kShift];
    --t.count;
    b.tags[slot] = 0;
    for (uint32_t at = t.home(key); t.buckets + at != &b; at = t.after(at)) --t.buckets[at].passed;
  }
  // Makes a group of a record and the others of its stem; false if two have the same digit.
  [[gnu::noinline]] bool gather(uint64_t key, uint32_t place, const Slot (&others)[kAloneMax]) {
    Group g{stem_of(key), {}};
    g.places[digit_of(key)] = place;
    for (auto [bucket, no] : others)
      if (std::exchange(g.places[digit_of(key_at(bucket->places[no]))], bucket->places[no])) return false;
    Group* kept = free_group_ ? groups_ + free_group_ - 1 : static_cast<Group*>(group_region_.take(sizeof g));
    if (free_group_) free_group_ = kept->stem;
    *kept = g;
    auto [first, second] = others;
    first.bucket->tags[first.no] |= kGrouped;
    first.bucket->places[first.no] = static_cast<uint32_t>(kept - groups_);
    vacate(key, *second.bucket, second.no);
    return true;
  }
  [[gnu::noinline]] void grow(Table& t, size_t no) {
    uint32_t size = t.size > 1 ? 2 * t.size : 32 + no % 32;
    if (!slab_ || used_ + size > slab_->size()) begin_slab(size);
    auto old_slab = std::exchange(slabs_[no], slab_);
    Bucket* old = std::exchange(t.buckets, slab_->begin() + std::exchange(used_, used_ + size));
    for (uint32_t at = 0, end = std::exchange(t.size, size); at < end; ++at) {
      if (at + 2 < end)
        for (uint32_t i = 0; i < kSlots; ++i) lockstep::prefetch(target(old[at + 2], i));
      for (uint32_t i = 0; i < kSlots; ++i)
        if (old[at].tags[i])
          t.put(load<uint64_t>(static_cast<const uint8_t*>(target(old[at], i))), old[at].tags[i], old[at].places[i]);
    }
  }

  // Each slab is made one turn early, which gives the prefaulter time. So the first has small pages.
  void begin_slab(size_t table_size) {
    constexpr size_t page = kHugePage / sizeof(Bucket);
    size_t slab_size = (16 * table_size / page + 1) * page;
    if (!next_slab_) next_slab_ = std::make_shared<Slab>(page / 8);
    if (next_slab_->size() < table_size) next_slab_ = std::make_shared<Slab>(slab_size);
    slab_ = std::exchange(next_slab_, std::make_shared<Slab>(slab_size));
    used_ = 0;
  }

  mutable Search last_{};
  std::array<Table, kTables> tables_;
  std::array<Bucket, kTables> first_buckets_{};  // a small engine needs no slab
  // Tables are cut from huge pages: on small ones nearly every search misses the TLB. They grow in
  // much the same order each time, so a slab empties, and is freed, as a whole.
  using Slab = ZeroedArray<Bucket>;
  std::array<std::shared_ptr<Slab>, kTables> slabs_;
  std::shared_ptr<Slab> slab_, next_slab_;
  size_t used_ = 0;
  Region group_region_{2};
  Group* groups_ = reinterpret_cast<Group*>(group_region_.begin());
  uint64_t free_group_ = 0;  // plus one
};

}  // namespace lockstep
