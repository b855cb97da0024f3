// Compresses an event batch to about a quarter of its size. model/batches/packed_batch.py defines the layout.
//
// Each record is compared with the one before of its kind, eight bytes a group, and only what
// differs is written. Where the processor can, two groups at a time are compared and closed up.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "load.hpp"

#if defined(__x86_64__)
#include <tmmintrin.h>
#endif

namespace lockstep::packing {

constexpr uint16_t kMark = 0xFF01;
constexpr size_t kMarkBytes = 6, kBatchHead = 40, kRecordHead = 8;

// A range of bytes that is read in groups of eight.
struct ByteSpan {
  const uint8_t* data = nullptr;
  size_t size = 0;

  // Eight bytes from `at` on; what is beyond the end is zero.
  uint64_t group(size_t at) const {
    if (at + 8 <= size) return load<uint64_t>(data + at);
    uint64_t v = 0;
    if (at < size) std::memcpy(&v, data + at, size - at);
    return v;
  }
};

inline uint8_t* by_bytes(ByteSpan one, ByteSpan before, uint8_t* to) {
  for (size_t at = 0; at < one.size; at += 8) {
    uint64_t changed = one.group(at) ^ before.group(at);
    if (one.size - at < 8) changed &= (1ull << 8 * (one.size - at)) - 1;
    uint8_t* mask = to++;
    *mask = 0;
    for (size_t i = 0; changed; ++i, changed >>= 8) {
      if (!(changed & 0xff)) continue;
      *mask |= static_cast<uint8_t>(1u << i);
      *to++ = static_cast<uint8_t>(changed);
    }
  }
  return to;
}

#if defined(__x86_64__)
// The byte shuffles that move a group's changed bytes to its front, for each mask.
struct CompactionTable {
  std::array<uint64_t, 256> order{};  // which bytes of a group come first, by its mask
  std::array<uint8_t, 256> count{};
};
constexpr CompactionTable make_compaction_table() {
  CompactionTable c;
  for (size_t mask = 0; mask < 256; ++mask)
    for (uint64_t i = 0; i < 8; ++i)
      if (mask >> i & 1) c.order[mask] |= i << 8 * c.count[mask]++;
  return c;
}
inline constexpr CompactionTable kCompactionTable = make_compaction_table();

// Writes the lower group of `changed`: its mask, and the bytes that the mask names.
__attribute__((target("ssse3"))) inline uint8_t* close_up(__m128i changed, uint32_t mask, uint8_t* to) {
  auto order = _mm_cvtsi64_si128(static_cast<int64_t>(kCompactionTable.order[mask]));
  *to = static_cast<uint8_t>(mask);
  _mm_storel_epi64(reinterpret_cast<__m128i*>(to + 1), _mm_shuffle_epi8(changed, order));
  return to + 1 + kCompactionTable.count[mask];
}

// Writes two groups, of which the bytes in `wanted` count.
__attribute__((target("ssse3"))) inline uint8_t* two_groups(__m128i changed, uint32_t wanted, uint8_t* to) {
  auto same = static_cast<uint32_t>(_mm_movemask_epi8(_mm_cmpeq_epi8(changed, __m128i{})));
  uint32_t mask = ~same & wanted;
  return close_up(_mm_srli_si128(changed, 8), mask >> 8, close_up(changed, mask & 0xff, to));
}

// `before` stands before `one` in one batch, and fifteen bytes after `one` may be read.
__attribute__((target("ssse3"))) inline uint8_t* by_vectors(ByteSpan one, ByteSpan before, uint8_t* to) {
  size_t at = 0;
  for (size_t both = std::min(one.size, before.size); at + 16 <= both; at += 16) {
    __m128i other = load<__m128i>(before.data + at);
    to = two_groups(_mm_xor_si128(load<__m128i>(one.data + at), other), 0xffff, to);
  }
  const __m128i places = _mm_setr_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
  for (; at < one.size; at += 16) {  // one of the two ends here, or has ended
    size_t left = std::min<size_t>(one.size - at, 16);
    auto its_left = static_cast<char>(std::clamp(before.size, at, at + 16) - at);
    __m128i other = _mm_and_si128(load<__m128i>(before.data + at), _mm_cmplt_epi8(places, _mm_set1_epi8(its_left)));
    to = two_groups(_mm_xor_si128(load<__m128i>(one.data + at), other), (1u << left) - 1, to);
    to -= left <= 8;  // there was no second group
  }
  return to;
}
#endif

inline bool has_vectors() {
#if defined(__x86_64__)
  static const bool has = __builtin_cpu_supports("ssse3");
  return has;
#else
  return false;
#endif
}

// Room for what `pack` writes: a record has eight bytes at least, and a group becomes nine.
constexpr size_t room_for(size_t size) { return 2 * size + 64; }

// Returns the size; 0 where the bytes are no batch.
inline size_t pack(ByteSpan batch, uint8_t* to, bool vectors = has_vectors()) {
  if (batch.size < kBatchHead || batch.size > UINT32_MAX) return 0;
  std::array<ByteSpan, 256> newest{};
  uint8_t* begin = to;
  auto size = static_cast<uint32_t>(batch.size);
  std::memcpy(to, &kMark, 2);
  std::memcpy(to + 2, &size, 4);
  to = by_bytes({batch.data, kBatchHead}, {}, to + kMarkBytes);
  for (size_t at = kBatchHead; at < batch.size;) {
    size_t left = batch.size - at;
    if (left < kRecordHead) return 0;
    prefetch_ahead(batch.data + at);
    ByteSpan one{batch.data + at, load<uint16_t>(batch.data + at)};
    if (one.size < kRecordHead || one.size > left) return 0;
    ByteSpan& before = newest[one.data[2]];
    *to++ = one.data[2];
#if defined(__x86_64__)
    if (vectors && before.data && left >= one.size + 15)
      to = by_vectors(one, before, to);
    else
#endif
      to = by_bytes(one, before, to);
    before = one;
    at += one.size;
  }
  return static_cast<size_t>(to - begin);
}

// Restores an event batch from its packed form.
class BatchUnpacker {
 public:
  explicit BatchUnpacker(ByteSpan packed) : at_(packed.data), end_(packed.data + packed.size) {
    if (packed.size < kMarkBytes || load<uint16_t>(at_) != kMark) return;
    size_ = load<uint32_t>(at_ + 2);
    if (size_ < kBatchHead || size_ / 8 > packed.size) size_ = 0;
    at_ += kMarkBytes;
  }
  // Of the batch; 0 where the bytes are no packed one.
  size_t size() const { return size_; }

