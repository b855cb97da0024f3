// R4.11: the part of a replace that changes an order's type, time in force or expiry. The reference
// engine's orders/conversion.py describes the rules.
#pragma once

#include "orders/validation.hpp"

namespace lockstep {

// The order after a replace; none if its type, time in force and expiry stay.
[[gnu::noinline]] inline std::optional<NewOrder> converted(const Order* o, const ReplaceOrder& c,
                                                           const ChangedTerms& changed) {
  uint8_t type = changed.ord_type ? changed.ord_type : o->ord_type;
  uint8_t tif = changed.time_in_force ? changed.time_in_force : o->time_in_force;
  uint64_t former_ns = o->extras().expire_ts_ns;
  uint64_t expire_ns = changed.expire_ts_ns ? changed.expire_ts_ns : tif == TimeInForce::GTD_ ? former_ns : 0;
  if (type == o->ord_type && tif == o->time_in_force && expire_ns == former_ns) return {};
  bool keeps_price = is_priced(type) || (type == o->ord_type && type != OrdType::PEGGED_);
  auto flags = static_cast<uint16_t>(is_stop(type) ? o->flags : o->flags & ~kTriggerFlags);
  return NewOrder{o->member_id,
                  o->account_id,
                  o->instrument_id,
                  o->side,
                  type,
                  tif,
                  o->stp,
                  flags,
                  c.order_qty ? c.order_qty : o->order_qty,
                  !keeps_price ? 0
                  : c.price    ? c.price
                               : o->price,
                  expire_ns,
                  c.cl_ord_id};
}

// Drops the terms that the new type does not take, or that would mean something else.
inline void retype_terms(const Order* o, OrderTerms& t, const ChangedTerms& changed) {
  bool turns = is_if_touched(changed.ord_type) != is_if_touched(o->ord_type);
  if (turns || t.activation_price || !is_stop(changed.ord_type)) t.stop_price = changed.stop_price;
  t.trail = changed.trail, t.trail_unit = 0, t.activation_price = 0;
  if (is_stop(changed.ord_type)) return;
  t.trigger_protect_bp = 0;
  t.more_flags &= ~uint32_t{OrderFlag::AWAITS_POSITION_};
}

inline Reason refuse_new_type(const Order* o, const NewOrder& c, const OrderTerms& t) {
  bool is_allowed = c.ord_type == OrdType::LIMIT_ || c.ord_type == OrdType::MARKET_ ||
                    (o->awaits_stop() && is_stop(c.ord_type) && !is_trailing(c.ord_type));
  if (o->ord_type == OrdType::PEGGED_ || !is_allowed) return R::ORD_TYPE_NOT_CHANGEABLE_;
  if (is_priced(c.ord_type) && !c.price) return R::PRICE_REQUIRED_;
  if (is_stop(c.ord_type) != (t.stop_price != 0))
    return t.stop_price ? R::STOP_PRICE_NOT_ALLOWED_ : R::STOP_PRICE_REQUIRED_;
  return t.trail ? R::TRAIL_NOT_ALLOWED_ : 0;
}

[[gnu::cold, gnu::noinline]] inline Reason refuse_conversion(State& s, const Order* o, const NewOrder& c,
                                                             OrderTerms t) {
  Listing& l = s.at(o);
  bool is_retyped = c.ord_type != o->ord_type;
  if (!is_TimeInForce(c.time_in_force)) return R::TIME_IN_FORCE_NOT_SUPPORTED_;
  if (Reason why = is_retyped ? refuse_new_type(o, c, t) : 0) return why;
  if (Reason why = refuse_in_session(s, l, c, t, is_retyped ? c.flags : 0)) return why;
  bool is_ahead = s.now_ns() < c.expire_ts_ns && c.expire_ts_ns <= kTimestampMax;
  if (c.time_in_force == TimeInForce::GTD_ ? !is_ahead : c.expire_ts_ns != 0) return R::INVALID_EXPIRE_TIME_;
  bool rests = can_rest(c) && c.ord_type != OrdType::MARKET_;
  if (o->is_exit() && !rests) return R::INVALID_BRACKET_;
  t.oco_cl_ord_id = o->linked_id() ? c.cl_ord_id : "";
  if (is_excluded(c, t) || (c.flags & OrderFlag::QUOTE_ && !rests) ||
      (l.perpetual && c.time_in_force == TimeInForce::AT_THE_CLOSE_))
    return R::INVALID_COMBINATION_;
  return refuse_dark(s, l, c);
}

// R8.6 and R8.7 for the whole order, which may now trade where it could not before.
[[gnu::cold, gnu::noinline]] inline Reason refuse_converted_size(State& s, const Order* o, const NewOrder& c,
                                                                 const OrderTerms& t) {
  Listing& l = s.at(o);
  if (is_sized_at_release(l, c, t)) return 0;
  if (c.flags & OrderFlag::REDUCE_ONLY_ && !o->is_suspended() && !awaits_position(s, c, t)) {
    i128 room = room_to_reduce(s, c.account_id, c.instrument_id, c.side);
    if (c.order_qty - o->cum_qty > room) return above_reducible(s, l, room, c.order_qty - o->cum_qty);
  }
  const AccountLimits* limits = limits_of(s, c.account_id);
  if (c.order_qty > l.instrument.max_order_qty) return R::ABOVE_MAX_ORDER_QTY_;
  if (limits && is_order_too_large(*limits, l, c.order_qty)) return above_account_qty(s, l, *limits, c.order_qty);
  if (is_notional_too_large(l, valued_at(l, c.side, c.price, t.stop_price), c.order_qty))
    return R::ABOVE_MAX_ORDER_NOTIONAL_;
  if (limits && limits->max_order_notional) {
    int64_t worst = order_protection(s, l, c, t).worst;
    if (product(i128{worst} * c.order_qty, l.scale64) > Int256(limits->max_order_notional))
      return above_account_value(s, l, *limits, worst, c.order_qty);
  }
  if (c.price && !l.band().holds(c.price)) return out_of_static_band(s, l, c.price);
  bool meets_book = !c.price && !t.stop_price && l.phase == Phase::CONTINUOUS_;
  int64_t price = meets_book ? l.book.opposite(c.side).best_price() : c.price;
  return limits && breaks_collar(s, *limits, l, c.side, price, t.stop_price) ? R::PRICE_OUTSIDE_COLLAR_ : 0;
}

// Changes a withdrawn order, within `State::amend`. `State::keep` then sets its timer.
[[gnu::cold, gnu::noinline]] inline void convert_order(State& s, Order* o, const NewOrder& c) {
  Extras& extras = s.extras_of(o);
  if (extras.expire_ts_ns) s.timers.erase({extras.expire_ts_ns, TimerKind::GOOD_TILL_DATE, o->order_id});
  if (is_stop(o->ord_type) && !is_contingent(c.ord_type, c.flags, o->terms()))
    --s.line(o->account_id, o->instrument_id).contingent;
  if (c.ord_type != o->ord_type) extras.set_reach({0, 0});
  o->ord_type = c.ord_type, o->time_in_force = c.time_in_force, o->flags = c.flags;
  extras.expire_ts_ns = c.expire_ts_ns;
  o->is_waiting = o->is_waiting && is_stop(c.ord_type);
}

}  // namespace lockstep
