// Counting day trades for the pattern day trader rule (R8.13). An order that closes what was opened on the same day
// makes one day trade, however many executions it has.
#pragma once

#include "risk/account_value/valuation.hpp"

namespace lockstep {

inline constexpr uint8_t kBuyer = 1, kSeller = 2;  // bits of TradeRecord::day_trades

inline u128 magnitude(i128 v) { return static_cast<u128>(v < 0 ? -v : v); }

// Whether an execution of a signed quantity opens or increases a position.
inline bool opens(i128 position, int64_t qty) { return !position || (position > 0) == (qty > 0); }

// How much of an execution against a position closes it: the smaller of their two sizes.
inline uint64_t closing_qty(i128 position, int64_t qty) {
  u128 held = magnitude(position), traded = magnitude(qty);
  return static_cast<uint64_t>(held < traded ? held : traded);
}

// Applies an execution to what was opened today. Returns whether it closes some of that.
[[gnu::always_inline]] inline bool update_opened_qty(Line& held, int64_t qty) {
  if (opens(held.qty, qty)) {
    held.opened_qty += qty;
    return false;
  }
  auto closing = static_cast<int64_t>(closing_qty(held.qty, qty));
  bool closes = held.opened_qty && (held.opened_qty > 0) == (held.qty > 0);
  if (closes) {
    if (magnitude(held.opened_qty) <= static_cast<u128>(closing))
      held.opened_qty = 0;
    else
      held.opened_qty += qty < 0 ? -closing : closing;
  }
  held.opened_qty += qty < 0 ? qty + closing : qty - closing;
  return closes;
}

// The busted quantity of an order's executions.
inline int64_t busted_qty_of(const State& s, const Order* o) {
  if (s.busted_qty.empty()) return 0;
  auto found = s.busted_qty.find(o->order_id);
  return found == s.busted_qty.end() ? 0 : found->second;
}
inline void add_day_trade(State& s, uint32_t account_id) {
  auto& days = s.account(account_id)->day_trades;
  auto last = days.rbegin();
  if (last != days.rend() && last->first == s.head.trading_day)
    ++last->second;
  else
    ++days[s.head.trading_day];
}

// Counts one side of a new trade, before it is booked. `qty` is signed. Returns whether it made a day trade.
[[gnu::always_inline]] inline bool count_day_trade(State& s, Line& held, int64_t qty, Order* o) {
  if (!update_opened_qty(held, qty)) return false;
  auto traded = static_cast<int64_t>(magnitude(qty));
  if (o->is_day_trade && busted_qty_of(s, o) != o->cum_qty - traded) return false;
  o->is_day_trade = true;
  add_day_trade(s, o->account_id);
  return true;
}

// Calls `f` with each side's bit, order and signed quantity.
template <class F>
void each_side(State& s, const TradeRecord& r, F&& f) {
  f(kBuyer, s.orders.find(r.buy_order_id), r.qty);
  f(kSeller, s.orders.find(r.sell_order_id), -r.qty);
}

// Applies a corrected trade to what was opened today. Call it before booking the new terms.
inline void reapply_opened_qty(State& s, const TradeRecord& r) {
  if (r.trade_id < s.window.day_first_trade_id) return;
  each_side(s, r,
            [&](uint8_t, Order* o, int64_t qty) { update_opened_qty(s.holding(o->account_id, r.instrument_id), qty); });
}

// Undoes a trade's effect on what was opened today. Call it after its booking is reversed.
inline void reverse_opened_qty(State& s, const TradeRecord& r) {
  each_side(s, r, [&](uint8_t, Order* o, int64_t qty) {
    Line& held = s.holding(o->account_id, r.instrument_id);
    // A quantity that returns to the position counts as opened today if the order had closed such a quantity.
    bool opened = held.opened_qty && (held.opened_qty > 0) == (qty > 0);
    bool is_of_today = r.trade_id >= s.window.day_first_trade_id;
    if (is_of_today && (o->is_day_trade || opened)) held.opened_qty -= qty;
    i128 least = std::min<i128>(held.qty, 0), most = std::max<i128>(held.qty, 0);
    held.opened_qty = std::min(std::max(held.opened_qty, least), most);
  });
}

// Takes back the day trade of each order whose last standing execution was busted.
inline void uncount_day_trades(State& s, const TradeRecord& r) {
  int64_t gross_qty = s.rules_version < kRules10 ? r.executed_qty : 0;  // still in cum_qty
  each_side(s, r, [&](uint8_t side, Order* o, int64_t) {
    uint32_t day = s.head.trading_day;
    if (r.trade_id < s.window.day_first_trade_id) {
      if (!(r.day_trades & side) || gross_qty != o->cum_qty) return;
      --day;
    } else {
      if (gross_qty) s.busted_qty[o->order_id] += gross_qty;
      if (busted_qty_of(s, o) != o->cum_qty || !o->is_day_trade) return;
    }
    auto& days = s.account(o->account_id)->day_trades;
    if (auto found = days.find(day); found != days.end() && !--found->second) days.erase(found);
  });
}

// Rebuilds the day trade flags and busted quantities of a trade's orders from a snapshot.
inline void load_day_trades(State& s, const TradeRecord& r) {
  if (!r.day_trades && r.status != kBusted) return;
  each_side(s, r, [&](uint8_t side, Order* o, int64_t) {
    if (!o) broken("trade_of_unknown_order trade_id=", r.trade_id);
    if (r.day_trades & side) o->is_day_trade = true;
    if (r.status == kBusted) s.busted_qty[o->order_id] += r.executed_qty;
  });
}

}  // namespace lockstep
