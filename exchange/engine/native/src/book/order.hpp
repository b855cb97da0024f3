// The order as the engine keeps it: one object from acceptance until it is retired.
//
// Invariant (R11.2): order_qty == cum_qty + leaves_qty while it is live, and leaves_qty == 0
// exactly when it is not. Whoever changes an order keeps queues and indexes in step (state.hpp).
#pragma once

#include <algorithm>
#include <stdexcept>
#include <vector>

#include "orders/client_ids.hpp"
#include "memory/id_pages.hpp"
#include "memory/pool.hpp"

namespace lockstep {

// Our own bug: the node stops on it.
struct Invariant : std::runtime_error {
  using std::runtime_error::runtime_error;
};

[[noreturn, gnu::cold, gnu::noinline]] inline void broken(const char* what, uint64_t whose) {
  throw Invariant(what + std::to_string(whose));
}

inline constexpr int64_t kPriceMax = 9'000'000'000ll * 1'000'000'000ll;
inline constexpr int64_t kQtyMax = 1ll << 40;
inline constexpr int64_t kLargeQtyMax = 1'000'000'000'000'000'000;
inline constexpr uint64_t kCashScale = 1'000'000'000'000'000'000;
inline constexpr int kFlagsOfRules8 = OrderFlag::SHORT_SELL_ - 1;
inline constexpr int kTriggerFlags = OrderFlag::TRIGGER_ON_MARK_ | OrderFlag::TRIGGER_ON_INDEX_;
inline constexpr int kFlagsOfRules9 = OrderFlag::TRIGGER_ON_MARK_ - 1;
inline constexpr int kAllFlags = kFlagsOfRules9 | kTriggerFlags;
inline constexpr int kContingentFlags = OrderFlag::ALL_OR_NONE_ | OrderFlag::REDUCE_ONLY_ | OrderFlag::QUOTE_;
inline constexpr uint64_t kTimestampMax = (1ull << 63) - 1;
inline constexpr uint64_t kTimerMax = ~0ull;
inline constexpr uint32_t kUnknownId = 0xFFFFFFFFu;
inline constexpr int kPostOnly = OrderFlag::POST_ONLY_ | OrderFlag::POST_ONLY_REPRICE_;

inline const OrderTerms kNoTerms{};
// A plain command hands over kNoTerms itself.
inline bool has_terms(const OrderTerms& t) { return &t != &kNoTerms && t != kNoTerms; }

constexpr bool is_if_touched(int t) { return t == OrdType::MARKET_IF_TOUCHED_ || t == OrdType::LIMIT_IF_TOUCHED_; }
constexpr bool is_trailing(int t) { return t == OrdType::TRAILING_STOP_ || t == OrdType::TRAILING_STOP_LIMIT_; }
constexpr bool is_stop(int t) {
  return t == OrdType::STOP_ || t == OrdType::STOP_LIMIT_ || is_trailing(t) || is_if_touched(t);
}
// Whether a type needs a price; all others must have none.
constexpr bool is_priced(int t) {
  return t == OrdType::LIMIT_ || t == OrdType::STOP_LIMIT_ || t == OrdType::TRAILING_STOP_LIMIT_ ||
         t == OrdType::LIMIT_IF_TOUCHED_;
}

// R3.5: whether an order of these terms is contingent, for as long as it lives.
inline bool is_contingent(int ord_type, int flags, const OrderTerms& t) {
  bool is_plain = ord_type == OrdType::LIMIT_ || ord_type == OrdType::MARKET_ || ord_type == OrdType::MARKET_TO_LIMIT_;
  if (!is_plain || flags & kContingentFlags) return true;
  return t.min_qty || !t.oco_cl_ord_id.empty() || !t.parent_cl_ord_id.empty();
}

struct Level;

// The price at which an order is reserved, and the protection price that limits its fills (R8.7, R8.11). `worst` is 0
// if no price is available, and `cap` is 0 if the order may execute at any price.
struct OrderProtection {
  int64_t worst, cap;
};

// What plain orders do not have.
struct alignas(64) Extras {
  OrderTerms terms;  // its views point into `ids`
  char ids[std::size(kIdTerms)][36] = {};
  uint64_t parent_id = 0;  // the entry whose fills this bracket exit still follows
  u128 budget = 0;  // the most that cum_notional of a market buy may reach; it never rests
  uint64_t expire_ts_ns = 0;
  int64_t shown_qty = 0;  // what is left of an iceberg's tranche
  uint64_t linked_id = 0;  // the live order of the same OCO
  int64_t worst_price = 0;  // what it is reserved at without a price
  int64_t cap_price = 0;  // how far it may execute without a price, 0 = any
  uint64_t place = 0;  // in the dark book, over both sides; 0 = none
  int64_t moving_price = 0;  // the print that moves a trailing stop
  int64_t passed = 0, trigger_price = 0;  // of a stop that was triggered and waits on, else 0

