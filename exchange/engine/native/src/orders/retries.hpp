// R10.1 at work: answer a repeated member command, remember a new one.
#pragma once

#include "declarations.hpp"

namespace lockstep {

[[gnu::noinline]] inline void tell_again(State& s, Emitter& out, const Origin& origin) {
  const Remembered* known = origin.known;
  OrderState order;
  if (known->order_id) {
    order = s.orders.find(known->order_id)->state();
  } else if (known->is_refused()) {
    order = known->refused();
  } else {
    order.member_id = origin.name.member_id;
    order.cl_ord_id = origin.name.text;
  }
  out.emit(Repeated{known->outcome, known->reason, order, origin.name.text, known->orig()});
}
inline bool answer_repeat(State& s, Emitter& out, const Origin& origin) {
  if (!origin.known || origin.known->fingerprint() != origin.fingerprint) return false;
  tell_again(s, out, origin);
  return true;
}

// Keeps what became of a command. `r` is the name that the order got on acceptance, if it did.
[[gnu::always_inline]] inline void remember(State& s, Remembered* r, const Origin& origin,
                                            int outcome, int reason, const Order* order,
                                            std::string_view orig, const OrderState* refused) {
  if (outcome == EventKind::REJECTED_ || outcome == EventKind::CANCEL_REJECTED_) {
    if (reason == R::UNKNOWN_MEMBER_ || reason == R::INVALID_CL_ORD_ID_ ||
        reason == R::DUPLICATE_CL_ORD_ID_ || origin.name.text.empty() || origin.known)
      return;
  }
  if (!r) r = s.names->make(origin.name.member_id, origin.name.text, orig, refused);
  r->set_fingerprint(origin.fingerprint);
  r->outcome = static_cast<uint8_t>(outcome);
  r->reason = static_cast<uint16_t>(reason);
  r->order_id = order ? order->order_id : 0;
  r->ts_ns = s.now_ns();
  s.names->put(r, origin.name.hash);
}

}  // namespace lockstep
