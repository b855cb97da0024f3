// SetIdWindow, and the recall of retired trades and orders for a bust (R9.4).
#pragma once

#include "control/admin.hpp"

namespace lockstep {

inline Verdict judge(State&, const SetIdWindow& c) {
  if (c.window.horizon_s > kHorizonSMax) return refuse(R::INVALID_FIELD_, "horizon_s");
  return c.window.recent > kRecentMax ? refuse(R::INVALID_FIELD_, "recent") : permit();
}
inline void effect(State& s, Emitter& out, const SetIdWindow& c) {
  for (auto field : {&IdWindow::ids_per_member, &IdWindow::horizon_s, &IdWindow::recent})
    if (c.window.*field) s.window.id_window.*field = c.window.*field;
  out.emit(IdWindowChanged{s.window.id_window});
}

// Takes in an order of a snapshot or a recall; null if it is there already or belongs to nobody.
inline Order* restore_order(State& s, const OrderRow& r) {
  const OrderState& t = r.order;
  if (!s.listing(t.instrument_id) || !s.account(t.account_id) || !s.member(t.member_id) || !t.order_id ||
      s.orders.find(t.order_id) || !is_Side(t.side))
    return nullptr;
  Order* o = s.order_pool.take();
  o->order_id = t.order_id;
  o->member_id = t.member_id;
  o->account_id = t.account_id;
  o->instrument_id = t.instrument_id;
  o->session_id = t.session_id;
  o->side = t.side;
  o->ord_type = t.ord_type;
  o->time_in_force = t.time_in_force;
  o->stp = t.stp;
  o->ord_status = t.ord_status;
  o->flags = t.flags;
  o->order_qty = t.order_qty;
  o->cum_qty = t.cum_qty;
  o->leaves_qty = t.leaves_qty;
  o->price = t.price;
  if (t.expire_ts_ns) s.extras_of(o).expire_ts_ns = t.expire_ts_ns;
  o->cum_notional = t.cum_notional;
  o->entry_ts_ns = r.entry_ts_ns;
  o->last_ts_ns = r.last_ts_ns;
  o->name = s.names->make(t.member_id, t.cl_ord_id, identity_of(t));
  o->is_independent = s.owner(o).row.independent;
  if (t.first_order_id) s.moved_orders.emplace(t.first_order_id, t.order_id);
  s.orders.put(o->order_id, o);
  return o;
}
inline void recall(State& s, const RecallOrder& c) {
  if (c.order.leaves_qty || c.order.order_id > s.head.last_order_id) return;
  Order* o = restore_order(s, {c.order, c.entry_ts_ns, c.last_ts_ns});
  if (!o) return;
  if (has_terms(c.terms)) s.extras_of(o).set_terms(c.terms);
  const PackedId* record = s.retired.order(o->member_id, o->order_id);
  o->is_day_trade = record && record->is_day_trade;
}
inline void recall(State& s, const RecallTrade& c) {
  TradeRecord r = c.record;
  if (!s.is_retired_trade(r.trade_id) || !s.listing(r.instrument_id) || !s.account(r.buy_account_id) ||
      !s.account(r.sell_account_id))
    return;
  auto bound = s.trades.final_before.find(r.instrument_id);
  if (r.status == kStands && bound != s.trades.final_before.end() && r.trade_id < bound->second) r.status = kFinal;
  r.currency = s.currencies[s.currency_id(r.currency)];
  s.trades.recalled.try_emplace(r.trade_id, r);
}

}  // namespace lockstep
