// The recorded book of one instrument, and the orders that follow from it. backtest/mirror.py is the
// specification: both give the engine the same commands.
//
// Most recorded orders are canceled before anything meets them. Until `stop_deferring`, an order goes
// to the engine only before a trade or a strategy's order could reach it. Levels
// keep their sequence, so fills and views stay the same.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <tuple>
#include <unordered_map>

#include "venue.hpp"

namespace lockstep::replay {

// The kind of a recorded market data message.
enum Kind : int64_t {
  kAdd,
  kReduce,
  kExecute,
  kLevel,
  kTrade,
  kHidden,
  kClear,
  kHalt,
  kResume,
  kFill,
  kSnapshot,
  kSnapshotEnd,
  kOpen  // this and later kinds are followed in Python
};

// One recorded market data message, such as an add, an execution or a level update.
struct Message {
  int64_t kind, reference, price, qty;
  int side;

  bool is_trade() const { return qty && (kind == kExecute || kind == kFill || kind == kTrade || kind == kHidden); }
};

// One price level of a depth view: its price, quantity and number of orders.
struct DepthLevel {
  int64_t price = 0, qty = 0, orders = 0;
};

// Rebuilds one instrument's recorded order book, and mirrors it as orders in the engine.
class Mirror {
 public:
  static constexpr int64_t kNoAsk = INT64_MAX;
  int64_t unknown = 0, last_price = 0;

  Mirror(Venue& venue, int64_t tick) : venue_(venue), tick_(tick) {}

  void apply(const Message& m) {
    if (m.is_trade()) {
      last_price = m.price;
      venue_.report(m.side, m.price, m.qty);
    }
    switch (m.kind) {
      case kAdd:
      case kLevel:
        if (in_snapshot_)
          snapshot_.push_back(m);
        else
          set(m);
        break;
      case kReduce:
      case kExecute:
      case kFill: apply_to_order(m); break;
      case kTrade: trade(m.side, m.price, m.qty); break;
      case kHidden:
        execute_fills(m.side, m.price);
        trade_undisplayed(m.side || has_book_ ? m.side : kBid, m.price, m.qty);
        break;
      case kClear:
        clear(kBid, 0);
        clear(kAsk, kNoAsk);
        break;
      case kHalt:
      case kResume:
        if ((is_halted_ = m.kind == kHalt)) close();
        break;
      case kSnapshot:
        snapshot_.clear();
        in_snapshot_ = true;
        break;
      case kSnapshotEnd:
        if (std::exchange(in_snapshot_, false)) apply_snapshot();
        break;
    }
    if (!is_open_ && !is_halted_ && best(kBid) < best(kAsk)) reopen();
  }
  int64_t midpoint() const {
    int64_t bid = best(kBid), ask = best(kAsk);
    return is_open_ && bid && ask != kNoAsk ? bid + (ask - bid) / 2 : 0;
  }
  int64_t lone_price() const {
    return levels_[kBid].empty() == levels_[kAsk].empty() ? 0 : best(levels_[kBid].empty() ? kAsk : kBid);
  }

  // Adds the deferred orders to the engine's best `count` levels of a side, and visits the best of the sum.
  void view(int side, const std::vector<DepthLevel>& entered, size_t count, auto&& visit) const {
    auto next = entered.begin();
    for (const auto& [place, level] : levels_[side]) {
      for (; count && next != entered.end() && rank(side, next->price) < place; --count) visit(*next++);
      if (!count || !deferred_[side]) break;
      if (!level.deferred) continue;
      DepthLevel known = next != entered.end() && next->price == level.price ? *next++ : DepthLevel{};
      visit(DepthLevel{level.price, venue_.with_lots(known.qty, level.deferred_qty), known.orders + level.deferred});
      --count;
    }
    for (; count && next != entered.end(); --count) visit(*next++);
  }
  // Enters the deferred orders up to a price.
  void expose(int side, int64_t price) {
    for (auto& [place, level] : levels_[side]) {
      if (!deferred_[side] || place > rank(side, price)) break;
      expose(level);
    }
  }
  // Enters what an order of the strategy could trade with or queue behind; price 0 is a market order.
  void prepare(int side, int64_t price) {
    expose(opposite(side), price ? price : farthest(opposite(side)));
    if (Level* level = level_at(side, price)) expose(*level);
    if (price) venue_.expect(side, price);
  }
  void stop_deferring() {
    defers_ = false;
    expose_all();
  }
  // What a change of a level will read: its bucket 3 steps before it, then the level, then its last order.
  const void* needed(int side, int64_t price, size_t steps) const {
    Level* const& level = buckets_[bucket_of(side, price)];
    if (steps == 3) return &level;
    if (steps == 2 || !level || !level->qty) return level;
    return &level->orders.back();
  }
  static int64_t farthest(int side) { return side == kBid ? 0 : kNoAsk; }

