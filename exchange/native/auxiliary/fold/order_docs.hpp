// The packed documents of the order store. blocks.py and records.py of that service describe them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "event_batch.hpp"

namespace lockstep::orders {

inline constexpr int kOrderBits = 5, kTradeBits = 7;
inline constexpr size_t kDocHead = 10, kOrderHead = kDocHead + 39, kTradeHead = kDocHead + 16;

inline const uint8_t* begin_of(std::string_view data) { return reinterpret_cast<const uint8_t*>(data.data()); }

// An arena allocator for the order store's documents, which keep their addresses.
class Arena {
 public:
  // `write` puts the document's content, of less than kDocMax bytes.
  std::string_view add(int64_t key, auto&& write) {
    if (left_ < kDocMax) {
      chunks_.emplace_back(new uint8_t[left_ = 16 * kDocMax]);
      at_ = chunks_.back().get();
    }
    Pen pen{at_ + kDocHead};
    write(pen);
    auto size = static_cast<size_t>(pen.at - at_);
    Pen head{at_};
    head.i64(key);
    head.u16(static_cast<uint16_t>(size));
    left_ -= size;
    return {reinterpret_cast<const char*>(std::exchange(at_, pen.at)), size};
  }

 private:
  static constexpr size_t kDocMax = 4096;
  std::vector<std::unique_ptr<uint8_t[]>> chunks_;
  uint8_t* at_ = nullptr;
  size_t left_ = 0;
};

// A map of documents by key, stored in blocks of the keys that differ only in their lowest bits.
template <int kBits>
class Blocks {
 public:
  using Block = std::array<std::string_view, size_t{1} << kBits>;
  std::map<int64_t, Block> all;

  // Empty if there is no such document.
  std::string_view& operator[](int64_t key) {
    if (!last_ || last_id_ != key >> kBits) last_ = &all[last_id_ = key >> kBits];
    return (*last_)[static_cast<size_t>(key) % last_->size()];
  }

  // False if the block is damaged.
  bool load(std::string_view data, size_t least) {
    for (size_t size = 0; !data.empty(); data.remove_prefix(size)) {
      if (data.size() < least) return false;
      size = lockstep::load<uint16_t>(data.data() + 8);
      if (size < least || size > data.size()) return false;
      (*this)[lockstep::load<int64_t>(data.data())] = data.substr(0, size);
    }
    return true;
  }

 private:
  Block* last_ = nullptr;
  int64_t last_id_ = 0;
};

// The order store's document for one order: `StoredOrder` in records.py.
struct OrderDoc {
  uint64_t entry_seq = 0, entry_ns = 0, seq = 0, ts_ns = 0;
  uint32_t first_scope = 0;
  uint16_t reason = 0;
  uint8_t is_triggered = 0;
  OrderState order;
  std::string_view first_cl_ord_id, detail, arrived_in, left_in;
  std::optional<OrderTerms> terms;

  static constexpr size_t kStatusAt = kOrderHead + 28, kCumQtyAt = kOrderHead + 39;
  static constexpr size_t kChangedAt = kDocHead + 24, kLeast = kOrderHead + 87;

  bool read(std::string_view doc) {
    const uint8_t* at = begin_of(doc) + kDocHead;
    entry_seq = load<uint64_t>(at);
    entry_ns = load<uint64_t>(at + 8);
    seq = load<uint64_t>(at + 16);
    ts_ns = load<uint64_t>(at + 24);
    first_scope = load<uint32_t>(at + 32);
    reason = load<uint16_t>(at + 36);
    is_triggered = at[38];
    In in(begin_of(doc) + kOrderHead, begin_of(doc) + doc.size());
    if (!get(in, order)) return false;
    for (std::string_view* text : {&first_cl_ord_id, &detail, &arrived_in, &left_in})
      if (!in.str(*text, 255, false, "text")) return false;
    return !in.left() || get(in, terms.emplace());
  }

  void write(Pen& pen) const {
    for (uint64_t number : {entry_seq, entry_ns, seq, ts_ns}) pen.u64(number);
    pen.u32(first_scope);
    pen.u16(reason);
    pen.u8(is_triggered);
    put(pen, order);
    for (std::string_view text : {first_cl_ord_id, detail, arrived_in, left_in}) pen.str(text);
    if (terms) put(pen, *terms);
  }
};

}  // namespace lockstep::orders
