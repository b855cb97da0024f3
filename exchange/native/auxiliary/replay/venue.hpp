// One instrument of a backtest's engine: the twin of RecordedOrders in backtest/replay/recorded_orders.py,
// which is called for whatever concerns a strategy. Prices are in units of 1e-9, and quantities in lots.
#pragma once

#include <algorithm>

#include "engine_port.hpp"
#include "sim/results.hpp"

namespace lockstep::replay {

using py::Ref;

inline constexpr int kBid = 1, kAsk = 2;
constexpr int opposite(int side) { return kBid + kAsk - side; }
// Lower is better.
constexpr int64_t rank(int side, int64_t price) { return side == kBid ? -price : price; }

// The engine, clock and Python objects that all instruments of a backtest share.
struct RunContext {
  EnginePort* engine = nullptr;
  Ref context, clock, queue, watchers, listeners;
  uint32_t maker = 0, taker = 0, taker_account = 0;
  int64_t now_ns = 0;
  uint64_t calls = 1;  // of Python, in which the strategy's orders may have changed
  bool has_changed = false;  // a book, where a strategy watches it

  void show_time() { py::check(PyObject_SetAttrString(clock, "now_ns", py::make(now_ns))); }
  Ref call(PyObject* object, const char* method, const auto&... values) {
    show_time();
    ++calls;
    return py::call(py::attribute(object, method), values...);
  }
};

// The order id and account under which the engine knows a recorded order.
struct OrderHandle {
  uint64_t order_id = 0;
  uint32_t account = 0;
};

// Sends one instrument's recorded orders, cancels and trades to the backtest's engine.
class Venue {
 public:
  // `account` is 0 where an account can have only so many orders.
  Venue(RunContext& host, PyObject* twin, uint32_t instrument, uint32_t account, int64_t lot_size)
      : host_(host), twin_(py::make(twin)), instrument_(instrument), account_(account), lot_size_(lot_size) {}

  OrderHandle place(int side, int64_t price, int64_t lots, uint16_t flags = 0) {
    uint32_t account = account_ ? account_ : free_account();
    return {send(price, lots, order(host_.maker, account, side, TimeInForce::GTC_, flags, price, lots)), account};
  }
  void resize(OrderHandle handle, int64_t lots) {
    send(0, 0, ReplaceOrder{.member_id = host_.maker, .order_id = handle.order_id, .order_qty = lots * lot_size_},
         false);
  }
  void cancel(OrderHandle handle) {
    if (!account_) free_.push_back(handle.account);
    send(0, 0, CancelOrder{.member_id = host_.maker, .order_id = handle.order_id});
  }
  void take(int side, int64_t price, int64_t lots) {
    host_.has_changed = true;
    send(price, lots, order(host_.taker, host_.taker_account, opposite(side), TimeInForce::IOC_, 0, price, lots));
  }
  void report(int side, int64_t price, int64_t lots) {
    if (py::size(host_.listeners)) call("report_lots", side, price, lots);
  }
  void set_open(bool is_open) {
    host_.has_changed = true;
    call("set_phase", is_open ? "continuous" : "halted");
  }
  // A quantity of the engine, with so many lots more.
  int64_t with_lots(int64_t qty, int64_t lots) const {
    if (__builtin_mul_overflow(lots, lot_size_, &lots) || __builtin_add_overflow(qty, lots, &qty))
      py::raise(PyExc_ValueError, "a level has more than 2**63 units; give the instrument a larger lot");
    return qty;
  }
  bool rest_at(int side, int64_t price) { return std::ranges::count(own_prices(side), price); }
  // The strategy is about to enter an order.
  void expect(int side, int64_t price) { boldest_[side] = std::min(boldest_[side], rank(side, price)); }
  // Whether a recorded order would trade with one of the strategy's.
  bool would_trade(int side, int64_t price) {
    int other = opposite(side);
    if (rank(other, price) < boldest_[other]) return false;
    boldest_[other] = INT64_MAX;
    for (int64_t own : own_prices(other)) expect(other, own);
    return rank(other, price) >= boldest_[other];
  }
  void requeue(int side, int64_t price) { call("requeue", side, price); }
  void follow(int64_t kind, int64_t price, int64_t lots) { call("follow", kind, price, lots); }

