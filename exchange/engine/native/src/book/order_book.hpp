// The order book of one instrument: price levels, a FIFO queue in each, what is displayed.
//
// A level has two queues in time priority: what is displayed, and behind it what is dark (R4.1).
// Orders without a price have a queue in front of all levels; AT_THE_CLOSE orders are parked beside
// the book until the closing call. While a command runs the book notes each level that it touches
// with what it displayed before; `changes` tells the difference when the command is done (R11.1).
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "memory/reusable_list.hpp"
#include "book/order.hpp"
#include "book/level_array.hpp"

namespace lockstep {

// The first cache line has all that a displayed order changes.
struct alignas(64) Level {
  int64_t price = 0;
  int64_t qty = 0;  // what is displayed
  i128 auction_qty = 0;  // what takes part in an uncross
  Queue queue;
  uint32_t anchors = 0;  // displayed orders that are no pegs
  uint32_t stamp = 0;  // its own for as long as it stands in the book, 0 = it does not
  Queue dark;
  uint32_t wholes = 0;  // all-or-none orders
  bool is_draining = false;  // an order has left it since `Book::keeps_empty` was set

  bool empty() const { return !queue.head && !dark.head; }
};

// A level that a command has changed, and what it displayed before.
struct Touched {
  int side;
  int64_t price, qty;
  uint32_t count;
  const Level* level;
  uint32_t stamp;
};
struct TouchedList : Notes<Touched> {
  TouchedList* next = nullptr;  // of those that nobody uses
};

// The levels of all books: one may stand in another book before the command is done. So stamps are
// drawn here, not by the book. And what books note while a command runs: few do, so they take turns
// with a few lists, which stay in the processor's caches.
class Levels {
 public:
  explicit Levels(Region& region) : pool_(region) {}
  [[gnu::always_inline]] Level* take() {
    Level* l = pool_.take();
    if (!++last_stamp_) ++last_stamp_;
    l->stamp = last_stamp_;
    return l;
  }
  void give(Level* l) {
    l->stamp = 0;
    pool_.give(l);
  }
  // An empty list; `give` it back as one.
  [[gnu::always_inline]] TouchedList* take_list() {
    if (!spare_) [[unlikely]]
      spare_ = &lists_.emplace_back();
    return std::exchange(spare_, spare_->next);
  }
  void give(TouchedList* list) { list->next = std::exchange(spare_, list); }

 private:
  Pool<Level> pool_;
  uint32_t last_stamp_ = 0;
  std::deque<TouchedList> lists_;
  TouchedList* spare_ = nullptr;
};

// All levels of one side.
struct BookSide {
  int side = 0;
  Rungs rungs;
  uint32_t undisplayed = 0;  // levels that display nothing
  uint32_t unanchored = 0;  // levels without a displayed order that is no peg
  Queue market;
  i128 market_qty = 0;
  std::map<int64_t, i128> caps;  // those of them that are bounded (R8.7), by `cap_price`

