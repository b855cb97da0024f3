// The per-event bookkeeping of surveillance, on the Python objects of its state.
//
// `Tracker` in tracker.py is the specification. Every finding is made by a Python detector: this
// code only leaves out the calls that cannot have an effect.
#pragma once

#include <cmath>
#include <unordered_map>

#include "event_batch.hpp"
#include "python/objects.hpp"

namespace lockstep::surveillance {

using namespace py;

// Updates surveillance's Python state for each event, and calls the detectors that could find something.
class EventTracker {
 public:
  // `parts` is the result of `Tracker._parts`.
  explicit EventTracker(PyObject* parts) : parts_(parts) { read_marks(); }

  bool feed(std::string_view raw) {
    Batch batch(raw);
    return batch.each([&](const Record& r) {
      switch (r.kind) {
        case EventKind::ACCEPTED_: return take<Accepted>(batch, r);
        case EventKind::CANCELED_: return take<Canceled>(batch, r);
        case EventKind::REPLACED_: return take<Replaced>(batch, r);
        case EventKind::EXPIRED_: return take<Expired>(batch, r);
        case EventKind::TRADE_: return take<Trade>(batch, r);
        case EventKind::BBO_CHANGED_: return take<BboChanged>(batch, r);
        default: return true;
      }
    });
  }

 private:
  // A comparison of floats skips a detector only if it is this far from being close.
  static constexpr double kClearly = 1 - 1e-9;
  static constexpr int64_t kMillisecond = 1'000'000, kSecond = 1000 * kMillisecond, kDay = 86'400 * kSecond;
  enum Feature { kOrders, kCancels, kFills, kVolume };

  Ref part(const char* name) const { return attribute(parts_, name); }
  double limit(const char* name) const { return real(attribute(limits_, name)); }
  int64_t limit_ns(const char* name) const { return static_cast<int64_t>(limit(name) * 1e9); }

  void read_marks() {
    minute_end_ns_ = integer(attribute(state_, "minute_end_ns"));
    sweep_seq_ = integer(attribute(state_, "sweep_seq"));
  }

  template <class Event>
  bool take(const Batch& batch, const Record& r) {
    Event event;
    if (!batch.read(r, event)) return false;
    if (auto ts_ns = static_cast<int64_t>(batch.ts_ns()); ts_ns != ts_ns_) ts_ = make(ts_ns_ = ts_ns);
    seq_ = static_cast<int64_t>(r.seq);
    if (ts_ns_ >= minute_end_ns_) {
      call(close_minute_, seq_, ts_);
      read_marks();
    }
    if (seq_ >= sweep_seq_) {
      call(sweep_, seq_, ts_);
      read_marks();
      sides_.clear();
    }
    on(event);
    return true;
  }

  void on(const Accepted& e) { on_order(e.order, true, false, 0, 0); }
  void on(const Replaced& e) { on_order(e.order, true, true, 0, 0); }
  void on(const Canceled& e) { on_order(e.order, false, false, e.reason, e.canceled_qty); }
  void on(const Expired& e) {
    if (known_trader(market_of(e.order.instrument_id), make(e.order.account_id)))
      on_order(e.order, false, false, e.reason, 0);
  }
  void on(const BboChanged& e) {
    Ref market = market_of(e.instrument_id);
    bid_.set(market, e.bid_price);
    ask_.set(market, e.ask_price);
  }

  Ref market_of(uint32_t id) const { return Ref(PyObject_GetItem(markets_, make(id))); }

  PyObject* known_trader(PyObject* market, PyObject* account) const {
    PyObject* owner = find(groups_, account);
    return find(traders_(market), owner ? owner : account);
  }

  Ref trader_of(PyObject* market, PyObject* account) const {
    PyObject* trader = known_trader(market, account);
    if (!trader) return call(add_trader_, market, account, ts_);
    active_ns_.set(trader, ts_);
    return make(trader);
  }

  void report(PyObject* market, PyObject* finding) const {
    if (finding != Py_None) call(report_, market, finding);
  }

  void count(PyObject* trader, Feature feature, int64_t amount) const {
    PyObject* minute = minute_(trader);
    Ref sum(PyNumber_Add(item(minute, feature), make(amount)));
    check(PyList_SetItem(minute, feature, sum.release()));
  }

