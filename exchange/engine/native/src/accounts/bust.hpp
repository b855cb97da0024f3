// R9.4: trade bust and trade correction by an operator.
#pragma once

#include "control/admin.hpp"
#include "book/last_price.hpp"
#include "accounts/trade_booking.hpp"
#include "control/instrument_changes.hpp"
#include "orders/brackets.hpp"
#include "orders/unfunded.hpp"

namespace lockstep {

template <class Command>
Verdict judge_trade(State& s, const Command& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  std::optional<TradeRecord> r = s.trades.find(c.trade_id);
  if (r ? r->status == kStands && !(s.orders.find(r->buy_order_id) && s.orders.find(r->sell_order_id))
        : s.is_retired_trade(c.trade_id))
    return refuse(R::TRADE_RETIRED_, std::to_string(c.trade_id));
  if (!r) return refuse(R::UNKNOWN_TRADE_, std::to_string(c.trade_id));
  if (r->status != kStands)
    return refuse(r->status == kFinal ? R::TRADE_FINAL_ : R::TRADE_BUSTED_, std::to_string(c.trade_id));
  return permit();
}
// Publishes a revised trade: both events tell the trade as it is now, and who revised it.
template <class Event, class Command>
void tell_revised(const State& s, Emitter& out, Event e, const TradeRecord& r, const Command& c) {
  e.trade_id = r.trade_id;
  e.instrument_id = r.instrument_id;
  e.price = r.price;
  e.qty = r.qty;
  e.buy_fee = r.buy_fee;
  e.sell_fee = r.sell_fee;
  e.buy = s.orders.find(r.buy_order_id)->state();
  e.sell = s.orders.find(r.sell_order_id)->state();
  e.currency = r.currency;
  e.operator_ = c.operator_;
  e.reason = c.reason;
  e.revised = s.rules_version >= kRules10;
  out.emit(e);
}
// Contracts that the buyer has exercised since cannot be taken back.
inline Verdict judge_exercised(const State& s, const TradeRecord& r, int64_t qty) {
  auto last = s.exercised.find({r.buy_account_id, r.instrument_id});
  bool is_exercised = last != s.exercised.end() && r.trade_id <= last->second;
  if (is_exercised && qty < r.qty && s.position(r.buy_account_id, r.instrument_id) < r.qty - qty)
    return refuse(R::TRADE_FINAL_, std::to_string(r.trade_id));
  return permit();
}

// The id of its last forced trade in an instrument or in any pair with its base; 0 = none.
inline uint64_t last_liquidation(State& s, uint32_t account_id, const Listing& l) {
  auto last_in = [&](const Listing& one) -> uint64_t {
    auto found = s.liquidated.find({account_id, one.id()});
    return found == s.liquidated.end() ? 0 : found->second;
  };
  uint64_t last = last_in(l);
  if (!l.is_pair || s.rules_version < kRules12) return last;
  for (auto& pair : s.listings)
    if (pair->is_pair && pair->base_id == l.base_id) last = std::max(last, last_in(*pair));
  return last;
}

// Taking back what a liquidation has closed since would open the opposite position.
[[gnu::cold]] inline Verdict judge_liquidated(State& s, const TradeRecord& r, int64_t qty) {
  for (auto [who, account_id, order_id, sign] : {std::tuple{"the buyer", r.buy_account_id, r.buy_order_id, 1},
                                                 {"the seller", r.sell_account_id, r.sell_order_id, -1}}) {
    uint64_t last = last_liquidation(s, account_id, s.at(r.instrument_id));
    if (r.trade_id >= last || s.orders.find(order_id)->name->identity().source == "liquidation") continue;
    if (i128 held = sign * held_qty(s, account_id, s.at(r.instrument_id)); 0 <= held && held < r.qty - qty)
      return refuse(R::TRADE_FINAL_, std::string(who) + " was liquidated since, up to trade " + std::to_string(last) +
                                         "; bust that first, or correct only the price");
  }
  return permit();
}

inline void set_current_fees(State& s, TradeRecord& r) {
  auto fees_of = [&](uint32_t account_id) {
    return schedule_of(s, r.instrument_id, s.account(account_id)->row.member_id);
  };
  set_fees(r, s.at(r.instrument_id), fees_of(r.buy_account_id), fees_of(r.sell_account_id));
}

inline Verdict judge_result(State& s, const TradeRecord& r, int64_t price, int64_t qty) {
  if (!s.at(r.instrument_id).perpetual) {
    Verdict v = judge_exercised(s, r, qty);
    return v.reason ? v : judge_liquidated(s, r, qty);
  }
  TradeRecord now = r;
  now.price = price;
  now.qty = qty;
  now.buy_fee = now.sell_fee = {};
  if (qty) set_current_fees(s, now);
  return perp::judge_revision(s, r, now);
}

// What is open stays as it is, so a live order's size follows and a filled one is canceled.
inline void revise_orders(State& s, const TradeRecord& r, int64_t more_qty, i128 more_value) {
  if (s.rules_version < kRules10) return;
  for (Order* o : {s.orders.find(r.buy_order_id), s.orders.find(r.sell_order_id)}) {
    o->cum_qty = static_cast<int64_t>(std::clamp<i128>(i128{o->cum_qty} + more_qty, 0, kLargeQtyMax));
    Int256 value = std::clamp(Int256(o->cum_notional) + Int256(more_value), Int256(0), Int256(~u128{0}));
    o->cum_notional = o->cum_qty ? value.low() : 0;
    if (o->leaves_qty) {
      o->order_qty = o->cum_qty + o->leaves_qty;
      o->ord_status = o->cum_qty ? OrdStatus::PARTIALLY_FILLED_ : OrdStatus::NEW_;
    } else if (o->cum_qty >= o->order_qty) {
      o->order_qty = o->cum_qty;
      o->ord_status = OrdStatus::FILLED_;
    } else if (o->ord_status == OrdStatus::FILLED_) {
      o->ord_status = OrdStatus::CANCELED_;
    }
  }
}
// What follows from a trade that now has `more_qty` more.
inline void follow_revision(State& s, Emitter& out, const TradeRecord& r, int64_t more_qty) {
  if (s.rules_version >= kRules10) {
    for (uint64_t order_id : {r.buy_order_id, r.sell_order_id}) revise_exits(s, out, order_id, more_qty);
    cancel_unfunded(s, out, {r.buy_account_id, r.sell_account_id});
  }
  schedule_sweep(s);
}

inline Verdict judge(State& s, const BustTrade& c) {
  Verdict v = judge_trade(s, c);
  return v.reason ? v : judge_result(s, *s.trades.find(c.trade_id), 0, 0);
}
inline void effect(State& s, Emitter& out, const BustTrade& c) {
  TradeRecord r = *s.trades.find(c.trade_id);
  r.status = kBusted;
  note_change(s, out, r.instrument_id);
  s.trades.change(r);
  convert_fee(s, out, r, -1);
  perp::revising(s, out, r, [&] { unbook_trade(s, out, r); });
  count_pnl(s, r, -1);
  reverse_opened_qty(s, r);
  revise_orders(s, r, -r.qty, -i128{r.price} * r.qty);
  uncount_day_trades(s, r);
  tell_revised(s, out, TradeBusted{}, r, c);
  revise_last_price(s, out, r, r.price, r.qty);
  follow_revision(s, out, r, -r.qty);
}
inline Verdict judge(State& s, const CorrectTrade& c) {
  Verdict v = judge_trade(s, c);
  if (v.reason) return v;
  TradeRecord r = *s.trades.find(c.trade_id);
  const Instrument& i = s.listing(r.instrument_id)->instrument;
  int64_t price = c.price ? c.price : r.price, qty = c.qty ? c.qty : r.qty;
  // What is, or was executed, may lie between two ticks: midpoints do.
  bool is_price = price >= 1 && price <= kPriceMax && price % i.tick_size == 0;
  if (price != r.price && price != r.executed_price && !is_price) return refuse(R::INVALID_FIELD_, "price");
  bool is_qty = qty >= 1 && qty <= r.executed_qty && qty % i.lot_size == 0;
  if (qty != r.qty && qty != r.executed_qty && !is_qty) return refuse(R::INVALID_FIELD_, "qty");
  return price == r.price && qty == r.qty ? refuse(R::NO_CHANGE_) : judge_result(s, r, price, qty);
}
inline void effect(State& s, Emitter& out, const CorrectTrade& c) {
  TradeRecord former = *s.trades.find(c.trade_id), r = former;
  note_change(s, out, r.instrument_id);
  convert_fee(s, out, r, -1);
  perp::revising(s, out, r, [&] {
    unbook_trade(s, out, r);
    count_pnl(s, r, -1);
    reverse_opened_qty(s, r);
    if (c.price) r.price = c.price;
    if (c.qty) r.qty = c.qty;
    reapply_opened_qty(s, r);
    revise_orders(s, r, r.qty - former.qty, i128{r.price} * r.qty - i128{former.price} * former.qty);
    set_current_fees(s, r);
    count_pnl(s, r, 1);
    rebook_trade(s, out, r);
  });
  s.trades.change(r);
  TradeCorrected e;
  e.former_price = former.price;
  e.former_qty = former.qty;
  e.former_buy_fee = former.buy_fee;
  e.former_sell_fee = former.sell_fee;
  tell_revised(s, out, e, r, c);
  convert_fee(s, out, r, 1);
  revise_last_price(s, out, r, former.price, former.qty);
  follow_revision(s, out, r, r.qty - former.qty);
}

}  // namespace lockstep