  // Adds a signed quantity of an order without a price.
  void gather_market(const Order* o, i128 qty) {
    market_qty += qty;
    if (int64_t cap = o->cap_price())
      if (!(caps[cap] += qty)) caps.erase(cap);
  }
  i128 unbounded_qty() const {
    i128 found = market_qty;
    for (auto& [cap, qty] : caps) found -= qty;
    return found;
  }
  // The quantity of orders without a price that may execute at this one.
  i128 market_within(int64_t price) const {
    i128 found = market_qty;
    for (auto& [cap, qty] : caps)
      if (side == Side::BUY_ ? price > cap : price < cap) found -= qty;
    return found;
  }
  int64_t key(int64_t price) const { return side == Side::BUY_ ? price : -price; }
  [[gnu::always_inline]] size_t place(int64_t k) const {
    constexpr size_t near = 8;  // most prices are among so many best ones
    size_t size = rungs.size();
    if (size < near || rungs[size - near].key >= k) return place_among_all(k);
    size_t at = size - near;
    for (size_t step = near / 2; step; step /= 2) at += step * (rungs[at + step].key < k);
    return at + 1;
  }
  // Both halve without a branch: which way a search goes cannot be predicted.
  [[gnu::noinline]] size_t place_among_all(int64_t k) const {
    if (rungs.empty()) return 0;
    size_t at = 0;
    for (size_t left = rungs.size(); left > 1; left -= left / 2) at += left / 2 * (rungs[at + left / 2].key < k);
    return at + (rungs[at].key < k);
  }
  [[gnu::always_inline]] Level* find(int64_t price) const {
    int64_t k = key(price);
    size_t i = place(k);
    return i < rungs.size() && rungs[i].key == k ? rungs[i].level : nullptr;
  }
  // The best level that displays anything.
  const Level* best() const {
    if (undisplayed == rungs.size()) return nullptr;
    size_t i = rungs.size() - 1;
    while (!rungs[i].level->queue.head) --i;
    return rungs[i].level;
  }
  int64_t best_price() const {
    const Level* l = best();
    return l ? l->price : 0;
  }
  int64_t best_anchor() const {
    if (unanchored == rungs.size()) return 0;
    for (size_t i = rungs.size(); i-- > 0;)
      if (rungs[i].level->anchors) return rungs[i].level->price;
    return 0;
  }
  // Best price, displayed or hidden, of an order that is not all-or-none; 0 if none.
  int64_t best_open_price() const {
    for (size_t i = rungs.size(); i-- > 0;) {
      Level* l = rungs[i].level;
      if (l->queue.head || l->dark.count > l->wholes) return l->price;
    }
    return 0;
  }
  // Whether an order with this limit (0 = any) reaches the best level, displayed or not.
  bool is_reached(int64_t limit) const { return !rungs.empty() && (!limit || rungs.back().key >= key(limit)); }
  // Whom an incoming order with these leaves meets first (R4.1, R4.8), at whatever price; `approach`
  // says which all-or-none orders it can trade with.
  template <class Approach>
  Order* next_resting(int64_t leaves, const Approach& approach) const {
    for (size_t i = rungs.size(); i-- > 0;) {
      Level* l = rungs[i].level;
      if (l->queue.head) return l->queue.head;
      for (Order* o = l->dark.head; o; o = o->next)
        if (!o->is_whole() || (o->leaves_qty <= leaves && approach.admits(o))) return o;
    }
    return nullptr;
  }
};

struct Bbo {
  int64_t bid = 0, bid_qty = 0, ask = 0, ask_qty = 0;
};

class Book {
 public:
  BookSide bids, asks;
  Queue parked;
  bool is_dirty = false;
  bool keeps_empty = false;  // while many orders leave: each level taken out moves all above it

  explicit Book(uint32_t instrument_id, Levels& levels, Notes<uint32_t>& dirty)
      : id_(instrument_id), levels_(levels), dirty_(dirty) {
    bids.side = Side::BUY_;
    asks.side = Side::SELL_;
  }
  BookSide& side(int s) { return s == Side::BUY_ ? bids : asks; }
  BookSide& opposite(int s) { return s == Side::BUY_ ? asks : bids; }