  // `Market.move_bp`. Python divides integers exactly, which doubles do only up to 53 bits.
  double move_bp(PyObject* market, int side, int64_t start, int64_t end) const {
    i128 change = (i128{end} - start) * (side == Side::BUY_ ? 10'000 : -10'000);
    i128 base = i128{start} - integer(price_offset_(market));
    base = base < 0 ? -base : base ? base : 1;
    constexpr i128 exact = i128{1} << 53;
    if (base > exact || change > exact || change < -exact)
      return real(call(attribute(market, "move_bp"), side, start, end));
    return static_cast<double>(static_cast<int64_t>(change)) / static_cast<double>(static_cast<int64_t>(base));
  }

  void on_order(const OrderState& o, bool is_entry, bool is_replace, int why, int64_t canceled) {
    Ref market = market_of(o.instrument_id), account = make(o.account_id), id = make(o.order_id);
    Ref trader = trader_of(market, account), old;
    if (PyObject* found = find(orders_(trader), id)) {
      old = make(found);
      check(PyDict_DelItem(orders_(trader), id));
    }
    auto act = [&](PyObject* kind, int64_t price, int64_t qty) {
      return call(act_, kind, seq_, ts_, account, id, o.side, price, qty);
    };
    bool is_near = false;
    if (o.leaves_qty && is_entry) {
      int64_t best = integer(o.side == Side::BUY_ ? bid_(market) : ask_(market));
      is_near = !(o.flags & unseen_) && has(shown_types_, o.ord_type) &&
                move_bp(market, o.side, o.price, best ? best : o.price) <= bait_distance_bp_;
      enter(market, trader, act(order_word_, o.price, o.leaves_qty), o, is_near);
    }
    if (!is_replace && !has(by_owner_, why)) return;
    if (!old) {
      if (has(one_by_one_, why) && ts_ns_ - integer(volume_ns_(trader)) < kSecond)
        report(market, call(stuffing_, limits_, trader, act(cancel_word_, o.price, canceled)));
      return;
    }
    int64_t left = integer(leaves_(old)), entered_ns = integer(ts_of_(entry_(old)));
    int64_t withdrawn = is_near ? std::max<int64_t>(left - o.leaves_qty, 0) : left;
    Ref cancel = act(cancel_word_, integer(price_(entry_(old))), withdrawn);
    count(trader, kCancels, 1);
    if (bait_(trader) != Py_None && withdrawn) report(market, call(spoofing_cancel_, limits_, market, trader, cancel));
    if (is_replace || has(one_by_one_, why)) {
      if (ts_ns_ - entered_ns < kSecond) report(market, call(stuffing_, limits_, trader, cancel));
    } else if (why == CancelReason::SELF_TRADE_PREVENTION_ && entered_ns < ts_ns_) {
      flipped_.set(trader, extended(flipped_(trader), tuple(old, cancel)));
    }
  }

  static bool has(int64_t mask, int value) { return value < 63 && (mask >> value & 1); }

  // [*items[-KEPT:], last], without those before position `from`.
  Ref extended(PyObject* items, PyObject* last, Py_ssize_t from = 0) const {
    Ref made(PyList_GetSlice(items, std::max(size(items) - kept_, from), size(items)));
    append(made, last);
    return made;
  }

  void enter(PyObject* market, PyObject* trader, PyObject* entry, const OrderState& o, bool is_near) {
    int64_t qty = o.leaves_qty;
    bool is_agency = o.flags & OrderFlag::AGENCY_;
    auto elapsed = static_cast<double>(integer(volume_ns_(trader)) - ts_ns_);
    // Volatile, so that no processor fuses the product with the sum and rounds differently.
    volatile double decayed = real(volume_(trader)) * std::exp(elapsed / (60.0 * kSecond));
    double before = decayed, log_size = real(log_size_(market));
    volume_.set(trader, before + static_cast<double>(qty));
    volume_ns_.set(trader, ts_);
    PyObject* orders = orders_(trader);
    Ref order = call(order_, entry, qty_(entry), is_near, std::exp(log_size), before, is_agency);
    check(PyDict_SetItem(orders, order_id_(entry), order));
    if (auto known = sides_.find(trader); known != sides_.end()) known->second |= integer(side_(entry));
    Py_ssize_t at = 0;
    if (PyObject* first; PyDict_Size(orders) > kept_ && PyDict_Next(orders, &at, &first, nullptr))
      check(PyDict_DelItem(orders, make(first)));
    int64_t seen = integer(order_count_(market));
    if (seen < typical_orders_) order_count_.set(market, ++seen);
    double step = (std::log(static_cast<double>(qty)) - log_size) / static_cast<double>(seen);
    log_size_.set(market, log_size + step);
    count(trader, kOrders, 1);
    count(trader, kVolume, qty);
    if (largest_(trader) == Py_None || qty > integer(qty_(largest_(trader)))) largest_.set(trader, entry);
  }

