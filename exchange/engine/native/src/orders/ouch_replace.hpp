// R4.4: where a Replace of OUCH differs from other replaces, under `nasdaq_replace`.
#pragma once

#include "orders/cancel.hpp"
#include "risk/edition.hpp"

namespace lockstep {

inline bool is_invalid_detail(Reason reason) {
  switch (reason) {
    case R::TIME_IN_FORCE_NOT_SUPPORTED_:
    case R::INVALID_QUANTITY_:
    case R::QUANTITY_NOT_A_LOT_MULTIPLE_:
    case R::PRICE_REQUIRED_:
    case R::PRICE_NOT_ALLOWED_:
    case R::INVALID_PRICE_:
    case R::PRICE_NOT_A_TICK_MULTIPLE_:
    case R::INVALID_EXPIRE_TIME_:
    case R::INVALID_COMBINATION_:
    case R::POST_ONLY_WOULD_TAKE_:
    case R::BELOW_MIN_ORDER_QTY_:
    case R::ABOVE_MAX_ORDER_QTY_:
    case R::ABOVE_MAX_ORDER_NOTIONAL_:
    case R::PRICE_OUT_OF_BAND_:
    case R::PRICE_OUTSIDE_COLLAR_:
    case R::BELOW_MIN_ORDER_NOTIONAL_: return true;
  }
  return false;
}

// Whether the new id is `ouch:USERNAME:TOKEN`. That of a Cancel or Modify is longer.
inline bool is_ouch_replace(const State& s, const ReplaceOrder& c) {
  constexpr std::string_view kProtocol = "ouch:";
  constexpr size_t kTokenMax = 14;
  std::string_view id = c.cl_ord_id;
  if (!id.starts_with(kProtocol)) return false;
  size_t colon = id.find(':', kProtocol.size()), token = colon == id.npos ? 0 : id.size() - colon - 1;
  return token && token <= kTokenMax && has_trading_edition(s, kNasdaqReplaceEditions);
}

// Answers a replace of any protocol that cannot be carried out.
[[gnu::noinline]] inline void reject_replace(State& s, Emitter& out, const ReplaceOrder& c, const Origin& origin,
                                             Reason reason, Order* o) {
  bool is_gone = false;
  if (is_ouch_replace(s, c)) {
    if (Reason missed = refuse_target(s, c, o)) {
      reason = missed;
      is_gone = missed == R::UNKNOWN_ORDER_ || missed == R::TOO_LATE_;
    } else if (origin.known) {
      if (s.rules_version >= kRules13) s.perpetuals.refusal.clear();  // it belongs to the other reason
      reason = R::DUPLICATE_CL_ORD_ID_;
    } else if (is_invalid_detail(reason)) {
      s.perpetuals.refusal.clear();  // no rejection reports this detail
      count_rejection(s, c.member_id, o->account_id, reason);
      return cancel(s, out, o, CancelReason::REQUESTED_);
    }
  }
  reject_request(s, out, c, origin, reason, o, true, !is_gone);
}

}  // namespace lockstep