  [[gnu::always_inline]] void add(Order* o) {
    if (int64_t display = o->display_qty()) o->own_extras->shown_qty = std::min(display, o->leaves_qty);
    put(o);
  }
  // `is_plain`, here and below: the caller knows that the order is.
  [[gnu::always_inline]] void put(Order* o, bool is_plain = false) {
    BookSide& s = side(o->side);
    o->is_resting = true;
    if (!is_plain && !o->price) {
      mark();
      s.market.push(o);
      s.gather_market(o, o->leaves_qty);
      return;
    }
    int64_t k = s.key(o->price);
    size_t at = s.place(k);
    Level* l = at < s.rungs.size() && s.rungs[at].key == k ? s.rungs[at].level : nullptr;
    touch(s, o->price, l);
    if (!l) {
      l = levels_.take();
      l->price = o->price;
      touched_->back().stamp = l->stamp;
      touched_->back().level = l;
      s.rungs.insert(at, {k, l});
      ++s.undisplayed;
      ++s.unanchored;
    }
    o->level = l;
    if (is_plain || o->is_auctioned()) l->auction_qty += o->leaves_qty;
    if (!is_plain && o->is_dark()) {
      l->dark.push(o);
      l->wholes += o->is_whole();
      return;
    }
    if (!l->queue.head) --s.undisplayed;
    l->queue.push(o);
    l->qty += is_plain ? o->leaves_qty : o->meets_qty();
    if ((is_plain || o->ord_type != OrdType::PEGGED_) && !l->anchors++) --s.unanchored;
  }
  void park(Order* o) {
    parked.push(o);
    o->is_resting = o->is_parked = true;
  }
  [[gnu::always_inline]] void remove(Order* o, bool is_plain = false) {
    o->is_resting = false;
    if (o->is_parked) {
      o->is_parked = false;
      parked.remove(o);
      return;
    }
    BookSide& s = side(o->side);
    if (!is_plain && !o->price) {
      mark();
      s.market.remove(o);
      s.gather_market(o, -i128{o->leaves_qty});
      return;
    }
    Level* l = o->level;
    // While many orders leave, one note of each level is enough: only the first is reported.
    if (!keeps_empty || !std::exchange(l->is_draining, true)) touch(s, l->price, l);
    o->level = nullptr;
    if (is_plain || o->is_auctioned()) l->auction_qty -= o->leaves_qty;
    if (!is_plain && o->is_dark()) {
      l->dark.remove(o);
      l->wholes -= o->is_whole();
    } else {
      l->queue.remove(o);
      l->qty -= is_plain ? o->leaves_qty : o->meets_qty();
      if ((is_plain || o->ord_type != OrdType::PEGGED_) && !--l->anchors) ++s.unanchored;
      if (!l->queue.head) {
        if (l->qty) broken("level_qty_is_what_it_shows order_id=", o->order_id);
        ++s.undisplayed;
      }
    }
    if (l->empty() && !keeps_empty) {
      s.rungs.erase(s.place(s.key(l->price)));
      --s.undisplayed;
      --s.unanchored;
      levels_.give(l);
    }
  }
  // Takes out the levels that were emptied since `keeps_empty` was set.
  void sweep() {
    keeps_empty = false;
    for (BookSide* s : {&bids, &asks})
      s->rungs.erase_if([&](const Rung& rung) {
        rung.level->is_draining = false;
        if (!rung.level->empty()) return false;
        --s->undisplayed;
        --s->unanchored;
        levels_.give(rung.level);
        return true;
      });
  }
  // Display what an execution leaves; the caller fills the order. An iceberg trades its tranche
  // first and shows the next one at the back of the queue (R4.5).
  [[gnu::always_inline]] void execute(Order* o, int64_t qty) {
    Level* l = lower(o, qty);
    if (!l || o->is_dark()) return;
    int64_t display = o->display_qty();
    if (!display) {
      l->qty -= qty;
      return;
    }
    int64_t& shown_qty = o->own_extras->shown_qty;
    l->qty -= shown_qty;
    shown_qty = std::max<int64_t>(shown_qty - qty, 0);
    if (!shown_qty && o->leaves_qty > qty) {
      shown_qty = std::min(display, o->leaves_qty - qty);
      l->queue.remove(o);
      l->queue.push(o);
    }
    l->qty += shown_qty;
  }
  // Show a resting order with `qty` less; an iceberg gives from what it does not show first.
  void reduce(Order* o, int64_t qty) {
    Level* l = lower(o, qty);
    if (!l || o->is_dark()) return;
    if (o->display_qty()) {
      int64_t& shown_qty = o->own_extras->shown_qty;
      int64_t less = std::max<int64_t>(shown_qty - (o->leaves_qty - qty), 0);
      shown_qty -= less;
      l->qty -= less;
    } else {
      l->qty -= qty;
    }
  }

  // Has the follow-on effects of the running command look at this book.
  [[gnu::always_inline]] void mark() {
    if (!is_dirty) {
      is_dirty = true;
      dirty_.push_back(id_);
    }
  }