 private:
  struct Level;
  // A recorded order in the queue of its price level.
  struct Order {
    Level* level;
    int64_t left, total;
    std::optional<int64_t> reference;
    uint64_t waiting_no = 0;  // while the venue is halted
    bool is_deferred = false;  // then so are those behind it
    OrderHandle handle{};
  };
  using Place = std::list<Order>::iterator;
  // A price level of the recorded book, with its queue of orders.
  struct Level {
    int side = 0;
    int64_t price = 0, qty = 0, deferred_qty = 0, deferred = 0;
    Level* next_in_bucket = nullptr;
    std::list<Order> orders{};
  };

  int64_t best(int side) const { return levels_[side].empty() ? farthest(side) : levels_[side].begin()->second.price; }
  size_t bucket_of(int side, int64_t price) const {
    constexpr uint64_t kOdd = 0x9E3779B97F4A7C15;
    uint64_t mixed = (uint64_t(price) + uint64_t(side)) * kOdd;  // prices are multiples of a tick
    return (mixed ^ mixed >> 32) * kOdd >> (64 - bucket_bits_);
  }
  // The link to a level, which may be empty, or the null link where it belongs.
  Level*& link_to(int side, int64_t price) {
    Level** link = &buckets_[bucket_of(side, price)];
    while (*link && ((*link)->price != price || (*link)->side != side)) link = &(*link)->next_in_bucket;
    return *link;
  }
  Level* level_at(int side, int64_t price) {
    Level* level = link_to(side, price);
    return level && level->qty ? level : nullptr;
  }
  Level* new_level(int side, int64_t price) {
    if (Level* empty = link_to(side, price)) {
      --empty_levels_;
      return empty;
    }
    if (levels_[side].size() * 4 > buckets_.size()) {
      for (Level* level : std::exchange(buckets_, std::vector<Level*>(size_t{1} << ++bucket_bits_)))
        while (level) {
          Level* next = std::exchange(level->next_in_bucket, nullptr);
          link_to(level->side, level->price) = level;
          level = next;
        }
    }
    return link_to(side, price) = &levels_[side].try_emplace(rank(side, price), Level{side, price}).first->second;
  }
  // An empty level is soon needed again, so it stays, but never as the first or the last.
  void retire(Level& level) {
    auto& levels = levels_[level.side];
    auto erase = [&](auto place) {
      link_to(place->second.side, place->second.price) = place->second.next_in_bucket;
      levels.erase(place);
      --empty_levels_;
    };
    gone_[level.side] = level.price;
    if (++empty_levels_ > kEmptyLevelsMax) erase(levels.find(rank(level.side, level.price)));
    while (!levels.empty() && !levels.begin()->second.qty) erase(levels.begin());
    while (!levels.empty() && !levels.rbegin()->second.qty) erase(std::prev(levels.end()));
  }
  void count_deferred(Level& level, int64_t orders, int64_t qty) {
    deferred_[level.side] += orders;
    level.deferred += orders;
    level.deferred_qty += qty;
  }
  void expose(Level& level) {
    Place order = level.orders.end();
    while (order != level.orders.begin() && std::prev(order)->is_deferred) --order;
    for (; order != level.orders.end(); ++order) {
      order->is_deferred = false;
      count_deferred(level, -1, -order->left);
      order->handle = venue_.place(level.side, level.price, order->left);
    }
  }
  void expose_all() {
    for (int side : {kBid, kAsk}) expose(side, farthest(side));
  }
  std::optional<Place> named(int64_t reference) {
    auto found = named_.find(reference);
    return found == named_.end() ? std::nullopt : std::optional(found->second);
  }
  // Visits the orders of a level until `visit` gives false. It may remove its order, and so the level.
  static void each(Level* level, auto&& visit) {
    if (!level) return;
    Place next = level->orders.begin();
    for (size_t left = level->orders.size(); left && visit(next++); --left) {
    }
  }

