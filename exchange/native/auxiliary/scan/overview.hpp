// The summary of an event batch that the feeds need, computed in one pass over its records.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <unordered_set>
#include <vector>

#include "bookings.hpp"
#include "owners.hpp"
#include "records.gen.hpp"

namespace lockstep::scan {

// A set of ids that keeps the order of insertion.
class OrderedIdSet {
 public:
  // Whether it is new.
  bool add(uint32_t id) {
    uint64_t& recent = recent_[id % recent_.size()];
    if (recent == uint64_t{id} + 1) [[likely]]
      return false;
    recent = uint64_t{id} + 1;
    return add_if_new(id);
  }
  auto begin() const { return ids_.begin(); }
  auto end() const { return ids_.end(); }

 private:
  [[gnu::noinline]] bool add_if_new(uint32_t id) {
    if (!seen_.insert(id).second) return false;
    ids_.push_back(id);
    return true;
  }
  std::vector<uint32_t> ids_;
  std::unordered_set<uint32_t> seen_;
  std::array<uint64_t, 64> recent_{};  // some of them, plus one, by their last bits
};

// An instrument's first trade in a batch.
struct FirstTrade {
  uint64_t seq;
  uint32_t instrument_id;
  uint64_t trade_id;
};

// A summary of one event batch: its kinds and counts, the members and accounts concerned, and its bookings.
class Overview {
 public:
  std::bitset<256> kinds;
  uint64_t accepted = 0, trades = 0, canceled = 0, filled = 0;
  int64_t traded_qty = 0;
  std::map<uint32_t, size_t> rejected;  // by reason
  OrderedIdSet members;  // whom an event concerns
  OrderedIdSet accounts;  // that something other than a trade moves
  std::vector<FirstTrade> first_trades;  // of each instrument
  Bookings bookings;
  bool is_bookable = true;  // trades and fees fit each other

  // The next record. False: bytes that are not such an event, or quantities beyond 64 bits.
  [[gnu::always_inline]] bool take(const Batch& batch, const Record& r) {
    kinds.set(static_cast<size_t>(r.kind));
    switch (r.kind) {
      case EventKind::ACCEPTED_: ++accepted; break;
      case EventKind::CANCELED_:
      case EventKind::EXPIRED_: ++canceled; break;
      case EventKind::REJECTED_: return refused(batch, r);
      case EventKind::TRADE_: return traded(batch, r);
      case EventKind::TRADE_FEES_: return charged(batch, r);
      case EventKind::VARIATION_SETTLED_: return moved<VariationSettled>(batch, r);
      case EventKind::CASH_ADJUSTED_: return moved<CashAdjusted>(batch, r);
      case EventKind::POSITION_ADJUSTED_: return moved<PositionAdjusted>(batch, r);
    }
    return each_member(batch, r, [&](uint32_t id) { members.add(id); });
  }

 private:
  template <class T>
  bool moved(const Batch& batch, const Record& r) {
    T e;
    if (!batch.read(r, e)) return false;
    accounts.add(e.account_id);
    if constexpr (std::is_same_v<T, VariationSettled>) bookings.add(e);
    return true;
  }
  bool refused(const Batch& batch, const Record& r) {
    Rejected e;
    if (!batch.read(r, e)) return false;
    ++rejected[e.reason];
    members.add(e.order.member_id);
    return true;
  }
  bool traded(const Batch& batch, const Record& r) {
    Trade e;
    if (!batch.read(r, e)) return false;
    members.add(e.buy.member_id);
    members.add(e.sell.member_id);
    if (instruments_.add(e.instrument_id)) first_trades.push_back({r.seq, e.instrument_id, e.trade_id});
    ++trades;
    filled += (e.buy.leaves_qty == 0) + (e.sell.leaves_qty == 0);
    is_bookable = is_bookable && bookings.add(e);
    return !__builtin_add_overflow(traded_qty, e.qty, &traded_qty);
  }
  bool charged(const Batch& batch, const Record& r) {
    TradeFees e;
    if (!batch.read(r, e)) return false;
    is_bookable = is_bookable && bookings.add(e);
    return true;
  }

  OrderedIdSet instruments_;
};

}  // namespace lockstep::scan