  static bool is_crossed(const Bbo& b) { return b.bid >= b.ask && b.bid && b.ask; }
  bool has_market_orders() const { return bids.market.head || asks.market.head; }
  // The best that is displayed, since the last `changes`.
  const Bbo& shown() const { return shown_; }
  // Hands over what the command changed in the display: levels; says whether the BBO is another.
  template <class OnLevel>
  [[gnu::always_inline]] bool changes(OnLevel&& on_level) {
    if (!touched_) return false;
    const Touched *begin = touched_->begin(), *end = touched_->end();
    bool bid = false, ask = false;  // whether the best may be another: not by a level behind it
    auto report = [&](const Touched* t) __attribute__((always_inline)) {
      if (t->side == Side::BUY_)
        bid |= t->price >= shown_.bid;
      else
        ask |= !shown_.ask || t->price <= shown_.ask;
      const Level* l = t->level && t->level->stamp == t->stamp ? t->level : side(t->side).find(t->price);
      int64_t qty = l ? l->qty : 0;
      uint32_t count = l ? l->queue.count : 0;
      if (qty != t->qty || count != t->count)
        on_level(LevelChanged{id_, static_cast<uint8_t>(t->side), t->price, qty, count});
    };
    if (touched_->is_single()) [[likely]] {
      report(begin);
    } else {
      sort_touched(*touched_);
      for (const Touched* t = begin; t != end; ++t)
        if (t == begin || t->side != t[-1].side || t->price != t[-1].price) report(t);
    }
    touched_->clear();
    levels_.give(std::exchange(touched_, nullptr));
    bool moved = bid && display(bids.best(), shown_.bid, shown_.bid_qty);
    if (ask) moved |= display(asks.best(), shown_.ask, shown_.ask_qty);
    return moved;
  }

 private:
  // In the order in which they are told: by side, best price first.
  [[gnu::noinline]] static void sort_touched(TouchedList& touched) {
    auto before = [](const Touched& a, const Touched& b) {
      if (a.side != b.side) return a.side < b.side;
      return a.side == Side::BUY_ ? a.price > b.price : a.price < b.price;
    };
    if (touched.size() > 16) {
      std::stable_sort(touched.begin(), touched.end(), before);
      return;
    }
    for (size_t i = 1; i < touched.size(); ++i)
      for (Touched* t = touched.begin() + i; t != touched.begin() && before(*t, t[-1]); --t) std::swap(*t, t[-1]);
  }
  [[gnu::always_inline]] void touch(BookSide& s, int64_t price, Level* l) {
    if (!touched_) {
      mark();
      touched_ = levels_.take_list();
    } else if (touched_->back().price == price && touched_->back().side == s.side) {
      return;
    }
    touched_->push_back(l ? Touched{s.side, price, l->qty, l->queue.count, l, l->stamp}
                          : Touched{s.side, price, 0, 0, nullptr, 0});
  }
  // Says whether it displayed something else.
  static bool display(const Level* l, int64_t& price, int64_t& qty) {
    int64_t old_price = std::exchange(price, l ? l->price : 0);
    int64_t old_qty = std::exchange(qty, l ? l->qty : 0);
    return price != old_price || qty != old_qty;
  }
  // Takes `qty` of an order out of the sums; its level, none where it has no price.
  [[gnu::always_inline]] Level* lower(Order* o, int64_t qty) {
    if (o->is_parked) return nullptr;
    BookSide& s = side(o->side);
    if (!o->price) {
      mark();
      s.gather_market(o, -i128{qty});
      return nullptr;
    }
    touch(s, o->price, o->level);
    if (o->is_auctioned()) o->level->auction_qty -= qty;
    return o->level;
  }

  uint32_t id_;
  Levels& levels_;
  Notes<uint32_t>& dirty_;
  TouchedList* touched_ = nullptr;  // while a command that changed a level runs
  Bbo shown_;  // after the last command
};

// All resting orders: by side and rising price, each queue from its front; then the parked ones.
inline std::vector<Order*> queued_orders(const Book& book) {
  std::vector<Order*> found;
  auto add = [&](const Queue& queue) {
    for (Order* o = queue.head; o; o = o->next) found.push_back(o);
  };
  for (const BookSide* side : {&book.bids, &book.asks}) {
    add(side->market);
    for (size_t n = 0, count = side->rungs.size(); n < count; ++n) {
      const Level& level = *side->rungs[side == &book.bids ? n : count - 1 - n].level;
      add(level.queue);
      add(level.dark);
    }
  }
  add(book.parked);
  return found;
}

}  // namespace lockstep
