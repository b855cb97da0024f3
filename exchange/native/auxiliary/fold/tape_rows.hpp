// Extracts the trade prints and the newest quotes from a page of batches. `_scan_plain` in products.py is the
// specification.
#pragma once

#include <map>
#include <optional>

#include "event_batch.hpp"
#include "python/objects.hpp"

namespace lockstep::marketdata {

// Collects the market data service's trade prints, and each instrument's newest quote, from event batches.
class TapeScan {
 public:
  // `before(instrument_id)` gives its bid, ask and price offset; None for an unknown offset.
  TapeScan(PyObject* before, PyObject* exec_type) : before_(before), exec_type_(exec_type) {}

  // False for a bust or correction, and for prices that a double cannot divide as Python does.
  bool scan(std::string_view raw) {
    Batch batch(raw);
    return batch.each([&](const Record& r) {
      if (r.kind == EventKind::BBO_CHANGED_) {
        BboChanged e;
        if (!batch.read(r, e)) return false;
        InstrumentUpdate& own = touch(e.instrument_id, r.seq, batch.ts_ns());
        own.quote = e;
        own.bid = e.bid_price;
        own.ask = e.ask_price;
      } else if (r.kind == EventKind::TRADE_) {
        Trade e;
        return batch.read(r, e) && print(e, touch(e.instrument_id, r.seq, batch.ts_ns()));
      }
      return r.kind != EventKind::TRADE_BUSTED_ && r.kind != EventKind::TRADE_CORRECTED_;
    });
  }

  py::Ref result() const {
    py::Ref touched = py::list();
    for (const auto& [id, own] : touched_) {
      const auto& q = own.quote;
      py::Ref quote = q ? py::tuple(q->bid_price, q->bid_qty, q->ask_price, q->ask_qty) : py::make(Py_None);
      py::append(touched, py::tuple(id, own.seq, own.ts_ns, quote, own.print_seq, own.is_lit));
    }
    return py::tuple(prints_, touched);
  }

 private:
  // An instrument's newest quote and print within the page.
  struct InstrumentUpdate {
    uint64_t seq = 0, ts_ns = 0, print_seq = 0;
    bool is_lit = false;
    int64_t bid = 0, ask = 0;
    std::optional<int64_t> offset;
    std::optional<BboChanged> quote;
  };

  InstrumentUpdate& touch(uint32_t id, uint64_t seq, uint64_t ts_ns) {
    auto [found, is_new] = touched_.try_emplace(id);
    InstrumentUpdate& own = found->second;
    if (is_new) {
      py::Ref known = py::call(before_, id);
      own.bid = py::integer(py::item(known, 0));
      own.ask = py::integer(py::item(known, 1));
      if (PyObject* offset = py::item(known, 2); offset != Py_None) own.offset = py::integer(offset);
    }
    own.seq = seq;
    own.ts_ns = ts_ns;
    return own;
  }

  bool print(const Trade& e, InstrumentUpdate& own) {
    constexpr i128 exact = i128{1} << 53;
    i128 both = i128{own.bid} + own.ask, away = 2 * i128{e.price} - both;
    i128 base = own.offset ? both - 2 * i128{*own.offset} : 0;
    base = base < 0 ? -base : base;
    py::Ref spread = py::make(Py_None);
    if (e.aggressor && base && 0 < own.bid && own.bid < own.ask) {
      if (base > exact || away > exact || away < -exact) return false;
      spread = py::make(static_cast<double>(away) / static_cast<double>(base) *
                        (e.aggressor == Side::BUY_ ? 20'000 : -20'000));
    }
    int dark = (e.buy.flags & OrderFlag::DARK_BOOK_) != 0;
    own.print_seq = own.seq;
    own.is_lit |= !dark;
    py::append(prints_, py::tuple(e.instrument_id, own.seq, own.ts_ns, e.trade_id, exec_type_, e.price, e.qty,
                                  e.aggressor, dark, spread));
    return true;
  }

  PyObject *before_, *exec_type_;
  py::Ref prints_ = py::list();
  std::map<uint32_t, InstrumentUpdate> touched_;
};

}  // namespace lockstep::marketdata