  void set_reach(OrderProtection r) {
    worst_price = r.worst;
    cap_price = r.cap;
  }
  void set_terms(const OrderTerms& from) {
    terms = from;
    auto* to = ids;
    for (auto term : kIdTerms) {
      std::string_view id = terms.*term;
      if (!id.empty()) std::memmove(*to, id.data(), id.size());
      terms.*term = {*to++, id.size()};
    }
  }
};
inline const Extras kNoExtras{};

// Two cache lines. In the first, and in the order of an OrderState, what events tell: then they are
// written in a few wide moves. In the second what else there is, and its neighbours.
struct alignas(64) Order {
  uint64_t order_id = 0;
  uint32_t member_id = 0, account_id = 0, instrument_id = 0, session_id = 0;
  uint8_t side = 0, ord_type = 0, time_in_force = 0, stp = 0, ord_status = 0;
  bool is_resting : 1 = false, is_waiting : 1 = false, is_parked : 1 = false, is_open : 1 = false;
  bool is_day_trade : 1 = false;  // an execution of today made a day trade of it (R8.13)
  bool is_kept : 1 = false;  // while a day ends: the next one still knows it (R10.1)
  bool is_independent : 1 = false;  // its account is, for as long as it is open
  bool has_earlier_ids : 1 = false;  // in `EarlierIds`
  uint16_t flags = 0;
  int64_t order_qty = 0, cum_qty = 0, leaves_qty = 0, price = 0;

  u128 cum_notional = 0;
  const Remembered* name = nullptr;
  uint64_t entry_ts_ns = 0, last_ts_ns = 0;
  Ref<Order> prev, next;  // its queue
  Ref<Order> prev_open, next_open;  // the open orders of its account over its session
  Ref<Level> level;
  Ref<Extras> own_extras;

  [[gnu::always_inline]] Order() {}  // not defaulted: `Order()` would first clear it in a loop
  [[gnu::always_inline]] const Extras& extras() const { return own_extras ? *own_extras : kNoExtras; }
  const OrderTerms& terms() const { return extras().terms; }
  [[gnu::always_inline]] bool has_terms() const { return own_extras && terms() != kNoTerms; }
  uint64_t linked_id() const { return own_extras ? own_extras->linked_id : 0; }
  int64_t cap_price() const { return extras().cap_price; }
  uint64_t place() const { return extras().place; }
  int64_t display_qty() const { return terms().display_qty; }
  // A limit order without instructions, terms or expiry. Most are, and they take shortcuts.
  bool is_plain() const { return ord_type == OrdType::LIMIT_ && !flags && !own_extras && price; }
  bool is_buy() const { return side == Side::BUY_; }
  bool is_exit() const { return !terms().parent_cl_ord_id.empty(); }
  // A bracket exit whose entry has not executed yet. Nothing is reserved for it.
  bool is_suspended() const { return ord_status == OrdStatus::SUSPENDED_; }
  // It waits for its stop price, or will once it is no longer suspended.
  bool awaits_stop() const { return is_waiting || (is_suspended() && terms().stop_price); }
  // Whether a price at or above its stop price triggers it; otherwise one at or below does.
  bool waits_for_rise() const { return is_buy() != is_if_touched(ord_type); }
  bool is_midpoint() const { return terms().peg == PegType::MIDPOINT_; }
  bool is_whole() const { return flags & OrderFlag::ALL_OR_NONE_; }
  // Not displayed (R3.3, R4.6): hidden, all-or-none or midpoint peg.
  bool is_dark() const {
    constexpr int dark = OrderFlag::HIDDEN_ | OrderFlag::ALL_OR_NONE_ | OrderFlag::DARK_BOOK_;
    return (flags & dark) || is_midpoint();
  }
  // Others' commands set it in motion, or make the engine look at it (R3.5).
  [[gnu::always_inline]] bool is_contingent() const {
    if (ord_type == OrdType::LIMIT_ && !(flags & kContingentFlags) && !own_extras) [[likely]]
      return false;
    return lockstep::is_contingent(ord_type, flags, terms());
  }
  bool in_dark_book() const { return flags & OrderFlag::DARK_BOOK_; }
  // The price that its open quantity is reserved at (R8.11); a peg to buy gives nothing back.
  [[gnu::always_inline]] int64_t reserved_price() const {
    if (ord_type == OrdType::PEGGED_ && is_buy()) return std::max(price, extras().worst_price);
    return price ? price : extras().worst_price;
  }
  // Its open quantity at that price, in price units.
  i128 open_value() const { return static_cast<i128>(leaves_qty) * reserved_price(); }
  // Takes part in an uncross (R6.3).
  bool is_auctioned() const { return !is_whole() && !is_midpoint(); }
  // What an incoming order meets at once.
  int64_t meets_qty() const { return display_qty() ? own_extras->shown_qty : leaves_qty; }
  // The worst price at which it executes now, 0 = any.
  int64_t limit() const { return price ? price : cap_price(); }
  // With the member, whose it is for self-trade prevention.
  uint32_t own_account_id() const { return is_independent ? account_id : 0; }
  std::string_view cl_ord_id() const { return name->name(); }