  void set(const Message& m) {
    if (m.kind == kLevel) return set_level(m.side, m.price, m.qty);
    if (auto found = named(m.reference)) {
      Place order = *found;
      if (order->level->price == m.price && order->level->side == m.side && m.qty <= order->left)
        return reduce(order, order->left - m.qty);
      reduce(order, order->left);
    }
    if (m.qty) add(m.reference, level_at(m.side, m.price), m.side, m.price, m.qty);
  }
  void apply_to_order(const Message& m) {
    auto change = [&](Place order, int64_t qty) { m.kind == kExecute ? execute(order, qty) : reduce(order, qty); };
    if (auto order = named(m.reference)) {
      if (m.kind != kFill) return change(*order, m.qty);
      auto [found, is_new] = fills_.try_emplace(m.reference, 0);
      if (is_new) fill_sequence_.push_back(m.reference);
      found->second = std::min(found->second, INT64_MAX / 2) + m.qty;
      return;
    }
    std::vector<Place> older;
    each(level_at(m.side, m.price), [&](Place order) {
      if (order->reference) return false;
      older.push_back(order);
      return true;
    });
    unknown += older.empty();
    int64_t qty = m.qty;
    for (size_t at = 0; qty && at < older.size(); ++at) {
      int64_t taken = at + 1 == older.size() ? qty : std::min(qty, older[at]->left);
      qty -= taken;
      change(older[at], taken);
    }
  }
  void trade(int side, int64_t price, int64_t qty) {
    clear(side, price + (side == kBid ? 1 : -1));
    each(qty ? level_at(side, price) : nullptr, [&](Place order) {
      int64_t taken = std::min(qty, order->left);
      execute(order, taken);
      return qty -= taken;
    });
    trade_undisplayed(side, price, qty);
  }
  void apply_snapshot() {
    kept_.clear();
    for (const Message& m : snapshot_)
      if (m.qty) kept_.emplace_back(m.side, m.price, m.kind == kAdd ? std::optional(m.reference) : std::nullopt);
    std::sort(kept_.begin(), kept_.end());
    for (int side : {kBid, kAsk})
      for (auto next = levels_[side].begin(); next != levels_[side].end();) {
        Level& level = next++->second;
        while (next != levels_[side].end() && !next->second.qty) ++next;  // those may go with this one
        auto has = [&, price = level.price](std::optional<int64_t> reference) {
          return std::binary_search(kept_.begin(), kept_.end(), Kept{side, price, reference});
        };
        each(&level, [&, has_level = has({})](Place order) {
          if (has_level)
            forget_name(*order);
          else if (!has(order->reference))
            reduce(order, order->left);
          return true;
        });
      }
    for (const Message& m : snapshot_) set(m);
  }
  void forget_name(Order& order) {
    if (order.reference) named_.erase(*std::exchange(order.reference, std::nullopt));
  }
  void add(std::optional<int64_t> reference, Level* level, int side, int64_t price, int64_t qty) {
    has_book_ = true;
    if (rank(opposite(side), price) >= rank(opposite(side), best(opposite(side)))) close();
    if (!level) level = new_level(side, price);
    if (__builtin_add_overflow(level->qty, qty, &level->qty))
      py::raise(PyExc_ValueError, "a level has more than 2**63 lots; give the instrument a larger lot");
    if (spare_.empty()) spare_.emplace_back();
    Place order = spare_.begin();
    level->orders.splice(level->orders.end(), spare_, order);
    *order = {level, qty, qty, reference};
    if (reference) named_[*reference] = order;
    venue_.touch(side, price);
    if (!is_open_) {
      waiting_[order->waiting_no = ++waited_] = order;
      return;
    }
    order->is_deferred = true;
    count_deferred(*level, 1, qty);
    if (!defers_ || venue_.would_trade(side, price)) expose(*level);
  }
  void reduce(Place order, int64_t qty) {
    Level& level = *order->level;
    if (!qty) return;
    venue_.touch(level.side, level.price);
    level.qty -= std::min(qty, order->left);
    if (order->is_deferred) count_deferred(level, qty < order->left ? 0 : -1, -std::min(qty, order->left));
    if (qty < order->left) {
      order->left -= qty;
      order->total -= qty;
      if (!order->waiting_no && !order->is_deferred) venue_.resize(order->handle, order->total);
      return;
    }
    Order gone = *order;
    forget_name(gone);
    spare_.splice(spare_.begin(), level.orders, order);
    if (!level.qty) retire(level);
    if (gone.waiting_no)
      waiting_.erase(gone.waiting_no);
    else if (!gone.is_deferred)
      venue_.cancel(gone.handle);
  }
  void execute(Place order, int64_t qty) {
    int side = order->level->side;
    int64_t price = order->level->price, shown = std::min(qty, order->left);
    if (!qty) return;
    if (!is_open_ || price != best(side) || order != order->level->orders.begin()) {
      trade_undisplayed(side, price, qty);
      return reduce(order, shown);
    }
    expose(*order->level);
    venue_.take(side, price, shown);
    if (shown < order->left) {
      order->left -= shown;
      order->level->qty -= shown;
      return;
    }
    reduce(order, shown);
    trade_undisplayed(side, price, qty - shown);
  }
  void execute_fills(int side, int64_t price) {
    auto execute_fill = [&](int64_t reference) {
      auto fill = fills_.extract(reference);
      if (auto order = fill ? named(reference) : std::nullopt) execute(*order, fill.mapped());
    };
    each(fills_.size() > 1 ? level_at(side, price) : nullptr, [&](Place order) {
      if (order->reference) execute_fill(*order->reference);
      return !fills_.empty();
    });
    for (int64_t reference : fill_sequence_) execute_fill(reference);
    fill_sequence_.clear();
  }
  void trade_undisplayed(int side, int64_t price, int64_t qty) {
    if (!qty || !side || !is_open_) return;
    int64_t bid = best(kBid), ask = best(kAsk), below = price - price % tick_;
    int64_t above = below == price ? price : below + tick_;
    if (!bid && ask == kNoAsk && (below != price || venue_.rest_at(kBid, price) || venue_.rest_at(kAsk, price))) {
      venue_.take(kBid, below + tick_, qty);
      if (above != tick_) venue_.take(kAsk, above - tick_, qty);
    } else if (bid < price && price < ask && below == price) {
      OrderHandle handle = venue_.place(side, price, qty, OrderFlag::HIDDEN_);
      venue_.take(side, price, qty);
      venue_.cancel(handle);
    } else if (int64_t limit = side == kBid ? std::max(above, bid + tick_) : std::min(below, ask - tick_)) {
      venue_.take(side, limit, qty);
    }
  }
  void set_level(int side, int64_t price, int64_t qty) {
    Level* level = level_at(side, price);
    int64_t excess = (level ? level->qty : 0) - qty;
    if (excess < 0) {
      if (!level && is_open_) clear(opposite(side), price);
      add({}, level, side, price, -excess);
      bool is_revealed = !level && is_open_ && rank(side, price) > rank(side, gone_[side]) &&
                         price == levels_[side].rbegin()->second.price;
      if (is_revealed && venue_.rest_at(side, price)) {
        expose(*level_at(side, price));
        venue_.requeue(side, price);
      }
    }
    while (excess > 0) {
      Place last = std::prev(level->orders.end());
      int64_t taken = std::min(excess, last->left);
      excess -= taken;
      reduce(last, taken);
    }
  }
  void clear(int side, int64_t price) {
    for (auto& levels = levels_[side]; !levels.empty() && levels.begin()->first <= rank(side, price);) {
      Place first = levels.begin()->second.orders.begin();
      reduce(first, first->left);
    }
  }
  void close() {
    expose_all();
    if (std::exchange(is_open_, false)) venue_.set_open(false);
  }
  void reopen() {
    venue_.set_open(is_open_ = true);
    for (auto [number, order] : std::exchange(waiting_, {})) {
      order->waiting_no = 0;
      order->handle = venue_.place(order->level->side, order->level->price, order->left);
    }
  }

  static constexpr size_t kEmptyLevelsMax = 16'384;
  using Kept = std::tuple<int, int64_t, std::optional<int64_t>>;

  Venue& venue_;
  int64_t tick_, gone_[3] = {0, 0, kNoAsk};
  std::map<int64_t, Level> levels_[3];  // by side and rank; side 0 stays empty
  int bucket_bits_ = 6;
  std::vector<Level*> buckets_ = std::vector<Level*>(size_t{1} << bucket_bits_);  // the levels by a hash
  std::list<Order> spare_;
  size_t empty_levels_ = 0;
  int64_t deferred_[3] = {};
  std::unordered_map<int64_t, Place> named_;
  std::map<uint64_t, Place> waiting_;
  uint64_t waited_ = 0;
  std::unordered_map<int64_t, int64_t> fills_;
  std::vector<int64_t> fill_sequence_;
  std::vector<Message> snapshot_;
  std::vector<Kept> kept_;
  bool is_open_ = true, is_halted_ = false, in_snapshot_ = false, has_book_ = false, defers_ = true;
};

}  // namespace lockstep::replay
