// The admin commands that set account and member limits, fee schedules and daily volumes (R8). New limits apply only to
// new orders.
#pragma once

#include "control/refdata.hpp"
#include "risk/account_value/valuation.hpp"

namespace lockstep {

inline constexpr int kDisplayFlags = AccountFlag::DISPLAY_POSITION_ | AccountFlag::DISPLAY_ORDER_QTY_;

inline constexpr int kMarginFlags = AccountFlag::HOUSE_ADD_ON_ | AccountFlag::PORTFOLIO_MARGIN_;

// The first invalid field of account limits, or "".
inline const char* fault_of(const AccountLimits& l) {
  constexpr int flags = AccountFlag::RETAIL_ | AccountFlag::PATTERN_DAY_TRADER_;
  constexpr uint32_t share_max = 1'000'000;
  if (l.account_type && !is_AccountType(l.account_type)) return "account_type";
  if (l.flags & ~(flags | kDisplayFlags | kMarginFlags)) return "flags";
  if (l.credit_limit > kNotionalMax) return "credit_limit";
  if (l.max_position < 0 || l.max_position > (1ll << 62)) return "max_position";
  int64_t qty_max = l.flags & AccountFlag::DISPLAY_ORDER_QTY_ ? 1ll << 62 : kQtyMax;
  if (l.max_order_qty < 0 || l.max_order_qty > qty_max) return "max_order_qty";
  if (l.max_order_notional > kNotionalMax) return "max_order_notional";
  if (l.collar_bp > 10'000) return "collar_bp";
  if (l.concentration_bp > share_max) return "concentration_bp";
  if (l.adv_bp > share_max) return "adv_bp";
  if (l.initial_margin_bp > share_max) return "initial_margin_bp";
  if (margin_bp(l, kMaintenance) > margin_bp(l, kInitial) || add_on_bp(l, kMaintenance) > add_on_bp(l, kInitial))
    return "maintenance_margin_bp";
  if (l.call_grace_ns > 7ull * 24 * 3'600 * 1'000'000'000) return "call_grace_ns";
  return "";
}
inline Verdict judge(State& s, const SetAccountLimits& c) {
  AccountEntry* a = s.account(c.limits.account_id);
  if (!a) return refuse(R::UNKNOWN_ACCOUNT_);
  int too_new = (s.rules_version < kRules9 ? kDisplayFlags : 0) | (s.rules_version < kRules10 ? kMarginFlags : 0);
  if (c.limits.flags & too_new) return refuse(R::INVALID_FIELD_, "flags");
  std::string fault = fault_of(c.limits);
  if (!fault.empty()) return refuse(R::INVALID_FIELD_, fault);
  return c.limits == a->stated ? refuse(R::NO_CHANGE_) : permit(c.limits.account_id);
}
inline void effect(State& s, Emitter& out, const SetAccountLimits& c) {
  AccountEntry& a = *s.account(c.limits.account_id);
  if (a.limits.max_position != c.limits.max_position ||
      (a.limits.flags ^ c.limits.flags) & AccountFlag::DISPLAY_POSITION_)
    a.position_limits.clear();
  put_account_limits(s, c.limits);
  out.emit(AccountLimitsChanged{c.limits});
  schedule_sweep(s);
}

// The first invalid field of member limits, or "".
inline const char* fault_of(const MemberLimits& l) {
  constexpr uint32_t rate_max = 1'000'000;
  if (l.fee_tier > 255) return "fee_tier";
  if (l.order_rate > rate_max) return "order_rate";
  if (l.order_burst > (l.order_rate ? rate_max : 0)) return "order_burst";
  if (l.session_rate > rate_max) return "session_rate";
  if (l.session_burst > (l.session_rate ? rate_max : 0)) return "session_burst";
  return "";
}
inline Verdict judge(State& s, const SetMemberLimits& c) {
  MemberEntry* m = s.member(c.limits.member_id);
  if (!m) return refuse(R::UNKNOWN_MEMBER_);
  std::string fault = fault_of(c.limits);
  if (!fault.empty()) return refuse(R::INVALID_FIELD_, fault);
  MemberLimits former = m->stated;
  former.member_id = c.limits.member_id;
  return c.limits == former ? refuse(R::NO_CHANGE_) : permit(c.limits.member_id);
}
inline void put_member_limits(State& s, const MemberLimits& limits) {
  MemberEntry& m = *s.member(limits.member_id);
  MemberLimits none;
  none.member_id = limits.member_id;
  m.has_limits = limits != none;
  m.stated = limits;
  derive_rates(s, m);
}
inline void effect(State& s, Emitter& out, const SetMemberLimits& c) {
  put_member_limits(s, c.limits);
  s.member(c.limits.member_id)->bucket = {};
  for (uint32_t id : s.member(c.limits.member_id)->accounts) s.account(id)->bucket = {};
  for (auto& [id, session] : s.sessions)
    if (session.member_id == c.limits.member_id) session.bucket = {};
  out.emit(MemberLimitsChanged{c.limits});
}

// The first invalid field of a fee schedule, or "".
inline const char* fault_of(const FeeSchedule& f) {
  constexpr int64_t most = 100'000;
  if (f.tier > 255) return "tier";
  if (f.maker_ppm < -most || f.maker_ppm > most) return "maker_ppm";
  if (f.taker_ppm < -most || f.taker_ppm > most || f.maker_ppm + f.taker_ppm < 0) return "taker_ppm";
  if (f.auction_ppm < 0 || f.auction_ppm > most) return "auction_ppm";
  constexpr int64_t fixed_max = 1'000'000'000'000'000'000;
  if (f.maker_per_unit < -fixed_max || f.maker_per_unit > fixed_max) return "maker_per_unit";
  if (f.taker_per_unit < -f.maker_per_unit || f.taker_per_unit > fixed_max) return "taker_per_unit";
  if (f.auction_per_unit < 0 || f.auction_per_unit > fixed_max) return "auction_per_unit";
  if (f.per_order < 0 || f.per_order > fixed_max) return "per_order";
  if (f.rounds_to_minor_unit > 1) return "rounds_to_minor_unit";
  bool has_fixed_fees = f.maker_per_unit || f.taker_per_unit || f.auction_per_unit || f.per_order;
  if (f.in_received_asset > (has_fixed_fees ? 0 : 1)) return "in_received_asset";
  return "";
}
inline Verdict judge(State& s, const SetFeeSchedule& c) {
  const FeeSchedule& f = c.schedule;
  if (f.instrument_id && !s.listing(f.instrument_id)) return refuse(R::UNKNOWN_SYMBOL_);
  std::string fault = fault_of(f);
  if (!fault.empty()) return refuse(R::INVALID_FIELD_, fault);
  auto former = s.fees.find({f.instrument_id, f.tier});
  if (former != s.fees.end() && former->second == f) return refuse(R::NO_CHANGE_);
  return permit(f.instrument_id);
}
inline void effect(State& s, Emitter& out, const SetFeeSchedule& c) {
  s.put_fees(c.schedule);
  out.emit(FeeScheduleChanged{c.schedule});
}
inline Verdict judge(State& s, const SetRiskReference& c) {
  const RiskReference& r = c.reference;
  if (!s.listing(r.instrument_id)) return refuse(R::UNKNOWN_SYMBOL_);
  if (r.adv_qty < 0 || r.adv_qty > (1ll << 62)) return refuse(R::INVALID_FIELD_, "adv_qty");
  auto former = s.adv_qty.find(r.instrument_id);
  if ((former == s.adv_qty.end() ? 0 : former->second) == r.adv_qty) return refuse(R::NO_CHANGE_);
  return permit(r.instrument_id);
}
inline void effect(State& s, Emitter& out, const SetRiskReference& c) {
  if (c.reference.adv_qty)
    s.adv_qty[c.reference.instrument_id] = c.reference.adv_qty;
  else
    s.adv_qty.erase(c.reference.instrument_id);
  out.emit(RiskReferenceChanged{c.reference});
}

}  // namespace lockstep
