// Finds the events of a batch that begin an order, end it or give it terms: the twin of `order_marks` in
// order_marks.py.
#pragma once

#include <map>
#include <vector>

#include "event_batch.hpp"

namespace lockstep::scan {

// The offsets of the events that begin an order, end it or give it terms, by pages of order ids.
class OrderMarks {
 public:
  // The marks for one range of order ids: each order's slot in the range, and its event's offset.
  struct Page {
    std::vector<uint16_t> slots;
    std::vector<uint32_t> offsets;
  };
  std::map<uint64_t, Page> pages;

  // False for bytes that are no batch.
  bool scan(const Batch& batch) {
    return batch.each([&](const Record& r) {
      switch (r.kind) {
        case EventKind::ACCEPTED_: return note<Accepted>(batch, r);
        case EventKind::TERMS_CHANGED_: return note<TermsChanged>(batch, r);
        case EventKind::CANCELED_: return note<Canceled>(batch, r);
        case EventKind::EXPIRED_: return note<Expired>(batch, r);
        case EventKind::TRADE_: return note<Trade>(batch, r);
        case EventKind::TRADE_BUSTED_: return note<TradeBusted>(batch, r);
        case EventKind::TRADE_CORRECTED_: return note<TradeCorrected>(batch, r);
        default: return true;
      }
    });
  }

 private:
  static constexpr uint64_t kPageIds = 4096, kRecordHead = 8;

  template <class Event>
  bool note(const Batch& batch, const Record& r) {
    Event e;
    if (!batch.read(r, e)) return false;
    if constexpr (requires { e.buy; }) {
      if (!e.buy.leaves_qty) add(e.buy.order_id, r);
      if (!e.sell.leaves_qty) add(e.sell.order_id, r);
    } else {
      add(e.order.order_id, r);
    }
    return true;
  }
  void add(uint64_t order_id, const Record& r) {
    Page& page = pages[order_id / kPageIds];
    page.slots.push_back(static_cast<uint16_t>(order_id % kPageIds));
    page.offsets.push_back(static_cast<uint32_t>(r.begin - kRecordHead));
  }
};

}  // namespace lockstep::scan