  void on(const Trade& e) {
    Ref market = market_of(e.instrument_id);
    Ref buy_account = make(e.buy.account_id), sell_account = make(e.sell.account_id);
    Ref buyer = trader_of(market, buy_account), seller = trader_of(market, sell_account);
    bool is_same = buyer == static_cast<PyObject*>(seller), is_wash = is_same;
    if (e.buy.account_id == e.sell.account_id || !find(groups_, buy_account) || !find(groups_, sell_account))
      is_wash = (is_same || (wash_same_member_ && main_of(buy_account) == main_of(sell_account))) &&
                !((e.buy.flags | e.sell.flags) & OrderFlag::AGENCY_);
    Ref seq = make(seq_), price = make(e.price), qty = make(e.qty), id = make(e.trade_id);
    auto act = [&](PyObject* account, const OrderState& o, int side, PyObject* other) {
      bool is_passive = e.aggressor == Side::BUY_ + Side::SELL_ - side;
      return call(act_, fill_word_, seq, ts_, account, o.order_id, side, price, qty, id, owner_(other), is_passive,
                  is_wash);
    };
    Ref buy = act(buy_account, e.buy, Side::BUY_, seller);
    Ref sell = act(sell_account, e.sell, Side::SELL_, buyer);
    if (!(e.buy.flags & OrderFlag::DARK_BOOK_)) append(tape_(market), tuple(buy, sell));
    Ref bid = fill(market, buyer, buy, e.buy), ask = fill(market, seller, sell, e.sell);
    if (finds_pumps_ && !count_calm_trade(market, buyer, seller, e))
      call(pump_trade_, market, buyer, seller, buy, sell, e.buy.flags);
    if (!finds_wash_) return;
    if (is_wash) {
      double typical =
          bid && ask ? std::min(real(typical_(bid)), real(typical_(ask))) : std::exp(real(log_size_(market)));
      report(market, call(self_trade_, limits_, market, buyer, sell, typical));
    } else if (!is_same && bid && ask) {
      PyObject *one = entry_(bid), *other = entry_(ask);
      if (std::abs(integer(ts_of_(one)) - integer(ts_of_(other))) <= matched_ns_ &&
          may_be_alike(real(qty_(one)), real(qty_(other))) && is_true(call(are_alike_, qty_(one), qty_(other)))) {
        if (may_be_in_ring(buyer, static_cast<double>(e.qty)))
          report(market, call(matched_trade_, limits_, market, buyer, buy));
        else
          matched_buy_.set(buyer, buy);
      }
    }
  }

  // `Tracker._pump_trade` for a trade that only adds to running sums. False, with nothing changed, for any other.
  bool count_calm_trade(PyObject* market, PyObject* buyer, PyObject* seller, const Trade& e) const {
    if (integer(underlying_id_(market))) return true;
    PyObject* buyer_totals = totals_today(buyer);
    PyObject* seller_totals = totals_today(seller);
    PyObject* watch = pump_(market);
    if (!buyer_totals || !seller_totals || watch == Py_None || (e.buy.flags & OrderFlag::DARK_BOOK_)) return false;
    if (size(early_buyers_(watch)) && ts_ns_ < integer(dump_end_ns_(watch))) return false;
    PyObject* bursts = bursts_(watch);
    PyObject* window = window_(bursts);
    if (!size(window)) return false;
    PyObject* second = item(window, size(window) - 1);
    if (ts_ns_ / kSecond > integer(second_number_(second))) return false;
    bool is_buy = e.aggressor == Side::BUY_;
    if (is_buy && ts_ns_ >= integer(quiet_until_ns_(bursts)) && may_have_risen(market, item(window, 0), e.price))
      return false;
    add_to(bought_, buyer_totals, e.qty);
    add_to(sold_, seller_totals, e.qty);
    if (is_buy) count_purchase(bursts, second, e.qty);
    return true;
  }

