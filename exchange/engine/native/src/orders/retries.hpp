// R10.1 at work: answer a repeated member command, remember a new one.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline OrderState rejected_state(const NewOrder& c, const Origin& origin) {
  OrderState refused;
  refused.member_id = c.member_id;
  refused.account_id = c.account_id;
  refused.instrument_id = c.instrument_id;
  refused.session_id = origin.session_id;
  refused.side = c.side;
  refused.ord_type = c.ord_type;
  refused.time_in_force = c.time_in_force;
  refused.stp = c.stp;
  refused.ord_status = OrdStatus::REJECTED_;
  refused.flags = c.flags;
  refused.order_qty = c.order_qty;
  refused.price = c.price;
  refused.expire_ts_ns = c.expire_ts_ns;
  refused.cl_ord_id = c.cl_ord_id;
  refused.id_scope = c.id_scope;
  refused.source = c.source;
  refused.tags = c.tags;
  return refused;
}
// Answers a command whose id is known with its original outcome; false if it is no retry.
template <class Command>
[[gnu::noinline]] bool answer_known(State& s, Emitter& out, const Command& c, const Origin& origin) {
  Repeated e;
  e.order.member_id = c.member_id;
  e.order.id_scope = c.id_scope;
  e.order.cl_ord_id = e.cl_ord_id = c.cl_ord_id;
  if constexpr (requires { c.orig_cl_ord_id; }) e.orig_cl_ord_id = c.orig_cl_ord_id;
  if (const Remembered* known = origin.known; known != &kRetiredName) {
    if (known->fingerprint() != origin.fingerprint) return false;
    e.outcome = known->outcome;
    e.reason = known->reason;
    e.order.order_id = known->order_id;
    if (known->is_refused()) e.order = known->refused();
  } else {
    const PackedId* record = s.retired_id(origin.name);
    if (record->fingerprint != static_cast<uint32_t>(origin.fingerprint)) return false;
    e.outcome = record->outcome;
    e.reason = record->reason();
    if (e.outcome != EventKind::REJECTED_)
      e.order.order_id = record->full_ref(s.retired.id_base);
    else if constexpr (std::is_same_v<Command, NewOrder>)
      e.order = rejected_state(c, origin);
    else
      return false;
  }
  if (Order* o = s.orders.find(e.order.order_id); o || !e.order.order_id) {
    if (o) e.order = o->state();
    out.emit(e);
    return true;
  }
  if (const PackedId* last = s.retired.order(c.member_id, e.order.order_id)) {
    e.order.ord_status = last->ord_status;
    e.order.instrument_id = last->instrument_id;
  }
  out.emit(RetiredRetry{e.outcome, e.reason, e.order, e.cl_ord_id, e.orig_cl_ord_id});
  return true;
}
template <class Command>
bool answer_repeat(State& s, Emitter& out, const Command& c, const Origin& origin) {
  return origin.known && answer_known(s, out, c, origin);
}

constexpr bool is_never_remembered(int reason) {
  return reason == R::UNKNOWN_MEMBER_ || reason == R::INVALID_CL_ORD_ID_ || reason == R::DUPLICATE_CL_ORD_ID_ ||
         reason == R::SYMBOL_MOVED_;
}
// Keeps what became of a command. `r` is the name that the order got on acceptance, if it did.
[[gnu::always_inline]] inline void remember(State& s, Remembered* r, const Origin& origin, int outcome, int reason,
                                            uint64_t order_id, std::string_view orig, const OrderState* refused) {
  if (outcome == EventKind::REJECTED_ || outcome == EventKind::CANCEL_REJECTED_) {
    if (is_never_remembered(reason) || origin.name.text.empty() || origin.known) return;
  }
  if (!r)
    r = s.names->make(origin.name.member_id, origin.name.text,
                      refused ? identity_of(*refused) : Identity{origin.name.scope}, orig, refused);
  r->set_fingerprint(origin.fingerprint);
  r->outcome = static_cast<uint8_t>(outcome);
  r->reason = static_cast<uint16_t>(reason) & 0x7FFFu;
  r->order_id = order_id;
  r->ts_ns = s.now_ns();
  s.names->put(r, origin.name.key);
  if (!is_naming(outcome)) s.queue_id(r);
}

}  // namespace lockstep
