// Iteration over the records of an encoded event batch.
#pragma once

#include <string_view>

#include "records.gen.hpp"

namespace lockstep {

inline constexpr size_t kBatchHead = 40;
inline constexpr size_t kRecordHead = 8;
// The formats of a batch, and the first four bytes of a filtered batch's gap record. codec.py defines them.
inline constexpr uint16_t kWholeBatch = 1, kFilteredBatch = 0xFF02;
inline constexpr uint32_t kGapMark = kRecordHead;

// The head of one event in a batch, and the offsets of its content.
struct Record {
  int kind;
  uint32_t command_no;
  uint64_t seq;
  size_t begin, end;
};

// A read-only view of an encoded event batch, which checks the framing as it iterates.
class Batch {
 public:
  explicit Batch(std::string_view raw) : data_(reinterpret_cast<const uint8_t*>(raw.data())), size_(raw.size()) {}

  // Calls visit for each record; false where the frame does not hold or visit says so.
  template <class Visit>
  bool each(Visit&& visit) const {
    size_t at = kBatchHead;
    return size_ >= kBatchHead && some(at, load<uint64_t>(24), SIZE_MAX, visit);
  }
  // The same for up to `count` records from the one at `at` on, which has `seq`; moves `at` on.
  // A filtered batch can only be read to its end.
  template <class Visit>
  bool some(size_t& at, uint64_t seq, size_t count, Visit&& visit) const {
    if (size_ < kBatchHead || load<uint32_t>(32) != size_ - kBatchHead) return false;
    const bool is_filtered = load<uint16_t>(0) == kFilteredBatch && count == SIZE_MAX;
    if (load<uint16_t>(0) != kWholeBatch && !is_filtered) return false;
    for (; at < size_ && count; --count) {
      if (size_ - at < kRecordHead) return false;
      prefetch_ahead(data_ + at);
      size_t length = load<uint16_t>(at);
      if (length < kRecordHead || length > size_ - at || data_[at + 3] != 1) {
        if (!is_filtered || load<uint32_t>(at) != kGapMark) return false;
        seq += load<uint32_t>(at + 4);
        at += kRecordHead;
        continue;
      }
      if (!visit(Record{data_[at + 2], load<uint32_t>(at + 4), seq, at + kRecordHead, at + length})) return false;
      at += length;
      ++seq;
    }
    return true;
  }
  // Of a batch whose head holds.
  uint64_t ts_ns() const { return load<uint64_t>(16); }
  uint64_t log_index() const { return load<uint64_t>(8); }
  // With its head.
  std::string_view bytes_of(const Record& r) const {
    return {reinterpret_cast<const char*>(data_) + r.begin - kRecordHead, r.end - r.begin + kRecordHead};
  }
  template <class T>
  [[gnu::flatten, gnu::always_inline]] bool read(const Record& record, T& event) const {
    In in(data_ + record.begin, data_ + record.end);
    return get(in, event) && in.left() == 0;
  }

 private:
  template <class T>
  T load(size_t at) const {
    return lockstep::load<T>(data_ + at);
  }

  const uint8_t* data_;
  size_t size_;
};

}  // namespace lockstep