  // Null if the trader has not traded today.
  PyObject* totals_today(PyObject* trader) const {
    PyObject* days = days_(trader);
    if (!size(days)) return nullptr;
    PyObject* last = item(days, size(days) - 1);
    return integer(day_(last)) == ts_ns_ / kDay ? last : nullptr;
  }

  // Whether a price may be high enough, against the window's first second, for `BurstDetector._burst`.
  bool may_have_risen(PyObject* market, PyObject* first_second, int64_t price) const {
    double start = real(second_price_(first_second));
    auto now = static_cast<double>(i128{price} - integer(price_offset_(market)));
    return start <= 0 || now >= start * (1 + pump_rise_bp_ / 10'000) * kClearly;
  }

  void count_purchase(PyObject* bursts, PyObject* second, int64_t qty) const {
    add_to(second_qty_, second, qty);
    int64_t ms = ts_ns_ / kMillisecond;
    if (ms == integer(last_buy_ms_(bursts))) return;
    last_buy_ms_.set(bursts, ms);
    add_to(second_orders_, second, 1);
    add_to(window_orders_, bursts, 1);
  }

  static void add_to(const Slot& field, PyObject* object, int64_t amount) {
    field.set(object, Ref(PyNumber_Add(field(object), make(amount))));
  }

  int64_t main_of(PyObject* account) const {
    PyObject* main = find(shared_, account);
    return integer(main ? main : account);
  }

  bool may_be_alike(double one, double other) const {
    return most_ * one * kClearly <= other && other * kClearly <= one / most_;
  }

  // Whether enough of a trader's recent volume is in fills of about this size.
  bool may_be_in_ring(PyObject* trader, double qty) const {
    PyObject* fills = fills_(trader);
    double alike = 0, all = 0;
    for (Py_ssize_t at = first_since(fills, 0, ts_ns_ - horizon_ns_); at < size(fills); ++at) {
      auto own = static_cast<double>(integer(qty_(item(fills, at))));
      all += own;
      if (may_be_alike(own, qty)) alike += own;
    }
    return alike >= wash_share_ * all * kClearly;
  }

  // The acts are in the order of their times.
  Py_ssize_t first_since(PyObject* acts, Py_ssize_t at, int64_t start_ns) const {
    while (at < size(acts) && integer(ts_of_(item(acts, at))) < start_ns) ++at;
    return at;
  }

  // Returns the remembered order, if there is one.
  Ref fill(PyObject* market, PyObject* trader, PyObject* act, const OrderState& o) {
    Ref order;
    if (PyObject* found = find(orders_(trader), order_id_(act))) {
      order = make(found);
      leaves_.set(order, o.leaves_qty);
      if (!o.leaves_qty) check(PyDict_DelItem(orders_(trader), order_id_(act)));
    }
    PyObject* fills = fills_(trader);
    append(fills, act);
    if (size(fills) > kept_) check(PyList_SetSlice(fills, 0, size(fills) - kept_, nullptr));
    count(trader, kFills, 1);
    if (finds_spoofing_) {
      if (may_be_baited(trader, act)) report(market, call(spoofing_fill_, limits_, market, trader, act));
      if (has_relatives_(trader) == Py_True && !(o.flags & OrderFlag::AGENCY_))
        call(related_fill_, market, trader, act);
    }
    if (finds_ignition_) follow_run(market, trader, act);
    if (o.flags & (OrderFlag::PRINCIPAL_ | OrderFlag::AGENCY_)) {
      Ref member = make(o.member_id);
      PyObject* own = find(principal_(market), member);
      if (o.flags & OrderFlag::PRINCIPAL_)
        check(PyDict_SetItem(principal_(market), member, extended(own ? make(own) : list(), act)));
      else if (order && own && size(own))
        report(market, call(client_fill_, limits_, market, own, order, act));
    }
    return order;
  }

  // Whether the orders opposite a fill may be large enough for `spoofing.on_fill`.
  bool may_be_baited(PyObject* trader, PyObject* act) {
    PyObject *flipped = flipped_(trader), *side = side_(act), *order = nullptr;
    if (size(flipped)) {
      PyObject* cancel = PyTuple_GetItem(item(flipped, size(flipped) - 1), 1);
      if (!cancel) throw Raised();
      if (ts_ns_ - integer(ts_of_(cancel)) < kSecond) return true;
    }
    auto [known, is_new] = sides_.try_emplace(trader);
    for (Py_ssize_t at = 0; is_new && PyDict_Next(orders_(trader), &at, nullptr, &order);)
      known->second |= integer(side_(entry_(order)));
    if (!(known->second & ~integer(side))) return false;
    auto is_opposite = [&](PyObject* entry) { return side_(entry) != side && integer(side_(entry)) != integer(side); };
    double shown = 0;
    bool has_shown = false;
    for (Py_ssize_t at = 0; PyDict_Next(orders_(trader), &at, nullptr, &order);)
      if (is_opposite(entry_(order)) && is_near_(order) == Py_True &&
          integer(ts_of_(entry_(order))) >= ts_ns_ - bait_age_ns_) {
        shown += static_cast<double>(integer(leaves_(order)));
        has_shown = true;
      }
    if (!has_shown) return false;
    double genuine = real(qty_(act));
    for (Py_ssize_t at = 0; PyDict_Next(orders_(trader), &at, nullptr, &order);)
      if (!is_opposite(entry_(order))) genuine += static_cast<double>(integer(leaves_(order)));
    double others = real(volume_(trader)) * kClearly - genuine / kClearly;
    return shown >= bait_ratio_ * genuine * kClearly && shown >= bait_share_ * others * kClearly;
  }

  // `ignition.on_fill`, which is called only to unwind a run that moved the price.
  void follow_run(PyObject* market, PyObject* trader, PyObject* act) {
    bool is_passive = is_passive_(act) == Py_True;
    if (PyObject* run = run_of_(trader); run != Py_None) {
      PyObject *fills = run_fills_(run), *first = item(fills, 0);
      auto side = static_cast<int>(integer(side_(first)));
      if (side == integer(side_(act))) {
        if (is_passive) return;
        Py_ssize_t from = std::max<Py_ssize_t>(size(fills) - kept_, 0);
        from = first_since(fills, from, ts_ns_ - ignition_run_ns_);
        if (Py_REFCNT(run) > 1 || Py_REFCNT(fills) > 1 || size(run_exits_(run)))
          return run_of_.set(trader, call(run_, extended(fills, act, from)));
        check(PyList_SetSlice(fills, 0, from, nullptr));  // nothing else has the run, so it needs no copy
        return append(fills, act);
      }
      int64_t last = integer(price_(item(fills, size(fills) - 1)));
      if (move_bp(market, side, integer(price_(first)), last) >= ignition_move_bp_)
        return report(market, call(ignition_, limits_, market, trader, act));
    }
    run_of_.set(trader, is_passive ? make(Py_None) : call(run_, extended(list(), act)));
  }

  PyObject* parts_;
  Ref state_ = part("state"), limits_ = part("limits"), groups_ = part("groups");
  Ref markets_ = attribute(state_, "markets"), shared_ = attribute(state_, "shared");
  Ref close_minute_ = part("close_minute"), sweep_ = part("sweep"), report_ = part("report");
  Ref add_trader_ = part("add_trader"), related_fill_ = part("related_fill"), pump_trade_ = part("pump_trade");
  bool finds_spoofing_ = is_true(part("finds_spoofing")), finds_wash_ = is_true(part("finds_wash"));
  bool finds_ignition_ = is_true(part("finds_ignition")), finds_pumps_ = is_true(part("finds_pumps"));
  Ref act_ = part("Act"), order_ = part("Order"), run_ = part("Run");
  Ref trader_ = part("Trader"), market_ = part("Market");
  Ref day_totals_ = part("DayTotals");
  Ref pump_watch_ = part("PumpWatch");
  Ref burst_detector_ = part("BurstDetector");
  Ref second_ = part("Second");
  Ref stuffing_ = attribute(part("stuffing"), "on_cancel");
  Ref spoofing_cancel_ = attribute(part("spoofing"), "on_cancel");
  Ref spoofing_fill_ = attribute(part("spoofing"), "on_fill");
  Ref ignition_ = attribute(part("ignition"), "on_fill");
  Ref client_fill_ = attribute(part("front_running"), "on_client_fill");
  Ref self_trade_ = attribute(part("wash"), "on_self_trade");
  Ref matched_trade_ = attribute(part("wash"), "on_matched_trade");
  Ref are_alike_ = attribute(part("wash"), "are_alike");
  Ref order_word_ = text("order"), cancel_word_ = text("cancel"), fill_word_ = text("fill");

  Py_ssize_t kept_ = integer(part("KEPT"));
  int64_t typical_orders_ = integer(part("TYPICAL_ORDERS"));
  int64_t matched_ns_ = integer(part("MATCHED_NS")), horizon_ns_ = integer(part("HORIZON_NS"));
  int64_t unseen_ = integer(part("UNSEEN")), shown_types_ = integer(part("SHOWN_TYPES"));
  int64_t by_owner_ = integer(part("BY_OWNER")), one_by_one_ = integer(part("ONE_BY_ONE"));
  double most_ = real(part("MOST"));

  double bait_distance_bp_ = limit("bait_distance_bp"), bait_ratio_ = limit("bait_ratio");
  double bait_share_ = limit("bait_share"), wash_share_ = limit("wash_share");
  double ignition_move_bp_ = limit("ignition_move_bp");
  double pump_rise_bp_ = limit("pump_rise_bp");
  int64_t bait_age_ns_ = limit_ns("bait_age_s"), ignition_run_ns_ = limit_ns("ignition_run_s");
  bool wash_same_member_ = is_true(attribute(limits_, "wash_same_member"));

  Slot ts_of_{act_, "ts_ns"}, order_id_{act_, "order_id"}, side_{act_, "side"};
  Slot price_{act_, "price"}, qty_{act_, "qty"}, is_passive_{act_, "is_passive"};
  Slot entry_{order_, "entry"}, leaves_{order_, "leaves"}, is_near_{order_, "is_near"};
  Slot typical_{order_, "typical"}, run_fills_{run_, "fills"}, run_exits_{run_, "exits"};
  Slot owner_{trader_, "owner"}, active_ns_{trader_, "active_ns"}, orders_{trader_, "orders"};
  Slot fills_{trader_, "fills"}, volume_{trader_, "volume"}, volume_ns_{trader_, "volume_ns"};
  Slot bait_{trader_, "bait"}, flipped_{trader_, "flipped"}, run_of_{trader_, "run"};
  Slot matched_buy_{trader_, "matched_buy"}, minute_{trader_, "minute"};
  Slot largest_{trader_, "largest"}, has_relatives_{trader_, "has_relatives"};
  Slot price_offset_{market_, "price_offset"}, bid_{market_, "bid"}, ask_{market_, "ask"};
  Slot order_count_{market_, "order_count"}, log_size_{market_, "log_size"};
  Slot tape_{market_, "tape"}, traders_{market_, "traders"}, principal_{market_, "principal"};
  Slot underlying_id_{market_, "underlying_id"}, pump_{market_, "pump"}, days_{trader_, "days"};
  Slot day_{day_totals_, "day"}, bought_{day_totals_, "bought"}, sold_{day_totals_, "sold"};
  Slot bursts_{pump_watch_, "bursts"}, early_buyers_{pump_watch_, "buyers"}, dump_end_ns_{pump_watch_, "dump_end_ns"};
  Slot window_{burst_detector_, "window"}, window_orders_{burst_detector_, "orders"};
  Slot last_buy_ms_{burst_detector_, "last_buy_ms"}, quiet_until_ns_{burst_detector_, "quiet_until_ns"};
  Slot second_number_{second_, "number"}, second_price_{second_, "price"};
  Slot second_orders_{second_, "orders"}, second_qty_{second_, "qty"};

  int64_t minute_end_ns_ = 0, sweep_seq_ = 0, seq_ = 0, ts_ns_ = -1;
  Ref ts_;
  std::unordered_map<PyObject*, int64_t> sides_;  // by trader, on which it may have orders, as bits
};

}  // namespace lockstep::surveillance
