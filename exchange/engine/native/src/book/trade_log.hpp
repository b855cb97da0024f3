// The recent trades by a gapless id, packed: of each number only the bytes that it has.
//
// What is written stays as it is: trades that were busted or corrected stand beside it, and a split
// makes all trades before it final at once.
#pragma once

#include <bit>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "memory/arena.hpp"
#include "records.gen.hpp"

namespace lockstep {

// TradeRecord::status; final: its instrument has changed since.
inline constexpr uint8_t kStands = 0, kBusted = 1, kFinal = 2;

class TradeLog {
 public:
  explicit TradeLog(const std::deque<std::string>& currencies) : currencies_(currencies) {}

  std::map<uint64_t, TradeRecord> recalled;  // by id, all below first_id()
  std::map<uint64_t, uint64_t> final_before;  // by instrument: retired trades below it are final

  uint64_t first_id() const { return first_id_ + dropped_; }
  uint64_t next_id() const { return first_id_ + size_; }
  size_t size() const { return size_ - dropped_; }
  // Of a log without trades: the next one has this id.
  void begin(uint64_t first_id) {
    bytes_.cut(bytes_.begin());
    marks_.clear();
    size_ = dropped_ = 0;
    first_id_ = first_id;
  }
  // Drops the trades below an id. The others move to the front once most bytes are unused.
  void drop_before(uint64_t id) {
    if (id <= first_id()) return;
    dropped_ = id - first_id_;
    changed_.erase(changed_.begin(), changed_.lower_bound(id));
    size_t blocks = (dropped_ - 1) / kMarked;
    if (blocks <= marks_.size() / 2) return;
    size_t unused = marks_[blocks];
    bytes_.cut(std::copy(bytes_.begin() + unused, bytes_.end(), bytes_.begin()));
    marks_.erase(marks_.begin(), marks_.begin() + static_cast<ptrdiff_t>(blocks));
    for (size_t& mark : marks_) mark -= unused;
    first_id_ += blocks * kMarked;
    size_ -= blocks * kMarked;
    dropped_ -= blocks * kMarked;
  }
  // The trade `next_id`; `currency` is the number of its currency.
  [[gnu::always_inline]] void add(const TradeRecord& r, uint32_t currency) {
    if (size_ % kMarked == 0) marks_.push_back(static_cast<size_t>(bytes_.end() - bytes_.begin()));
    uint8_t* head = bytes_.take(kHead + 8 * kWords);
    uint8_t* at = head + kHead;
    uint64_t lengths = 0;
    auto write = [&](size_t no, uint64_t word) __attribute__((always_inline)) {
      if (!word) return;
      uint64_t length = static_cast<uint64_t>(63 - std::countl_zero(word)) / 8 + 1;
      lengths |= length << (4 * no);
      std::memcpy(at, &word, 8);
      at += length;
    };
    write(0, static_cast<uint64_t>(r.price));
    write(1, static_cast<uint64_t>(r.qty));
    write(2, r.buy_order_id);
    write(3, r.sell_order_id);
    write(4, r.buy_account_id);
    write(5, r.sell_account_id);
    write(6, r.instrument_id);
    write(7, r.scale);
    bool is_narrow = r.price == r.executed_price && r.qty == r.executed_qty;
    for (size_t i = 0; i < 4; ++i) {
      if (!amount(r, i)) continue;
      uint64_t words[2];
      is_narrow &= pack(amount(r, i), words);
      write(8 + 2 * i, words[0]);
      write(9 + 2 * i, words[1]);
    }
    uint32_t rest = currency << 11 | (r.day_trades & 63u) << 5 | static_cast<uint32_t>(r.is_future != 0) << 4 |
                    static_cast<uint32_t>(r.status & 3) << 2 | (r.aggressor & 3u);
    std::memcpy(head, &lengths, 8);
    std::memcpy(head + 8, &rest, 4);
    bytes_.cut(at);
    if (!is_narrow) changed_[next_id()] = r;
    ++size_;
  }
  std::optional<TradeRecord> find(uint64_t id) const {
    if (id >= first_id() && id < next_id()) return read(bytes_of(id - first_id_), id);
    auto found = recalled.find(id);
    return found == recalled.end() ? std::nullopt : std::optional(found->second);
  }
  // In the place of the trade that has its id.
  void change(const TradeRecord& r) { (r.trade_id < first_id() ? recalled : changed_)[r.trade_id] = r; }
  // No trade of this instrument until now can be busted or corrected any more.
  void finish(uint32_t instrument_id) {
    final_before[instrument_id] = first_id();
    for (auto* records : {&changed_, &recalled})
      for (auto& [id, r] : *records)
        if (r.instrument_id == instrument_id && r.status == kStands) r.status = kFinal;
    finals_[instrument_id] = next_id();
  }
  // The newest trade for which `f` is true.
  template <class F>
  std::optional<TradeRecord> newest(F&& f) const {
    for (size_t block = marks_.size(); block--;) {
      const uint8_t* places[kMarked];
      const uint8_t* at = bytes_.begin() + marks_[block];
      size_t first = block * kMarked, count = 0;
      for (; count < kMarked && first + count < size_; at = after(at)) places[count++] = at;
      while (count-- && first + count >= dropped_)
        if (TradeRecord r = read(places[count], first_id_ + first + count); f(r)) return r;
    }
    for (auto at = recalled.rbegin(); at != recalled.rend(); ++at)
      if (f(at->second)) return at->second;
    return {};
  }
  template <class F>
  void each(F&& f, size_t most = SIZE_MAX) const {
    if (!size()) return;
    const uint8_t* at = bytes_of(dropped_);
    for (uint64_t id = first_id(); id < next_id() && most--; ++id, at = after(at)) f(read(at, id));
  }

