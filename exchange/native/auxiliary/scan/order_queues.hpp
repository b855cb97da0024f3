// The displayed book, order by order, rebuilt from events.
//
// An order that enters a queue stays pending until its command ends, so that only what rests is
// published. Each entry gets the next anonymous reference: a queue is ordered by reference, and an
// iceberg's next tranche looks like a new order.
#pragma once

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "event_batch.hpp"
#include "id_table.hpp"

namespace lockstep::scan {

// An open order in the order-by-order book. feeds/market/order_queues.py reads this layout.
struct QueuedOrder {
  enum Hold : int64_t { kHidden = 1, kStop = 2, kParked = 4, kSuspended = 8 };
  int64_t instrument_id, order_id, account_id, side, price, leaves, tranche, shown, holds;
  int64_t reference;  // 0 = not displayed; while pending, minus its place in that list
};

// One message of the order-by-order feed. feeds/market/order_queues.py reads this layout.
struct BookChange {
  enum Action : int64_t { kAdd = 1, kExecute, kCancel, kCrossExecute, kPrint, kCross, kBust };
  int64_t seq, ts_ns, instrument_id, action, reference, side, price, qty, remaining;
  int64_t trade_id, trade_price, phase, order_id;
};

// Rebuilds every instrument's order-by-order book from events, and lists the changes that each batch makes.
class OrderQueues {
 public:
  // The open orders and the trading phase of one instrument.
  struct Book {
    int64_t phase = Phase::CLOSED_;
    IdTable<QueuedOrder> orders;
  };
  std::unordered_map<int64_t, Book> books;
  std::vector<BookChange> changes;
  int64_t last_reference = 0;

  bool apply(std::string_view raw) {
    changes.clear();
    Batch batch(raw);
    uint32_t command_no = 0;
    bool fine = batch.each([&](const Record& r) {
      if (r.command_no != command_no || r.kind == EventKind::LEVEL_CHANGED_) publish();
      command_no = r.command_no;
      seq_ = static_cast<int64_t>(r.seq);
      ts_ns_ = static_cast<int64_t>(batch.ts_ns());
      auto as = [&](auto event) {
        if (!batch.read(r, event) || has_negative_qty(event)) return false;
        on(event);
        return true;
      };
      switch (r.kind) {
        case EventKind::ACCEPTED_: return as(Accepted{});
        case EventKind::TRADE_: return as(Trade{});
        case EventKind::CANCELED_: return as(Canceled{});
        case EventKind::EXPIRED_: return as(Expired{});
        case EventKind::REPLACED_: return as(Replaced{});
        case EventKind::RESTATED_: return as(Restated{});
        case EventKind::REQUEUED_: return as(Requeued{});
        case EventKind::TRIGGERED_: return as(Triggered{});
        case EventKind::TERMS_CHANGED_: return as(TermsChanged{});
        case EventKind::PHASE_CHANGED_: return as(PhaseChanged{});
        case EventKind::TRADE_BUSTED_: return as(TradeBusted{});
        case EventKind::TRADE_CORRECTED_: return as(TradeCorrected{});
        default: return true;
      }
    });
    publish();
    return fine;
  }

  // Bids, then asks, each in priority order, as the additions that would build the book.
  std::vector<BookChange> displayed(int64_t instrument_id, int64_t ts_ns) {
    std::vector<BookChange> found;
    books[instrument_id].orders.each([&](const QueuedOrder& o) {
      if (o.reference)
        found.push_back({0, ts_ns, instrument_id, BookChange::kAdd, o.reference, o.side, o.price, o.shown, o.shown, 0,
                         0, 0, o.order_id});
    });
    std::sort(found.begin(), found.end(), [](const BookChange& a, const BookChange& b) {
      if (a.side != b.side) return a.side < b.side;
      if (a.price != b.price) return (a.price > b.price) == (a.side == Side::BUY_);
      return a.reference < b.reference;
    });
    return found;
  }

  // Starts a copy of the orders as they are now. `copy_some` gives it in parts, and batches may be applied between.
  void begin_copy() {
    copy_ = Copy{};
    for (const auto& [instrument_id, book] : books) copy_->books.push_back(&book);
  }

