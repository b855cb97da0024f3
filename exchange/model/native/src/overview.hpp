// What the feeds ask of every batch, found in one pass over its records.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <unordered_set>
#include <vector>

#include "bookings.hpp"
#include "event_batch.hpp"
#include "records.gen.hpp"

namespace lockstep {

// Ids in the order in which they come, each once.
class Ids {
 public:
  // Whether it is new.
  bool add(uint32_t id) {
    uint64_t& recent = recent_[id % recent_.size()];
    if (recent == uint64_t{id} + 1) [[likely]] return false;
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

struct FirstTrade {
  uint64_t seq;
  uint32_t instrument_id;
  uint64_t trade_id;
};

class Overview {
 public:
  std::bitset<256> kinds;
  uint64_t accepted = 0, trades = 0, canceled = 0, filled = 0;
  int64_t traded_qty = 0;
  std::map<uint32_t, size_t> rejected;  // by reason
  Ids members;                          // whom an event concerns
  std::vector<FirstTrade> first_trades;  // of each instrument
  Bookings bookings;
  bool is_bookable = true;  // trades and fees fit each other

  // The next record. False: bytes that are not such an event, or quantities beyond 64 bits.
  [[gnu::always_inline]] bool take(const Batch& batch, const Record& r) {
    kinds.set(static_cast<size_t>(r.kind));
    switch (r.kind) {
      case EventKind::ACCEPTED_: return ++accepted, owned<Accepted>(batch, r);
      case EventKind::CANCELED_: return ++canceled, owned<Canceled>(batch, r);
      case EventKind::EXPIRED_: return ++canceled, owned<Expired>(batch, r);
      case EventKind::REPLACED_: return owned<Replaced>(batch, r);
      case EventKind::RESTATED_: return owned<Restated>(batch, r);
      case EventKind::TRIGGERED_: return owned<Triggered>(batch, r);
      case EventKind::TERMS_CHANGED_: return owned<TermsChanged>(batch, r);
      case EventKind::REPEATED_: return owned<Repeated>(batch, r);
      case EventKind::TRADE_BUSTED_: return of_two<TradeBusted>(batch, r);
      case EventKind::TRADE_CORRECTED_: return of_two<TradeCorrected>(batch, r);
      case EventKind::CANCEL_REJECTED_: return sent<CancelRejected>(batch, r);
      case EventKind::MASS_CANCELED_: return sent<MassCanceled>(batch, r);
      case EventKind::REJECTED_: return refused(batch, r);
      case EventKind::TRADE_: return traded(batch, r);
      case EventKind::TRADE_FEES_: return charged(batch, r);
      default: return true;
    }
  }

 private:
  template <class T>
  bool owned(const Batch& batch, const Record& r) {
    T e;
    if (!batch.read(r, e)) return false;
    members.add(e.order.member_id);
    return true;
  }
  template <class T>
  bool sent(const Batch& batch, const Record& r) {
    T e;
    if (!batch.read(r, e)) return false;
    members.add(e.member_id);
    return true;
  }
  template <class T>
  bool of_two(const Batch& batch, const Record& r) {
    T e;
    if (!batch.read(r, e)) return false;
    members.add(e.buy.member_id);
    members.add(e.sell.member_id);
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
    if (instruments_.add(e.instrument_id))
      first_trades.push_back({r.seq, e.instrument_id, e.trade_id});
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

  Ids instruments_;
};

}  // namespace lockstep