  [[gnu::always_inline]] OrderState state() const {
    OrderState o = bare_state();
    o.expire_ts_ns = extras().expire_ts_ns;
    name->add_identity_to(o);
    return o;
  }
  // Without extras or an identity, `bare_state` is all of its state.
  [[gnu::always_inline]] bool is_bare() const { return !own_extras && !name->has_identity; }
  [[gnu::always_inline]] OrderState bare_state() const {
    if (leaves_qty && order_qty != cum_qty + leaves_qty) broken("order_qty_is_cum_plus_leaves order_id=", order_id);
    return {order_id,   member_id, account_id, instrument_id, session_id, side,  ord_type, time_in_force, stp,
            ord_status, flags,     order_qty,  cum_qty,       leaves_qty, price, 0,        cum_notional,  cl_ord_id()};
  }
  void fill(int64_t at, int64_t qty, uint64_t now_ns) {
    cum_qty += qty;
    cum_notional += static_cast<u128>(at) * static_cast<u128>(qty);
    leaves_qty -= qty;
    ord_status = leaves_qty ? OrdStatus::PARTIALLY_FILLED_ : OrdStatus::FILLED_;
    last_ts_ns = now_ns;
  }
};

static_assert(sizeof(Order) == 128);

// An intrusive queue, oldest first.
struct Queue {
  Order* head = nullptr;
  Order* tail = nullptr;
  uint32_t count = 0;

  [[gnu::always_inline]] void push(Order* o) {
    o->prev = tail;
    o->next = nullptr;
    if (tail)
      tail->next = o;
    else
      head = o;
    tail = o;
    ++count;
  }
  [[gnu::always_inline]] void remove(Order* o) {
    Order *before = o->prev, *after = o->next;
    if (before)
      before->next = after;
    else
      head = after;
    if (after)
      after->prev = before;
    else
      tail = before;
    o->prev = o->next = nullptr;
    --count;
  }
};

// Orders by id. A value of the pages is the order's cache line in the region, counted from 1.
class OrderMap {
 public:
  explicit OrderMap(Region& region) : base_(reinterpret_cast<uintptr_t>(region.begin()) - kLine) {}

  size_t size() const { return pages_.size(); }
  [[gnu::always_inline]] Order* find(uint64_t id) const {
    uint32_t line = pages_.find(id);
    return line ? at(line) : nullptr;
  }
  void prefetch(uint64_t id) const { pages_.prefetch(id); }
  [[gnu::always_inline]] void put(uint64_t id, Order* o) {
    auto line = static_cast<uint32_t>((reinterpret_cast<uintptr_t>(o) - base_) / kLine);
    pages_.put(id, line, o->member_id);
  }
  [[gnu::always_inline]] void erase(uint64_t id) { pages_.erase(id); }
  // By id.
  template <class F>
  void each(F&& f) const {
    each_from(0, 0, [&](Order* o) {
      f(o);
      return true;
    });
  }
  // As IdPages::each_from.
  template <class F>
  void each_from(uint64_t id, uint32_t member_id, F&& f) const {
    pages_.each_from(id, member_id, [&](uint32_t line) { return f(at(line)); });
  }

 private:
  static constexpr uintptr_t kLine = alignof(Order);
  Order* at(uint32_t line) const { return reinterpret_cast<Order*>(base_ + line * kLine); }

  uintptr_t base_;
  IdPages pages_;
};

}  // namespace lockstep