  // Returns up to about `count` more orders of the copy, or nullopt after the last. One may come twice, unchanged.
  std::optional<std::vector<QueuedOrder>> copy_some(size_t count) {
    if (!copy_ || copy_->books.empty()) {
      copy_.reset();
      return std::nullopt;
    }
    std::vector<QueuedOrder> orders = std::exchange(copy_->preserved, {});
    for (; count > 0 && !copy_->books.empty(); --count) {
      const std::deque<QueuedOrder>& storage = copy_->books.back()->orders.storage();
      if (copy_->next_place >= storage.size()) {
        copy_->books.pop_back();
        copy_->next_place = 0;
        continue;
      }
      const QueuedOrder& order = storage[copy_->next_place++];
      if (order.order_id && !copy_->changed.contains(&order)) orders.push_back(order);
    }
    return orders;
  }

 private:
  // The progress of a copy. An order that changes during it is preserved first, and then skipped by the scan.
  struct Copy {
    std::vector<const Book*> books;  // Those that remain; the last one is scanned from `next_place` on.
    size_t next_place = 0;
    std::unordered_set<const QueuedOrder*> changed;
    std::vector<QueuedOrder> preserved;
  };

  // Only a damaged batch has a negative quantity, which could overflow the subtractions below.
  static bool has_negative_qty(const Trade& e) { return e.qty < 0 || e.buy.leaves_qty < 0 || e.sell.leaves_qty < 0; }
  static bool has_negative_qty(const Requeued& e) { return e.shown_qty < 0; }
  static bool has_negative_qty(const TermsChanged& e) { return e.terms.display_qty < 0; }
  static bool has_negative_qty(const TradeBusted& e) { return e.qty < 0; }
  static bool has_negative_qty(const TradeCorrected& e) { return e.qty < 0 || e.former_qty < 0; }
  static bool has_negative_qty(const PhaseChanged&) { return false; }
  static bool has_negative_qty(const auto& e) { return e.order.leaves_qty < 0; }

  // Storage that holds no order has the id 0.
  void before_change(const QueuedOrder& order) {
    if (copy_ && copy_->changed.insert(&order).second && order.order_id) copy_->preserved.push_back(order);
  }

  QueuedOrder* find(int64_t instrument_id, uint64_t order_id) {
    QueuedOrder* order = books[instrument_id].orders.find(static_cast<int64_t>(order_id));
    if (order) before_change(*order);
    return order;
  }
  QueuedOrder* find(const OrderState& s) { return find(s.instrument_id, s.order_id); }

  void on(const Accepted& e) {
    const OrderState& s = e.order;
    if (s.flags & (OrderFlag::HIDDEN_ | OrderFlag::ALL_OR_NONE_ | OrderFlag::DARK_BOOK_)) return;
    Book& book = books[s.instrument_id];
    auto id = static_cast<int64_t>(s.order_id);
    QueuedOrder& o = book.orders[id];
    before_change(o);
    o = {s.instrument_id, id, s.account_id, s.side, 0, 0, 0, 0, 0, 0};
    if (s.ord_type == OrdType::STOP_ || s.ord_type == OrdType::STOP_LIMIT_ || s.ord_type == OrdType::TRAILING_STOP_ ||
        s.ord_type == OrdType::TRAILING_STOP_LIMIT_ || s.ord_type == OrdType::MARKET_IF_TOUCHED_ ||
        s.ord_type == OrdType::LIMIT_IF_TOUCHED_)
      o.holds |= QueuedOrder::kStop;
    if (s.time_in_force == TimeInForce::AT_THE_CLOSE_ && book.phase != Phase::CLOSING_AUCTION_)
      o.holds |= QueuedOrder::kParked;
    enter(o, s);
  }
  void on(const Canceled& e) { remove(find(e.order)); }
  void on(const Expired& e) { remove(find(e.order)); }
  void on(const PhaseChanged& e) { books[e.instrument_id].phase = e.phase; }
  void on(const Replaced& e) {
    QueuedOrder* o = find(e.order);
    if (!o) return;
    if (e.order.ord_type == OrdType::LIMIT_ || e.order.ord_type == OrdType::MARKET_) o->holds &= ~QueuedOrder::kStop;
    e.kept_priority ? reduce(*o, e.order) : enter(*o, e.order);
  }
  void on(const Restated& e) {
    QueuedOrder* o = find(e.order);
    if (!o) return;
    bool stays = e.order.price == o->price && e.order.leaves_qty <= o->leaves && !(o->holds & QueuedOrder::kSuspended);
    stays ? reduce(*o, e.order) : enter(*o, e.order);
  }
  void on(const Requeued& e) {
    QueuedOrder* o = find(e.instrument_id, e.order_id);
    if (!o) return;
    o->holds = e.is_parked ? o->holds | QueuedOrder::kParked : o->holds & ~QueuedOrder::kParked;
    requeue(*o);
    if (e.shown_qty) o->shown = e.shown_qty;
  }
  void on(const Triggered& e) {
    QueuedOrder* o = find(e.order);
    if (!o) return;
    o->holds &= ~QueuedOrder::kStop;
    enter(*o, e.order);
  }
  void on(const TermsChanged& e) {
    QueuedOrder* o = find(e.order);
    if (!o) return;
    if (e.terms.peg == PegType::MIDPOINT_) o->holds |= QueuedOrder::kHidden;
    if (o->tranche == e.terms.display_qty) return;
    o->tranche = e.terms.display_qty;
    requeue(*o);
  }
  void on(const Trade& e) {
    bool is_cross = !e.aggressor && !(e.buy.flags & OrderFlag::DARK_BOOK_);
    int64_t undisplayed = e.qty - fill(e, e.buy);
    undisplayed -= fill(e, e.sell);
    if (is_cross)
      print(BookChange::kCross, e, e.qty);
    else if (undisplayed > 0)
      print(BookChange::kPrint, e, undisplayed);
  }
  void on(const TradeBusted& e) { print(BookChange::kBust, e, e.qty); }
  void on(const TradeCorrected& e) {
    print(BookChange::kBust, e, e.former_qty);
    print(BookChange::kPrint, e, e.qty);
  }