 private:
  static constexpr size_t kWords = 16, kHead = 12;
  static constexpr size_t kMarked = 16;  // of so many trades the place of one is known

  static const Int256& amount(const TradeRecord& r, size_t i) {
    return i == 0 ? r.buy_realised : i == 1 ? r.sell_realised : i == 2 ? r.buy_fee : r.sell_fee;
  }
  // An amount in two words, the sign last, so that small ones are short; false if it needs more.
  static bool pack(const Int256& v, uint64_t* to) {
    uint64_t sign = v.negative() ? ~0ull : 0;
    to[0] = v.w[0] << 1 ^ sign;
    to[1] = (v.w[1] << 1 | v.w[0] >> 63) ^ sign;
    return v.w[2] == sign && v.w[3] == sign && (v.w[1] ^ sign) >> 63 == 0;
  }
  static Int256 unpack(const uint64_t* from) {
    u128 packed = static_cast<u128>(from[1]) << 64 | from[0];
    return static_cast<i128>((packed >> 1) ^ -(packed & 1));
  }
  static const uint8_t* after(const uint8_t* at) {
    constexpr uint64_t nibbles = 0x0F0F0F0F0F0F0F0Full, ones = 0x0101010101010101ull;
    auto lengths = load<uint64_t>(at);
    uint64_t pairs = (lengths & nibbles) + (lengths >> 4 & nibbles);
    return at + kHead + (pairs * ones >> 56);
  }
  const uint8_t* bytes_of(size_t place) const {
    const uint8_t* at = bytes_.begin() + marks_[place / kMarked];
    for (size_t i = place % kMarked; i; --i) at = after(at);
    return at;
  }
  TradeRecord read(const uint8_t* at, uint64_t id) const {
    if (!changed_.empty())
      if (auto found = changed_.find(id); found != changed_.end()) return found->second;
    auto lengths = load<uint64_t>(at);
    auto rest = load<uint32_t>(at + 8);
    at += kHead;
    uint64_t words[kWords];
    for (uint64_t& word : words) {
      size_t length = lengths & 15;
      word = length ? load<uint64_t>(at) & ~0ull >> (64 - 8 * length) : 0;
      lengths >>= 4;
      at += length;
    }
    TradeRecord r;
    r.trade_id = id;
    r.price = static_cast<int64_t>(words[0]);
    r.qty = static_cast<int64_t>(words[1]);
    r.buy_order_id = words[2];
    r.sell_order_id = words[3];
    r.buy_account_id = static_cast<uint32_t>(words[4]);
    r.sell_account_id = static_cast<uint32_t>(words[5]);
    r.instrument_id = static_cast<uint32_t>(words[6]);
    r.scale = words[7];
    r.buy_realised = unpack(words + 8);
    r.sell_realised = unpack(words + 10);
    r.buy_fee = unpack(words + 12);
    r.sell_fee = unpack(words + 14);
    r.aggressor = rest & 3;
    r.status = rest >> 2 & 3;
    r.is_future = rest >> 4 & 1;
    r.day_trades = rest >> 5 & 63;
    r.executed_price = r.price;
    r.executed_qty = r.qty;
    r.currency = currencies_[rest >> 11];
    if (r.status == kStands && !finals_.empty())
      if (auto found = finals_.find(r.instrument_id); found != finals_.end() && id < found->second) r.status = kFinal;
    return r;
  }

  const std::deque<std::string>& currencies_;
  Arena bytes_;
  std::vector<size_t> marks_;
  std::map<uint64_t, TradeRecord> changed_;  // by id: busted, corrected, or not to be packed
  std::map<uint32_t, uint64_t> finals_;  // by instrument: the first trade that is not final
  uint64_t first_id_ = 1;  // of the first trade in `bytes_`
  size_t size_ = 0, dropped_ = 0;  // trades there, and how many of them are dropped
};

}  // namespace lockstep
