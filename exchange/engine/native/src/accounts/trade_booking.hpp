// What a trade does to those who traded: position, cost, result, cash, fees, reservations (R8).
//
// Settlement is at once. Futures move no notional: what a trade closes is paid as variation.
#pragma once

#include "accounts/accrued_interest.hpp"
#include "accounts/average_cost.hpp"
#include "accounts/commissions.hpp"
#include "risk/account_limits/day_trades.hpp"
#include "risk/kill_switches/runaway_counters.hpp"
#include "risk/margin_calls/sweep_timer.hpp"
#include "perpetuals/revisions.hpp"

namespace lockstep {

// Adds a signed amount to a balance and publishes it.
inline void book_cash(State& s, Emitter& out, uint32_t account_id, uint32_t currency, const Int256& amount,
                      const Why& why) {
  s.add_cash(account_id, currency, amount);
  out.emit(CashAdjusted{account_id, amount, s.total_cash(account_id, currency), s.currencies[currency], why.first,
                        why.second});
}

inline void pay_variation(State& s, Emitter& out, const TradeRecord& r, uint32_t account_id, const Int256& amount) {
  if (amount.zero()) return;
  s.add_cash(account_id, s.currency_id(r.currency), amount);
  out.emit(VariationSettled{account_id, r.instrument_id, r.price, Int256(), amount, r.currency});
}

// Ends a future: pays what its positions are worth at a price, and takes them away.
inline void settle_finally(State& s, Emitter& out, Listing& l, int64_t price, const Why& why) {
  for (AccountEntry* a : s.holders(l.id())) {
    Line* held = a->find(l.id());
    if (!held || !held->qty) continue;
    uint32_t account_id = a->row.account_id;
    i128 qty = held->qty;
    held->has_holding = true;
    Int256 amount = Int256(qty) * Int256(price) * l.scale - held->cost;
    held->cost = Int256();
    held->realised += amount;
    s.move_position(account_id, *held, -qty);
    s.add_cash(account_id, l.currency_id, amount);
    out.emit(VariationSettled{account_id, l.id(), price, Int256(qty), amount, l.currency});
    out.emit(PositionAdjusted{account_id, l.id(), static_cast<int64_t>(-qty), price, Int256(), why.first, why.second});
  }
  s.trades.finish(l.id());
  schedule_sweep(s);
}

// One side of a trade: `held` is its holding, `qty` and `value` are signed.
[[gnu::always_inline]] inline Int256 take_side(State& s, const TradeRecord& r, uint32_t account_id, Line& held,
                                               int64_t qty, const Int256& value) {
  Int256 realised = close_out(held, qty, r.price, r.scale, value);
  s.trade_position(account_id, held, qty, value + realised);
  return realised;
}

// Charges (1) or gives back (-1) the fees of a trade; the venue is the other side.
inline void pay_fees(State& s, const TradeRecord& r, int sign) {
  if (r.buy_fee.zero() && r.sell_fee.zero()) return;
  uint32_t currency = s.currency_id(r.currency);
  Int256 buy = sign > 0 ? r.buy_fee : -r.buy_fee, sell = sign > 0 ? r.sell_fee : -r.sell_fee;
  s.add_cash(r.buy_account_id, currency, -buy);
  s.add_cash(r.sell_account_id, currency, -sell);
  s.add_cash(0, currency, buy + sell);
}

// R13.5: exchanges the coin for the buyer's fee (1), or takes that exchange back (-1).
[[gnu::noinline]] inline void convert_fee(State& s, Emitter& out, const TradeRecord& r, int sign) {
  if (!(r.day_trades & kFeeInBase)) return;
  const Listing& l = s.at(r.instrument_id);
  Int256 coins = floor_div(times(r.buy_fee, l.base_scale), static_cast<u128>(r.price) * r.scale);
  std::string reason = "fee of trade " + std::to_string(r.trade_id);
  for (auto [asset, amount] : {std::pair{l.base_id, -coins}, {l.currency_id, r.buy_fee}}) {
    Int256 change = sign > 0 ? amount : -amount;
    s.add_cash(0, asset, -change);
    book_cash(s, out, r.buy_account_id, asset, change, {kFeeOperator, reason});
  }
}

inline Int256 value_of(const TradeRecord& r) { return product(static_cast<i128>(r.price) * r.qty, r.scale); }

// Books a trade into the holdings of those who traded; `currency` is that of the trade.
[[gnu::always_inline]] inline void book_trade(State& s, Emitter& out, TradeRecord& r, Line& bought, Line& sold,
                                              uint32_t currency) {
  Int256 value = value_of(r), proceeds = -value;
  r.buy_realised = take_side(s, r, r.buy_account_id, bought, r.qty, value);
  r.sell_realised = take_side(s, r, r.sell_account_id, sold, -r.qty, proceeds);
  if (r.is_future) {
    pay_variation(s, out, r, r.buy_account_id, r.buy_realised);
    pay_variation(s, out, r, r.sell_account_id, r.sell_realised);
  } else {
    s.add_cash(r.buy_account_id, currency, proceeds);
    s.add_cash(r.sell_account_id, currency, value);
  }
}
// Books (1) or takes back (-1) a trade in a spot pair, without its fees.
[[gnu::noinline]] inline void swap_assets(State& s, const TradeRecord& r, int sign) {
  const Listing& l = s.at(r.instrument_id);
  Int256 base = product(sign * r.qty, l.base_scale), quote = sign > 0 ? value_of(r) : -value_of(r);
  s.add_cash(r.buy_account_id, l.base_id, base);
  s.add_cash(r.sell_account_id, l.base_id, -base);
  s.add_cash(r.buy_account_id, l.currency_id, -quote);
  s.add_cash(r.sell_account_id, l.currency_id, quote);
}

inline void rebook_trade(State& s, Emitter& out, TradeRecord& r) {
  if (s.at(r.instrument_id).perpetual) return perp::rebook(s, out, r);
  Line& bought = s.holding(r.buy_account_id, r.instrument_id);
  Line& sold = s.holding(r.sell_account_id, r.instrument_id);
  if (s.at(r.instrument_id).is_pair)
    swap_assets(s, r, 1);
  else
    book_trade(s, out, r, bought, sold, s.currency_id(r.currency));
  pay_fees(s, r, 1);
}

inline void give_back(State& s, Emitter& out, const TradeRecord& r, uint32_t account_id, i128 qty, const Int256& value,
                      const Int256& realised) {
  Line& held = s.holding(account_id, r.instrument_id);
  s.move_position(account_id, held, qty);
  held.cost += value - realised;
  held.realised -= realised;
  Int256 paid = -realised;
  if (!held.qty && held.cost) {
    held.realised -= held.cost;
    paid -= held.cost;
    held.cost = Int256();
  }
  if (r.is_future) pay_variation(s, out, r, account_id, paid);
}

// Takes back exactly what `book_trade` did, whatever was traded since.
inline void unbook_trade(State& s, Emitter& out, TradeRecord& r) {
  if (s.at(r.instrument_id).perpetual) return perp::unbook(s, out, r);
  if (s.at(r.instrument_id).is_pair) {
    swap_assets(s, r, -1);
    return pay_fees(s, r, -1);
  }
  Int256 value = value_of(r);
  Int256 buy_realised = r.buy_realised, sell_realised = r.sell_realised;
  give_back(s, out, r, r.buy_account_id, -static_cast<i128>(r.qty), -value, buy_realised);
  give_back(s, out, r, r.sell_account_id, r.qty, value, sell_realised);
  if (!r.is_future) {
    uint32_t currency = s.currency_id(r.currency);
    s.add_cash(r.buy_account_id, currency, value);
    s.add_cash(r.sell_account_id, currency, -value);
  }
  pay_fees(s, r, -1);
}

// Sets the fees of a new trade, and counts it against runaway limits.
[[gnu::noinline]] inline void charge_and_count(State& s, const Listing& l, TradeRecord& r, const Order* buy,
                                               const Order* sell) {
  auto fees_of = [&](const Order* o) {
    bool is_forced = s.perpetuals.liquidated.account_id && perp::is_forced(o);
    return is_forced ? nullptr : schedule_of(s, l.id(), o->member_id);
  };
  const FeeSchedule *buyer = fees_of(buy), *seller = fees_of(sell);
  if (buyer && buyer->per_order && buy->cum_qty == r.qty) r.day_trades |= kFirstOfBuy;
  if (seller && seller->per_order && sell->cum_qty == r.qty) r.day_trades |= kFirstOfSell;
  set_fees(r, l, buyer, seller);
  if (!s.runaway.guards.empty()) count_execution(s, r);
}

// The rest of `settle` for a perpetual.
[[gnu::noinline]] inline void book_perpetual(State& s, Emitter& out, Listing& l, TradeRecord& r, const Order* buy,
                                             const Order* sell) {
  auto take = [&](const Order* o, int64_t qty, const Int256& fee) {
    PositionEntry& p = perp::kept_position(s, o);
    Int256 realised = perp::trade_position(s, p, qty, r.price);
    if (realised) out.emit(VariationSettled{o->account_id, l.id(), r.price, {}, realised, r.currency});
    s.add_cash(0, l.currency_id, fee);
    perp::book_fill(s, out, p, qty, r.price, realised, fee);
    return realised;
  };
  r.buy_realised = take(buy, r.qty, r.buy_fee);
  r.sell_realised = take(sell, -r.qty, r.sell_fee);
  if (s.perpetuals.liquidated.account_id) r.status = kFinal;
  s.trades.add(r, l.currency_id);
  if (r.buy_fee || r.sell_fee)
    out.emit(TradeFees{r.trade_id, r.buy_account_id, r.sell_account_id, r.buy_fee, r.sell_fee, r.currency});
  if (!s.runaway.guards.empty()) schedule_sweep(s);
}

// Publishes and books a trade; both orders are as they are after it.
[[gnu::always_inline]] inline void settle(State& s, Emitter& out, Listing& l, uint64_t trade_id, int64_t price,
                                          int64_t qty, int aggressor, Order* buy, Order* sell) {
  TradeRecord r{.trade_id = trade_id,
                .instrument_id = l.id(),
                .price = price,
                .qty = qty,
                .aggressor = static_cast<uint8_t>(aggressor),
                .is_future = l.is_future(),
                .executed_price = price,
                .executed_qty = qty,
                .scale = l.scale64,
                .buy_order_id = buy->order_id,
                .sell_order_id = sell->order_id,
                .buy_account_id = buy->account_id,
                .sell_account_id = sell->account_id,
                .currency = l.currency_name};
  if (buy->in_dark_book() && s.rules_version >= kRules9) r.day_trades = kDarkTrade;
  if (l.perpetual) [[unlikely]]
    perp::prepare_sides(s, out, buy, sell);
  bool has_fees = false;
  if (s.has_fees_or_guards) {
    charge_and_count(s, l, r, buy, sell);
    if (accrues_interest(s, l)) [[unlikely]]
      keep_interest(s, out, l, r);
    if (s.has_commissions) [[unlikely]]
      for (const Order* o : {buy, sell}) accrue_commission(s, out, r, o);
    has_fees = r.buy_fee || r.sell_fee;
  }
  if (has_fees && s.rules_version >= kRules9)
    out.emit(Trade{trade_id, l.id(), price, qty, r.aggressor, buy->state(), sell->state(), r.buy_fee, r.sell_fee,
                   r.currency});
  else if (buy->is_bare() && sell->is_bare())
    out.emit(Trade{trade_id, l.id(), price, qty, r.aggressor, buy->bare_state(), sell->bare_state()});
  else
    out.emit(Trade{trade_id, l.id(), price, qty, r.aggressor, buy->state(), sell->state()});
  if (l.perpetual) [[unlikely]]
    return book_perpetual(s, out, l, r, buy, sell);
  if (l.is_pair) {
    swap_assets(s, r, 1);
  } else {
    Line& bought = s.holding(buy->account_id, l.id());
    Line& sold = s.holding(sell->account_id, l.id());
    if (count_day_trade(s, bought, qty, buy)) r.day_trades |= kBuyer;
    if (count_day_trade(s, sold, -qty, sell)) r.day_trades |= kSeller;
    book_trade(s, out, r, bought, sold, l.currency_id);
  }
  s.trades.add(r, l.currency_id);
  if (has_fees) {
    pay_fees(s, r, 1);
    out.emit(TradeFees{trade_id, buy->account_id, sell->account_id, r.buy_fee, r.sell_fee, r.currency});
    convert_fee(s, out, r, 1);
  }
  schedule_sweep(s);
}

}  // namespace lockstep