  // Returns how much of the trade was displayed quantity of this order.
  int64_t fill(const Trade& e, const OrderState& s) {
    QueuedOrder* o = find(s);
    if (!o) return 0;
    int64_t displayed = 0;
    if (s.side == e.aggressor) {
      enter(*o, s);
    } else {
      int64_t taken = std::min<int64_t>(o->shown, e.qty);
      o->shown -= taken;
      o->leaves = s.leaves_qty;
      if (o->reference > 0) {
        emit(e.aggressor ? BookChange::kExecute : BookChange::kCrossExecute, *o, taken);
        changes.back().trade_id = static_cast<int64_t>(e.trade_id);
        changes.back().trade_price = e.price;
        displayed = taken;
      }
      if (!o->shown) requeue(*o);
    }
    if (!s.leaves_qty) remove(o);
    return displayed;
  }

  void enter(QueuedOrder& o, const OrderState& s) {
    shrink(o, 0);
    o.price = s.price;
    o.leaves = s.leaves_qty;
    o.holds &= ~QueuedOrder::kSuspended;
    if (s.ord_status == OrdStatus::SUSPENDED_) o.holds |= QueuedOrder::kSuspended;
    requeue(o);
  }
  void requeue(QueuedOrder& o) {
    shrink(o, 0);
    o.shown = o.tranche ? std::min(o.tranche, o.leaves) : o.leaves;
    if (o.reference < 0) pending_[static_cast<size_t>(-o.reference - 1)] = nullptr;
    pending_.push_back(&o);
    o.reference = -std::ssize(pending_);
  }
  void reduce(QueuedOrder& o, const OrderState& s) {
    o.leaves = s.leaves_qty;
    shrink(o, o.leaves);
  }
  void shrink(QueuedOrder& o, int64_t most) {
    if (o.shown <= most) return;
    int64_t less = o.shown - most;
    o.shown = most;
    if (o.reference > 0) emit(BookChange::kCancel, o, less);
  }
  void remove(QueuedOrder* o) {
    if (!o) return;
    shrink(*o, 0);
    if (o->reference < 0) pending_[static_cast<size_t>(-o->reference - 1)] = nullptr;
    books[o->instrument_id].orders.erase(std::exchange(o->order_id, 0));
  }
  void publish() {
    for (QueuedOrder* o : pending_) {
      if (!o) continue;
      o->reference = o->price && o->shown && !o->holds ? ++last_reference : 0;
      if (o->reference) emit(BookChange::kAdd, *o, o->shown);
    }
    pending_.clear();
  }

  void emit(BookChange::Action action, const QueuedOrder& o, int64_t qty) {
    changes.push_back(
        {seq_, ts_ns_, o.instrument_id, action, o.reference, o.side, o.price, qty, o.shown, 0, 0, 0, o.order_id});
  }
  template <class Event>
  void print(BookChange::Action action, const Event& e, int64_t qty) {
    changes.push_back({seq_, ts_ns_, e.instrument_id, action, 0, 0, 0, qty, 0, static_cast<int64_t>(e.trade_id),
                       e.price, books[e.instrument_id].phase, 0});
  }

  std::vector<QueuedOrder*> pending_;
  std::optional<Copy> copy_;
  int64_t seq_ = 0, ts_ns_ = 0;
};

}  // namespace lockstep::scan