  // Writes size() bytes; false where they do not fit each other.
  bool run(uint8_t* to) {
    std::array<ByteSpan, 256> newest{};
    if (!groups({to, kBatchHead}, {}, to, 0)) return false;
    for (size_t at = kBatchHead; at < size_;) {
      if (at_ == end_ || size_ - at < kRecordHead) return false;
      uint8_t kind = *at_++;
      ByteSpan& before = newest[kind];
      uint64_t head = 0;
      if (!group(before.group(0), head)) return false;
      ByteSpan one{to + at, head & 0xffff};
      if (one.size < kRecordHead || one.size > size_ - at || (head >> 16 & 0xff) != kind) return false;
      std::memcpy(to + at, &head, 8);
      if (!groups(one, before, to + at, 8)) return false;
      before = one;
      at += one.size;
    }
    return at_ == end_;
  }

 private:
  bool groups(ByteSpan one, ByteSpan before, uint8_t* to, size_t from) {
    for (size_t at = from; at < one.size; at += 8) {
      uint64_t v = 0;
      if (!group(before.group(at), v)) return false;
      std::memcpy(to + at, &v, one.size - at < 8 ? one.size - at : 8);
    }
    return true;
  }
  bool group(uint64_t before, uint64_t& v) {
    if (at_ == end_) return false;
    uint32_t mask = *at_++;
    if (end_ - at_ < __builtin_popcount(mask)) return false;
    for (v = before; mask; mask &= mask - 1) v ^= static_cast<uint64_t>(*at_++) << 8 * __builtin_ctz(mask);
    return true;
  }

  const uint8_t* at_;
  const uint8_t* end_;
  size_t size_ = 0;
};

}  // namespace lockstep::packing