  // Changes beyond a price are of no interest; with 0, all are.
  void watch(int side, int64_t price) { watched_[side] = price ? rank(side, price) : INT64_MAX; }
  void touch(int side, int64_t price) { host_.has_changed |= rank(side, price) <= watched_[side]; }

 private:
  template <class... Values>
  Ref call(const char* method, const Values&... values) {
    return host_.call(twin_, method, values...);
  }
  Ref call(const char* method, const char* word) { return call(method, py::text(word).get()); }

  const std::vector<int64_t>& own_prices(int side) {
    if (std::exchange(asked_[side], host_.calls) != host_.calls) {
      Ref prices = py::call(py::attribute(twin_, "own_prices"), side);
      own_[side].clear();
      for (Py_ssize_t at = 0; at < py::size(prices); ++at) own_[side].push_back(py::integer(py::item(prices, at)));
    }
    return own_[side];
  }
  NewOrder order(uint32_t member, uint32_t account, int side, uint8_t tif, uint16_t flags, int64_t price,
                 int64_t lots) {
    return {member, account, instrument_, uint8_t(side), 0, tif, 0, flags, lots * lot_size_, price};
  }
  uint32_t free_account() {
    if (free_.empty()) {
      unsigned account, room;
      py::read_tuple(Ref(PyObject_CallMethod(twin_, "add_account", nullptr)), "II", &account, &room);
      free_.assign(room, account);
    }
    uint32_t account = free_.back();
    free_.pop_back();
    return account;
  }

  // Applies a command, and gives the order id if it is a new order.
  uint64_t send(int64_t price, int64_t lots, const auto&... command) {
    uint8_t memory[sim::Entry::kHead + sim::Entry::kCommandMax];
    sim::Entry entry(host_.context, memory, sizeof memory);
    entry.add(command...);
    std::string_view raw = host_.engine->apply(entry.sealed()).batch;
    entry.count_as_applied(raw);
    Batch batch(raw);
    uint64_t order_id = 0;
    bool is_first = true, is_private = true;
    batch.each([&](const Record& r) {
      bool is_outcome = r.command_no == 0 && std::exchange(is_first, false);
      if (is_outcome && lots) order_id = sim::outcome_of(batch, r).order_id;
      is_private &= is_outcome ? r.kind != EventKind::REJECTED_ : !concerns_others(batch, r);
      return true;
    });
    if (!is_private) {
      host_.has_changed = true;
      call("route_events", py::bytes(raw).get(), price, lots);
    }
    return order_id;
  }
  bool concerns_others(const Batch& batch, const Record& r) const {
    using namespace EventKind;
    auto is_other = [&](const OrderState& one) { return one.member_id != host_.maker && one.member_id != host_.taker; };
    switch (r.kind) {
      case TRADE_: {
        auto trade = sim::event_of<Trade>(batch, r);
        return is_other(trade.buy) || is_other(trade.sell);
      }
      case CANCELED_: return is_other(sim::event_of<Canceled>(batch, r).order);
      case ACCEPTED_:
      case REPLACED_:
      case EXPIRED_:
      case RESTATED_:
      case TRIGGERED_: return true;
    }
    return false;
  }

  RunContext& host_;
  Ref twin_;
  uint32_t instrument_, account_;
  int64_t lot_size_, watched_[3] = {0, INT64_MAX, INT64_MAX};
  std::vector<uint32_t> free_;
  std::vector<int64_t> own_[3];
  uint64_t asked_[3] = {};
  int64_t boldest_[3] = {0, INT64_MAX, INT64_MAX};  // no order of the strategy has a better rank
};

}  // namespace lockstep::replay
